// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/index_check.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "datanode/point_encoder.h"
#include "supervisor/copies/copy_reader.h"
#include "supervisor/copies/file_cursor.h"
#include "supervisor/copies/value_writer.h"

namespace almanac::supervisor::copies {
namespace {

/// The digests of this many series take 32 MB. Further series are repaired, but not counted.
constexpr std::size_t kCountedSeriesMax = 4 << 20;
constexpr std::size_t kCountedSeriesMin = 64;
/// Reading the series starts again if a compaction removes a file before it is read, up to this
/// many attempts in all.
constexpr int kSeriesReadAttemptsMax = 4;
/// An undecided check is made again, up to this many attempts in all. Each flushes the copy.
constexpr int kIndexCheckAttemptsMax = 3;
/// A check accepts cached statistics up to this age even if they lack the copy, so that several
/// checks share one read.
constexpr std::chrono::seconds kStatisticsAgeMax{30};

/// A set of series, as 64-bit digests. A collision only lowers the count, so it causes no false
/// alarm.
class SeriesDigests {
 public:
  explicit SeriesDigests(MemoryBudget& budget) : budget_(budget) {}

  /// Fails with kExhausted if the memory budget is used up.
  Status Add(std::string_view series) {
    if (digests_.size() == digests_.capacity() && !is_full_) {
      Seal();
      if (Status grown = Grow(); !grown) return grown;
    }
    if (!is_full_) digests_.push_back(DigestOfSeries(series));
    return {};
  }
  /// Call it after Add(), and before the functions below. It sorts the set, and clears the flags
  /// that Mark() has set.
  void Seal() {
    std::ranges::sort(digests_);
    digests_.erase(std::ranges::unique(digests_).begin(), digests_.end());
    marks_.assign(digests_.size(), false);
  }
  /// Marks the series, and returns whether it was marked already. Returns false for a series that
  /// is not in the set.
  bool Mark(std::string_view series) {
    const Digest digest = DigestOfSeries(series);
    const auto found = std::ranges::lower_bound(digests_, digest);
    if (found == digests_.end() || *found != digest) return false;
    const auto at = static_cast<std::size_t>(found - digests_.begin());
    const bool was_marked = marks_[at];
    marks_[at] = true;
    return was_marked;
  }
  [[nodiscard]] std::uint64_t CountMarked() const {
    return static_cast<std::uint64_t>(std::count(marks_.begin(), marks_.end(), true));
  }
  [[nodiscard]] std::uint64_t size() const { return digests_.size(); }
  [[nodiscard]] bool is_full() const { return is_full_; }

 private:
  /// Leaves out backslashes, because keys that differ only in them can name one series.
  static Digest DigestOfSeries(std::string_view series) {
    if (!series.contains('\\')) return DigestOf(series);
    std::string plain(series);
    std::erase(plain, '\\');
    return DigestOf(plain);
  }

  /// Keeps a quarter of the capacity free, so that sorting is rare.
  Status Grow() {
    const std::size_t capacity = digests_.capacity();
    if (digests_.size() < capacity - capacity / 4) return {};
    is_full_ = capacity >= kCountedSeriesMax;
    if (is_full_) return {};
    const std::size_t more = std::max(capacity, kCountedSeriesMin);
    if (!budget_.Add(charge_, more * sizeof(Digest), Need::kEssential)) {
      return Fail(ErrorCode::kExhausted, "too little memory is free to count the shard's series");
    }
    digests_.reserve(capacity + more);
    return {};
  }

  MemoryBudget& budget_;
  MemoryBudget::Charge charge_;
  std::vector<Digest> digests_;
  std::vector<bool> marks_;
  bool is_full_ = false;
};

/// Decodes blocks only if the file's index is not enough to decide, as for a key with tombstones.
Result<bool> HasUndeletedValue(FileCursor& cursor) {
  while (cursor.has_values()) {
    if (cursor.self_contained_entry() != nullptr) return true;
    const Result<ValueSlice> slice = cursor.Take(cursor.step_end());
    if (!slice) return std::unexpected(slice.error());
    if (!slice->empty()) return true;
  }
  return false;
}

class IndexCheck {
 public:
  IndexCheck(const Operation& operation, const std::string& node)
      : operation_(operation), reader_(operation, node), series_(operation.shared.memory) {}

  Attempt<> Run(IndexMode mode) {
    const Attempt<IndexKind> kind = KindOfIndex();
    if (!kind) return std::unexpected(kind.error());
    const bool is_forced = mode == IndexMode::kRepairAfterDeletion && *kind != IndexKind::kOwn;
    const bool counts = *kind != IndexKind::kShared;
    if (!counts && !is_forced) return {};
    // Count the index before the flush. A later count would include new series, which could conceal
    // missing ones.
    const Attempt<std::uint64_t> before = counts ? CountIndexed() : Attempt<std::uint64_t>(0);
    if (!before) return std::unexpected(before.error());
    // An incremental scan can keep the series of a file that has gone. That only sends a check on
    // to Compare(), whose scan is whole. A repair would write such series into the index.
    const ScanDepth depth = mode == IndexMode::kCheck ? ScanDepth::kAny : ScanDepth::kWhole;
    const Status scanned =
        reader_.EnsureSafeToFlush().and_then([&] { return Scan(depth); }).and_then([&] {
          return Visit([&](std::string_view series) { return series_.Add(series); });
        });
    if (!scanned) return FirstReadFailure(scanned.error());
    series_.Seal();
    const std::uint64_t surplus = series_.size() - std::min(series_.size(), *before);
    if (mode != IndexMode::kCheck && (is_forced || surplus > 0 || series_.is_full())) {
      if (Attempt<> written = WriteSeries(); !written) return written;
    }
    if (!counts || (mode == IndexMode::kCheck && surplus == 0)) return {};
    Attempt<> compared = Compare();
    is_undecided_ = mode == IndexMode::kCheck && unindexed_ == 0;
    if (mode != IndexMode::kCheck) repaired_ = surplus - std::min(surplus, unindexed_);
    return compared;
  }

  [[nodiscard]] std::uint64_t unindexed() const { return unindexed_; }
  [[nodiscard]] std::uint64_t repaired() const { return repaired_; }
  /// Series were added during the check, and may have concealed missing ones.
  [[nodiscard]] bool is_undecided() const { return is_undecided_; }

 private:
  /// Whether the shard has its own index, or shares the database's. With kUnknown the counts can
  /// still be compared, because a shared index has at least the shard's series.
  enum class IndexKind : std::uint8_t { kOwn, kShared, kUnknown };
  using SeriesVisitor = std::function<Status(std::string_view)>;

  Attempt<IndexKind> KindOfIndex() {
    // The type of an index changes only during a restart.
    const auto statistics = operation_.shared.witness.ReadStatisticsWithShard(
        operation_.client, reader_.node(), operation_.shard.id,
        operation_.client.clock().Now() - kStatisticsAgeMax);
    if (!statistics) return ReadFailure(statistics.error(), Side::kSource);
    const datanode::ShardCounters* counters = (*statistics)->Find(operation_.shard.id);
    if (counters == nullptr) return IndexKind::kUnknown;
    return counters->is_index_shared ? IndexKind::kShared : IndexKind::kOwn;
  }

  Attempt<std::uint64_t> CountIndexed() {
    const ShardId shard = operation_.shard.id;
    const auto statistics = operation_.shared.witness.nodes().LastStatistics(reader_.node()).value;
    const auto count = operation_.client.CountIndexedSeries(
        reader_.node(), shard, statistics ? statistics->SeriesOf(shard) : 0);
    if (!count) return ReadFailure(count.error(), Side::kSource);
    return *count;
  }

  Status Scan(ScanDepth depth) {
    const auto is_needed = [](const KnownFile& file) {
      return file.lacks_deletions() || file.kept == nullptr;
    };
    return reader_.Scan(depth, is_needed).transform([&](KnownFiles files) {
      files_ = std::move(files);
    });
  }

  /// Visits each series that has a value, at least once.
  Status Visit(const SeriesVisitor& visitor) {
    std::string last;
    const auto visit_key = [&](FileCursor& cursor) -> Status {
      const std::string_view key = cursor.name().key;
      const std::string_view series = datanode::KeyParts::Of(key).series;
      if (series == last || datanode::IsAmbiguousKey(key) || !datanode::IsSeriesKey(series)) {
        return {};
      }
      return HasUndeletedValue(cursor).and_then(
          [&](bool has_value) { return has_value ? visitor(last.assign(series)) : Status(); });
    };
    for (int attempts = 1;; ++attempts) {
      Status step;
      for (std::size_t i = 0; step && i < files_.size(); ++i) {
        step = VisitKeys(reader_.streams(), files_[i], visit_key);
      }
      if (step || !reader_.streams().TakeFileGoneFlag() || attempts == kSeriesReadAttemptsMax)
        return step;
      if (Status scanned = Scan(ScanDepth::kWhole); !scanned) return scanned;
    }
  }

  // A delete changes the files before it changes the index. So if a series is in the files both
  // before and after the index is counted, a complete index must have included it.
  Attempt<> Compare() {
    const Attempt<std::uint64_t> first = CountIndexed();
    if (!first) return std::unexpected(first.error());
    if (*first >= series_.size()) return {};
    series_.Seal();
    const Status marked = Scan(ScanDepth::kWhole).and_then([&] {
      return Visit([&](std::string_view series) {
        series_.Mark(series);
        return Status();
      });
    });
    if (!marked) return FirstReadFailure(marked.error());
    // Count a second time, because a node reports 0 series while it reopens the shard.
    const Attempt<std::uint64_t> second = CountIndexed();
    if (!second) return std::unexpected(second.error());
    const std::uint64_t stored = series_.CountMarked();
    unindexed_ = stored - std::min(stored, std::max(*first, *second));
    return {};
  }

  Attempt<> WriteSeries() {
    Attempt<> written;
    const Status visited = Visit([&](std::string_view series) -> Status {
      // Several series with backslashes can share a digest.
      if (series_.Mark(series) && !series.contains('\\')) return {};
      auto point = datanode::EncodeIndexPoint(series);
      if (!point) return std::unexpected(point.error());
      bytes_ += point->size();
      points_.push_back(std::move(*point));
      if (FillsWrite(operation_, points_.size(), bytes_)) written = Flush();
      return written ? Status() : Fail(ErrorCode::kInternal, written.error().reason);
    });
    if (!written) return written;
    if (!visited) return FirstReadFailure(visited.error());
    return Flush();
  }

  Attempt<> Flush() {
    const std::size_t count = points_.size();
    if (count == 0) return {};
    bytes_ = 0;
    Status step = operation_.client.WriteShard(reader_.node(), operation_.shard.id,
                                               std::exchange(points_, {}));
    // The node indexes each series, drops its dummy point, and reports a partial write.
    if (step || step.error().code == ErrorCode::kExhausted) {
      step = operation_.shared.written_values.Take(count, operation_.client.stop());
    }
    return step ? Attempt<>() : WriteFailure(step.error());
  }

  const Operation& operation_;
  CopyReader reader_;
  KnownFiles files_;  ///< The result of the last Scan().
  SeriesDigests series_;
  std::vector<std::string> points_;
  std::size_t bytes_ = 0;  ///< The total size of `points_`.
  std::uint64_t unindexed_ = 0;
  std::uint64_t repaired_ = 0;
  bool is_undecided_ = false;
};

}  // namespace

IndexReport CheckIndexOfCopy(const Operation& operation, const std::string& node, IndexMode mode) {
  for (int attempts = 1;; ++attempts) {
    IndexCheck check(operation, node);
    const Attempt<> checked = check.Run(mode);
    if (!checked) return {checked.error().outcome, checked.error().reason};
    if (!check.is_undecided() || attempts == kIndexCheckAttemptsMax) {
      return {Outcome::kDone, "", check.unindexed(), check.repaired()};
    }
  }
}

}  // namespace almanac::supervisor::copies
