// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/fill.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/numbers.h"
#include "datanode/point_encoder.h"
#include "supervisor/copies/compared_copy.h"
#include "supervisor/copies/incremental_scan.h"
#include "supervisor/copies/merge_join.h"
#include "supervisor/copies/type_check.h"
#include "supervisor/copies/value_writer.h"
#include "wire/deliveries.h"

namespace almanac::supervisor::copies {

namespace {

constexpr std::int64_t kFillMinute = Duration(std::chrono::minutes(1)).count();
/// A step starts again where it was if a compaction removes a file.
constexpr int kFillAttemptsMax = 12;
/// A value that clients overwrite more often than this gets its last value from one of them.
constexpr int kFillCorrectionsMax = 8;

class RangeMerge {
 public:
  RangeMerge(Operation operation, const Pair& pair, const FillRange& range)
      : operation_(WithExcerpts(std::move(operation), range)),
        pair_(pair),
        range_(range),
        times_{range.since, range.until},
        copies_{{operation_, pair.source, Side::kSource},
                {operation_, pair.destination, Side::kDestination}},
        types_(operation_, pair),
        writer_(operation_, pair) {}

  MergeReport Run() {
    const Attempt<> filled = JoinUntilDone();
    report_.written = writer_.written();
    report_.outcome = filled ? Outcome::kDone : filled.error().outcome;
    if (!filled) report_.reason = filled.error().reason;
    if (filled && has_skipped_field_) {
      report_.outcome = Outcome::kRefused;
      report_.reason = "it has left out a field that has two types";
    }
    return report_;
  }

 private:
  using Value = ValueBatch::Value;

  /// What the source has now at the place of a value that the fill has written.
  struct Newer {
    std::uint64_t bits = 0;
    std::string text;

    friend bool operator==(const Newer&, const Newer&) = default;
  };

  static Operation WithExcerpts(Operation operation, const FillRange& range) {
    operation.excerpt = {range.since, range.until};
    return operation;
  }

  Attempt<> JoinUntilDone() {
    if (const Status scanned = copies_.source.Scan(ScanDepth::kWhole); !scanned) {
      return FirstReadFailure(scanned.error());
    }
    if (copies_.source.files().empty()) return {};
    return RepeatAfterCompactions(&RangeMerge::ReachBack)
        .and_then([this] { return Scan(Side::kDestination); })
        .and_then([this] { return RepeatAfterCompactions(&RangeMerge::Join); });
  }

  Attempt<> Scan(Side side) {
    const Status scanned = copies_[side].Scan(ScanDepth::kWhole);
    return scanned ? Attempt<>() : ReadFailure(scanned.error(), side);
  }

  Attempt<> RepeatAfterCompactions(Attempt<> (RangeMerge::*step)()) {
    for (int attempts = 1;; ++attempts) {
      const Attempt<> result = (this->*step)();
      if (result || attempts == kFillAttemptsMax) return result;
      const auto* const side = std::ranges::find_if(kBothSides, [this](Side each) {
        return copies_[each].reader().streams().TakeFileGoneFlag();
      });
      if (side == kBothSides.end()) return result;
      const Status scanned = copies_[*side].ScanAfterCompaction();
      if (!scanned) return ReadFailure(scanned.error(), *side);
    }
  }

  Attempt<> ReachBack() {
    if (!range_.earliest) return {};
    std::int64_t newest = tsm::TimeRange().first;
    const auto see_key = [&](FileCursor& cursor) {
      for (const tsm::IndexEntry& entry : cursor.entries()) {
        if (entry.times.first > times_.last) continue;
        newest = std::max(newest, std::min(entry.times.last, times_.last));
      }
      return Status();
    };
    for (const KnownFile& file : copies_.source.files()) {
      const Status read = VisitKeys(copies_.source.reader().streams(), file, see_key);
      if (!read) return ReadFailure(read.error(), Side::kSource);
    }
    const std::int64_t since = std::max(ClampedSum(newest, -kFillMinute), *range_.earliest);
    if (since >= times_.first) return {};
    times_.first = since;
    operation_.excerpt = times_;
    return Scan(Side::kSource);
  }

  Attempt<> PrepareJoin(Side side) {
    for (int attempts = 0; attempts < kFillAttemptsMax; ++attempts) {
      const Result<bool> is_ready = copies_[side].PrepareJoin(0, /*holds=*/true);
      if (!is_ready) return ReadFailure(is_ready.error(), side);
      if (*is_ready) return {};
    }
    return KeepsCompacting();
  }

  Attempt<> Join() {
    for (const Side side : kBothSides) {
      if (Attempt<> prepared = PrepareJoin(side); !prepared) return prepared;
    }
    Both<FileCursors> cursors;
    for (const Side side : kBothSides) {
      auto opened = copies_[side].OpenJoin(0);
      if (!opened) return ReadFailure(opened.error(), side);
      cursors[side] = std::move(*opened);
    }
    Pages pages;
    if (const Status mapped = pages.Map(operation_.shared.tuning.batch_bytes_assured); !mapped) {
      return ReadFailure(mapped.error(), Side::kSource);
    }
    ValueBatch batch(pages.bytes());
    MergeJoin join(std::move(cursors), position_, MergeJoin::Surplus::kSkipped, times_);
    for (bool has_ended = false; !has_ended; batch.Clear()) {
      const Result<bool> filled = join.Fill(batch);
      if (!filled) return ReadFailure(filled.error(), join.failed_side());
      has_ended = *filled;
      if (batch.values().empty() && has_ended) break;
      if (batch.values().empty()) {
        return std::unexpected(Failure{Outcome::kRefused, "a value is too large for a fill"});
      }
      const Value& first = batch.values().front();
      position_ = {std::string(batch.NameOf(first).key), batch.NameOf(first).type, first.time};
      if (Attempt<> settled = Settle(batch); !settled) return settled;
    }
    return {};
  }

  /// The pause lets a write in flight reach both copies.
  Attempt<> Recheck(const ValueBatch& batch, std::initializer_list<Side> sides) {
    Status step = datanode::PauseUnlessStopped(
        operation_.client.clock(), operation_.shared.tuning.settle_time, operation_.client.stop());
    for (const Side side : sides) {
      if (step) step = copies_[side].RecheckValues(batch, batch.values());
      if (!step) return ReadFailure(step.error(), side);
    }
    return {};
  }

  [[nodiscard]] bool IsWanted(const ValueBatch& batch, const Value& value) const {
    const auto parts = datanode::KeyParts::Of(batch.NameOf(value).key);
    if (range_.replaces)
      return range_.replaces(wire::PointId(DigestOf(parts.series), value.time),
                             batch.HashOf(value));
    return !range_.takes || range_.takes(parts.QueriedMeasurement(), value.time);
  }

  Attempt<> Settle(const ValueBatch& batch) {
    const auto is_candidate = [&](const Value& value) {
      if (value.is_stale || value.is_same.destination) return false;
      return (value.file.destination != 0) == (range_.replaces != nullptr);
    };
    if (std::ranges::none_of(batch.values(), is_candidate)) return {};
    for (const Side side : kBothSides) copies_[side].BeginBatch();
    if (Attempt<> step = Recheck(batch, {Side::kDestination, Side::kSource}); !step) return step;
    std::map<const Value*, Newer> due;
    tsm::TimeRange span{times_.last, times_.first};
    for (const Value& value : batch.values()) {
      if (!is_candidate(value) || !IsWanted(batch, value)) continue;
      if (!copies_.destination.is_absent() &&
          types_.IsConflicting(batch.NameOf(value), Side::kSource)) {
        has_skipped_field_ = true;
        continue;
      }
      due.emplace_hint(due.end(), &value, Newer{value.bits, std::string(batch.TextOf(value))});
      span = {std::min(span.first, value.time), std::max(span.last, value.time)};
    }
    if (due.empty()) return {};
    report_.missing += due.size();
    if (std::string why = range_.announce ? range_.announce(span.first, span.last) : "";
        !why.empty()) {
      return std::unexpected(Failure{Outcome::kRetry, std::move(why)});
    }
    return CreateIfAbsent().and_then([&] { return WriteAndCorrect(batch, std::move(due)); });
  }

  Attempt<> CreateIfAbsent() {
    if (!copies_.destination.is_absent()) return {};
    // A node that creates a shard during an upload stops all its writes.
    const Status created =
        operation_.shared.witness.uploads()
            .BlockUploads(operation_.client, pair_.destination)
            .and_then([&](const auto&) {
              return operation_.client.CreateShard(pair_.destination, operation_.path());
            });
    if (!created) return WriteFailure(created.error());
    copies_.destination.set_created();
    report_.has_created = true;
    return {};
  }

  Attempt<> WriteAndCorrect(const ValueBatch& batch, std::map<const Value*, Newer> written) {
    Attempt<> step = Write(batch, written);
    std::map<const Value*, Newer> changed;
    copies_.source.on_found = [&](const Value& value, const ValueSlice& found) {
      const auto own = written.find(&value);
      if (own == written.end()) return;
      const Newer now{found.is_text() ? value.bits : found.bits(), std::string(found.text())};
      if (std::exchange(own->second, now) != now) changed[&value] = now;
    };
    for (int round = 0; step && round < kFillCorrectionsMax; ++round) {
      step = Recheck(batch, {Side::kSource});
      if (!step || changed.empty()) break;
      step = Write(batch, std::exchange(changed, {}));
    }
    copies_.source.on_found = nullptr;
    return step;
  }

  Attempt<> Write(const ValueBatch& batch, const std::map<const Value*, Newer>& values) {
    // A node that drops some points of a request, as at a limit on series, stores the others.
    const auto unless_partial = [](const Attempt<>& step) {
      return step || step.error().outcome == Outcome::kNeedsUpload ? Attempt<>() : step;
    };
    const ColumnName* current = nullptr;
    for (const auto& [value, now] : values) {
      const ColumnName& name = batch.NameOf(*value);
      Attempt<> step;
      if (std::exchange(current, &name) != &name) step = writer_.Begin(name.key, name.type);
      if (step) step = unless_partial(writer_.Add(value->time, now.bits, now.text));
      if (!step) return step;
    }
    return unless_partial(writer_.Flush());
  }

  Operation operation_;
  const Pair& pair_;
  const FillRange& range_;
  tsm::TimeRange times_;
  Both<ComparedCopy> copies_;
  TypeCheck types_;
  ValueWriter writer_;
  JoinPosition position_;  ///< The start of the last batch.
  MergeReport report_;
  bool has_skipped_field_ = false;
};

}  // namespace

MergeReport FillGap(const Operation& operation, const Pair& pair, const FillRange& range) {
  return RangeMerge(operation, pair, range).Run();
}

}  // namespace almanac::supervisor::copies
