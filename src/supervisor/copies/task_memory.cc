// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/task_memory.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

namespace almanac::supervisor::copies {
namespace {

constexpr std::size_t kFindingsMax = 16;
constexpr std::uint64_t kBytesPerIndexEntry = 28;
constexpr std::uint64_t kUsualBlockValuesMax = 1000;

}  // namespace

FilePrefix::FilePrefix(const KnownFiles& files, std::size_t count) {
  for (const KnownFile& file : std::span(files).first(count)) {
    contents_.insert(file.content);
    Generation& generation = generations_[file.name.generation];
    generation.last_sequence = file.name.sequence;
    generation.extent.bytes += file.size();
    generation.extent.values_max +=
        (file.tsm_size - file.index_offset) / kBytesPerIndexEntry * kUsualBlockValuesMax;
  }
  if (count < files.size()) generations_.erase(files[count].name.generation);
  // A stream that was cut can have left out further files of its last generation.
  if (count == files.size() && count > 0 && files.back().name.sequence > 1) {
    generations_[files.back().name.generation].last_sequence =
        std::numeric_limits<std::uint64_t>::max();
  }
}

FilePrefix::Extent FilePrefix::After(std::uint64_t generation) const {
  Extent sum;
  for (auto later = generations_.upper_bound(generation); later != generations_.end(); ++later) {
    sum.bytes += later->second.extent.bytes;
    sum.values_max += later->second.extent.values_max;
  }
  return sum;
}

std::size_t FilePrefix::CountSame(const KnownFiles& files) const {
  const auto is_same = [this](const KnownFile& file) { return Has(file); };
  return static_cast<std::size_t>(std::ranges::find_if_not(files, is_same) - files.begin());
}

std::size_t FilePrefix::CountDerived(const KnownFiles& files) const {
  const auto is_derived = [this](const KnownFile& file) {
    const auto known = generations_.find(file.name.generation);
    return Has(file) ||
           (known != generations_.end() && known->second.last_sequence < file.name.sequence);
  };
  return static_cast<std::size_t>(std::ranges::find_if_not(files, is_derived) - files.begin());
}

Delivery* TaskMemory::FindDelivery(const std::string& source, const std::string& destination) {
  const auto found = deliveries.find({source, destination});
  return found == deliveries.end() ? nullptr : &found->second;
}

void TaskMemory::Attach(KnownFile& file) const {
  for (const auto& [node, known] : files) {
    for (const KnownFile& other : known) {
      if (file.kept == nullptr && other.tsm_digest == file.tsm_digest) file.kept = other.kept;
      if (file.lacks_deletions() && other.content == file.content) file.deletions = other.deletions;
    }
  }
}

void TaskMemory::Note(Containment finding) {
  findings.push_front(std::move(finding));
  if (findings.size() > kFindingsMax) findings.pop_back();
}

std::size_t TaskMemory::CountContained(const Pair& pair, const KnownFiles& ours,
                                       const KnownFiles& theirs, bool is_proof) const {
  std::set<Digest> present;
  tsm::FileName last_compacted;
  for (const KnownFile& file : theirs) {
    present.insert(file.content);
    if (file.name.sequence > 1) last_compacted = file.name;
  }
  std::size_t most = 0;
  for (const Containment& finding : findings) {
    const bool may_be_compacted = !is_proof && finding.node == pair.destination;
    const bool holds = std::ranges::all_of(finding.within, [&](const auto& entry) {
      return present.contains(entry.second) || (may_be_compacted && entry.first < last_compacted &&
                                                FindFile(theirs, entry.first) == nullptr);
    });
    // A proof needs a result that covers all files, because a later file can overwrite values in an
    // earlier one and so hide their differences from the join.
    if (!holds || (is_proof && !finding.is_total)) continue;
    const bool is_same_copy = !is_proof && finding.origin == pair.source;
    most = std::max(
        most, is_same_copy ? finding.files.CountDerived(ours) : finding.files.CountSame(ours));
  }
  return most;
}

void TaskMemory::Forget(const std::string& node) {
  files.erase(node);
  small_uploads.erase(node);
  std::erase_if(deliveries, [&](const auto& entry) {
    return entry.first.first == node || entry.first.second == node;
  });
  std::erase_if(findings, [&](const Containment& finding) { return finding.node == node; });
  for (Containment& finding : findings) {
    if (finding.origin == node) finding.origin.clear();
  }
}

TaskMemory IdleTasks::Resume(Progress& progress, ShardId shard) {
  const std::lock_guard lock(mutex_);
  const std::shared_ptr<TaskMemory> memory = std::exchange(progress.memory, nullptr);
  return memory != nullptr && memory->shard == shard ? std::move(*memory) : TaskMemory{shard};
}

void IdleTasks::Suspend(Progress& progress, TaskMemory memory) {
  const std::lock_guard lock(mutex_);
  progress.memory = std::make_shared<TaskMemory>(std::move(memory));
  if (progress.memory->files.empty()) return;
  std::erase_if(idle_, [](const std::weak_ptr<TaskMemory>& task) { return task.expired(); });
  idle_.push_back(progress.memory);
}

bool IdleTasks::DropOldest() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return false;
  if (const auto memory = idle_.front().lock()) memory->files.clear();
  idle_.pop_front();
  return true;
}

}  // namespace almanac::supervisor::copies
