// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks and repairs the series indexes of a shard's copies before a task finishes.
#include <set>
#include <utility>
#include <variant>

#include "datanode/fixed_texts.h"
#include "supervisor/jobs/steps/step_replay.h"
#include "supervisor/placement/capacity.h"

namespace almanac::supervisor {
namespace {

/// Whether a task that ends with `result` has deleted the copy on its source.
bool HasDeletedSourceCopy(const model::ShardTask& task, model::TaskResult result) {
  using enum model::TaskKind;
  return result == model::TaskResult::kDone &&
         (task.kind == kMove || task.kind == kDrop || task.kind == kRetire || task.kind == kErase);
}

void AppendSeriesCount(const std::string& address, std::uint64_t series, std::string* list) {
  if (series == 0) return;
  *list += (list->empty() ? "" : " and ") + std::to_string(series) + " series on " + address;
}

}  // namespace

std::optional<StepReplay::IndexFindings> StepReplay::CheckIndexes(const Nodes& owners) {
  const bool repairs = task_.kind == TaskKind::kRepair;
  IndexFindings found;
  std::string unindexed;
  std::string repaired;
  for (const NodeId owner : owners) {
    Checkpoint();
    const bool writes = repairs && !placement::IsMarkedFull(cluster_, owner);
    const ShardObservation* seen =
        Ask({Kind::kIndex, owner, owner, writes ? Mode::kAddMissing : Mode::kCompare},
            {Code::kUnlisted});
    if (seen == nullptr) return std::nullopt;
    found.is_any_listed = found.is_any_listed || seen->code == Code::kOk;
    AppendSeriesCount(Address(owner), seen->index.unindexed, &unindexed);
    AppendSeriesCount(Address(owner), seen->index.repaired, &repaired);
  }
  found.is_incomplete = !unindexed.empty();
  if (found.is_incomplete && repairs) {
    found.detail = "the index still lacks " + unindexed + "; see that node's log and free space";
  } else if (found.is_incomplete) {
    found.detail = "the index lacks " + unindexed + ", which queries there miss; run `entropy " +
                   "repair " + std::to_string(task_.shard.value()) + "`";
  } else if (!repaired.empty()) {
    found.detail = "the index regained " + repaired;
  }
  return found;
}

bool StepReplay::Verify(Kind kind) {
  const bool is_wanted = model::AddsOwner(task_.kind) && IsLarge() && !IsExpendable() &&
                         task_.missing_values + memory_.written == 0;
  return !is_wanted || Ask({kind}) != nullptr;
}

// Deleting a copy can remove series from an index that other shards share. The last task of each
// source node repairs those indexes, so only that task has to read the whole job.
void StepReplay::CheckIndexesBeforeFinish() {
  const auto* finish = std::get_if<model::AdvanceTask>(&action_);
  const NodeId node = task_.source;
  if (finish == nullptr || finish->to != TaskStep::kFinished ||
      finish->result == TaskResult::kCancelled || !Exists(node)) {
    return;
  }
  bool is_last = true;
  job_.ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
    is_last = position == position_ || task.source != node;
    return !is_last;
  });
  if (!is_last) return;
  ShardOperation repair{Kind::kIndexesAfterDeletion, node, node};
  const auto note = [&](const model::ShardTask& task, TaskResult result) {
    if (task.source != node || !HasDeletedSourceCopy(task, result)) return;
    const model::ShardView shard = model::FindShard(cluster_, task.shard);
    if (shard && shard.database->name != datanode::kMonitorDatabaseName) {
      repair.databases.insert(shard.database->name);
    }
  };
  job_.tasks.ForEach([&](const auto& task) { note(*task, task->result); });
  note(task_, finish->result);
  if (repair.databases.empty()) return;
  model::AdvanceTask command = *finish;
  // The operation retries internally. If the task waited and retried instead, it would repeat its
  // comparison and its deletion.
  const ShardObservation* seen = Ask(std::move(repair), {Code::kFailed, Code::kNodeDown});
  if (seen == nullptr) return;
  if (seen->code != Code::kOk) {
    if (command.result == TaskResult::kDone) command.result = TaskResult::kDiffers;
    command.detail += (command.detail.empty() ? "" : "; ") + ("a deletion on " + Address(node)) +
                      " may have hidden series from queries; " + seen->reason;
  }
  action_ = std::move(command);
}

}  // namespace almanac::supervisor
