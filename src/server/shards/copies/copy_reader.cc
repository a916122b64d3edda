// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/copy_reader.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "base/go/go_time.h"

namespace almanac::server::copies {
namespace {

constexpr int kPassAttemptsMax = 5;
/// A listing only saves work, and a node does not respond to it while it receives an upload.
constexpr std::chrono::seconds kOptionalListingPatience{2};
/// A flushed copy is listed with the size of its files and of the empty writes in its log.
constexpr std::uint64_t kEmptyLogBytesMax = 4096;
/// A stream rounds the times of files to whole seconds.
constexpr std::int64_t kHalfSecondNs = 500'000'000;

std::int64_t LatestTimeShownAs(std::int64_t rounded_ns) {
  return std::min(rounded_ns, std::numeric_limits<std::int64_t>::max() - kHalfSecondNs) +
         (kHalfSecondNs - 1);
}

std::optional<std::int64_t> LastModifiedNs(const std::optional<HeldShard>& listing) {
  const std::optional<WallTime> time =
      listing ? ParseGoTime(listing->last_modified).value_or(std::nullopt) : std::nullopt;
  if (!time) return std::nullopt;
  return time->unix_nanos;
}

std::uint64_t SizeGap(const HeldShard& listing, const KnownFiles& files) {
  const std::uint64_t bytes = TotalBytes(files);
  return std::max(bytes, listing.size_bytes) - std::min(bytes, listing.size_bytes);
}

}  // namespace

std::optional<HeldShard> CopyReader::Listing(const LastPass& last) const {
  if (!last.is_large) return std::nullopt;
  std::optional<HeldShard> listed =
      operation_.shared.listings
          .Find(operation_.client, node(), operation_.shard.id, kOptionalListingPatience)
          .value_or(std::nullopt);
  if (!listed || !listed->error.empty()) return std::nullopt;
  listed->state.clear();  // It changes with time alone.
  return listed;
}

Omission CopyReader::Omittable(const LastPass& last, const PassPlan& plan) const {
  const auto is_needed = [&](const KnownFile& file) {
    return plan.visitor && !HasFile(plan.unvisited, file);
  };
  KnownFiles by_age = last.files;
  std::ranges::sort(by_age, {}, &KnownFile::modified_ns);
  // The cut lies before a newer file, which shows that the node's clock had passed it. It is the
  // earliest cut that omits nearly as much as any, because small files are soon compacted.
  const std::uint64_t large = operation_.shared.tuning.large_bytes;
  Omission omission =
      std::ranges::any_of(last.at_rest.files, is_needed) ? Omission() : last.at_rest;
  std::uint64_t omitted = TotalBytes(omission.files);
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i + 1 < by_age.size(); ++i) {
    if (is_needed(by_age[i])) break;
    bytes += by_age[i].size;
    if (by_age[i].modified_ns == by_age[i + 1].modified_ns || bytes < omitted + large) continue;
    omitted = bytes;
    omission.since = LatestTimeShownAs(by_age[i].modified_ns);
    omission.files.assign(by_age.begin(), by_age.begin() + static_cast<std::ptrdiff_t>(i + 1));
  }
  return omission;
}

Result<std::optional<KnownFiles>> CopyReader::Walk(const PassPlan& plan, const Relay& relay,
                                                   const Omission& omission) {
  const auto opened = FileWalk::Open(operation_, node(), omission.since, /*proves_flush=*/true);
  if (!opened) return tl::unexpected(opened.error());
  FileWalk& walk = **opened;
  if (plan.on_start) plan.on_start();
  KnownFiles files = omission.files;
  for (;;) {
    const auto next = walk.Next();
    if (!next) return tl::unexpected(next.error());
    if (*next == nullptr) break;
    const Result<tsm::Sink> sink = relay ? relay(**next) : tsm::Sink();
    if (!sink) return tl::unexpected(sink.error());
    const bool may_visit = plan.visitor && (!relay || *sink);
    const auto file = walk.Read(may_visit, *sink);
    if (!file) return tl::unexpected(file.error());
    if (may_visit && !HasFile(plan.unvisited, *file)) {
      const Status visited = walk.Visit(plan.visitor);
      if (walk.was_disturbed()) return std::nullopt;
      if (!visited) return tl::unexpected(visited.error());
    }
    std::erase_if(files, [&](const KnownFile& other) { return other.name == file->name; });
    files.push_back(*file);
  }
  if (walk.has_lone_tombstone()) return std::nullopt;
  std::ranges::sort(files, {}, &KnownFile::name);
  return files;
}

void CopyReader::Remember(const KnownFiles& files, bool is_whole,
                          std::optional<HeldShard> listing) const {
  if (listing && SizeGap(*listing, files) > kEmptyLogBytesMax) listing.reset();
  const std::uint64_t large = operation_.shared.tuning.large_bytes;
  const Omission earlier = operation_.shared.notes.PassOf(key_).at_rest;
  Omission at_rest{earlier.since};
  for (const KnownFile& file : files) {
    if (std::ranges::binary_search(earlier.files, file.name, {}, &KnownFile::name)) {
      at_rest.files.push_back(file);
    }
  }
  if (TotalBytes(at_rest.files) < large) at_rest = {};
  const std::optional<std::int64_t> modified = LastModifiedNs(listing);
  if (modified && TotalBytes(files) >= TotalBytes(at_rest.files) + large) {
    at_rest = {*modified, files};
  }
  operation_.shared.notes.SetPass(
      key_, {files, TotalBytes(files) >= large, is_whole, std::move(listing), std::move(at_rest)});
}

void CopyReader::Assume(KnownFiles uploaded) const {
  LastPass expected;
  expected.is_large = TotalBytes(uploaded) >= operation_.shared.tuning.large_bytes;
  const std::optional<HeldShard> listing = Listing(expected);
  const std::optional<std::int64_t> modified = LastModifiedNs(listing);
  if (!listing || !modified || listing->size_bytes < TotalBytes(uploaded) ||
      SizeGap(*listing, uploaded) > kEmptyLogBytesMax) {
    return;
  }
  const auto rounded =
      std::chrono::round<std::chrono::seconds>(std::chrono::nanoseconds(*modified));
  for (KnownFile& file : uploaded) file.modified_ns = std::chrono::nanoseconds(rounded).count();
  Remember(uploaded, /*is_whole=*/false, listing);
}

tl::unexpected<Error> CopyReader::KeepsChanging() const {
  return Fail(ErrorCode::kUnavailable, "the files of shard " + std::to_string(key_.second.value()) +
                                           " on data node " + node() +
                                           " were compacted while they were being read");
}

Result<KnownFiles> CopyReader::Run(const PassPlan& plan, Evidence evidence) {
  for (int attempt = 0; attempt < kPassAttemptsMax; ++attempt) {
    const LastPass last = operation_.shared.notes.PassOf(key_);
    // Otherwise the pass's own flush would outdate the listing, and IsUnchanged() would stream
    // again.
    if (last.is_large && evidence == Evidence::kWhole) {
      const auto flushed = datanode::StreamsShard(operation_.client, node(), key_.second);
      if (!flushed) return tl::unexpected(flushed.error());
    }
    const std::optional<HeldShard> listing = Listing(last);
    const bool is_unchanged = listing && listing == last.listing;
    const bool is_known =
        evidence == Evidence::kAny || (evidence == Evidence::kWhole && last.is_whole);
    if (is_unchanged && is_known && !plan.visitor) return last.files;

    const bool may_omit = listing && evidence == Evidence::kAny && attempt == 0;
    const Omission omission = may_omit ? Omittable(last, plan) : Omission{};
    const auto walked = Walk(plan, nullptr, omission);
    if (!walked) return tl::unexpected(walked.error());
    const std::optional<KnownFiles>& files = *walked;
    if (!files) continue;
    const bool is_short = !omission.files.empty();
    if (is_short && listing &&
        SizeGap(*listing, *files) > operation_.shared.tuning.large_bytes / 2) {
      continue;
    }
    Remember(*files, !is_short || (is_unchanged && last.is_whole && *files == last.files), listing);
    return *files;
  }
  return KeepsChanging();
}

Result<KnownFiles> CopyReader::Scan(Evidence evidence) { return Run({}, evidence); }

Result<KnownFiles> CopyReader::Visit(const PassPlan& plan) { return Run(plan, Evidence::kAny); }

Result<KnownFiles> CopyReader::Stream(const Relay& relay, const BlockVisitor& visitor) {
  const std::optional<HeldShard> listing = Listing(operation_.shared.notes.PassOf(key_));
  const auto walked = Walk({.visitor = visitor}, relay, {});
  if (!walked) return tl::unexpected(walked.error());
  const std::optional<KnownFiles>& files = *walked;
  if (!files) return KeepsChanging();
  Remember(*files, /*is_whole=*/true, listing);
  return *files;
}

TailMark CopyReader::MarkAfter(const KnownFiles& files) const {
  if (files.empty()) return {0, std::numeric_limits<std::int64_t>::min()};
  const std::int64_t newest = std::ranges::max(files, {}, &KnownFile::modified_ns).modified_ns;
  std::uint64_t newest_bytes = 0;
  for (const KnownFile& file : files) newest_bytes += file.modified_ns == newest ? file.size : 0;
  // Later flushes may share the last second. Ask for it again unless that would cost much.
  const bool repeats = newest > 0 && newest_bytes < operation_.shared.tuning.large_bytes;
  return {files.back().name.generation,
          repeats ? newest - kHalfSecondNs - 1 : LatestTimeShownAs(newest)};
}

Result<TailMark> CopyReader::VisitFlushes(TailMark mark, const BlockVisitor& visitor) {
  const auto opened = FileWalk::Open(operation_, node(), mark.since, /*proves_flush=*/false);
  if (!opened) return tl::unexpected(opened.error());
  FileWalk& walk = **opened;
  KnownFiles flushes;
  for (;;) {
    const auto next = walk.Next();
    if (!next) return tl::unexpected(next.error());
    if (*next == nullptr) return flushes.empty() ? mark : MarkAfter(flushes);
    const tsm::FileName name = (*next)->name;
    const bool is_new_flush = name.generation > mark.generation && name.sequence == 1;
    const auto file = walk.Read(is_new_flush);
    if (!file) return tl::unexpected(file.error());
    if (!is_new_flush) continue;
    if (const Status visited = walk.Visit(visitor); !visited) {
      return tl::unexpected(visited.error());
    }
    flushes.push_back(*file);
  }
}

Result<std::uint64_t> CopyReader::Peek() {
  const auto opened = FileWalk::Open(operation_, node(), Omission{}.since, /*proves_flush=*/false);
  if (!opened) return tl::unexpected(opened.error());
  const auto first = (*opened)->Next();
  if (!first) return tl::unexpected(first.error());
  const std::uint64_t size = *first == nullptr ? 0 : (*first)->size;
  if (size >= operation_.shared.tuning.large_bytes) {
    LastPass last = operation_.shared.notes.PassOf(key_);
    last.is_large = true;
    operation_.shared.notes.SetPass(key_, std::move(last));
  }
  return size;
}

}  // namespace almanac::server::copies
