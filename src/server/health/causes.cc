// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/causes.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <functional>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "server/health/drain_advice.h"
#include "server/health/node_reasons.h"

namespace almanac::server {
namespace {

constexpr std::size_t kCauseNodesNamed = 5;

/// A row of kNodeFaults. A fault can explain those in later rows, and other reasons about its node.
struct NodeFault {
  std::string_view code;
  /// Completes the sentence "2 data nodes ...". If it is empty, each node is a separate cause.
  std::string_view of_several = {};
  std::string_view advice_for_several = {};  ///< If it is empty, the advice for one node applies.
  bool stops_node = false;                   ///< The fault explains every other reason of the node.
};

constexpr auto kNodeFaults = std::to_array<NodeFault>({
    {"token-refused", {}, {}, true},
    {"data-node-unresolved", "may be running, but DNS gives no answer for their names", {}, true},
    {"data-node-down", "are down",
     "start or restart them; only if they are lost permanently, restore their replicas with heal",
     true},
    {"data-node-hung", "respond to pings, but their storage hangs",
     "restart them one at a time, and kill one that does not stop; a DELETE can deadlock data "
     "nodes, so repeat one that did not return",
     true},
    {"data-node-full", "have run out of disk space or fail to write files, and get no more copies",
     "free space or enlarge their disks, or remove the I/O errors or the lack of file descriptors "
     "that their logs name; restart them, because writes to a shard that met the "
     "fault fail until then; then clear the marks, and restore the points that they have missed"},
    {"data-node-unlisted"},
    {"data-node-detached"},
    {"writes-failing"},
});
constexpr NodeFault kStrayFault = {"stray-copies", "hold stray copies, which no query reads"};

/// Returns the down owners of the shards that have this health. Returns none if one of those shards
/// would still be faulty after these owners had returned.
std::vector<NodeId> AbsentOwners(const supervisor::CensusReport& census,
                                 supervisor::ShardHealth health) {
  std::set<NodeId> absent;
  for (const supervisor::ShardFault& fault : census.shards->faults) {
    const supervisor::ShardStanding& shard = fault.standing;
    if (shard.health != health) continue;
    const std::size_t owners = shard.replicas.size() + shard.down.size() + shard.incomplete.size() +
                               shard.behind.size() + shard.unindexed.size();
    const bool lacks_owner =
        health == supervisor::ShardHealth::kUnderReplicated && owners < shard.wanted;
    if (!shard.missing.empty() || lacks_owner) return {};
    absent.insert(shard.down.begin(), shard.down.end());
  }
  return {absent.begin(), absent.end()};
}

/// The nodes that a reason concerns. Reasons name only a few down nodes, so the census is used.
std::vector<NodeId> NodesOf(const HealthReason& reason, const supervisor::CensusReport& census) {
  if (reason.code == "shards-unavailable")
    return AbsentOwners(census, supervisor::ShardHealth::kUnavailable);
  if (reason.code == "shards-under-replicated") {
    return AbsentOwners(census, supervisor::ShardHealth::kUnderReplicated);
  }
  const bool wants_refused = reason.code == "token-refused";
  const bool wants_unresolved = reason.code == "data-node-unresolved";
  if (!wants_refused && !wants_unresolved && reason.code != "data-node-down") return reason.nodes;
  std::vector<NodeId> nodes;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    const bool is_down = node.state == supervisor::DataNodeState::kDown && !node.is_refused &&
                         !node.is_in_maintenance && !node.is_unresolved;
    if (wants_refused ? node.is_refused : wants_unresolved ? node.is_unresolved : is_down)
      nodes.push_back(node.node.id);
  }
  return nodes;
}

const NodeFault* FindNodeFault(std::string_view code) {
  if (code == kStrayFault.code) return &kStrayFault;
  const auto* found = std::ranges::find(kNodeFaults, code, &NodeFault::code);
  return found == kNodeFaults.end() ? nullptr : found;
}

std::size_t RankOf(const HealthReason& reason) {
  const auto* found = std::ranges::find(kNodeFaults, reason.code, &NodeFault::code);
  return static_cast<std::size_t>(found - kNodeFaults.begin());
}

/// Whether `fault` causes `reason`. The caller ensures that both concern the same node.
bool Explains(const HealthReason& fault, const HealthReason& reason) {
  const std::size_t rank = RankOf(fault);
  if (rank >= RankOf(reason)) return false;
  return kNodeFaults.at(rank).stops_node || reason.code == "writes-failing" ||
         reason.code == "handoff-stalled";
}

template <typename Item>
void AddIfNew(const Item& item, std::vector<Item>* items) {
  if (std::ranges::find(*items, item) == items->end()) items->push_back(item);
}

/// If each node of `reason` has a cause that explains the reason, returns the one of those causes
/// that comes first in kNodeFaults. Otherwise returns null.
Cause* FindExplanation(const HealthReason& reason, std::vector<Cause>& causes) {
  Cause* best = nullptr;
  for (const NodeId node : reason.nodes) {
    const auto found = std::ranges::find_if(causes, [&](const Cause& cause) {
      return Explains(cause.fault, reason) && std::ranges::contains(cause.fault.nodes, node);
    });
    if (found == causes.end()) return nullptr;
    if (best == nullptr || &*found < best) best = &*found;
  }
  return best;
}

/// Whether the owners of every unavailable shard run without its files, and no other node has them.
bool AreUnavailableShardsLost(const supervisor::CensusReport& census) {
  return supervisor::RescueCommands(census).empty() &&
         std::ranges::all_of(census.shards->faults, [](const supervisor::ShardFault& fault) {
           return fault.standing.health != supervisor::ShardHealth::kUnavailable ||
                  fault.standing.down.empty();
         });
}

/// The cause that states the same fault as `reason` in other words, or null.
Cause* FindSameFault(const HealthReason& reason, const supervisor::CensusReport& census,
                     std::vector<Cause>& causes) {
  const auto found = std::ranges::find_if(causes, [&](const Cause& cause) {
    const HealthReason& fault = cause.fault;
    if (fault.code == "shards-lost" && reason.code == "shards-unavailable") {
      return AreUnavailableShardsLost(census);
    }
    // Every sender reports the same stalled receiver, so those reasons are one fault.
    return fault.code == "handoff-stalled" && reason.code == fault.code &&
           reason.nodes == fault.nodes;
  });
  return found == causes.end() ? nullptr : &*found;
}

void MergeIntoFault(const HealthReason& sibling, HealthReason* fault) {
  for (const NodeId node : sibling.nodes) AddIfNew(node, &fault->nodes);
  for (const std::string& command : sibling.commands) AddIfNew(command, &fault->commands);
  std::ranges::copy(sibling.dangerous, std::back_inserter(fault->dangerous));
}

std::string NameSeveral(const HealthReason& fault, const NodeFault& kind,
                        const supervisor::CensusReport& census) {
  std::string text = std::to_string(fault.nodes.size()) + " data nodes ";
  text.append(kind.of_several).append(": ");
  for (std::size_t i = 0; i < fault.nodes.size() && i < kCauseNodesNamed; ++i) {
    const supervisor::DataNodeReport* node = census.Find(fault.nodes[i]);
    if (node != nullptr) text.append(i == 0 ? "" : ", ").append(node->node.tcp_address);
  }
  if (fault.nodes.size() > kCauseNodesNamed) {
    text += " and " + std::to_string(fault.nodes.size() - kCauseNodesNamed) + " more";
  }
  return text;
}

void Reword(const supervisor::CensusReport& census, Cause* cause) {
  HealthReason& fault = cause->fault;
  const NodeFault* kind = FindNodeFault(fault.code);
  if (kind != nullptr && !kind->of_several.empty() && fault.nodes.size() > 1) {
    fault.text = NameSeveral(fault, *kind, census);
    if (!kind->advice_for_several.empty()) fault.advice = kind->advice_for_several;
    if (fault.code == "data-node-hung") {
      fault.advice.insert(0, AdviceOnOpenUploads(*census.cluster, fault.nodes));
    }
    // Advise one heal for all nodes: a second heal would refuse the shards of the first.
    if (fault.code == "data-node-down" && LacksNodesForHeal(census)) {
      fault.advice = std::string("start or restart them; only if they are lost permanently, ") +
                     kAddNodeFirst + "restore their replicas";
      fault.commands.clear();
    } else if (fault.code == "data-node-down" && !fault.commands.empty()) {
      fault.commands = {"influxd-ctl heal"};
    } else if (fault.code == "data-node-down") {
      fault.advice = "start or restart them; only if they are lost permanently, remove them";
    }
  }
  if (fault.code == "data-node-down" && !fault.commands.empty()) {
    NameDrainsBeforeHeal(census, &fault);
  }
  bool affects_shards = false;
  for (HealthReason& effect : cause->effects) {
    if (!effect.code.starts_with("shards-")) continue;
    affects_shards = true;
    // Cut the list of nodes off the effect's text, because the cause already names them.
    effect.text = effect.text.substr(0, effect.text.find("; "));
  }
  if (affects_shards) fault.commands.insert(fault.commands.begin(), "influxd-ctl show-shards -m");
  std::ranges::stable_sort(cause->effects, std::greater<>(), SeverityOf);
}

}  // namespace

std::vector<Cause> GroupByCause(const std::vector<HealthReason>& reasons,
                                const supervisor::CensusReport& census) {
  std::vector<HealthReason> ranked = reasons;
  std::ranges::stable_sort(ranked, {}, RankOf);
  std::vector<Cause> causes;
  for (HealthReason& reason : ranked) {
    reason.nodes = NodesOf(reason, census);
    const Severity severity = SeverityOf(reason);
    const NodeFault* kind = FindNodeFault(reason.code);
    const auto sibling = std::ranges::find_if(causes, [&](const Cause& cause) {
      // The advice for one node's strays can lose the points of another's.
      return cause.fault.code == reason.code &&
             (kind != &kStrayFault || cause.fault.advice == reason.advice);
    });
    Cause* cause = FindExplanation(reason, causes);
    if (cause == nullptr) cause = FindSameFault(reason, census, causes);
    if (cause != nullptr) {
      cause->effects.push_back(std::move(reason));
    } else if (kind != nullptr && !kind->of_several.empty() && sibling != causes.end()) {
      cause = &*sibling;
      MergeIntoFault(reason, &cause->fault);
    } else {
      cause = &causes.emplace_back(Cause{severity, std::move(reason)});
    }
    cause->severity = std::max(cause->severity, severity);
  }
  for (Cause& cause : causes) Reword(census, &cause);
  // At equal severity the servers come first: without a leader, no command for a data node works.
  std::ranges::stable_sort(causes, std::greater<>(), [](const Cause& cause) {
    return std::pair(cause.severity, cause.fault.verdict);
  });
  return causes;
}

}  // namespace almanac::server
