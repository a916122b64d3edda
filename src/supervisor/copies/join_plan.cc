// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/join_plan.h"

#include <algorithm>
#include <span>

namespace almanac::supervisor::copies {
namespace {

constexpr std::uint64_t kUncomparedLargeFilesMin = 16;
/// At the default merge-write-rate, these take about a second.
constexpr std::uint64_t kRepeatedValuesMax = 100'000;
constexpr std::uint64_t kRepeatedLargeFilesMax = 4;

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
  const bool overwrites = !only_adds && !options.explains_missing;
  const auto without_cheap_files = [&](std::size_t count) {
    for (std::uint64_t bytes = 0; count > 0; --count) {
      bytes += ours[count - 1].size();
      if (bytes >= tuning.large_bytes) break;
    }
    return count;
  };
  if (overwrites && has_others) equal = without_cheap_files(equal);
  using enum JoinPlan::Basis;
  const Delivery* delivery = operation.task.FindDelivery(pair.source, pair.destination);
  if (delivery != nullptr && (options.is_round || options.mode == Mode::kTail)) {
    const std::size_t sent = delivery->files.CountDerived(ours);
    if (sent > equal) return {{sent, equal}, kDelivery, true, sent == ours.size()};
  }
  std::size_t contained = only_adds || options.mode == Mode::kSourceWins
                              ? operation.task.CountContained(pair, ours, theirs, options.is_proof)
                              : 0;
  if (overwrites) {
    // The destination may have overwritten those too, so leave them out only if that saves much.
    contained = without_cheap_files(contained);
    const std::uint64_t saved =
        BytesFrom(ours, std::min(equal, contained)) - BytesFrom(ours, contained);
    if (saved < kUncomparedLargeFilesMin * tuning.large_bytes) contained = 0;
  }
  if (contained <= equal) {
    // Most new values of a busy original are not yet in its upload, so they need not be read.
    const std::uint64_t surplus_min = 2 * BytesFrom(ours, equal) + tuning.large_bytes;
    const bool skips = options.explains_missing && BytesFrom(theirs, equal) > surplus_min;
    return {{equal, equal}, kEqualFiles, skips, equal == ours.size()};
  }
  // A few new values are most likely in the destination's newest files too. Only a merge that adds
  // searches the others.
  std::size_t their_first_joined = equal;
  for (std::size_t i = equal; only_adds && i < theirs.size(); ++i) {
    const bool is_large = theirs[i].size() >= tuning.large_bytes;
    if (is_large && BytesFrom(ours, contained) < tuning.large_bytes) their_first_joined = i + 1;
  }
  return {{contained, their_first_joined}, kFinding, !options.is_proof, contained == ours.size()};
}

FileFilter NeededByFirstScans(const Operation& operation, const Pair& pair,
                              const MergeOptions& options) {
  if (!options.counts_surplus || !options.verified.empty() || !operation.task.files.empty()) {
    return nullptr;
  }
  CopyNotes& notes = operation.shared.notes;
  const KnownFiles ours = notes.LastScanOf({pair.source, pair.shard.id}).files;
  const KnownFiles theirs = notes.LastScanOf({pair.destination, pair.shard.id}).files;
  if (ours.empty() || theirs.empty() || ours.front().content == theirs.front().content) {
    return nullptr;
  }
  return [](const KnownFile& file) { return file.kept == nullptr; };
}

bool IsCheaperToRepeat(const Tuning& tuning, const Delivery& delivery, const KnownFiles& ours) {
  const std::size_t sent = delivery.files.CountDerived(ours);
  if (sent == 0) return false;
  const FilePrefix::Extent mixed = delivery.files.After(ours[sent - 1].name.generation);
  return mixed.values_max + delivery.tail_values <= kRepeatedValuesMax &&
         mixed.bytes <= kRepeatedLargeFilesMax * tuning.large_bytes;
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

}  // namespace almanac::supervisor::copies
