// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Explains a failed exchange with a data node: a wrong port, or TLS settings that differ.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/error.h"

namespace almanac::datanode {

/// Fails unless `address` is host:port or :port. A bare number would be dialled as an IP address.
[[nodiscard]] Status CheckDataNodeAddress(const std::string& address);

/// Looks at what listens at `address`, and rewrites the message of `error` if that explains it.
/// The code never changes. `use_tls` is the setting data-use-tls.
[[nodiscard]] std::unexpected<Error> Diagnose(Error error, const Clock& clock,
                                              const std::string& address, bool use_tls,
                                              const std::stop_token& stop = {});

}  // namespace almanac::datanode
