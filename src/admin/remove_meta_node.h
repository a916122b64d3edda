// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The removal of a meta node as an operator asks for it: ping, look-up, out of the cluster, wipe.
//
// Layer: admin. Every step is the work of others: the cluster's leader removes, the node wipes
// itself, and neither believes this one.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "admin/removal_request.h"
#include "almanac/meta_client.h"
#include "base/clock.h"
#include "http/client/client.h"
#include "http/error_kind.h"

namespace almanac::admin {

struct Removed {
  std::vector<std::string> steps;     ///< What was done, in order.
  std::vector<std::string> warnings;  ///< What the operator should know although it is done.
};

/// An HTTP status and its texts.
struct RemovalError {
  int status = 500;
  std::string message;  ///< The documented text.
  std::string cause;    ///< May be empty.
  http::ErrorKind kind = http::ErrorKind::kOther;
};

/// Everything around it, borrowed for the call.
struct RemovalEnvironment {
  MetaClient& metadata;  ///< Open.
  http::Client& client;
  const Clock& clock;
  std::string scheme;
  std::string internal_secret;  ///< Empty: nothing is shown.
  /// Waits that long; false: the process stops, so give up.
  std::function<bool(Duration)> pause;
};

/// Blocks: for worker threads. Bounded by its steps' own deadlines.
///
/// The ping carries no credential, for nobody knows yet who answers; the wipe carries the cluster's
/// token if the group itself named the node as a member; the metadata's list can be written by
/// others. A removal that fails changes nothing, unless its text says so.
[[nodiscard]] std::expected<Removed, RemovalError> RemoveMetaNode(
    const RemovalRequest& request, const RemovalEnvironment& environment);

}  // namespace almanac::admin
