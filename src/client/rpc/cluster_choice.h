// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which cluster a client follows if it has none yet, and its servers belong to several.
//
// Layer: client.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/rpc/contacts.h"

namespace almanac::client {

struct ListedCluster {
  model::GroupId group{};
  MetaIndex index{};                 ///< The highest that its servers report.
  std::vector<std::string> servers;  ///< The listed servers that belong to it.
};

/// Asks `servers` for their clusters. If they name several, it logs the conflict, and returns a
/// recovered cluster, or else that of most servers, or else the one with the highest Index.
[[nodiscard]] std::optional<ListedCluster> ResolveClusterConflict(
    Contacts& contacts, const std::vector<std::string>& servers, Instant since, Deadline deadline);

}  // namespace almanac::client
