// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/incremental_scan.h"

#include <algorithm>
#include <utility>

namespace almanac::server::copies {
namespace {

/// Up to three flushes can occur between the listing and the stream: one for each of the scan's two
/// requests, and one that the node starts itself.
constexpr int kUnlistedFlushesMax = 3;

/// Removes from `assumed` the files that a compaction has merged into `output`. A compaction's
/// inputs are adjacent generations that end with the output's. So this removes files backwards from
/// there, until they account for `excess`, the bytes by which all files exceed the listed size.
void DropCompacted(KnownFiles& assumed, const tsm::FileName& survivor, const tsm::FileName& output,
                   std::uint64_t excess, std::uint64_t slack) {
  const auto begin = std::ranges::upper_bound(assumed, survivor, {}, &KnownFile::name);
  const auto end = std::ranges::upper_bound(assumed, output, {}, &KnownFile::name);
  auto first = end;
  while (first != begin &&
         (excess > slack || std::prev(first)->name.generation == output.generation)) {
    --first;
    excess -= std::min(excess, first->size());
  }
  for (auto file = first; file != begin && std::prev(file)->size() <= 2 * slack; --file) {
    std::prev(file)->may_be_gone = true;
  }
  assumed.erase(first, end);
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
                                            KnownFiles arrived, std::uint64_t listed_bytes) {
  KnownFiles assumed = std::move(skipped.files);
  std::erase_if(assumed, [&](const KnownFile& file) { return FindFile(arrived, file.name); });
  std::uint64_t slack = skipped.threshold / 2;
  std::uint64_t flushed = 0;
  int flushes = 0;
  const KnownFile* output = nullptr;  // The first file that a compaction has written.
  tsm::FileName survivor;             // The last known file before it.
  bool has_more_outputs = false;
  for (auto file = arrived.rbegin(); file != arrived.rend(); ++file) {
    if (FindFile(before, file->name) != nullptr) {
      if (output != nullptr) survivor = std::max(survivor, file->name);
    } else if (file->name.sequence == 1) {
      flushed += file->size();
      if (++flushes <= kUnlistedFlushesMax) slack += file->size();
    } else {
      has_more_outputs |= output != nullptr && output->name.generation != file->name.generation;
      output = &*file;
      survivor = {};
    }
  }
  const auto total = [&] { return TotalBytes(assumed) + TotalBytes(arrived); };
  if (output != nullptr) {
    if (has_more_outputs && !assumed.empty() && assumed.back().name > output->name) {
      return std::nullopt;
    }
    DropCompacted(assumed, survivor, output->name, total() - std::min(total(), listed_bytes),
                  slack);
  } else if (total() - flushed > listed_bytes) {
    // A compaction writes nothing if all values of its inputs are deleted.
    for (KnownFile& file : assumed) file.may_be_gone |= file.size() <= 2 * slack;
  }
  if (total() > listed_bytes + slack || listed_bytes > total() + slack) return std::nullopt;
  arrived.insert(arrived.end(), assumed.begin(), assumed.end());
  std::ranges::sort(arrived, {}, &KnownFile::name);
  return arrived;
}

}  // namespace almanac::server::copies
