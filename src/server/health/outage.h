// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// States an outage in an operator's terms: which hosts or nodes do not respond, for how long, and
// what that means for clients.
//
// Layer: server/health. Pure.
#pragma once

#include <string>
#include <vector>

#include "server/health/causes.h"

namespace almanac::server {

[[nodiscard]] std::string HostPartOf(const std::string& address);

/// Whether a server or a data node responds on the host that `address` names.
[[nodiscard]] bool DoesHostRespond(const std::string& address,
                                   const supervisor::CensusReport& census,
                                   const std::vector<ServerStatus>& servers);

/// Rewords the cause `data-node-down`, if there is one. A host is down if the addresses of a data
/// node and of a server name it, and none of its members responds. The causes of its servers then
/// become effects, and so does the wait of other data nodes for them.
[[nodiscard]] std::vector<Cause> ExplainOutage(std::vector<Cause> causes,
                                               const supervisor::CensusReport& census,
                                               const std::vector<ServerStatus>& servers);

}  // namespace almanac::server
