// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/incremental_scan.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

namespace almanac::supervisor::copies {
namespace {

/// Up to three flushes can occur between the listing and the stream: one for each of the scan's two
/// requests, and one that the node starts itself.
constexpr int kUnlistedFlushesMax = 3;

/// The assumed files that one compaction may have merged into its output. Its inputs are adjacent
/// generations that end with the output's, so they are the last files of this run.
struct InputRun {
  KnownFiles files;
  std::uint64_t generation = 0;  ///< Of the output.

  /// The most that the last files can contribute to `bytes`.
  [[nodiscard]] std::uint64_t LastBytesWithin(std::uint64_t bytes) const {
    std::uint64_t sum = 0;
    for (auto file = files.rbegin(); file != files.rend() && sum + file->size() <= bytes; ++file) {
      sum += file->size();
    }
    return sum;
  }
};

/// Moves the possible inputs of each new output from `assumed` to its run. A run ends at the
/// previous file that has arrived, because that one still exists.
std::vector<InputRun> TakeInputRuns(const KnownFiles& before, const KnownFiles& arrived,
                                    KnownFiles& assumed) {
  std::vector<InputRun> runs;
  tsm::FileName previous;
  for (const KnownFile& file : arrived) {
    if (file.name.sequence > 1 && FindFile(before, file.name) == nullptr) {
      const auto begin = std::ranges::upper_bound(assumed, previous, {}, &KnownFile::name);
      const auto end = std::ranges::upper_bound(assumed, file.name, {}, &KnownFile::name);
      runs.push_back({KnownFiles(begin, end), file.name.generation});
      assumed.erase(begin, end);
    }
    previous = file.name;
  }
  return runs;
}

/// Removes the files without which the runs cannot account for `excess`, the bytes by which all
/// files exceed the listed size. It marks those that the sizes leave in doubt.
void DropCompacted(std::vector<InputRun>& runs, std::uint64_t excess, std::uint64_t slack) {
  const auto left_to = [&](const InputRun& run) {
    std::uint64_t left = excess;
    for (const InputRun& other : runs) {
      if (&other != &run) left -= std::min(left, other.LastBytesWithin(excess + slack));
    }
    return left;
  };
  for (bool has_dropped = true; std::exchange(has_dropped, false);) {
    for (InputRun& run : runs) {
      while (!run.files.empty() &&
             (run.files.back().name.generation == run.generation || left_to(run) > slack)) {
        excess -= std::min(excess, run.files.back().size());
        run.files.pop_back();
        has_dropped = true;
      }
    }
  }
  for (InputRun& run : runs) {
    for (KnownFile& file : run.files | std::views::reverse) {
      if (file.size() > std::min(excess, slack) + slack) break;
      file.may_be_gone = true;
    }
  }
}

}  // namespace

SkippedFiles ChooseSkippedFiles(const LastScan& last, std::uint64_t threshold,
                                const FileFilter& is_needed) {
  std::int64_t newest = kSinceAlways;
  SkippedFiles skipped{.threshold = threshold};
  for (const KnownFile& file : last.files) {
    newest = std::max(newest, file.modified.last);
    if (file.size() >= threshold) skipped.since = std::min(newest, last.known_until);
  }
  for (const KnownFile& file : last.files) {
    if (is_needed && is_needed(file)) {
      skipped.since = std::min(skipped.since, file.modified.first - 1);
    }
  }
  for (const KnownFile& file : last.files) {
    if (file.modified.first <= skipped.since) skipped.files.push_back(file);
  }
  return skipped.files.empty() ? SkippedFiles() : skipped;
}

std::optional<KnownFiles> InferCurrentFiles(const KnownFiles& before, SkippedFiles skipped,
                                            KnownFiles arrived, std::uint64_t listed_bytes,
                                            std::int64_t listed_ns) {
  KnownFiles assumed = std::move(skipped.files);
  std::erase_if(assumed, [&](const KnownFile& file) { return FindFile(arrived, file.name); });
  std::uint64_t slack = skipped.threshold / 2;
  std::uint64_t flushed = 0;
  int flushes = 0;
  for (const KnownFile& file : arrived | std::views::reverse) {
    if (file.name.sequence != 1 || FindFile(before, file.name) != nullptr) continue;
    flushed += file.size();
    const bool may_be_unlisted = file.modified.last >= listed_ns;
    if (++flushes <= kUnlistedFlushesMax && may_be_unlisted) slack += file.size();
  }
  const auto total = [&] { return TotalBytes(assumed) + TotalBytes(arrived); };
  const std::uint64_t excess = total() - std::min(total(), listed_bytes);
  std::vector<InputRun> runs = TakeInputRuns(before, arrived, assumed);
  DropCompacted(runs, excess, slack);
  if (runs.empty() && excess > flushed) {
    // A compaction writes nothing if all values of its inputs are deleted.
    for (KnownFile& file : assumed)
      file.may_be_gone |= file.size() <= std::min(excess, slack) + slack;
  }
  for (const InputRun& run : runs)
    assumed.insert(assumed.end(), run.files.begin(), run.files.end());
  if (total() > listed_bytes + slack || listed_bytes > total() + slack) return std::nullopt;
  arrived.insert(arrived.end(), assumed.begin(), assumed.end());
  std::ranges::sort(arrived, {}, &KnownFile::name);
  return arrived;
}

}  // namespace almanac::supervisor::copies
