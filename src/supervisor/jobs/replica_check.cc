// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/replica_check.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace almanac::supervisor {
namespace {

/// Counting stops at several percent of a shard's values, so that an emptied copy is reported soon.
constexpr std::uint64_t kCountedValuesMin = 100'000;
constexpr std::uint64_t kShardBytesPerCountedValue = 8;

/// Collects the owners' digests from the comparisons of pairs.
class EqualCopies {
 public:
  void Add(NodeId source, NodeId destination, const copies::MergeReport& report) {
    is_exact_ = is_exact_ && !report.equal.empty() && Put(source, report.equal.front()) &&
                Put(destination, report.equal.back());
  }
  /// Empty unless every pair was equal, and no copy has changed between its comparisons.
  [[nodiscard]] std::vector<model::VerifiedCopy> all() const {
    return is_exact_ ? copies_ : std::vector<model::VerifiedCopy>();
  }

 private:
  bool Put(NodeId node, model::VerifiedCopy copy) {
    copy.node = node;
    const auto known = std::ranges::find(copies_, node, &model::VerifiedCopy::node);
    if (known != copies_.end()) return std::exchange(*known, copy).digest == copy.digest;
    copies_.push_back(copy);
    return true;
  }

  std::vector<model::VerifiedCopy> copies_;
  bool is_exact_ = true;
};

/// Adds the owners whose index lacks series. False if a node failed or `stop` was triggered.
bool FindUnindexed(const ReplicaCheck& check, copies::ShardCopies& copies,
                   copies::Progress& progress, const std::stop_token& stop,
                   model::ShardVerdict* verdict) {
  using copies::Outcome;
  for (const CheckedOwner& owner : check.owners) {
    const copies::IndexReport report =
        copies.CheckIndex(owner.address, check.shard, copies::IndexMode::kCheck, progress, stop);
    if (report.outcome == Outcome::kRetry || report.outcome == Outcome::kStopped) return false;
    if (report.outcome != Outcome::kDone && report.outcome != Outcome::kSourceUnlisted) {
      verdict->problem = report.reason;
    }
    if (report.unindexed > 0) verdict->unindexed.push_back({owner.id, report.unindexed});
  }
  std::ranges::sort(verdict->unindexed, {}, &model::IncompleteCopy::node);
  return true;
}

}  // namespace

std::uint64_t ReplicaCheck::largest() const {
  return std::ranges::max_element(owners, {}, &CheckedOwner::bytes)->bytes;
}

std::uint64_t ReplicaCheck::smallest() const {
  return std::ranges::min_element(owners, {}, &CheckedOwner::bytes)->bytes;
}

std::uint64_t ReplicaCheck::total() const {
  std::uint64_t bytes = 0;
  for (const CheckedOwner& owner : owners) bytes += owner.bytes;
  return bytes;
}

std::optional<model::ShardVerdict> CompareReplicas(const ReplicaCheck& check,
                                                   copies::ShardCopies& copies,
                                                   copies::Progress& progress,
                                                   const std::stop_token& stop) {
  using copies::Outcome;
  // A proof reads every file, even one compared before, so it also notices a file that has gone.
  const copies::MergeOptions options{
      .mode = copies::Mode::kCompare,
      .is_proof =
          check.urgency == CheckUrgency::kSuspect || (check.is_at_rest && check.compared_at != 0),
      .missing_max = std::max(kCountedValuesMin, check.largest() / kShardBytesPerCountedValue),
      .counts_surplus = true,
      .since = check.listed_at,
      .reads_whole = check.is_at_rest,
      .verified = check.verified};
  model::ShardVerdict verdict{.shard = check.shard.id,
                              .listings = check.listings,
                              .disks_as_of = check.disks_as_of,
                              .doubts_as_of = check.doubts_as_of};
  std::map<NodeId, std::uint64_t> missing;
  EqualCopies equal;
  const std::size_t count = check.owners.size();
  std::set<std::pair<std::size_t, std::size_t>> counted;  // Counted by the reverse comparison.
  const auto note = [&](std::size_t owner, std::uint64_t values) {
    const NodeId id = check.owners[owner].id;
    if (values > 0) missing[id] = std::max(missing[id], values);
  };
  // If each replica is contained in the next, all are equal. Otherwise every pair is needed to tell
  // which ones are incomplete.
  for (std::size_t distance = 1; distance < count && (distance == 1 || !missing.empty());
       ++distance) {
    for (std::size_t from = 0; from < count; ++from) {
      const std::size_t to = (from + distance) % count;
      const bool is_implied = to == 0 && distance == 1 && counted.size() == count - 1 &&
                              missing.empty() && verdict.conflicts == 0;
      if (is_implied || counted.contains({from, to})) continue;
      const copies::MergeReport report =
          copies.Merge({check.shard, check.owners[from].address, check.owners[to].address}, options,
                       progress, stop);
      if (report.outcome == Outcome::kRetry || report.outcome == Outcome::kStopped) {
        return std::nullopt;
      }
      equal.Add(check.owners[from].id, check.owners[to].id, report);
      if (report.outcome == Outcome::kSourceUnlisted) continue;
      if (report.outcome != Outcome::kDone && report.outcome != Outcome::kNeedsUpload) {
        verdict.problem = report.reason;
        if (report.outcome != Outcome::kTypeConflict) continue;
      }
      // This matches no listing, so the shard does not count as verified.
      if (!report.unconfirmed.empty()) verdict.listings = 0;
      note(to, report.missing);
      note(from, report.surplus.value_or(0));
      if (report.surplus) counted.emplace(to, from);
      verdict.conflicts = std::max(verdict.conflicts, report.differing);
    }
  }
  verdict.incomplete.reserve(missing.size());
  for (const auto& [node, values] : missing) verdict.incomplete.push_back({node, values});
  // Missing values are reported without delay, and their repair also covers the indexes.
  const bool checks_index = missing.empty() && verdict.problem.empty() &&
                            (check.is_at_rest || check.urgency == CheckUrgency::kSuspect);
  if (checks_index && !FindUnindexed(check, copies, progress, stop, &verdict)) return std::nullopt;
  if (check.is_at_rest && verdict.is_clean()) verdict.copies = equal.all();
  return verdict;
}

}  // namespace almanac::supervisor
