// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/join_plan.h"

#include <algorithm>
#include <span>

namespace almanac::server::copies {
namespace {

std::uint64_t BytesFrom(const KnownFiles& files, std::size_t first) {
  std::uint64_t bytes = 0;
  for (const KnownFile& file : std::span(files).subspan(first)) bytes += file.size();
  return bytes;
}

const model::VerifiedCopy* FindVerified(const MergeOptions& options, Digest digest) {
  const auto found =
      std::ranges::find(options.verified, digest.value, &model::VerifiedCopy::digest);
  return found == options.verified.end() ? nullptr : &*found;
}

bool AreKnownEqual(const TaskMemory& task, const MergeOptions& options, Digest one, Digest other) {
  return one == other || task.equal_copies.contains(std::minmax(one, other)) ||
         (FindVerified(options, one) != nullptr && FindVerified(options, other) != nullptr);
}

}  // namespace

JoinPlan PlanJoin(const Operation& operation, const Pair& pair, const MergeOptions& options,
                  const KnownFiles& ours, const KnownFiles& theirs) {
  if (AreKnownEqual(operation.task, options, DigestOfFiles(ours), DigestOfFiles(theirs))) {
    return {.first_joined = {ours.size(), theirs.size()}, .is_needless = true, .is_equal = true};
  }
  const Tuning& tuning = operation.shared.tuning;
  auto equal = static_cast<std::size_t>(
      std::ranges::mismatch(ours, theirs, {}, &KnownFile::content, &KnownFile::content).in1 -
      ours.begin());
  const bool only_adds = options.mode == Mode::kAddMissing || options.is_proof;
  if (options.counts_surplus) return {{equal, equal}};
  // The destination's other files may overwrite equal ones, so compare what is cheap to compare.
  // The source's may repeat them, and kSourceWins and kTail do not search the unjoined files.
  const bool has_others =
      equal < theirs.size() || (options.mode != Mode::kCompare && equal < ours.size());
  if (!only_adds && !options.explains_missing && has_others) {
    for (std::uint64_t bytes = 0; equal > 0; --equal) {
      bytes += ours[equal - 1].size();
      if (bytes >= tuning.large_bytes) break;
    }
  }
  const Delivery* delivery = operation.task.FindDelivery(pair.source, pair.destination);
  if (delivery != nullptr && (options.is_round || options.mode == Mode::kTail)) {
    const std::size_t sent = delivery->CountSent(ours);
    if (sent > equal) return {{sent, equal}, true, sent == ours.size()};
  }
  const std::size_t contained =
      only_adds ? operation.task.CountContained(ours, pair.destination, theirs, options.is_proof)
                : 0;
  if (contained <= equal) return {{equal, equal}, false, equal == ours.size()};
  // A few new values are most likely in the destination's newest files too.
  std::size_t their_first_joined = equal;
  for (std::size_t i = equal; i < theirs.size(); ++i) {
    const bool is_large = theirs[i].size() >= tuning.large_bytes;
    if (is_large && BytesFrom(ours, contained) < tuning.large_bytes) their_first_joined = i + 1;
  }
  return {{contained, their_first_joined}, true, contained == ours.size()};
}

model::VerifiedCopy DescribeFiles(const TaskMemory& task, const MergeOptions& options,
                                  const KnownFiles& files) {
  const Digest digest = DigestOfFiles(files);
  const model::VerifiedCopy* earlier = FindVerified(options, digest);
  return {.digest = digest.value,
          .bytes = TotalBytes(files),
          .is_checked = (earlier != nullptr && earlier->is_checked) ||
                        std::ranges::includes(task.checked, ContentsOf(files))};
}

}  // namespace almanac::server::copies
