// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the live points that `restore -merge` would duplicate in a second shard. A point is
// *misplaced* if it is stored in one shard, but a data node would send a new write of it to
// another. This happens if its group has lost a shard, which changes the shard of most series, or
// if its group was truncated before the point's time. The metadata does not show whether a group
// has lost a shard, so the search has to read the shards.
//
// Layer: backup. Blocking.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/copy_files.h"
#include "backup/merge/merge_plan.h"

namespace almanac::backup {

/// The memory limit for misplaced points. A point takes 8 bytes, however many fields it has.
inline constexpr std::size_t kMisplacedBytesMax = 512 << 20;

/// Thread-compatible.
class MisplacedPoints {
 public:
  /// A shard with misplaced points of one series. The pointers point into live().
  struct Holder {
    const model::ShardGroup* group = nullptr;
    const model::Shard* shard = nullptr;
    std::vector<std::int64_t> times{};  ///< Ascending.
  };

  /// `selection` and `plan` must outlive this object.
  MisplacedPoints(model::PublicState live, const MergeSelection& selection, const MergePlan& plan,
                  std::size_t bytes_max = kMisplacedBytesMax);

  /// The metadata that decides where a point belongs.
  [[nodiscard]] const model::PublicState& live() const { return live_; }

  /// The shards that can have misplaced points within the plan's times.
  [[nodiscard]] std::vector<ShardWork> Candidates() const;

  /// Reads every replica of the candidate shards. Fails if any of them cannot be read.
  [[nodiscard]] Status Search(const datanode::Client& client, datanode::Witness& witness,
                              const ShardFileOptions& options, const BytesReadCallback& on_read);

  /// Records the misplaced points in a file of a candidate shard. Fails with kExhausted if the
  /// memory limit is exceeded.
  [[nodiscard]] Status AddFile(ShardId shard, const SpooledFile& file);

  /// Returns the shards that have misplaced points of the series, if any.
  [[nodiscard]] const std::vector<Holder>& HoldersOf(const std::string& policy,
                                                     std::string_view series) const;
  /// The shards that have misplaced points.
  [[nodiscard]] const std::set<ShardId>& shards() const { return shards_; }

 private:
  struct Candidate {
    const model::RetentionPolicy* policy = nullptr;
    const model::ShardGroup* group = nullptr;
    const model::Shard* shard = nullptr;
    /// Whether this group receives all writes in the part of its time range that the plan covers.
    bool receives_all_writes = false;
  };

  [[nodiscard]] Status RecordMisplacedTimes(const Candidate& place, std::string_view series,
                                            const std::vector<std::int64_t>& times);

  const model::PublicState live_;
  const MergeSelection& selection_;
  const MergePlan& plan_;
  const std::size_t bytes_max_;
  std::map<ShardId, Candidate> candidates_;
  /// By policy and series.
  std::map<std::string, std::map<std::string, std::vector<Holder>, std::less<>>> holders_;
  const std::vector<Holder> no_holders_;
  std::set<ShardId> shards_;
  std::size_t bytes_ = 0;
};

}  // namespace almanac::backup
