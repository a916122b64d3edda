// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/copy_reader.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <utility>

#include "base/go/go_time.h"
#include "supervisor/copies/file_walk.h"

namespace almanac::supervisor::copies {
namespace {

/// A listing only saves a scan, and a node does not respond to it while it receives an upload. So
/// it gets about the time of that scan.
constexpr std::chrono::seconds kListingPatienceMin{2};
constexpr std::chrono::seconds kListingPatienceMax{60};
constexpr std::uint64_t kStreamedBytesPerSecond = 50 << 20;
/// A flushed copy is listed with the size of its files and of the empty writes in its log. This
/// tolerance only saves scans; it proves nothing.
constexpr std::uint64_t kEmptyLogBytesMax = 4096;
/// A flush or a compaction just after a stream also contradicts it, but not this often in a row.
constexpr std::size_t kContradictionsMax = 7;
/// A scan whose files do not add up is repeated with fewer left out. It first streams the files
/// that may be gone, then the newest quarter of the copy, and only then all of it.
enum class Breadth : std::uint8_t { kNew, kDoubtful, kQuarter, kAll };
constexpr std::array kBreadths{Breadth::kNew,      Breadth::kDoubtful, Breadth::kDoubtful,
                               Breadth::kDoubtful, Breadth::kQuarter,  Breadth::kAll,
                               Breadth::kAll,      Breadth::kAll};
/// A file system's clock lags by up to a tick of the kernel.
constexpr std::chrono::milliseconds kFileClockLag{20};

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

/// Adds to `is_needed` the files that a scan of this breadth must stream.
FileFilter Widened(const FileFilter& is_needed, Breadth breadth, const KnownFiles& files) {
  if (breadth == Breadth::kNew) return is_needed;
  auto first = files.end();
  std::uint64_t left = breadth == Breadth::kQuarter ? TotalBytes(files) / 4 : 0;
  while (first != files.begin() && std::prev(first)->size() <= left) left -= (--first)->size();
  const auto newest = first == files.end() ? std::nullopt : std::optional(first->name);
  return [=](const KnownFile& file) {
    return file.may_be_gone || (newest && file.name >= *newest) || (is_needed && is_needed(file));
  };
}

}  // namespace

CopyReader::CopyReader(const Operation& operation, std::string node)
    : operation_(operation),
      key_(std::move(node), operation.shard.id),
      last_(operation.excerpt ? LastScan() : operation.shared.notes.LastScanOf(key_)),
      streams_(operation, key_.first, last_.files) {
  for (KnownFile& file : last_.files) operation_.task.Attach(file);
}

std::optional<HeldShard> CopyReader::Listing() const {
  if (!last_.is_worth_listing) return std::nullopt;
  const std::uint64_t limit = operation_.shared.read_bytes.units_per_second();
  const std::uint64_t rate =
      limit == 0 ? kStreamedBytesPerSecond : std::min(limit, kStreamedBytesPerSecond);
  const std::chrono::seconds scan_time(TotalBytes(last_.files) / rate);
  const auto shards = operation_.shared.witness.nodes().List(
      node(), datanode::kNow, operation_.client.stop(),
      std::clamp(scan_time, kListingPatienceMin, kListingPatienceMax));
  if (!shards) return std::nullopt;
  const auto listed = shards->value->find(key_.second);
  if (listed == shards->value->end() || !listed->second.error.empty()) return std::nullopt;
  HeldShard held = listed->second;
  held.state.clear();  // It changes with time alone.
  return held;
}

Result<std::optional<KnownFiles>> CopyReader::Walk(SkippedFiles& skipped, const Relay& relay,
                                                   const FileVisitor& visitor,
                                                   datanode::StreamOptions options) {
  FileWalk walk(operation_, node(), last_.files);
  options.since = skipped.since;
  options.confirms_end = options.confirms_end && !claim_;
  if (Status opened = walk.Open(std::move(options)); !opened)
    return std::unexpected(opened.error());
  if (claim_ && counts_files_first_) {
    claim_->counters =
        operation_.shared.witness.ReadCounters(operation_.client, node(), key_.second);
  }
  KnownFiles files;
  for (bool has_reserved = false;;) {
    const auto next = walk.Next();
    if (!next) return std::unexpected(next.error());
    if (*next == nullptr) break;
    const Result<tsm::Sink> sink = relay ? relay(**next) : tsm::Sink();
    if (!sink) return std::unexpected(sink.error());
    const bool visits = visitor && (!relay || *sink);
    const bool is_large = (*next)->size >= operation_.shared.tuning.large_bytes;
    if (visits && is_large && !std::exchange(has_reserved, true)) {
      if (Status reserved = streams_.Reserve(); !reserved) return std::unexpected(reserved.error());
    }
    Result<KnownFile> file = walk.Read(/*keeps=*/true, *sink);
    if (!file) return std::unexpected(file.error());
    if (Status visited = visits ? visitor(*file) : Status(); !visited) {
      return std::unexpected(visited.error());
    }
    // A copied directory can have a tombstone file that is older than its TSM file.
    const KnownFile* before = FindFile(last_.files, file->name);
    if (skipped.since != kSinceAlways && before != nullptr && before->tombstone_size > 0 &&
        file->tombstone_size == 0) {
      return std::nullopt;
    }
    files.push_back(std::move(*file));
  }
  for (const auto& [name, deletions] : walk.lone_deletions()) {
    const auto file = std::ranges::find(skipped.files, name, &KnownFile::name);
    if (file == skipped.files.end() && operation_.excerpt) continue;
    if (file == skipped.files.end()) return std::nullopt;
    file->SetDeletions(deletions);
  }
  return files;
}

void CopyReader::Remember(KnownFiles files, bool is_whole, std::optional<HeldShard> listing) {
  const bool was_listed = last_.is_worth_listing;
  last_.files = std::move(files);
  last_.is_whole = is_whole;
  last_.is_worth_listing = TotalBytes(last_.files) >= operation_.shared.tuning.listed_bytes();
  if (!was_listed) {
    // A later listing serves too, if it shows that nothing has been written since.
    listing = Listing();
    if (listing && SizeGap(*listing, last_.files) != 0) listing.reset();
  }
  last_.known_until = LastModifiedNs(listing).value_or(kSinceAlways);
  for (const KnownFile& file : last_.files) {
    last_.known_until = std::max(last_.known_until, file.modified.first - 1);
  }
  if (listing && SizeGap(*listing, last_.files) > kEmptyLogBytesMax) listing.reset();
  last_.listing = std::move(listing);
  operation_.shared.notes.SetLastScan(key_, last_);
  if (last_.is_worth_listing) operation_.task.files[node()] = last_.files;
}

void CopyReader::Assume(KnownFiles uploaded, const std::map<tsm::FileName, Instant>& sent) {
  last_.is_worth_listing = TotalBytes(uploaded) >= operation_.shared.tuning.listed_bytes();
  const std::optional<HeldShard> listing = Listing();
  const std::optional<std::int64_t> modified = LastModifiedNs(listing);
  if (!listing || !modified || *modified <= 0 || listing->size_bytes < TotalBytes(uploaded) ||
      SizeGap(*listing, uploaded) > kEmptyLogBytesMax) {
    return;
  }
  const Instant now = operation_.client.clock().Now();
  for (KnownFile& file : uploaded) {
    const std::chrono::nanoseconds age = now - sent.at(file.name) + kFileClockLag;
    file.modified = {*modified - age.count(), *modified};
  }
  Remember(std::move(uploaded), /*is_whole=*/false, listing);
}

std::unexpected<Error> CopyReader::KeepsChanging() const {
  return Fail(ErrorCode::kUnavailable, "the files of shard " + std::to_string(key_.second.value()) +
                                           " on data node " + node() +
                                           " were compacted while they were being read");
}

Status CopyReader::EnsureSafeToFlush() const {
  return operation_.shared.witness.EnsureSafeToFlush(operation_.client, node(), key_.second);
}

Result<bool> CopyReader::ScanOnce(ScanDepth depth, std::uint64_t threshold,
                                  const FileFilter& is_needed) {
  scanned_at_ = operation_.client.clock().Now();
  // After a flush, the listed size is that of the files.
  if (last_.is_worth_listing) {
    const auto flushed = datanode::StreamsShard(operation_.client, node(), key_.second);
    if (!flushed) return std::unexpected(flushed.error());
  }
  const std::optional<HeldShard> listing = Listing();
  const bool is_unchanged = listing && listing == last_.listing;
  const bool is_known = depth == ScanDepth::kAny || (depth == ScanDepth::kWhole && last_.is_whole);
  if (is_unchanged && is_known && !(is_needed && std::ranges::any_of(last_.files, is_needed))) {
    return true;
  }
  const bool may_skip = listing && depth == ScanDepth::kAny && threshold > 0;
  SkippedFiles skipped =
      may_skip ? ChooseSkippedFiles(last_, threshold, is_needed) : SkippedFiles();
  auto walked = Walk(skipped, nullptr, nullptr);
  if (!walked) return std::unexpected(walked.error());
  std::optional<KnownFiles> files = std::move(*walked);
  const bool is_incremental = !skipped.files.empty();
  if (files && listing && is_incremental) {
    files = InferCurrentFiles(last_.files, std::move(skipped), std::move(*files),
                              listing->size_bytes, LastModifiedNs(listing).value_or(kSinceAlways));
  }
  if (!files) return false;
  const bool is_whole = !is_incremental || (is_unchanged && last_.is_whole &&
                                            VersionOf(*files) == VersionOf(last_.files));
  Remember(std::move(*files), is_whole, listing);
  return true;
}

Result<datanode::StreamConfirmation> CopyReader::Confirm() {
  if (!claim_) return confirmation_;
  datanode::StreamToConfirm claim = *claim_;
  std::set<std::pair<tsm::FileName, Digest>> files;
  for (const KnownFile& file : last_.files) {
    claim.files.Add(file.tsm_size, file.tombstone_size);
    files.emplace(file.name, file.tsm_digest);
  }
  // A cut can then have hidden only what was written after the confirmed scan.
  if (witnessed_ && std::ranges::includes(files, *witnessed_)) return confirmation_;
  auto confirmation =
      operation_.shared.witness.Confirm(operation_.client, node(), key_.second, claim);
  if (!confirmation && confirmation.error().code == ErrorCode::kNotFound) {
    return Fail(ErrorCode::kUnavailable, confirmation.error().message + " any more");
  }
  if (confirmation && !confirmation->is_contradicted()) {
    confirmation_ = *confirmation;
    witnessed_ = std::move(files);
  }
  return confirmation;
}

Result<KnownFiles> CopyReader::ScanExcerpts(bool is_whole) {
  SkippedFiles known;
  if (!is_whole) known.files = last_.files;
  for (const KnownFile& file : known.files)
    known.since = std::max(known.since, file.modified.first - 1);
  // Only a job removes a shard, and that stops a fill.
  auto walked = Walk(known, nullptr, nullptr, {.confirms_end = false});
  if (!walked) return std::unexpected(walked.error());
  if (!*walked) return KeepsChanging();
  KnownFiles files;
  std::ranges::set_union(**walked, known.files, std::back_inserter(files), {}, &KnownFile::name,
                         &KnownFile::name);
  return last_.files = std::move(files);
}

Result<KnownFiles> CopyReader::Scan(ScanDepth depth, const FileFilter& is_needed) {
  if (operation_.excerpt) {
    return ScanExcerpts(depth != ScanDepth::kAny ||
                        (is_needed && std::ranges::any_of(last_.files, is_needed)));
  }
  const Tuning& tuning = operation_.shared.tuning;
  datanode::UploadGate::Lease hold;
  counts_files_first_ = false;
  if (claim_) claim_->counters.reset();
  for (std::size_t step = 0, contradictions = 0; step < kBreadths.size();) {
    const Breadth breadth = kBreadths.at(step);
    const std::uint64_t threshold = breadth == Breadth::kAll ? 0
                                    : step <= 1              ? tuning.tiny_bytes()
                                                             : tuning.large_bytes;
    const Rereading rereading(operation_.progress, /*is_repeated=*/breadth >= Breadth::kQuarter);
    const Result<bool> adds_up =
        ScanOnce(depth, threshold, Widened(is_needed, breadth, last_.files));
    if (!adds_up) return std::unexpected(adds_up.error());
    if (!*adds_up) {
      ++step;
      continue;
    }
    const Result<datanode::StreamConfirmation> confirmation = Confirm();
    if (!confirmation) return std::unexpected(confirmation.error());
    if (!confirmation->is_contradicted()) return last_.files;

    last_.listing.reset();
    last_.is_whole = false;
    operation_.shared.notes.SetLastScan(key_, last_);
    if (++contradictions == kContradictionsMax) {
      return Fail(ErrorCode::kUnknownOutcome, confirmation->reason());
    }
    step = std::max(step, contradictions);
    // The files that were just read have not changed, and the witness checks their exact number and
    // size. An upload to the node would delay its figures until they no longer describe the scan.
    depth = ScanDepth::kAny;
    if (claim_) claim_->may_wait = false;
    // A busy copy changes during every slow stream, so figures from after it would never agree.
    counts_files_first_ = true;
    auto held = operation_.shared.witness.uploads().BlockUploads(operation_.client, node());
    if (!held) return std::unexpected(held.error());
    hold = std::move(*held);
  }
  return KeepsChanging();
}

Result<KnownFiles> CopyReader::ScanAfterCompaction(const FileFilter& is_needed) {
  const Rereading rereading(operation_.progress);
  return Scan(ScanDepth::kAny, [&, gone = streams_.gone_file()](const KnownFile& file) {
    return file.name == gone || (is_needed && is_needed(file));
  });
}

Result<std::optional<KnownFiles>> CopyReader::Recognize(Digest expected) {
  scanned_at_ = operation_.client.clock().Now();
  SkippedFiles none;
  auto walked = Walk(none, nullptr, nullptr, {.accepts_one_flush = true, .confirms_end = false});
  if (!walked) return walked;
  std::optional<KnownFiles>& files = *walked;
  if (!files || DigestOfFiles(*files) != expected) return std::nullopt;
  Remember(std::move(*files), /*is_whole=*/false, std::nullopt);
  return last_.files;
}

Result<KnownFiles> CopyReader::Stream(const Relay& relay, const FileVisitor& visitor) {
  const std::optional<HeldShard> listing = Listing();
  scanned_at_ = operation_.client.clock().Now();
  SkippedFiles none;
  auto walked = Walk(none, relay, visitor);
  streams_.CloseIdle();
  if (!walked) return std::unexpected(walked.error());
  std::optional<KnownFiles>& files = *walked;
  if (!files) return KeepsChanging();
  Remember(std::move(*files), /*is_whole=*/true, listing);
  return last_.files;
}

TailMark CopyReader::MarkAfter(const KnownFiles& files) const {
  if (files.empty()) return {0, kSinceAlways};
  const tsm::TimeRange newest = std::ranges::max(files, {}, &KnownFile::modified).modified;
  std::uint64_t newest_bytes = 0;
  for (const KnownFile& file : files) {
    newest_bytes += file.modified.last >= newest.first ? file.size() : 0;
  }
  // Later flushes may share the last second. Ask for it again unless that would cost much.
  const bool repeats = newest_bytes < operation_.shared.tuning.large_bytes;
  return {files.back().name.generation, repeats ? newest.first - 1 : newest.last};
}

Result<std::optional<TailMark>> CopyReader::VisitFlushes(TailMark mark,
                                                         const FileVisitor& visitor) {
  FileWalk walk(operation_, node(), last_.files);
  const Status opened =
      walk.Open({.since = mark.since, .proves_flush = false, .confirms_end = false});
  if (!opened) return std::unexpected(opened.error());
  KnownFiles flushes;
  for (;;) {
    const auto next = walk.Next();
    if (!next) return std::unexpected(next.error());
    if (*next == nullptr) return flushes.empty() ? mark : MarkAfter(flushes);
    const tsm::FileName name = (*next)->name;
    if (name.generation <= mark.generation) continue;
    // A compacted file also has old values, which would land on newer writes and deletes.
    if (name.sequence != 1 || name.generation != mark.generation + flushes.size() + 1) {
      return std::nullopt;
    }
    Result<KnownFile> file = walk.Read(/*keeps=*/true);
    if (!file) return std::unexpected(file.error());
    if (const Status visited = visitor(*file); !visited) return std::unexpected(visited.error());
    file->kept = nullptr;
    flushes.push_back(std::move(*file));
  }
}

Status CopyReader::Peek() {
  const auto stream = FileStream::Open(operation_, node(), {.proves_flush = false});
  if (!stream) return std::unexpected(stream.error());
  const auto first = (*stream)->Next();
  if (!first) return std::unexpected(first.error());
  const std::uint64_t size = *first == nullptr ? 0 : (*first)->size;
  if (size >= operation_.shared.tuning.listed_bytes()) {
    last_.is_worth_listing = true;
    operation_.shared.notes.SetLastScan(key_, last_);
  }
  return {};
}

}  // namespace almanac::supervisor::copies
