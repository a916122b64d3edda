// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rounds that precede a join (decision 0051). A copy gets no writes from clients until it has
// joined, so each merge leaves behind what has arrived meanwhile, and the next round sends that.
//
// For example, an upload takes 200 s, and clients write at a quarter of merge-write-rate. Rounds
// that compare then take 50 s, 12 s and 3 s. After one more check of the upload, a tail takes 1 s.
// The destination joins, and lacks only the points of that second until kAdmit has sent them.
#include "supervisor/jobs/steps/step_replay.h"

namespace almanac::supervisor {
namespace {

constexpr std::uint64_t kLargeShardBytes = 16 << 20;
/// A new owner may lack the points of this time without being marked as behind.
constexpr std::chrono::seconds kJoinLagMax{5};
/// After such a tail, the join and one more tail fit into kJoinLagMax.
constexpr std::chrono::seconds kShortTail{2};
/// Each round flushes, and each file makes a deadlock of the node likelier. At half of
/// merge-write-rate, ten rounds reduce an hour's writes to those of four seconds.
constexpr int kComparingRoundsMax = 12;
/// Tails of this length have become comparisons. If they grow, their scans cannot keep up.
constexpr std::chrono::seconds kLongTail{30};

bool IsOutrun(const ShardObservation& round) {
  return round.merge.outcome == copies::Outcome::kOutrun;
}

/// Whether the round has left behind the writes of more than `time`.
bool LagsBy(const ShardObservation& round, Duration time) {
  return round.merge.written > 0 && round.took > time;
}

}  // namespace

bool StepReplay::IsLarge() const { return task_.bytes >= kLargeShardBytes; }

// Two shards that shared the rate could each be outrun, although each alone would catch up. The
// destination is reserved too, because an upload to it blocks the listings that keep scans short.
bool StepReplay::TakeMergeTurn() {
  return !IsLarge() ||
         Ask({.kind = Kind::kTurn, .node = task_.destination, .takes_merge_turn = true}) != nullptr;
}

const ShardObservation* StepReplay::RepeatMerge(NodeId donor, const ShardObservation* first) {
  ShardOperation merge{Kind::kMerge, donor, task_.destination, Mode::kSourceWins, Purpose::kRound};
  merge.is_provisional = true;
  const ShardObservation* round = first;
  Duration previous = Duration::max();
  for (int rounds = 1; round != nullptr && rounds < kComparingRoundsMax; ++rounds) {
    // Once the scans take most of a round's time, only tails can become shorter.
    if (IsOutrun(*round) || !LagsBy(*round, kJoinLagMax) || round->took >= previous) break;
    previous = round->took;
    round = Ask(merge);
  }
  return round;
}

const ShardObservation* StepReplay::CheckUpload(NodeId donor, Codes accepted) {
  ShardOperation check{Kind::kMerge, task_.destination, donor, Mode::kCompare,
                       Purpose::kCheckUpload};
  check.is_provisional = true;
  return Ask(check, accepted);
}

StepReplay::Lag StepReplay::SendTails(NodeId donor, const ShardObservation* merge) {
  if (merge != nullptr && IsOutrun(*merge)) return Lag::kBehind;
  Duration previous{};
  for (unsigned tails = memory_.refreshes + 1;; ++tails) {
    const ShardOperation send{Kind::kMerge, donor, task_.destination, Mode::kTail, Purpose::kRound};
    // An idle shard may never have been written.
    const bool is_idle = merge == nullptr && !memory_.is_busy;
    const ShardObservation* tail = is_idle ? Ask(send, {Code::kUnlisted}) : Ask(send);
    if (tail == nullptr) return Lag::kInProgress;
    if (tail->is_donor_behind) return Lag::kBehind;
    if (IsOutrun(*tail) || (previous > kLongTail && LagsBy(*tail, previous))) return Lag::kBehind;
    if (!LagsBy(*tail, kShortTail)) return Lag::kShort;
    if (tails >= kTailsMax) return LagsBy(*tail, kJoinLagMax) ? Lag::kBehind : Lag::kShort;
    // The driver repeats the tails of all waiting copies together, so that none falls behind.
    if (memory_.must_refresh && !memory_.joins_alone) return Lag::kShort;
    previous = tail->took;
  }
}

}  // namespace almanac::supervisor
