// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/merge/misplaced_points.h"

#include <algorithm>
#include <iterator>

#include "base/os/waiting.h"
#include "model/lookups.h"

namespace almanac::backup {
namespace {

/// A read is retried, because a compaction can replace a copy's files while they are streamed.
constexpr int kSearchAttempts = 4;
constexpr std::chrono::milliseconds kSearchRetryPause{200};
/// The estimated memory for one Holder, apart from its series and times.
constexpr std::size_t kHolderOverheadBytes = 200;

/// Returns whether a data node would write to `group` at every time that is both in `times` and in
/// the group's original time range.
bool ReceivesAllWritesIn(const model::RetentionPolicy& policy, const model::ShardGroup& group,
                         tsm::TimeRange times) {
  const std::int64_t first = std::max(times.first, group.start_time);
  const std::int64_t last = std::min(times.last, group.end_time - 1);
  bool takes_all = group.Covers(last);
  model::ForEachGroupIn(policy.shard_groups, first, last, [&](const model::ShardGroup& other) {
    if (other.id != group.id && other.Covers(std::max(first, other.start_time))) takes_all = false;
  });
  return takes_all;
}

}  // namespace

MisplacedPoints::MisplacedPoints(model::PublicState live, const MergeSelection& selection,
                                 const MergePlan& plan, std::size_t bytes_max)
    : live_(std::move(live)), selection_(selection), plan_(plan), bytes_max_(bytes_max) {
  for (const auto& [name, merged] : plan.policies) {
    const model::RetentionPolicy* policy = FindLivePolicy(live_, selection.database, name);
    if (policy == nullptr) continue;
    const tsm::TimeRange times = merged.times;
    const auto add = [&](const model::ShardGroup& group) {
      const bool receives_all_writes = ReceivesAllWritesIn(*policy, group, times);
      if (receives_all_writes && group.shards.size() == 1) return;
      for (const model::Shard& shard : group.shards) {
        candidates_[shard.id] = {policy, &group, &shard, receives_all_writes};
      }
    };
    model::ForEachGroupIn(policy->shard_groups, times.first, times.last, add);
  }
}

std::vector<ShardWork> MisplacedPoints::Candidates() const {
  std::vector<ShardWork> shards;
  for (const auto& [id, place] : candidates_) {
    ShardWork& work =
        shards.emplace_back(ShardWork{{selection_.database, place.policy->name, id}, {}});
    for (const model::ShardOwner owner : place.shard->owners) work.owners.push_back(owner.node_id);
  }
  return shards;
}

Status MisplacedPoints::Search(const datanode::Client& client, datanode::Witness& witness,
                               const ShardFileOptions& options, const BytesReadCallback& on_read) {
  if (candidates_.empty()) return {};
  // Every replica is read, because replicas can differ, and a repair would spread a point that only
  // one of them has.
  std::vector<ShardWork> copies;
  for (const ShardWork& shard : Candidates()) {
    for (const NodeId owner : shard.owners) copies.push_back({shard.path, {owner}});
  }
  const ChosenCopies chosen = ChooseCopies(client, witness, live_.data_nodes->nodes, copies,
                                           /*may_flush=*/true);
  const auto name = [](ShardId shard) { return "shard " + std::to_string(shard.value()); };
  if (const auto unread = chosen.unread.begin(); unread != chosen.unread.end()) {
    return Fail(ErrorCode::kUnavailable, name(unread->first) + ": " + unread->second);
  }
  for (const ChosenCopy& copy : chosen.copies) {
    for (int attempt = 1;; ++attempt) {
      const Status read =
          ReadCopyFiles(client, witness, copy, options, on_read,
                        [&](const SpooledFile& file) { return AddFile(copy.shard.id, file); });
      if (read) break;
      if (read.error().code != ErrorCode::kUnavailable || attempt == kSearchAttempts) {
        return Annotate(read.error(), name(copy.shard.id));
      }
      SleepFor(client.clock(), attempt * kSearchRetryPause);
    }
  }
  return {};
}

Status MisplacedPoints::AddFile(ShardId shard, const SpooledFile& file) {
  const Candidate& place = candidates_.at(shard);
  const tsm::TimeRange times = plan_.policies.at(place.policy->name).times;
  Result<tsm::FileReader> reader = file.OpenAsTsm();
  if (!reader) return std::unexpected(reader.error());
  tsm::Column column;
  bool is_selected = false;
  bool hashes_here = false;
  while (true) {
    const Result<const tsm::Block*> next = reader->Next();
    if (!next) return std::unexpected(next.error());
    if (*next == nullptr) return {};
    const tsm::Block& block = **next;
    const auto parts = datanode::KeyParts::Of(block.key);
    if (block.starts_key) {
      is_selected =
          selection_.measurements.empty() || selection_.measurements.contains(parts.Measurement());
      hashes_here = ShardOfSeries(*place.group, parts.series).id == shard;
    }
    if (!is_selected || (hashes_here && place.receives_all_writes) ||
        !times.Overlaps(block.times)) {
      continue;
    }
    if (Status decoded = tsm::Decode(block, &column); !decoded) return decoded;
    std::vector<std::int64_t> misplaced;
    std::ranges::copy_if(column.times, std::back_inserter(misplaced), [&](std::int64_t time) {
      return times.Contains(time) &&
             (!hashes_here || FindGroupToWrite(place.policy, time) != place.group);
    });
    if (Status recorded = RecordMisplacedTimes(place, parts.series, misplaced); !recorded)
      return recorded;
  }
}

Status MisplacedPoints::RecordMisplacedTimes(const Candidate& place, std::string_view series,
                                             const std::vector<std::int64_t>& times) {
  if (times.empty()) return {};
  std::vector<Holder>& holders = holders_[place.policy->name][std::string(series)];
  auto holder = std::ranges::find(holders, place.shard, &Holder::shard);
  if (holder == holders.end()) {
    holder = holders.insert(holder, {place.group, place.shard});
    shards_.insert(place.shard->id);
    bytes_ += kHolderOverheadBytes + series.size();
  }
  std::vector<std::int64_t>& known = holder->times;
  const std::size_t capacity = known.capacity();
  const auto size = std::ssize(known);
  for (const std::int64_t time : times) {
    if (!std::binary_search(known.begin(), known.begin() + size, time)) known.push_back(time);
  }
  if (!std::is_sorted(known.begin() + std::max<std::ptrdiff_t>(size - 1, 0), known.end())) {
    std::sort(known.begin() + size, known.end());
    std::inplace_merge(known.begin(), known.begin() + size, known.end());
  }
  bytes_ += (known.capacity() - capacity) * sizeof(std::int64_t);
  if (bytes_ <= bytes_max_) return {};
  return Fail(ErrorCode::kExhausted,
              "too many points are not in the shard that a write would choose");
}

const std::vector<MisplacedPoints::Holder>& MisplacedPoints::HoldersOf(
    const std::string& policy, std::string_view series) const {
  const auto in_policy = holders_.find(policy);
  if (in_policy == holders_.end()) return no_holders_;
  const auto found = in_policy->second.find(series);
  return found == in_policy->second.end() ? no_holders_ : found->second;
}

}  // namespace almanac::backup
