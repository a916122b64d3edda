// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/node_reasons.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include <set>
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/backups/restores.h"
#include "model/conditions/disks.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "server/health/capacity_reason.h"
#include "server/health/catch_up_reason.h"
#include "server/health/drain_advice.h"
#include "server/health/losses.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/readiness.h"
#include "supervisor/losses/catch_up_watch.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::server {
namespace {

constexpr const char* kCompareOrMerge =
    "wait until verification has compared the replicas, or merge them now; first repeat any DELETE "
    "that has failed, or its points come back";

using enum supervisor::fitness::Condition;

/// How long a listing or statistics count as proof that a node works: three census periods.
constexpr std::chrono::seconds kProofLife{90};

class NodeReasonList {
 public:
  /// Adds a reason about the faulty `node`, unless its code has reached kNodeReasonsMax.
  void Add(NodeId node, HealthReason reason) {
    reason.nodes = {node};
    if (++counts_[reason.code] <= kNodeReasonsMax) reasons_.push_back(std::move(reason));
  }
  [[nodiscard]] std::vector<HealthReason> Take() { return std::move(reasons_); }

 private:
  std::map<std::string, std::size_t> counts_;
  std::vector<HealthReason> reasons_;
};

std::string DataNodeName(const supervisor::DataNodeReport& node) {
  return "data node " + node.node.tcp_address;
}

/// Returns "yet" if the node has never responded, "for N s" if its last response is too old, and
/// otherwise an empty text. An upload counts as a response, because it blocks the node.
std::string StalenessText(const supervisor::DataNodeReport& node, std::optional<Instant> proved_at,
                          Instant now) {
  const Instant newest =
      std::max(proved_at.value_or(Instant::min()), node.uploaded_at.value_or(Instant::min()));
  if (newest == Instant::min()) return "yet";
  if (now - newest <= kProofLife) return "";
  return "for " + std::to_string((now - newest) / std::chrono::seconds(1)) + " s";
}

HealthReason HungNodeReason(const supervisor::CensusReport& census,
                            const supervisor::DataNodeReport& node) {
  const auto stranded = census.shards->stranded.find(node.node.id);
  const bool hides_points = stranded != census.shards->stranded.end();
  std::string text = DataNodeName(node) + " responds to pings, but its storage hangs";
  if (hides_points) {
    text += "; no other replica responds for " + FormatCount(stranded->second, "shard");
  }
  return {
      .code = "data-node-hung",
      .text = std::move(text),
      .advice = AdviceOnOpenUploads(*census.cluster, {node.node.id}) +
                "restart it, and kill it if it does not stop; a DELETE can deadlock a data node, "
                "so repeat one that did not return; otherwise check its disk",
      .hides_points = hides_points};
}

/// Returns false if `heal` has nothing to copy from other nodes in place of this down node's
/// replicas: they were replaced already, or each of its shards has points and no readable replica.
/// A copy that is behind can be copied too, if a running node does not own it yet.
bool CanHealReplace(const supervisor::CensusReport& census,
                    const supervisor::DataNodeReport& node) {
  if (node.shard_count == 0) return false;
  const auto running = std::ranges::count_if(census.nodes, [](const auto& each) {
    return each.state != supervisor::DataNodeState::kDown;
  });
  const auto stranded =
      std::ranges::count_if(census.shards->faults, [&](const supervisor::ShardFault& fault) {
        return (fault.standing.health == supervisor::ShardHealth::kUnavailable ||
                (fault.standing.replicas.empty() &&
                 std::ssize(fault.standing.behind) == running)) &&
               std::ranges::contains(fault.standing.down, node.node.id) &&
               supervisor::HasHadPoints(*census.cluster, fault.shard);
      });
  return std::cmp_less(stranded, node.shard_count);
}

HealthReason DownNodeReason(const supervisor::CensusReport& census,
                            const supervisor::DataNodeReport& node,
                            supervisor::fitness::Conditions is) {
  HealthReason reason{.code = "data-node-down",
                      .text = DataNodeName(node) + " is down: " + node.problem,
                      .advice =
                          "check that its host runs, and its gateway if it has one; then start or "
                          "restart the node if it is still down",
                      .dangerous = {DataNodeRemoval(census, node)}};
  reason.advice += "; only if it is lost permanently, ";
  if (LacksNodesForHeal(census, node.node.id)) {
    reason.advice += std::string(kAddNodeFirst) + "restore its replicas and remove it";
  } else if (CanHealReplace(census, node)) {
    reason.advice += "restore its replicas and remove it";
    reason.commands = {"influxd-ctl heal " + ShellWord(node.node.tcp_address)};
  } else {
    reason.advice += node.shard_count == 0 ? "remove it; it owns no shard" : "remove it";
  }
  // Once a heal has replaced all its replicas, the removal is the operator's next step.
  reason.dangerous.back().is_premature =
      node.shard_count > 0 && !IsFit(is, supervisor::fitness::Purpose::kGiveUp);
  return reason;
}

void AddListing(const ClusterFacts& facts, const supervisor::DataNodeReport& node,
                supervisor::fitness::Conditions is, bool is_leader, NodeReasonList* out) {
  const supervisor::CensusReport& census = *facts.health.census;
  const NodeId id = node.node.id;
  if (is.Has(kUnresolved)) {
    return out->Add(id, {.code = "data-node-unresolved",
                         .text = DataNodeName(node) + " may be running, but " + node.problem,
                         .advice = "repair the name server that the meta servers use, or add the "
                                   "cluster's names to /etc/hosts on every host"});
  }
  if (is.Has(kDown)) {
    if (!is.HasAny({kRefused, kMaintenance})) out->Add(id, DownNodeReason(census, node, is));
    return;
  }
  if (is.Has(kHung)) return out->Add(id, HungNodeReason(census, node));
  if (is.Has(kMaintenance)) return;  // A node lists no shards while it stops or starts.
  if (!node.problem.empty()) {
    return out->Add(id, {.code = "data-node-unlisted",
                         .text = DataNodeName(node) + " responds, but " + node.problem,
                         .advice = "check its log"});
  }
  const bool has_listing = node.listing && census.is_current;
  const std::string lack = StalenessText(
      node, has_listing ? std::optional(node.listing->asked_at) : std::nullopt, facts.instant);
  if (!is_leader || lack.empty()) return;
  out->Add(id, {.code = "data-node-unproven",
                .text = DataNodeName(node) + " has not listed its shards to the leader " + lack,
                .advice = "wait a few seconds; if this persists, check its load and its TCP port"});
}

void AddReturn(const supervisor::fitness::Judge& judge, const supervisor::DataNodeReport& node,
               NodeReasonList* out) {
  if (judge.OfNode(node.node.id).Has(kDetached)) {
    out->Add(node.node.id,
             {.code = "data-node-detached",
              .text = DataNodeName(node) + " has lost its list of meta servers, and rejects writes",
              .advice = "add it again; it keeps its id",
              .commands = {"influxd-ctl add-data " + ShellWord(node.node.tcp_address)}});
  }
  if (auto reason = CatchUpReason(judge, node)) out->Add(node.node.id, std::move(*reason));
}

/// Reports a node that has lost its write-ahead logs, until its copies are compared or repaired.
void AddLostLog(const supervisor::fitness::Judge& judge, const supervisor::DataNodeReport& node,
                NodeReasonList* out) {
  const model::Cluster& cluster = judge.cluster();
  const NodeId id = node.node.id;
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(id);
  if (disk == nullptr || disk->log_lost_at == 0) return;
  std::size_t count = 0;
  supervisor::ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    if (shard.id > disk->log_lost_shard || !shard.owners.Contains(id)) return;
    // A finding has a reason of its own.
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard.id);
    if (!supervisor::HasLostLogSince(cluster, id, shard.id, verdict)) return;
    const supervisor::fitness::JudgedShard judged = judge.OfShard(shard);
    const supervisor::fitness::JudgedCopy* copy = judged.Find(id);
    if (copy != nullptr && copy->conditions.Has(kLogLost)) ++count;
  });
  if (count == 0) return;
  out->Add(id,
           {.code = "data-node-log-lost",
            .text = DataNodeName(node) + " has lost its wal-dir, and may lack recent writes to " +
                    FormatCount(count, "shard"),
            .advice = kCompareOrMerge,
            .commands = {"influxd-ctl heal"}});
}

/// Reports a node that stores writes again, until the copies for which it failed are compared or
/// repaired.
void AddMissedWrites(const supervisor::fitness::Judge& judge,
                     const supervisor::DataNodeReport& node, NodeReasonList* out) {
  if (node.is_hung || node.write_fault() != nullptr || !judge.census().review) return;
  std::vector<ShardId> shards;
  for (const model::CopyState& state : judge.census().review->doubted) {
    if (state.node != node.node.id) continue;
    const ShardId shard = state.shard;
    // A finding has a reason of its own.
    const model::ShardVerdict* verdict =
        model::ObservationsOf(judge.cluster()).verdicts.Find(shard);
    if (verdict != nullptr && !verdict->is_clean()) continue;
    const supervisor::fitness::JudgedShard judged = judge.OfShard(shard);
    const supervisor::fitness::JudgedCopy* copy = judged.Find(node.node.id);
    if (judged.is_written && copy != nullptr && copy->conditions.Has(kWritesMissed) &&
        !copy->conditions.HasAny({kMissing, kPointsLost})) {
      shards.push_back(shard);
    }
  }
  if (shards.empty()) return;
  std::ranges::sort(shards);
  out->Add(node.node.id,
           {.code = "data-node-writes-missed",
            .text = DataNodeName(node) + " has missed or lost writes, and may lack points of " +
                    supervisor::NameShards(shards),
            .advice = kCompareOrMerge,
            .commands = {"influxd-ctl heal"}});
}

/// Formats the failures per second, as in "0.03", "2.5" or "120".
std::string FailureRateText(const supervisor::WriteFault& fault) {
  const double rate =
      static_cast<double>(fault.failures) / std::chrono::duration<double>(fault.span).count();
  const int decimals = rate < 1 ? 2 : rate < 10 ? 1 : 0;
  std::array<char, 32> text{};
  const auto end = std::to_chars(text.begin(), text.end(), std::max(rate, 0.01),
                                 std::chars_format::fixed, decimals);
  return {text.begin(), end.ptr};
}

/// Returns the cause of the failure in words, and the advice for it.
std::pair<std::string_view, std::string_view> ExplainWriteFailure(supervisor::WriteFailure cause) {
  constexpr std::string_view kCheckDisk =
      "check its log, and the free space and the permissions of its disk; after a full disk, free "
      "space, restart it, and run influxd-ctl heal";
  switch (cause) {
    case supervisor::WriteFailure::kLog:
      return {"it cannot write its write-ahead log",
              "free space on its disk, or repair the disk; then restart it, because a log that has "
              "failed once stays broken; then restore the points that it has missed with "
              "influxd-ctl heal"};
    case supervisor::WriteFailure::kCache:
      return {"a shard's cache is full",
              "check its disk and its log for failed flushes; otherwise raise its "
              "cache-max-memory-size, or write more slowly"};
    case supervisor::WriteFailure::kShard:
      return {"a shard stores none of its writes", kCheckDisk};
    case supervisor::WriteFailure::kNoShard:
      return {"it cannot create or open the shard", kCheckDisk};
    case supervisor::WriteFailure::kTimeout:
      return {"they time out",
              "check the load and the disks of this node and the other owners; restart one on "
              "which a DELETE hangs"};
    case supervisor::WriteFailure::kNoHandoff:
      return {"another owner does not take them, and hinted handoff is disabled",
              "check the network between the data nodes; then restore the missing points with "
              "influxd-ctl heal"};
  }
  return {};
}

void AddWrites(const supervisor::CensusReport& census, const supervisor::DataNodeReport& node,
               NodeReasonList* out) {
  if (node.write_fault() == nullptr) return;
  const supervisor::WriteFault& fault = *node.write_fault();
  const bool is_another_at_fault =
      fault.cause >= supervisor::WriteFailure::kTimeout &&
      std::ranges::any_of(census.nodes, [&](const supervisor::DataNodeReport& other) {
        return other.state == supervisor::DataNodeState::kDown || other.is_hung ||
               other.presence.returned_at > node.activity->asked_at - fault.span;
      });
  if (is_another_at_fault) return;
  const auto [cause, advice] = ExplainWriteFailure(fault.cause);
  const std::string rate = fault.span > Duration::zero()
                               ? " fails " + FailureRateText(fault) + " writes per second: "
                               : " has failed " + FormatCount(fault.failures, "write") + ": ";
  out->Add(node.node.id, {.code = "writes-failing",
                          .text = DataNodeName(node) + rate + std::string(cause),
                          .advice = std::string(advice)});
}

/// Skips targets that are down, because `data-node-down` already covers them.
void AddStalledHandoff(const supervisor::CensusReport& census,
                       const supervisor::DataNodeReport& sender, NodeReasonList* out) {
  if (!sender.activity) return;
  for (const auto& [id, shards] : sender.activity->stalled) {
    const supervisor::DataNodeReport* target = census.Find(id);
    if (target == nullptr || target->state == supervisor::DataNodeState::kDown) continue;
    if (target->is_in_maintenance && supervisor::IsHeldForCatchUp(*target, census.taken_at))
      continue;
    out->Add(id,
             {.code = "handoff-stalled",
              .text = DataNodeName(sender) + " has not delivered its queued points of " +
                      FormatCount(shards, "shard") + " to " + target->node.tcp_address +
                      ", whose queries miss them",
              .advice = "check the receiving node's log and disk, and the network between the two; "
                        "if the receiver's gateway logs a damaged write, set the sender's queues "
                        "aside (docs/shards.md#recover-from-a-cut-handoff-record); "
                        "if the sender's retry-max-interval is not below its purge-interval, it "
                        "has stopped retrying: restart it. It drops further writes once a shard's "
                        "queue reaches max-size, or its volume is full"});
  }
}

void AddUnreadStatistics(const supervisor::DataNodeReport& node, Instant now, NodeReasonList* out) {
  // A busy node cannot send statistics either. If that lasts, `data-node-hung` reports it.
  // A detached node fails every request for them, and has a reason of its own.
  if (node.state == supervisor::DataNodeState::kBusy || node.is_detached) return;
  // The HTTP port closes first when a node stops, and opens last.
  if (node.is_in_maintenance && !node.hides_statistics) return;
  if (!node.activity_problem.empty()) {
    std::string advice =
        "open the node's HTTP port to the meta servers, and check enabled, max-connection-limit "
        "and the certificate under [http]; restart the node if the port is open and hangs";
    if (node.hides_statistics) advice = "correct the setting or certificate that causes this error";
    if (node.has_too_many_statistics) advice = supervisor::kFewerShardsAdvice;
    return out->Add(node.node.id,
                    {.code = "handoff-unknown",
                     .text = node.activity_problem,
                     .advice = advice + "; until then, failed writes and stalled handoff go "
                                        "unnoticed, and moves keep the source's files"});
  }
  const std::string lack = StalenessText(
      node, node.activity ? std::optional(node.activity->asked_at) : std::nullopt, now);
  if (lack.empty() || !node.listing) return;
  out->Add(node.node.id,
           {.code = "handoff-unknown",
            .text = "/debug/vars of " + node.node.http_address + " has not responded " + lack,
            .advice = "wait a few seconds; if this persists, check the node's load and its HTTP "
                      "port"});
}

void AddDroppedHandoff(const supervisor::fitness::Judge& judge, std::vector<HealthReason>* out) {
  if (!judge.census().review) return;
  std::set<ShardId> dropped;
  std::set<std::string> senders;  // As far as they still list such a queue.
  for (const model::CopyState& state : judge.census().review->doubted) {
    if (FindDoubt(state, model::DoubtCause::kDroppedHandoff) == nullptr) continue;
    dropped.insert(state.shard);
    for (const supervisor::DataNodeReport& node : judge.census().nodes) {
      if (!node.activity) continue;
      const datanode::NodeStatistics& shown = node.activity->statistics;
      const std::pair queue(state.node, state.shard);
      if (shown.handoff.queues.contains(queue) || shown.empty_queues.contains(queue)) {
        senders.insert(node.node.tcp_address);
      }
    }
  }
  if (dropped.empty()) return;
  const std::vector<ShardId> shards(dropped.begin(), dropped.end());
  out->push_back(
      {.code = "handoff-dropped",
       .text =
           "a handoff queue has dropped writes to " + supervisor::NameShards(shards) +
           ", or has ended without proof of its delivery, so a replica may lack points" +
           (senders.empty() ? "" : "; the queues are on " + AbridgeList(senders, kNodeReasonsMax)),
       .advice = "if this warning stays after every owner takes writes again, merge the replicas; "
                 "this also "
                 "brings back points whose deletion one replica missed"});
  for (std::size_t i = 0; i < std::min(shards.size(), kNodeReasonsMax); ++i) {
    out->back().commands.push_back("influxd-ctl entropy repair " +
                                   std::to_string(shards[i].value()));
  }
}

}  // namespace

std::vector<HealthReason> DataNodeReasons(const ClusterFacts& facts) {
  const supervisor::CensusReport& census = *facts.health.census;
  const std::optional<consensus::MemberStatus>& raft = facts.health.raft;
  const bool is_leader = raft && raft->leadership.role == consensus::Role::kLeader;
  const supervisor::fitness::Judge judge(census);
  NodeReasonList list;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    const supervisor::fitness::Conditions is = judge.OfNode(node.node.id);
    AddListing(facts, node, is, is_leader, &list);
    AddReturn(judge, node, &list);
    if (is.Has(kDamaged) && !is.Has(kDown) && ReadinessOf(judge, node.node.id).gets_clients()) {
      list.Add(node.node.id,
               {.code = "data-node-damaged",
                .text = DataNodeName(node) +
                        " lacks a readable copy of a shard, but too few other nodes are ready to "
                        "take its clients, so their queries miss points",
                .advice = "bring the other nodes back into service, and repair the copy",
                .commands = {"influxd-ctl heal"}});
    }
    // A refilled copy counts as a replica before its task has ended.
    if (is.Has(kRefilling) && census.shards->under_replicated + census.shards->unavailable == 0) {
      list.Add(node.node.id,
               {.code = "data-node-refilling",
                .text = DataNodeName(node) +
                        " is on a new or old disk, and gets no clients until it is refilled",
                .advice = "wait for the job that refills it",
                .commands = {"influxd-ctl jobs"}});
    }
    if (facts.verifies) AddLostLog(judge, node, &list);
    if (auto filling = CapacityReason(facts, node)) list.Add(node.node.id, std::move(*filling));
    if (is.Has(kFull)) {
      list.Add(
          node.node.id,
          {.code = "data-node-full",
           .text = DataNodeName(node) +
                   " has run out of disk space or fails to write files, and gets no more copies",
           .advice = "free space or enlarge its disk, or remove the I/O error or the lack of file "
                     "descriptors that its log names; restart it, because writes to a shard "
                     "that met the fault fail until then; then clear the mark, and restore the "
                     "points that it has missed",
           .commands = {"influxd-ctl clear-full " + ShellWord(node.node.tcp_address),
                        "influxd-ctl heal"}});
    }
    if (!is_leader || !facts.watches_activity || is.Has(kDown)) continue;
    AddWrites(census, node, &list);
    if (facts.verifies) AddMissedWrites(judge, node, &list);
    AddStalledHandoff(census, node, &list);
    AddUnreadStatistics(node, facts.instant, &list);
  }
  std::vector<HealthReason> reasons = list.Take();
  if (facts.watches_activity) AddDroppedHandoff(judge, &reasons);
  return reasons;
}

std::string AdviceOnOpenUploads(const model::Cluster& cluster, const std::vector<NodeId>& hung) {
  const auto is_hung = [&](NodeId node) { return std::ranges::contains(hung, node); };
  std::string advice;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      // A task that is cancelled or has failed still has to delete its upload.
      const bool may_upload =
          (task.step == model::TaskStep::kCopy && task.wait == model::TaskWait::kNone) ||
          task.step == model::TaskStep::kDiscard;
      if (advice.empty() && may_upload && is_hung(task.destination)) {
        advice = "job " + std::to_string(job->id.value()) +
                 " has an open copy task there, so the node may only be waiting for an upload from "
                 "a former leader: kill that server if it is frozen, or wait three minutes if its "
                 "host is off; ";
      }
      return !advice.empty();
    });
  }
  for (const model::OpenRestore& restore : model::RestoresOf(cluster).open) {
    bool loads = false;
    model::ForEachRestoredShard(restore.plan->databases,
                                [&](const auto&, const auto&, const auto& shard) {
                                  loads = loads || std::ranges::any_of(shard.owners, is_hung);
                                });
    if (!loads) continue;
    advice += "restore " + std::to_string(restore.id) +
              " is open there, so the node may only be waiting for its upload: continue or kill "
              "`influxd-ctl restore` if it is stopped, or wait three minutes if its host is off; ";
    break;
  }
  return advice.empty() ? advice : advice + "otherwise ";
}

}  // namespace almanac::server
