// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The time that merges take if the modelled shards are large.
//
// Layer: testing/sim.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <stop_token>
#include <string>
#include <tuple>

#include "base/random.h"
#include "datanode/throttle.h"
#include "supervisor/copies/shard_copies.h"
#include "testing/sim/supervised/host.h"

namespace almanac::testing::sim {

class SlowMerges {
 public:
  /// All merges together write one value in this time. With 0, merges are not slow.
  Duration value_time{};
  /// The chance that a round meets a compacted file, or that a node compacts a copy while it is
  /// being read, and the time that it takes to read the new file.
  double compaction_chance = 0;
  Duration compacted_file_time{};
  unsigned rounds = 0;
  unsigned compactions = 0;  ///< During reads.

  struct Merge {
    const supervisor::copies::Pair& pair;
    const SimHost& source;
    bool is_round;
  };

  void NoteRead(const supervisor::copies::Pair& pair, Instant now) { ReadAt(pair) = now; }

  /// Call it when a merge has read the copy. If the node compacts it meanwhile, its version
  /// changes, so that the merge's result describes files that have gone. The merge then reads the
  /// new file.
  void CompactDuringRead(SimCopy& copy, supervisor::copies::Progress& progress, const Clock& clock,
                         Random& random, const std::stop_token& stop) {
    if (compaction_chance == 0 || !random.Chance(compaction_chance / 2)) return;
    ++compactions;
    copy.Touch(clock.WallNow());
    progress.reads_again = true;
    static_cast<void>(datanode::PauseUnlessStopped(clock, compacted_file_time, stop));
    progress.reads_again = false;
  }

  /// Lets the time pass in which a merge writes `points`, which it has just read. If a round is
  /// outrun, this removes the unwritten points and returns false. The rule is that of RoundPace.
  bool Write(const Merge& merge, PointSet& points, const Clock& clock, Random& random,
             const std::stop_token& stop) {
    const auto pause = [&](Duration time) {
      return datanode::PauseUnlessStopped(clock, time, stop).has_value();
    };
    const Instant began = clock.Now();
    if (merge.is_round) ++rounds;
    if (merge.is_round && random.Chance(compaction_chance)) pause(compacted_file_time);
    const Instant counts_from = clock.Now() + (began - ReadAt(merge.pair)) / 10 * 9 - 2 * kWindow;
    const auto count_held = [&] {
      return static_cast<std::ptrdiff_t>(merge.source.PointsOf(merge.pair.shard.id).size());
    };
    Window window{clock.Now(), count_held()};
    int lost_windows = 0;
    ++writing_;
    std::size_t next = 0;
    for (; next < points.size() && lost_windows < 2 && pause(value_time * writing_); ++next) {
      ++window.written;
      if (merge.is_round && clock.Now() >= counts_from) {
        if (clock.Now() - window.began < kWindow) continue;
        const bool is_lost = (count_held() - window.held) * 10 >= window.written * 9;
        lost_windows = is_lost ? lost_windows + 1 : 0;
      }
      window = {clock.Now(), count_held()};
    }
    --writing_;
    const bool is_complete = next == points.size();
    points = points.First(next);
    if (is_complete) NoteRead(merge.pair, began);
    return is_complete;
  }

 private:
  static constexpr std::chrono::seconds kWindow{10};
  struct Window {
    Instant began;
    std::ptrdiff_t held = 0;  ///< The source's points at that time.
    std::ptrdiff_t written = 0;
  };

  Instant& ReadAt(const supervisor::copies::Pair& pair) {
    return read_at_[{pair.shard.id, pair.source, pair.destination}];
  }

  std::map<std::tuple<ShardId, std::string, std::string>, Instant> read_at_;
  unsigned writing_ = 0;
};

}  // namespace almanac::testing::sim
