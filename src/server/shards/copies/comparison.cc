// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/comparison.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "server/shards/copies/cells.h"
#include "server/shards/copies/copy_reader.h"
#include "server/shards/copies/value_batch.h"
#include "server/shards/copies/value_writer.h"
#include "tsm/tombstones.h"

namespace almanac::server::copies {
namespace {

using Value = ValueBatch::Value;

/// How often a comparison starts over because the source has compacted a cancelled file.
constexpr int kComparisonsMax = 3;
/// Values take roughly this many times more room in a batch than in a file.
constexpr std::uint64_t kBatchExpansion = 16;
/// Only a single value that exceeds a batch needs more parts.
constexpr std::uint64_t kSelectionPartsMax = std::uint64_t{1} << 24;

enum class Ending : std::uint8_t {
  kCompared,
  kTooMany,  ///< The selection does not fit the batch.
  kOutdated  ///< That, because the source has compacted a cancelled file.
};

class Comparison {
 public:
  Comparison(const Operation& operation, const Pair& pair, const MergeOptions& options)
      : operation_(operation),
        tuning_(operation.shared.tuning),
        options_(options),
        source_(operation, pair.source),
        destination_(operation, pair.destination),
        writer_(operation, pair),
        grid_(operation.shard) {}

  MergeReport Run() {
    Attempt<Ending> ending = Ending::kOutdated;
    for (int i = 0; i < kComparisonsMax && ending && *ending != Ending::kCompared; ++i) {
      ending = ScanBoth().and_then([this] { return CompareRest(); });
    }
    report_.written = writer_.written();
    if (ending && *ending == Ending::kCompared) {
      report_.outcome = Outcome::kDone;
      if (options_.mode != Mode::kCompare) {
        operation_.shared.notes.SetTail(source_.key(), source_.MarkAfter(source_files_));
      }
      return report_;
    }
    report_.is_explained = false;
    report_.outcome = ending ? Outcome::kRetry : ending.error().outcome;
    report_.reason = ending ? "data node " + source_.node() + " keeps compacting the shard"
                            : ending.error().reason;
    return report_;
  }

 private:
  /// Whether the result has to show which of two values for one time counts.
  [[nodiscard]] bool MindsOrder() const {
    return options_.mode == Mode::kSourceWins ||
           (options_.mode == Mode::kCompare && !options_.is_proof && !options_.explains_missing);
  }

  Attempt<> ScanBoth() {
    auto ours = source_.Scan(options_.is_proof ? Evidence::kWhole : Evidence::kAny);
    if (!ours) {
      return writer_.written() == 0 && !report_.has_created
                 ? FirstReadFailure(ours.error())
                 : ReadFailure(ours.error(), Side::kSource);
    }
    auto scanned = destination_.Scan(options_.is_proof ? Evidence::kFresh : Evidence::kAny);
    is_destination_absent_ = !scanned && scanned.error().code == ErrorCode::kNotFound;
    if (!scanned && !is_destination_absent_) {
      return ReadFailure(scanned.error(), Side::kDestination);
    }
    source_files_ = std::move(*ours);
    const KnownFiles theirs = scanned.value_or(KnownFiles());
    report_.source_version = VersionOf(source_files_);
    report_.missing = 0;
    report_.differing = 0;
    report_.is_explained = options_.explains_missing;

    auto [ours_end, theirs_end] =
        std::ranges::mismatch(source_files_, theirs, {}, &KnownFile::content, &KnownFile::content);
    // The destination's other files may overwrite equal ones, so compare what is cheap to compare.
    if (MindsOrder() && theirs_end != theirs.end()) {
      for (std::uint64_t bytes = 0; ours_end != source_files_.begin(); --ours_end, --theirs_end) {
        bytes += std::prev(ours_end)->size;
        if (bytes >= tuning_.large_bytes) break;
      }
    }
    source_base_.assign(source_files_.begin(), ours_end);
    destination_base_.assign(theirs.begin(), theirs_end);
    return {};
  }

  Attempt<Ending> CompareRest() {
    if (source_base_.size() == source_files_.size()) return Ending::kCompared;
    const std::uint64_t estimate =
        (TotalBytes(source_files_) - TotalBytes(source_base_)) * kBatchExpansion;
    if (estimate <= tuning_.batch_bytes_max) {
      const auto buffer = TakeBuffer(std::max(2 * estimate, tuning_.batch_bytes_assured));
      if (!buffer) return tl::unexpected(buffer.error());
      ValueBatch batch((*buffer)->bytes());
      Attempt<Ending> ending = CompareSelection({}, batch);
      if (!ending || *ending != Ending::kTooMany) return ending;
    }
    return CompareByCells();
  }

  Attempt<std::unique_ptr<MemoryBudget::Buffer>> TakeBuffer(std::uint64_t wanted) {
    auto buffer = operation_.shared.memory.Take(
        std::min<std::uint64_t>(wanted, tuning_.batch_bytes_max), tuning_.batch_bytes_assured);
    if (!buffer) return ReadFailure(buffer.error(), Side::kSource);
    return std::move(*buffer);
  }

  /// An absent destination counts as empty.
  Attempt<> VisitCopy(Side side, const PassPlan& plan) {
    const auto files = (side == Side::kSource ? source_ : destination_).Visit(plan);
    if (side == Side::kDestination && is_destination_absent_) {
      if (!files && files.error().code == ErrorCode::kNotFound) {
        plan.on_start();
        return {};
      }
      is_destination_absent_ = false;
    }
    if (!files) return ReadFailure(files.error(), side);
    if (side == Side::kSource) {
      is_base_intact_ = std::ranges::all_of(
          source_base_, [&](const KnownFile& file) { return HasFile(*files, file); });
    }
    return {};
  }

  Attempt<Ending> CompareByCells() {
    CellSums sums(grid_);
    for (const Side side : {Side::kSource, Side::kDestination}) {
      const Attempt<> summed =
          VisitCopy(side, {[&] { sums.Clear(side); },
                           [&](const VisitedBlock& visited) { return sums.Add(side, visited); },
                           side == Side::kSource ? source_base_ : destination_base_});
      if (!summed) return tl::unexpected(summed.error());
    }
    for (;;) {
      const auto buffer = TakeBuffer(tuning_.batch_bytes_max);
      if (!buffer) return tl::unexpected(buffer.error());
      ValueBatch batch((*buffer)->bytes());
      std::vector<Selection> pending{sums.TakeSuspects((*buffer)->bytes().size(), MindsOrder())};
      if (pending.back().cells.empty()) return Ending::kCompared;
      while (!pending.empty()) {
        Selection selection = std::move(pending.back());
        pending.pop_back();
        Attempt<Ending> ending = CompareSelection(selection, batch);
        if (!ending || *ending == Ending::kOutdated) return ending;
        if (*ending == Ending::kCompared) continue;
        if (selection.parts >= kSelectionPartsMax) {
          return tl::unexpected(Failure{
              Outcome::kRetry, "a value on data node " + source_.node() +
                                   " does not fit the memory that is free for comparisons"});
        }
        selection.parts *= 2;
        pending.push_back(selection);
        selection.part += selection.parts / 2;
        pending.push_back(std::move(selection));
      }
    }
  }

  Attempt<Ending> CompareSelection(const Selection& selection, ValueBatch& batch) {
    bool is_full = false;
    const auto collect = [&](const VisitedBlock& visited) -> Status {
      const std::uint64_t key_hash = HashOfKey(visited.block);
      if (!selection.MayOverlap(grid_, key_hash, visited.block.times)) return {};
      const auto decoded = visited.Values();
      if (!decoded) return tl::unexpected(decoded.error());
      const tsm::Column& column = **decoded;
      for (std::size_t i = 0; i < column.size() && !is_full; ++i) {
        is_full = selection.Contains(grid_, key_hash, column.times[i]) &&
                  !batch.Add(visited.block, column, i);
      }
      return is_full ? Status(Fail(ErrorCode::kExhausted, "the batch is full")) : Status();
    };
    Attempt<> step = VisitCopy(Side::kSource, {[&] { batch.Clear(); }, collect, source_base_});
    if (is_full) return WhyFull();
    if (step) {
      batch.Sort();
      step = KeepDifferences(batch);
    }
    if (step && !batch.values().empty()) step = KeepUnchanged(batch);
    if (step && !batch.values().empty()) step = Settle(batch);
    return step.map([] { return Ending::kCompared; });
  }

  Attempt<Ending> WhyFull() {
    if (source_base_.empty()) return Ending::kTooMany;
    const auto files = source_.Scan(Evidence::kAny);
    if (!files) return ReadFailure(files.error(), Side::kSource);
    std::uint64_t lost_bytes = 0;
    for (const KnownFile& file : source_base_) {
      if (!HasFile(*files, file)) lost_bytes += file.size;
    }
    return lost_bytes >= tuning_.large_bytes ? Ending::kOutdated : Ending::kTooMany;
  }

  Attempt<> LookUp(Side side, ValueBatch& batch, KnownFiles unvisited) {
    return VisitCopy(side, {[&] { batch.ResetSightings(); },
                            [&](const VisitedBlock& visited) { return batch.Match(visited); },
                            std::move(unvisited)});
  }

  /// Leaves the values that the destination lacks or holds differently at two looks.
  Attempt<> KeepDifferences(ValueBatch& batch) {
    const bool is_base_large = TotalBytes(destination_base_) >= tuning_.large_bytes;
    // What the source has written over a cancelled file is to be written either way.
    const bool never_needs_base = options_.mode == Mode::kSourceWins && is_base_intact_;
    for (const bool is_last : {false, true}) {
      if (batch.values().empty()) return {};
      if (is_last) {
        const Status paused = datanode::PauseUnlessStopped(
            operation_.client.clock(), tuning_.settle_time, operation_.client.stop());
        if (!paused) return ReadFailure(paused.error(), Side::kSource);
      }
      const bool skips_base = is_base_large && (!is_last || never_needs_base);
      Attempt<> looked =
          LookUp(Side::kDestination, batch, skips_base ? destination_base_ : KnownFiles());
      if (!looked) return looked;
      batch.EraseIf([](const Value& value) { return value.sighting == Sighting::kSame; });
    }
    for (Value& value : batch.values()) value.is_missing = value.sighting == Sighting::kNothing;
    return {};
  }

  /// Drops the values that a client has overwritten or deleted meanwhile, and counts the others.
  Attempt<> KeepUnchanged(ValueBatch& batch) {
    const auto count_missing = [&] {
      return static_cast<std::uint64_t>(std::ranges::count_if(batch.values(), &Value::is_missing));
    };
    const std::uint64_t missing_before = count_missing();
    if (Attempt<> looked = LookUp(Side::kSource, batch, source_base_); !looked) return looked;
    batch.EraseIf([](const Value& value) { return value.sighting != Sighting::kSame; });
    const std::uint64_t missing = count_missing();
    report_.missing += options_.is_proof ? missing_before : missing;
    report_.differing += batch.values().size() - missing;
    return {};
  }

  Attempt<> Settle(ValueBatch& batch) {
    if (options_.missing_max != 0 && report_.missing > options_.missing_max) {
      return tl::unexpected(
          Failure{Outcome::kNeedsUpload, "data node " + destination_.node() + " lacks more than " +
                                             std::to_string(options_.missing_max) + " values"});
    }
    if (options_.mode != Mode::kSourceWins) {
      batch.EraseIf([](const Value& value) { return !value.is_missing; });
    }
    if (report_.is_explained) report_.is_explained = AreMissingDeleted(batch);
    return options_.mode == Mode::kCompare || batch.values().empty() ? Attempt<>() : Write(batch);
  }

  bool AreMissingDeleted(ValueBatch& batch) const {
    batch.ResetSightings();
    for (const std::string& file : operation_.shared.notes.TombstonesOf(destination_.key())) {
      const auto tombstones = tsm::Tombstones::Parse(file, kParsedTombstoneBytesMax);
      if (!tombstones) continue;
      for (Value& value : batch.values()) {
        if (tombstones->Covers(batch.NameOf(value).key, value.time)) {
          value.sighting = Sighting::kSame;
        }
      }
    }
    return std::ranges::none_of(batch.values(), [](const Value& value) {
      return value.is_missing && value.sighting == Sighting::kNothing;
    });
  }

  Attempt<> Write(const ValueBatch& batch) {
    // The source had the shard a moment ago, so it had not been dropped.
    if (is_destination_absent_) {
      report_.has_created = true;
      const Status created = operation_.client.CreateShard(destination_.node(), operation_.path());
      if (!created) return WriteFailure(created.error());
      is_destination_absent_ = false;
    }
    const ValueBatch::ColumnName* current = nullptr;
    for (const Value& value : batch.values()) {
      const ValueBatch::ColumnName& name = batch.NameOf(value);
      Attempt<> step;
      if (std::exchange(current, &name) != &name) step = writer_.Begin(name.key, name.type);
      if (step) step = writer_.Add(value.time, value.bits, batch.TextOf(value));
      if (!step) return step;
    }
    return writer_.Flush();
  }

  const Operation& operation_;
  const Tuning& tuning_;
  const MergeOptions& options_;
  CopyReader source_;
  CopyReader destination_;
  ValueWriter writer_;
  const CellGrid grid_;
  MergeReport report_;
  KnownFiles source_files_;
  /// The files that cancel, under each copy's names.
  KnownFiles source_base_;
  KnownFiles destination_base_;
  bool is_base_intact_ = true;  ///< At the last pass over the source.
  bool is_destination_absent_ = false;
};

}  // namespace

MergeReport CompareAndMerge(const Operation& operation, const Pair& pair,
                            const MergeOptions& options) {
  return Comparison(operation, pair, options).Run();
}

std::string VersionOf(const KnownFiles& files) {
  DigestBuilder version;
  for (const KnownFile& file : files) version.Add(file.content);
  return std::to_string(files.size()) + "-" + std::to_string(version.Finish().value);
}

}  // namespace almanac::server::copies
