// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/adoption.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "base/log.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/jobs/removal_window.h"
#include "supervisor/jobs/steps/next_action.h"
#include "supervisor/losses/loss_rules.h"

namespace almanac::supervisor {
namespace {

/// Copies are read for this long before the nodes are listed again and the results are committed.
constexpr std::chrono::seconds kAdoptionBatchTime{2};
constexpr std::chrono::seconds kAdoptionRetryInterval{15};

bool MeansSameShard(const model::Cluster& cluster, const copies::ShardIdentity& shard) {
  const model::ShardView now = model::FindShard(cluster, shard.id);
  return now && now.is_live && now.database->name == shard.database &&
         now.policy->name == shard.policy && now.group->start_time == shard.start &&
         now.group->end_time == shard.end;
}

std::vector<NodeId> RegisteredOwnersOf(const model::Cluster& cluster,
                                       const model::ShardOwners& owners) {
  std::vector<NodeId> ids;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    if (owners.Contains(node.id)) ids.push_back(node.id);
  }
  return ids;
}

/// When the newest listing in which an owner has the shard was requested.
std::optional<Instant> LastListedByOwner(const CensusReport& report, ShardId shard) {
  std::optional<Instant> last;
  const model::ShardView view = model::FindShard(*report.cluster, shard);
  if (!view) return last;
  for (const model::ShardOwner& owner : *view.owners) {
    const DataNodeReport* node = report.Find(owner.node_id);
    if (node == nullptr || !node->listing || node->listing->Find(shard) == nullptr) continue;
    last = std::max(last.value_or(Instant::min()), node->listing->asked_at);
  }
  return last;
}

/// Whether a copy of this size may replace owners that list none. If the shard has had points, the
/// loss must be recorded first, because the new owner's copy would hide it.
bool MayReplaceOwners(const model::Cluster& cluster, ShardId shard, std::uint64_t bytes) {
  if (!HasHadPoints(cluster, shard)) return bytes > 0;
  return bytes > datanode::kBytesWithoutAPointMax &&
         model::ObservationsOf(cluster).notes.Find(shard)->presence == model::ShardPresence::kLost;
}

}  // namespace

Adopter::Adopter(AdopterEnvironment environment)
    : env_(std::move(environment)), pool_("adoption", 1, 1) {}

void Adopter::Observe(const CensusReport& report) {
  std::set<ShardId> due;
  std::vector<model::Node> running;
  for (const DataNodeReport& node : report.nodes) {
    if (node.state != DataNodeState::kDown && node.listing) running.push_back(node.node);
  }
  {
    const std::lock_guard lock(mutex_);
    UpdateNotes(report);
    for (const auto& [shard, holder] : report.shards->ownerless_files) due.insert(shard);
    for (const DataNodeReport& node : report.nodes) {
      if (running.size() < report.nodes.size()) break;
      for (const UnownedCopy& copy : node.unowned) {
        if (copy.can_be_merged() && !copy.origin &&
            MayReplaceOwners(*report.cluster, copy.shard, copy.bytes) &&
            !IsOutdated(copy.shard, node.node.id) && !LastListedByOwner(report, copy.shard)) {
          due.insert(copy.shard);
        }
      }
    }
    const Instant now = env_.clock.Now();
    std::erase_if(diverged_, [&](const auto& entry) { return !due.contains(entry.first); });
    std::erase_if(postponed_, [&](const auto& entry) { return entry.second <= now; });
    std::erase_if(due, [&](ShardId shard) { return postponed_.contains(shard); });
  }
  if (due.empty()) return;
  run_.Start([this, running, shards = std::vector<ShardId>(due.begin(), due.end())] {
    Run(shards, running);
    return Duration::zero();
  });
}

void Adopter::UpdateNotes(const CensusReport& report) {
  const model::Cluster& cluster = *report.cluster;
  std::erase_if(notes_, [&](const auto& entry) {
    const auto [shard, id] = entry.first;
    const DataNodeReport* node = report.Find(id);
    if (node == nullptr || !MeansSameShard(cluster, entry.second.shard)) return true;
    const bool is_gone = node->listing && node->listing->asked_at > entry.second.unowned_at &&
                         node->listing->Find(shard) == nullptr;
    return is_gone || model::FindShard(cluster, shard).owners->Contains(id);
  });
  for (const DataNodeReport& node : report.nodes) {
    for (const UnownedCopy& copy : node.unowned) {
      const model::ShardView shard = model::FindShard(cluster, copy.shard);
      if (!shard) continue;
      CopyNote& note = notes_
                           .try_emplace({copy.shard, node.node.id},
                                        CopyNote{IdentityOf(copy.shard, shard), env_.clock.Now()})
                           .first->second;
      const ListedCopy* listed = node.listing ? node.listing->Find(copy.shard) : nullptr;
      if (listed != nullptr && !note.first_listed.has_points()) note.first_listed = *listed;
      if (LastListedByOwner(report, copy.shard) > note.unowned_at) note.is_outdated = true;
    }
  }
}

bool Adopter::IsOutdated(ShardId shard, NodeId node) const {
  const auto note = notes_.find({shard, node});
  return note != notes_.end() && note->second.is_outdated;
}

bool Adopter::IsRefused(ShardId shard, NodeId node) const {
  const std::lock_guard lock(mutex_);
  const auto note = notes_.find({shard, node});
  return note != notes_.end() && note->second.is_refused;
}

void Adopter::Run(const std::vector<ShardId>& shards, const std::vector<model::Node>& running) {
  const auto may_continue = [&] {
    return !env_.stop.stop_requested() && store::AwaitBarrier(env_.store, env_.clock).has_value();
  };
  for (auto next = shards.begin(); next != shards.end() && may_continue();) {
    const Survey before = TakeSurvey(running);
    const Deadline deadline = env_.clock.Now() + kAdoptionBatchTime;
    std::vector<Decision> decisions;
    do {
      if (auto decision = Decide(*next, before)) {
        decisions.push_back(std::move(*decision));
      } else {
        const std::lock_guard lock(mutex_);
        postponed_[*next] = env_.clock.Now() + kAdoptionRetryInterval;
      }
    } while (++next != shards.end() && env_.clock.Now() < deadline);
    if (decisions.empty()) continue;
    const Survey after = TakeSurvey(running);
    for (Decision& decision : decisions) Commit(std::move(decision), after);
  }
}

Adopter::Survey Adopter::TakeSurvey(const std::vector<model::Node>& running) const {
  Survey survey{.cluster = env_.store.view()->cluster};
  for (const auto& [shard, job] : model::BusyShards(model::JobsOf(*survey.cluster))) {
    survey.busy.insert(shard);
  }
  for (const model::Node& node : running) {
    if (!std::ranges::contains(survey.cluster->public_state().data_nodes->nodes, node)) continue;
    const auto listing = env_.nodes.List(node.tcp_address, datanode::kNow, env_.stop);
    if (listing) survey.listings.emplace(node.id, *listing->value);
  }
  return survey;
}

std::optional<Adopter::Orphan> Adopter::FindOrphan(ShardId shard, const Survey& survey) const {
  const model::Cluster& cluster = *survey.cluster;
  const model::ShardView view = model::FindShard(cluster, shard);
  if (!view || !view.is_live || survey.busy.contains(shard)) return std::nullopt;
  Orphan orphan{.owners = RegisteredOwnersOf(cluster, *view.owners)};
  const bool has_owners = !orphan.owners.empty();
  if (has_owners && survey.listings.size() < cluster.public_state().data_nodes->nodes.size()) {
    return std::nullopt;
  }
  for (const auto& [node, listing] : survey.listings) {
    const auto held = listing.find(shard);
    if (held == listing.end()) continue;
    if (view.owners->Contains(node)) return std::nullopt;
    if (!held->second.error.empty() || IsRefused(shard, node)) continue;
    const std::lock_guard lock(mutex_);
    if (!has_owners ||
        (MayReplaceOwners(cluster, shard, held->second.size_bytes) && !IsOutdated(shard, node) &&
         model::CopyRecordsOf(cluster).Find(shard, node) == nullptr)) {
      orphan.holders.push_back(node);
    }
  }
  if (orphan.holders.empty()) return std::nullopt;
  return orphan;
}

std::optional<Adopter::Decision> Adopter::Decide(ShardId shard, const Survey& survey) {
  std::optional<Orphan> orphan = FindOrphan(shard, survey);
  if (!orphan) return std::nullopt;
  Nodes holders = orphan->holders;
  {
    const std::lock_guard lock(mutex_);
    const auto diverged = diverged_.find(shard);
    if (diverged != diverged_.end() && diverged->second == holders) return std::nullopt;
    std::ranges::stable_sort(holders, std::greater<>(), [&](NodeId node) {
      return std::tuple(!IsOutdated(shard, node), survey.listings.at(node).at(shard).size_bytes);
    });
  }
  const model::Cluster& cluster = *survey.cluster;
  Decision decision{IdentityOf(shard, model::FindShard(cluster, shard)), std::move(*orphan), {}};
  for (const NodeId node : holders) {
    const copies::Outcome outcome = Check(decision.shard, node, cluster);
    if (outcome == copies::Outcome::kRefused) {
      std::erase(decision.orphan.holders, node);
      continue;
    }
    if (outcome != copies::Outcome::kDone) return std::nullopt;
    // Without an owner, adopt the best copy even if copies differ; `strays merge` needs an owner.
    if (decision.orphan.owners.empty()) {
      decision.adopted = {node};
      decision.bytes = survey.listings.at(node).at(shard).size_bytes;
      return decision;
    }
  }
  const std::optional<Nodes> common =
      FindCommonCopies(decision.shard, decision.orphan.holders, cluster);
  if (!common || decision.orphan.holders.empty()) return std::nullopt;
  if (common->empty()) {
    log::Warn("Adopted no copy of a shard: each has values that another lacks",
              {{"shard", shard.value()}});
    const std::lock_guard lock(mutex_);
    diverged_[shard] = decision.orphan.holders;
    return std::nullopt;
  }
  decision.adopted = *common;
  decision.bytes = survey.listings.at(common->front()).at(shard).size_bytes;
  return decision;
}

// Adopts only the common subset, because a value that one copy lacks may have been deleted there.
std::optional<Adopter::Nodes> Adopter::FindCommonCopies(const copies::ShardIdentity& shard,
                                                        const Nodes& holders,
                                                        const model::Cluster& cluster) const {
  Nodes common;
  for (const NodeId from : holders) {
    bool is_common = true;
    for (const NodeId to : holders) {
      if (from == to || !is_common) continue;
      const copies::MergeReport compared = Compare(shard, from, to, cluster);
      if (compared.outcome != copies::Outcome::kDone) return std::nullopt;
      is_common = compared.missing == 0;
    }
    if (is_common) common.push_back(from);
  }
  return common;
}

copies::Outcome Adopter::Check(const copies::ShardIdentity& shard, NodeId node,
                               const model::Cluster& cluster) {
  const copies::MergeReport checked = Compare(shard, node, node, cluster);
  if (checked.outcome != copies::Outcome::kDone && !env_.stop.stop_requested()) {
    log::Warn("Cannot adopt a copy of a shard",
              {{"shard", shard.id.value()}, {"node", node.value()}, {"reason", checked.reason}});
  }
  if (checked.outcome == copies::Outcome::kRefused) {
    const std::lock_guard lock(mutex_);
    notes_.insert_or_assign({shard.id, node}, CopyNote{shard, env_.clock.Now(), false, true});
  }
  return checked.outcome;
}

copies::MergeReport Adopter::Compare(const copies::ShardIdentity& shard, NodeId from, NodeId to,
                                     const model::Cluster& cluster) const {
  copies::Progress unobserved;
  return env_.copies.Merge({shard, model::FindDataNode(cluster.public_state(), from)->tcp_address,
                            model::FindDataNode(cluster.public_state(), to)->tcp_address},
                           {.mode = copies::Mode::kCompare}, unobserved, env_.stop);
}

ListedCopy Adopter::FirstListed(const Decision& decision) const {
  const std::lock_guard lock(mutex_);
  const auto note = notes_.find({decision.shard.id, decision.adopted.front()});
  if (note != notes_.end() && note->second.first_listed.has_points())
    return note->second.first_listed;
  ListedCopy copy;
  copy.bytes = decision.bytes;
  return copy;
}

// Replaces the owners without a copy, which answer queries with nothing. Each is recorded as a
// former owner, so the sweep merges any writes that still reach it.
void Adopter::Commit(Decision decision, const Survey& survey) {
  const ShardId shard = decision.shard.id;
  const auto current = env_.store.view()->cluster;
  Nodes& empty = decision.orphan.owners;
  if (FindOrphan(shard, survey) != decision.orphan || !MeansSameShard(*current, decision.shard) ||
      RegisteredOwnersOf(*current, *model::FindShard(*current, shard).owners) != empty ||
      model::JobsOf(*current).last_id != model::JobsOf(*survey.cluster).last_id) {
    return;
  }
  std::vector<model::Command> commands;
  // CopyShardOwner, unlike ChangeShardOwners, works at every feature level.
  if (empty.empty()) commands.emplace_back(model::CopyShardOwner{shard, decision.adopted.front()});
  Nodes required = empty;
  const std::size_t steps = empty.empty() ? 0 : std::max(empty.size(), decision.adopted.size());
  for (std::size_t i = 0; i < steps; ++i) {
    const NodeId holder = decision.adopted[std::min(i, decision.adopted.size() - 1)];
    commands.emplace_back(
        model::ChangeShardOwners{.shard = shard,
                                 .add = holder,
                                 .remove = i < empty.size() ? empty[i] : NodeId(),
                                 .required = std::exchange(required, Nodes{holder}),
                                 .is_unknown_copy = i < empty.size(),
                                 .disks_as_of = model::DisksAsOf(*survey.cluster)});
  }
  const model::ShardNote* note = model::ObservationsOf(*current).notes.Find(shard);
  if (note != nullptr && note->presence == model::ShardPresence::kLost) {
    model::NoteShards judged{{NoteOfAdoption(*note, FirstListed(decision))}};
    // This order keeps the loss if the leader dies in between.
    const bool stays_lost = judged.notes.front().presence == model::ShardPresence::kLost;
    commands.emplace(stays_lost ? commands.begin() : commands.end(), std::move(judged));
  }
  for (const model::Command& command : commands) {
    const auto executed = store::ExecuteAndWait(env_.store, env_.clock, command);
    if (executed) continue;
    log::Warn("Failed to adopt a copy of a shard",
              {{"shard", shard.value()}, {"error", executed.error().message}});
    return;
  }
  log::Info("Gave a shard to the data nodes that hold its files",
            {{"shard", shard.value()}, {"node", decision.adopted.front().value()}});
}

}  // namespace almanac::supervisor
