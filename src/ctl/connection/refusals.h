// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns a failed request into a Refusal that says what answered.
//
// Layer: ctl.
#pragma once

#include <optional>
#include <string>

#include "ctl/invocation.h"

namespace almanac::ctl {

/// The address of a request, and the service that should be there.
struct Destination {
  const Clock& clock;
  std::string address;
  http::Service wanted;
};

/// For a request that got no response.
[[nodiscard]] Refusal RefusalOf(const Destination& to, const Error& error);

/// For a response that is not a redirect; nothing if it is the success that `question` expects.
[[nodiscard]] std::optional<Refusal> RefusalOf(const Destination& to, const Question& question,
                                               const http::ClientResponse& response);

/// Call it if the request had a new token. Names the server's clock in `*refusal` if that explains
/// it.
void ExplainRefusedToken(const Clock& clock, const http::ClientResponse& response,
                         Refusal* refusal);

}  // namespace almanac::ctl
