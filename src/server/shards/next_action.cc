// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Each step is written as a straight sequence of operations, and is replayed against the memory on
// every call: the first operation without an observation is the next action. If the metadata has
// changed so that the sequence differs from the memory, the step starts again.
#include "server/shards/next_action.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "model/lookups.h"

namespace almanac::server {
namespace {

using model::TaskKind;
using model::TaskResult;
using model::TaskStep;

/// After this many errors from CopyShard the task fails.
constexpr unsigned kCopyRejectionsMax = 5;
/// A copy that still changes after this many passes gets another grace.
constexpr int kRetirePassesMax = 5;

class StepReplay {
 public:
  StepReplay(const model::Cluster& cluster, const model::ShardJob& job, std::size_t position,
             const StepMemory& memory)
      : cluster_(cluster),
        job_(job),
        position_(position),
        task_(*job.tasks.at(position)),
        memory_(memory),
        shard_(model::FindShard(cluster, task_.shard)) {
    if (!IsShardLive()) return;
    for (const model::ShardOwner& owner : *shard_.owners) {
      if (Exists(owner.node_id) && !Owns(owner.node_id)) owners_.push_back(owner.node_id);
    }
  }

  TaskAction Run() && {
    if (!FindObstacle()) RunStep();
    return std::move(action_);
  }

 private:
  using Kind = ShardOperation::Kind;
  using Verdict = ShardObservation::Verdict;
  using Nodes = std::vector<NodeId>;
  using Owners = std::optional<model::ChangeShardOwners>;

  void RunStep() {
    switch (task_.step) {
      case TaskStep::kQueued:
        return Advance(FirstStep());
      case TaskStep::kClear:
        return Clear();
      case TaskStep::kCopy:
        return Copy();
      case TaskStep::kAdmit:
        return Join();
      case TaskStep::kCatchUp:
        return CatchUp();
      case TaskStep::kMerge:
        return task_.kind == TaskKind::kDrop ? Drop() : MergeOwners();
      case TaskStep::kRetire:
      case TaskStep::kDelete:
        return Retire();
      case TaskStep::kDiscard:
        return Discard();
      case TaskStep::kWithdraw:
        return Unjoin();
      case TaskStep::kFinished:
        return;
    }
  }

  // The steps.

  /// Afterwards, whatever the destination holds of the shard is ours to delete.
  void Clear() {
    const NodeId node = task_.destination;
    if (Drain(node, job_.absent) == nullptr) return;
    const ShardObservation* listed = List(node);
    if (listed == nullptr) return;
    if (listed->verdict == Verdict::kUnlisted) return Advance(TaskStep::kCopy);
    const Spare spare = MergeSpare(node, job_.absent);
    if (spare.state == Spare::kKept) return GiveUp(TaskResult::kNodeFailed, spare.text);
    if (spare.state == Spare::kUnlisted ||
        (spare.state == Spare::kMerged && DeleteIfUnchanged(node, spare.text))) {
      Advance(TaskStep::kCopy);
    }
  }

  void Copy() {
    const NodeId target = task_.destination;
    // The listing blocks while a copy of an earlier attempt is still arriving.
    if (List(target) == nullptr) return;
    for (const NodeId donor : SourceFirst()) {
      const ShardObservation* listed = List(donor);
      if (listed == nullptr) return;
      if (listed->verdict == Verdict::kUnlisted) continue;
      if (!Delete(target) || !Fence() || Ask({Kind::kCopy, donor, target}) == nullptr) return;
      const ShardObservation* pass = Merge(donor, target, MergeMode::kSourceWins);
      if (pass == nullptr) return;
      // CopyShard drops tombstones, so deleted points came along. Fill the copy point by point.
      if (pass->merge.only_in_destination > 0 &&
          (!Delete(target) || Merge(donor, target, MergeMode::kSourceWins) == nullptr)) {
        return;
      }
      break;
    }
    Advance(TaskStep::kAdmit, model::ChangeShardOwners{.shard = task_.shard, .add = target});
  }

  /// Queries already read the destination, so this step waits for no other node.
  void Join() {
    Nodes everyone;
    for (const model::Node& node : cluster_.public_state().data_nodes->nodes) {
      everyone.push_back(node.id);
    }
    if (!Barrier(everyone)) return;
    for (const NodeId donor : SourceFirst()) {
      const ShardObservation* pass = Merge(donor, task_.destination, MergeMode::kAddMissing);
      if (pass == nullptr) return;
      if (pass->verdict == Verdict::kOk) break;
    }
    Advance(TaskStep::kCatchUp);
  }

  void CatchUp() {
    const NodeId source = task_.source;
    if (!Barrier(job_.absent) || Ask({Kind::kGrace}) == nullptr) return;
    if (Owns(source) && Drain(source, job_.absent) == nullptr) return;
    Nodes donors = SourceFirst();
    std::ranges::reverse(donors);
    bool has_written = false;
    bool is_any_listed = false;
    bool is_source_listed = false;
    for (const NodeId donor : donors) {
      const MergeMode mode = donor == source ? MergeMode::kSourceWins : MergeMode::kAddMissing;
      const ShardObservation* pass = Merge(donor, task_.destination, mode);
      if (pass == nullptr) return;
      has_written = has_written || pass->merge.written > 0;
      is_source_listed = donor == source && pass->verdict == Verdict::kOk;
      is_any_listed = is_any_listed || pass->verdict == Verdict::kOk;
    }
    if (has_written) return Retry(TaskRetry::Scope::kStep, "");
    if (!Exists(source) && !is_any_listed) {
      return Finish(TaskResult::kNodeRemoved, "the source was removed; points may be missing");
    }
    if (task_.kind == TaskKind::kMove) {
      return Advance(TaskStep::kRetire, Disown(source, {task_.destination}, !is_source_listed));
    }
    const Owners replace = Disown(task_.replaced, {task_.destination}, !is_any_listed);
    if (is_any_listed) return Finish(TaskResult::kDone, "", replace);
    Finish(TaskResult::kUnknownCopy, "no owner lists the shard, so nothing was copied", replace);
  }

  void Drop() {
    const NodeId source = task_.source;
    if (!Owns(source)) return Advance(TaskStep::kRetire);
    const Nodes keepers = OwnersExcept(source, job_.absent);
    if (keepers.empty()) return Finish(TaskResult::kOwnersChanged, "no other owner is left");
    if (Has(job_.absent, source)) {
      return Finish(TaskResult::kFilesKept, Address(source) + " is down, and keeps its files",
                    Disown(source, keepers, false));
    }
    bool is_unknown = false;
    for (const NodeId keeper : keepers) {
      const ShardObservation* pass = Merge(source, keeper, MergeMode::kAddMissing);
      if (pass == nullptr) return;
      is_unknown = is_unknown || pass->verdict == Verdict::kUnlisted;
    }
    Advance(TaskStep::kRetire, Disown(source, keepers, is_unknown));
  }

  /// Values have no version, so a repair never overwrites one.
  void MergeOwners() {
    const bool repairs = task_.kind == TaskKind::kRepair;
    const Nodes owners = OwnersExcept(NodeId(), job_.absent);
    std::uint64_t missing = 0;
    std::uint64_t differing = 0;
    bool is_any_listed = owners.size() < 2;
    for (const NodeId from : owners) {
      for (const NodeId to : owners) {
        if (from == to) continue;
        const ShardObservation* pass =
            Merge(from, to, repairs ? MergeMode::kAddMissing : MergeMode::kCompareOnly);
        if (pass == nullptr) return;
        is_any_listed = is_any_listed || pass->verdict == Verdict::kOk;
        missing += pass->merge.only_in_source;
        differing = std::max(differing, pass->merge.differing);
      }
    }
    model::AdvanceTask command = Command(TaskStep::kFinished, std::nullopt);
    command.result = TaskResult::kDone;
    command.differing_values = differing;
    if (!repairs) command.missing_values = missing;
    if (!repairs && missing + differing > 0) command.result = TaskResult::kDiffers;
    if (repairs && differing > 0) command.detail = "values that differ were left as they are";
    if (!is_any_listed) {
      command.result = TaskResult::kUnknownCopy;
      command.detail = "no owner lists the shard";
    }
    action_ = std::move(command);
  }

  void Retire() {
    const NodeId node = task_.source;
    if (!Exists(node)) return Finish(TaskResult::kFilesKept, "the source was removed");
    const ShardObservation* listed = List(node);
    if (listed == nullptr) return;
    // The copy was verified, and RemoveShard ran before this step could be recorded as finished.
    if (task_.step == TaskStep::kDelete && listed->verdict == Verdict::kUnlisted &&
        memory_.seen.size() == 1) {
      return Finish(TaskResult::kDone, "");
    }
    const Spare spare = MergeSpare(node, {});
    if (spare.state == Spare::kKept) return Finish(TaskResult::kFilesKept, spare.text);
    if (spare.state == Spare::kUnlisted) {
      return Finish(TaskResult::kUnknownCopy,
                    Address(node) + " does not list the shard: it was never written there, or " +
                        "failed to open; no file was deleted",
                    Disown(node, {}, task_.kind != TaskKind::kRetire));
    }
    if (spare.state != Spare::kMerged) return;
    if (task_.step == TaskStep::kRetire) return Advance(TaskStep::kDelete);
    if (DeleteIfUnchanged(node, spare.text)) Finish(TaskResult::kDone, "");
  }

  void Discard() {
    const NodeId node = task_.destination;
    if (Exists(node) && !Owns(node) && (List(node) == nullptr || !Delete(node))) return;
    Finish(task_.result, task_.detail);
  }

  /// The destination was an owner, so it may hold the only copy of a point.
  void Unjoin() {
    const NodeId node = task_.destination;
    if (!IsShardLive() || !Exists(node) || Owns(node)) return Finish(task_.result, "");
    const Spare spare = MergeSpare(node, {});
    if (spare.state == Spare::kKept) return Finish(task_.result, spare.text);
    if (spare.state == Spare::kUnlisted ||
        (spare.state == Spare::kMerged && DeleteIfUnchanged(node, spare.text))) {
      Finish(task_.result, "");
    }
  }

  // Retiring a copy that its node does not own.

  struct Spare {
    enum State : std::uint8_t { kInProgress, kUnlisted, kKept, kMerged };
    State state = kInProgress;
    std::string text{};  ///< kKept: why. kMerged: the version that the owners have in full.
  };

  /// Never overwrites: the owners have the newer values.
  Spare MergeSpare(NodeId node, const Nodes& absent) {
    const Nodes owners = OwnersExcept(node, absent);
    if (owners.empty()) return {Spare::kKept, "the shard has no owner to merge the copy into"};
    if (!Barrier(absent) || Ask({Kind::kGrace}) == nullptr) return {};
    const ShardObservation* drained = Drain(node, absent);
    if (drained == nullptr) return {};
    for (int round = 0; round < kRetirePassesMax; ++round) {
      const ShardObservation* before = List(node);
      if (before == nullptr) return {};
      if (before->verdict == Verdict::kUnlisted) return {Spare::kUnlisted};
      bool is_settled = true;
      for (const NodeId owner : owners) {
        const ShardObservation* pass = Merge(node, owner, MergeMode::kAddMissing);
        if (pass == nullptr) return {};
        is_settled = is_settled && pass->merge.IsSettled();
      }
      const ShardObservation* after = List(node);
      if (after == nullptr) return {};
      if (!is_settled || after->version != before->version) continue;
      if (drained->verdict == Verdict::kOk) return {Spare::kMerged, before->version};
      return {Spare::kKept, Address(node) + " keeps its files: " + drained->reason};
    }
    Retry(TaskRetry::Scope::kStep, "the copy on " + Address(node) + " is still changing");
    return {};
  }

  bool DeleteIfUnchanged(NodeId node, const std::string& version) {
    const ShardObservation* last = List(node);
    if (last == nullptr) return false;
    if (last->version == version) return Delete(node);
    Retry(TaskRetry::Scope::kStep, "");
    return false;
  }

  // Ending early.

  /// Whether the task cannot continue as planned; then the action is set.
  bool FindObstacle() {
    if (IsUndoing()) return false;
    const TaskStep step = task_.step;
    const bool copies = task_.kind == TaskKind::kMove || task_.kind == TaskKind::kAdd;
    const bool has_joined = step == TaskStep::kAdmit || step == TaskStep::kCatchUp;
    const bool fills = copies && step <= TaskStep::kCopy;
    if (task_.result != TaskResult::kNone) {
      GiveUp(task_.result, task_.detail);
    } else if (!IsShardLive()) {
      GiveUp(TaskResult::kShardGone, "the shard expired or was dropped");
    } else if ((fills || has_joined) && !Exists(task_.destination)) {
      GiveUp(TaskResult::kNodeRemoved, "the destination was removed from the cluster");
    } else if (fills && !Exists(task_.source)) {
      GiveUp(TaskResult::kNodeRemoved, "the source was removed from the cluster");
    } else if (fills && !Owns(task_.source)) {
      GiveUp(TaskResult::kOwnersChanged, Address(task_.source) + " does not own the shard");
    } else if (fills && Owns(task_.destination)) {
      GiveUp(TaskResult::kOwnersChanged, Address(task_.destination) + " already owns the shard");
    } else if (has_joined && !Owns(task_.destination)) {
      GiveUp(TaskResult::kOwnersChanged, Address(task_.destination) + " no longer owns the shard");
    } else if (IsRetiring() && Owns(task_.source)) {
      GiveUp(TaskResult::kOwnersChanged, Address(task_.source) + " owns the shard");
    } else {
      return false;
    }
    return true;
  }

  void GiveUp(TaskResult result, const std::string& why) {
    if (IsUndoing()) {
      return Finish(task_.result, Address(task_.destination) + " may keep files: " + why);
    }
    if (IsRetiring() && result == TaskResult::kNodeFailed) {
      return Finish(TaskResult::kFilesKept, why);
    }
    if (IsRetiring() && result == TaskResult::kCancelled && task_.kind != TaskKind::kRetire) {
      return Finish(result, "the source was already disowned; the sweep will delete its files");
    }
    if (task_.step == TaskStep::kCopy) return Conclude(TaskStep::kDiscard, result, why, {});
    const bool has_joined = task_.step == TaskStep::kAdmit || task_.step == TaskStep::kCatchUp;
    if (!has_joined || !Owns(task_.destination) || !Owns(task_.source)) return Finish(result, why);
    // An incomplete copy must not answer queries. After a failure its files stay.
    Conclude(result == TaskResult::kCancelled ? TaskStep::kWithdraw : TaskStep::kFinished, result,
             why, Disown(task_.destination, {task_.source}, false));
  }

  // Operations. Null or false: the action is set, and the caller returns.

  const ShardObservation* Ask(ShardOperation operation) {
    if (next_ == memory_.seen.size()) {
      action_ = std::move(operation);
      return nullptr;
    }
    const ShardObservation& seen = memory_.seen[next_++];
    if (seen.operation != operation) {
      Retry(TaskRetry::Scope::kStep, "");
      return nullptr;
    }
    if (seen.verdict < Verdict::kPending) return &seen;
    OnFailure(seen);
    return nullptr;
  }

  void OnFailure(const ShardObservation& seen) {
    const Kind kind = seen.operation.kind;
    if (seen.verdict == Verdict::kRefused) return GiveUp(TaskResult::kRefused, seen.reason);
    if (seen.verdict == Verdict::kPending) {
      return Retry(TaskRetry::Scope::kLastOperation, seen.reason);
    }
    // These would hold the shard, and keep a heal from it, for as long as a node is down.
    const bool is_optional =
        IsUndoing() || job_.kind == model::JobKind::kSweep || task_.kind == TaskKind::kCompare;
    if ((is_optional && kind != Kind::kFence) || memory_.rejections >= kCopyRejectionsMax) {
      return GiveUp(TaskResult::kNodeFailed, seen.reason);
    }
    const bool only_waits = kind == Kind::kBarrier || kind == Kind::kDrain;
    Retry(only_waits ? TaskRetry::Scope::kLastOperation : TaskRetry::Scope::kStep, seen.reason);
  }

  bool Barrier(const Nodes& dispensable) {
    return Ask({.kind = Kind::kBarrier, .dispensable = dispensable}) != nullptr;
  }
  const ShardObservation* Drain(NodeId node, const Nodes& dispensable) {
    return Ask({.kind = Kind::kDrain, .node = node, .dispensable = dispensable});
  }
  const ShardObservation* List(NodeId node) { return Ask({Kind::kList, node}); }
  const ShardObservation* Merge(NodeId from, NodeId to, MergeMode mode) {
    return Ask({Kind::kMerge, from, to, mode});
  }
  bool Fence() { return Ask({Kind::kFence}) != nullptr; }
  /// Data nodes cannot tell a deposed leader from the current one.
  bool Delete(NodeId node) { return Fence() && Ask({Kind::kRemove, node}) != nullptr; }

  // Other actions.

  void Retry(TaskRetry::Scope scope, std::string reason) {
    action_ = TaskRetry{scope, std::move(reason)};
  }
  [[nodiscard]] model::AdvanceTask Command(TaskStep to, Owners owners) const {
    return {.job = job_.id,
            .task = position_,
            .from = task_.step,
            .to = to,
            .missing_values = task_.missing_values + memory_.written,
            .owners = std::move(owners)};
  }
  void Advance(TaskStep to, Owners owners = std::nullopt) {
    action_ = Command(to, std::move(owners));
  }
  void Conclude(TaskStep to, TaskResult result, std::string detail, Owners owners) {
    model::AdvanceTask command = Command(to, std::move(owners));
    command.result = result;
    command.detail = std::move(detail);
    action_ = std::move(command);
  }
  void Finish(TaskResult result, std::string detail, Owners owners = std::nullopt) {
    Conclude(TaskStep::kFinished, result, std::move(detail), std::move(owners));
  }
  [[nodiscard]] Owners Disown(NodeId node, Nodes required, bool is_unknown_copy) const {
    return model::ChangeShardOwners{.shard = task_.shard,
                                    .remove = node,
                                    .required = std::move(required),
                                    .is_unknown_copy = is_unknown_copy};
  }

  // Facts.

  [[nodiscard]] TaskStep FirstStep() const {
    if (task_.kind == TaskKind::kMove || task_.kind == TaskKind::kAdd) return TaskStep::kClear;
    return task_.kind == TaskKind::kRetire ? TaskStep::kRetire : TaskStep::kMerge;
  }
  [[nodiscard]] bool IsUndoing() const {
    return task_.step == TaskStep::kDiscard || task_.step == TaskStep::kWithdraw;
  }
  [[nodiscard]] bool IsRetiring() const {
    return task_.step == TaskStep::kRetire || task_.step == TaskStep::kDelete;
  }
  [[nodiscard]] bool IsShardLive() const { return shard_ && shard_.is_live; }
  [[nodiscard]] static bool Has(const Nodes& nodes, NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
  }
  [[nodiscard]] bool Owns(NodeId node) const { return Has(owners_, node); }
  [[nodiscard]] bool Exists(NodeId node) const { return DataNodeWithId(cluster_, node) != nullptr; }
  [[nodiscard]] std::string Address(NodeId id) const {
    const model::Node* node = DataNodeWithId(cluster_, id);
    return node != nullptr ? node->tcp_address : "node " + std::to_string(id.value());
  }
  [[nodiscard]] Nodes OwnersExcept(NodeId node, const Nodes& absent) const {
    Nodes owners = owners_;
    std::erase_if(owners, [&](NodeId owner) {
      return owner == node || owner == task_.replaced || Has(absent, owner);
    });
    return owners;
  }
  /// The owners that can fill the destination.
  [[nodiscard]] Nodes SourceFirst() const {
    Nodes donors = OwnersExcept(task_.destination, job_.absent);
    std::erase(donors, task_.source);
    if (Owns(task_.source)) donors.insert(donors.begin(), task_.source);
    return donors;
  }

  const model::Cluster& cluster_;
  const model::ShardJob& job_;
  const std::size_t position_;
  const model::ShardTask& task_;
  const StepMemory& memory_;
  const model::ShardView shard_;
  Nodes owners_;          ///< Those that are data nodes; empty if the shard is gone.
  std::size_t next_ = 0;  ///< The first observation that the replay has not used.
  TaskAction action_ = TaskRetry{.reason = "the task is at an unknown step"};
};

}  // namespace

TaskAction NextAction(const model::Cluster& cluster, const model::ShardJob& job,
                      std::size_t position, const StepMemory& memory) {
  return StepReplay(cluster, job, position, memory).Run();
}

const model::Node* DataNodeWithId(const model::Cluster& cluster, NodeId id) {
  const std::vector<model::Node>& nodes = cluster.public_state().data_nodes->nodes;
  const auto found = std::ranges::find(nodes, id, &model::Node::id);
  return found == nodes.end() ? nullptr : &*found;
}

}  // namespace almanac::server
