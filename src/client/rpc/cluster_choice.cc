// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/cluster_choice.h"

#include <algorithm>
#include <tuple>

#include "base/log.h"
#include "base/text/lists.h"
#include "client/cache/snapshot_cell.h"

namespace almanac::client {
namespace {

/// For silent servers, while no cluster has a majority of the list.
constexpr std::chrono::milliseconds kMajorityWait{1500};

std::vector<ListedCluster> ClustersOf(const std::vector<Contact>& contacts) {
  std::vector<ListedCluster> clusters;
  for (const Contact& contact : contacts) {
    if (contact.group == model::GroupId{}) continue;
    auto cluster = std::ranges::find(clusters, contact.group, &ListedCluster::group);
    if (cluster == clusters.end()) {
      cluster = clusters.insert(cluster, ListedCluster{contact.group, contact.index, {}});
    }
    cluster->index = std::max(cluster->index, contact.index);
    cluster->servers.push_back(contact.server);
  }
  return clusters;
}

}  // namespace

std::optional<ListedCluster> ResolveClusterConflict(Contacts& contacts,
                                                    const std::vector<std::string>& servers,
                                                    Instant since, Deadline deadline) {
  if (servers.size() < 2) return std::nullopt;
  const auto has_majority = [&](const std::vector<Contact>& found) {
    return std::ranges::any_of(ClustersOf(found), [&](const ListedCluster& cluster) {
      return 2 * cluster.servers.size() > servers.size();
    });
  };
  const auto has_all = [&](const std::vector<Contact>& found) {
    return found.size() == servers.size();
  };
  // A minority matters too, because it may be recovered. But one host that is off must not delay
  // every start for long.
  std::vector<Contact> heard = contacts.Find({servers, has_all, since, deadline});
  if (!has_majority(heard)) {
    heard = contacts.Find({servers, has_majority, since, deadline, kMajorityWait});
  }
  const std::vector<ListedCluster> clusters = ClustersOf(heard);
  if (clusters.size() < 2) return std::nullopt;

  const MetaIndex highest = std::ranges::max_element(clusters, {}, &ListedCluster::index)->index;
  const auto chosen = std::ranges::max_element(clusters, {}, [&](const ListedCluster& cluster) {
    const bool is_superseded = highest.value() - cluster.index.value() >= kRecoveryGapMin;
    return std::tuple(!is_superseded, cluster.servers.size(), cluster.index.value(), cluster.group);
  });
  for (const ListedCluster& other : clusters) {
    if (other.group == chosen->group) continue;
    log::Warn("The listed meta servers belong to different clusters",
              {{"using", FormatList(chosen->servers, ",")},
               {"group", model::GroupIdText(chosen->group)},
               {"ignoring", FormatList(other.servers, ",")},
               {"ignored_group", model::GroupIdText(other.group)}});
  }
  return *chosen;
}

}  // namespace almanac::client
