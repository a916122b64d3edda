// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/readiness.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace almanac::supervisor::fitness {
namespace {

void ExcuseClocksIfNoNodeIsLeft(std::vector<ReadinessFacts>& nodes) {
  const auto can_take_clients = [](const ReadinessFacts& node) {
    return IsFit(node.conditions.Without({Condition::kDamaged, Condition::kLagging}),
                 Purpose::kClients);
  };
  if (std::ranges::any_of(nodes, can_take_clients)) return;
  for (ReadinessFacts& node : nodes) node.conditions.Set(Condition::kWrongClock, false);
}

/// A damaged node still answers rightly for all its other shards. So it keeps its clients, unless
/// an owner of a sound copy is ready, and half of the nodes remain.
void ExcuseDamageIfTooFewAreLeft(std::vector<ReadinessFacts>& nodes) {
  std::set<NodeId> ready;
  for (const ReadinessFacts& node : nodes) {
    if (IsFit(node.conditions.Without({Condition::kDamaged, Condition::kLagging}),
              Purpose::kClients))
      ready.insert(node.node);
  }
  const auto is_ready = [&](NodeId id) { return ready.contains(id); };
  for (ReadinessFacts& node : nodes) {
    if (!node.conditions.Has(Condition::kDamaged) || !is_ready(node.node)) continue;
    if (2 * (ready.size() - 1) >= nodes.size() && std::ranges::any_of(node.substitutes, is_ready)) {
      ready.erase(node.node);
    } else {
      node.conditions.Set(Condition::kDamaged, false);
    }
  }
}

/// A job must not overload a busy cluster. So only the node that has lagged longest loses its
/// clients, and only to an owner that can take them.
void ExcuseLagOfAllButOne(std::vector<ReadinessFacts>& nodes) {
  std::set<NodeId> ready;
  std::vector<ReadinessFacts*> lagging;
  for (ReadinessFacts& node : nodes) {
    const bool lags = node.conditions.Has(Condition::kLagging);
    node.conditions.Set(Condition::kLagging, false);
    if (!IsFit(node.conditions, Purpose::kClients)) continue;
    ready.insert(node.node);
    if (lags) lagging.push_back(&node);
  }
  std::ranges::stable_sort(lagging, {}, &ReadinessFacts::lags_since);
  for (ReadinessFacts* node : lagging) {
    if (std::ranges::any_of(node->donors, [&](NodeId id) { return ready.contains(id); })) {
      return node->conditions.Set(Condition::kLagging);
    }
  }
}

}  // namespace

std::string_view Name(Readiness readiness) {
  using enum Readiness::Kind;
  if (readiness.kind != kBarred) {
    return readiness.kind == kOk ? "ok" : readiness.kind == kLast ? "last" : "undecided";
  }
  // The reasons of GET /data-ready are a released set, so some conditions have other names there.
  switch (readiness.bar) {
    case Condition::kDetached:
      return "unknown";
    case Condition::kRefilling:
    case Condition::kDamaged:
      return "incomplete";
    case Condition::kLagging:
      return Name(Condition::kCatchingUp);
    case Condition::kWrongClock:
      return Name(Condition::kWritesFailing);
    default:
      return Name(readiness.bar);
  }
}

Readiness ParseReadiness(std::string_view name) {
  using enum Readiness::Kind;
  for (const Readiness::Kind kind : {kOk, kLast}) {
    if (Name(Readiness{kind}) == name) return {kind};
  }
  for (const Row& row : Table()) {
    const Readiness barred{kBarred, row.condition};
    if (row.bars.Has(Purpose::kClients) && Name(barred) == name) return barred;
  }
  return {};
}

Readiness DecideReadiness(std::vector<ReadinessFacts> nodes, NodeId asked) {
  using enum Readiness::Kind;
  // If several nodes, and at least half, fail writes, ignore those failures. They probably have a
  // common cause, and the remaining nodes could not serve all clients.
  const auto failing = static_cast<std::size_t>(std::ranges::count_if(
      nodes, [](const auto& node) { return node.conditions.Has(Condition::kWritesFailing); }));
  if (failing > 1 && 2 * failing >= nodes.size()) {
    for (ReadinessFacts& node : nodes) node.conditions.Set(Condition::kWritesFailing, false);
  }
  ExcuseClocksIfNoNodeIsLeft(nodes);
  ExcuseDamageIfTooFewAreLeft(nodes);
  ExcuseLagOfAllButOne(nodes);
  const auto best = std::ranges::min_element(nodes, {}, [](const ReadinessFacts& node) {
    const Condition bar =
        FindBarringCondition(node.conditions, Purpose::kClients).value_or(kFirstCopyCondition);
    // A silent sender may hold nothing, whereas any other debt stands for missing points.
    const bool may_be_complete =
        bar == Condition::kCatchingUp && node.is_owed_only_by_silent_senders;
    return std::tuple(-static_cast<int>(bar), node.lacking, !may_be_complete, node.node);
  });
  // Keep every node ready if all seem down, because the leader's own network may be at fault, and
  // also if the cluster has no data node yet.
  if (best == nodes.end() || best->conditions.Has(Condition::kDown)) return {kLast};
  const auto found = std::ranges::find(nodes, asked, &ReadinessFacts::node);
  if (found == nodes.end()) return {kBarred, Condition::kDetached};
  const std::optional<Condition> bar = FindBarringCondition(found->conditions, Purpose::kClients);
  if (!bar) return {kOk};
  return found == best ? Readiness{kLast} : Readiness{kBarred, *bar};
}

Readiness ReadinessOf(const Judge& judge, NodeId asked) {
  std::vector<ReadinessFacts> nodes;
  for (const model::Node& node : judge.cluster().public_state().data_nodes->nodes) {
    nodes.push_back({node.id, judge.OfNode(node.id), judge.CountShardsToRefill(node.id)});
    nodes.back().is_owed_only_by_silent_senders = judge.IsOwedOnlyBySilentSenders(node.id);
    if (nodes.back().conditions.Has(Condition::kDamaged)) {
      nodes.back().substitutes = judge.census().shards->damaged.at(node.id);
    }
    if (!nodes.back().conditions.Has(Condition::kLagging)) continue;
    const JoiningCopies& joining = judge.Joining().at(node.id);
    nodes.back().lags_since = joining.since;
    for (const ShardId shard : joining.shards) {
      for (const JudgedCopy& copy : judge.OfShard(shard).copies) {
        if (IsFit(copy.conditions, Purpose::kReplica) && IsFit(copy.conditions, Purpose::kRead)) {
          nodes.back().donors.insert(copy.id());
        }
      }
    }
  }
  return DecideReadiness(std::move(nodes), asked);
}

}  // namespace almanac::supervisor::fitness
