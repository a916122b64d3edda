// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/comparison.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "supervisor/copies/compared_copy.h"
#include "supervisor/copies/findings.h"
#include "supervisor/copies/join_plan.h"
#include "supervisor/copies/round_pace.h"
#include "supervisor/copies/type_check.h"
#include "supervisor/copies/value_writer.h"
#include "tsm/tombstones.h"

namespace almanac::supervisor::copies {
namespace {

using Value = ValueBatch::Value;

/// A join ends early if a compaction removes a file whose stream is not held.
constexpr int kJoinsMax = 4;
/// Each scan before a join reads only what has changed during the previous one, so they get
/// shorter.
constexpr int kPreparationsMax = 12;

class Comparison {
 public:
  Comparison(const Operation& operation, const Pair& pair, const MergeOptions& options,
             Duration first_recheck)
      : operation_(operation),
        tuning_(operation.shared.tuning),
        pair_(pair),
        options_(options),
        copies_{{operation, pair.source, Side::kSource},
                {operation, pair.destination, Side::kDestination}},
        types_(operation, pair),
        writer_(operation, pair),
        recheck_after_(first_recheck) {}

  MergeReport Run() {
    report_.is_explained = options_.explains_missing;
    const Attempt<> compared = Compare();
    report_.written = writer_.written();
    report_.outcome = compared ? Outcome::kDone : compared.error().outcome;
    if (!compared) {
      report_.is_explained = false;
      report_.reason = compared.error().reason;
      return report_;
    }
    if (!types_.finding().empty()) {
      report_.outcome = Outcome::kTypeConflict;
      report_.reason = types_.finding();
    }
    for (const Side side : kBothSides) {
      if (!is_witnessed_[side] || copies_[side].is_absent()) continue;
      const datanode::StreamConfirmation& confirmation = copies_[side].reader().confirmation();
      if (!confirmation.is_whole()) report_.unconfirmed = confirmation.reason();
    }
    if (options_.counts_surplus) report_.surplus = surplus_;
    if (options_.mode != Mode::kCompare) {
      operation_.task.deliveries[{pair_.source, pair_.destination}] = std::move(delivery_);
    }
    if (options_.explains_missing) {
      const Delivery* sent = operation_.task.FindDelivery(pair_.destination, pair_.source);
      const KnownFiles& original = copies_.destination.files();
      report_.has_original_changed =
          sent == nullptr || sent->files.CountSame(original) < original.size();
    }
    if (is_equal_ && !copies_.destination.is_absent() && copies_.source.reader().is_whole() &&
        copies_.destination.reader().is_whole()) {
      for (const Side side : kBothSides) {
        report_.equal.push_back(DescribeFiles(operation_.task, options_, copies_[side].files()));
      }
    }
    return report_;
  }

 private:
  [[nodiscard]] const std::string& NodeOf(Side side) { return copies_[side].reader().node(); }
  [[nodiscard]] Instant Now() const { return operation_.client.clock().Now(); }
  [[nodiscard]] ScanDepth depth() const {
    return options_.is_proof || options_.reads_whole ? ScanDepth::kWhole : ScanDepth::kAny;
  }
  /// Whether the destination is an upload of the source, and gets what the source has received
  /// since. Such a value is newer than any in the files that both copies share.
  [[nodiscard]] bool follows_source() const {
    return options_.mode == Mode::kSourceWins || options_.mode == Mode::kTail;
  }

  /// In the later rounds, the scan of the source also serves as the first recheck. Another one
  /// would flush the source again, and a compaction of those flushes would spoil the next tail.
  [[nodiscard]] bool scans_source_last() const {
    return options_.is_round && options_.is_provisional;
  }

  Attempt<> Scan(Side side, ScanDepth needed, const FileFilter& is_needed = nullptr,
                 std::optional<Digest> expected = std::nullopt) {
    const Status scanned = copies_[side].Scan(needed, is_needed, expected);
    return scanned ? Attempt<>() : ReadFailure(scanned.error(), side);
  }

  /// The files that both copies have if nothing has changed since a small upload between them.
  /// Finding those files is then enough on a side whose node need not confirm its stream: the
  /// result rests only on what that copy has.
  [[nodiscard]] std::optional<Digest> UploadedFiles(Side side) const {
    const auto& uploads = operation_.task.small_uploads;
    const auto upload = uploads.find(options_.explains_missing ? pair_.source : pair_.destination);
    if (upload == uploads.end() || is_witnessed_[side]) return std::nullopt;
    const bool may_match = side == Side::kSource
                               ? options_.explains_missing
                               : DigestOfFiles(copies_.source.files()) == upload->second;
    return may_match ? std::optional(upload->second) : std::nullopt;
  }

  void RequireWitness(Side side) {
    is_witnessed_[side] = true;
    copies_[side].reader().RequireWitness(options_.since, /*may_wait=*/!options_.is_proof);
  }

  Attempt<> ScanCopies() {
    const ScanDepth of_destination = options_.is_proof ? ScanDepth::kFresh : depth();
    const Delivery* last = operation_.task.FindDelivery(pair_.source, pair_.destination);
    defers_destination_ = scans_source_last() && last != nullptr && last->was_large;
    const bool begins_with_destination = scans_source_last() && !defers_destination_;
    if (begins_with_destination) {
      if (Attempt<> step = Scan(Side::kDestination, of_destination); !step) return step;
    }
    const FileFilter is_needed = NeededByFirstScans(operation_, pair_, options_);
    const Status scanned = copies_.source.Scan(depth(), is_needed, UploadedFiles(Side::kSource));
    if (!scanned) return FirstReadFailure(scanned.error());
    NoteSourceFiles();
    LimitRound();
    rechecked_at_ = delivery_.read_at;  // A stream shows the files as they were at its start.
    if (scans_source_last()) return {};
    return Scan(Side::kDestination, of_destination, is_needed, UploadedFiles(Side::kDestination));
  }

  Attempt<> Compare() {
    // A stream shows which values a copy has. What the copy lacks follows only from a whole one.
    if (!options_.is_provisional) RequireWitness(Side::kSource);
    if (options_.counts_surplus) RequireWitness(Side::kDestination);
    Attempt<> step = ScanCopies();
    for (int joins = 0; step && joins < kJoinsMax; ++joins) {
      const Attempt<JoinPlan> plan = Prepare(/*is_first=*/joins == 0);
      if (!plan) return std::unexpected(plan.error());
      if (joins == 0) NoteSourceFiles();
      is_equal_ = plan->is_equal && joins == 0;
      if (plan->is_needless) return {};
      const Rereading rereading(operation_.progress, /*is_repeated=*/joins > 0);
      step = Join(*plan, /*is_first=*/joins == 0);
      if (step) return step;
      for (const Side side : kBothSides) {
        if (copies_[side].reader().streams().TakeFileGoneFlag()) step = ScanAfterCompaction(side);
      }
    }
    return step ? KeepsCompacting() : step;
  }

  /// What the source receives after its last scan is left to the next comparison.
  void NoteSourceFiles() {
    report_.source_version = copies_.source.reader().WholeVersion();
    delivery_ = copies_.source.reader().AsDelivery();
  }

  Attempt<> ScanAfterCompaction(Side side) {
    const Status scanned = copies_[side].ScanAfterCompaction();
    return scanned ? Attempt<>() : ReadFailure(scanned.error(), side);
  }

  /// Lets a round end early if clients outrun it. It must not if the destination also lacks older
  /// files, because that copy must not join without them.
  void LimitRound() {
    const Delivery* last = operation_.task.FindDelivery(pair_.source, pair_.destination);
    if (!options_.is_round || last == nullptr) return;
    const auto was_left_out = [&](const KnownFile& file) {
      return file.modified.last < last->known_until && !last->files.Has(file);
    };
    if (std::ranges::any_of(copies_.source.files(), was_left_out)) return;
    pace_ = RoundPace(Now(), delivery_.read_at - last->read_at);
  }

  /// A round's destination has only what the task has sent, so it may not need a scan at all.
  Attempt<> ScanDeferredDestination() {
    if (!defers_destination_) return {};
    const Delivery& last = operation_.task.deliveries.at({pair_.source, pair_.destination});
    defers_destination_ = IsCheaperToRepeat(tuning_, last, copies_.source.files());
    return defers_destination_ ? Attempt<>() : Scan(Side::kDestination, depth());
  }

  /// Plans a join. After a scan, it returns to the same copy before any other long read, in which
  /// that copy's newest files would be compacted again.
  Attempt<JoinPlan> Prepare(bool is_first) {
    for (int round = 0; round < kPreparationsMax; ++round) {
      if (Attempt<> step = ScanDeferredDestination(); !step) return std::unexpected(step.error());
      const JoinPlan plan = PlanJoin(operation_, pair_, options_, copies_.source.files(),
                                     copies_.destination.files());
      Result<bool> is_ready = true;
      for (const Side side : kBothSides) {
        if (plan.is_needless || !*is_ready) break;
        // Such a join is short, and reads few of the destination's files, if any.
        const bool is_lazy = is_first && plan.skips_surplus && side == Side::kDestination;
        is_ready = copies_[side].PrepareJoin(plan.first_joined[side], /*holds=*/!is_lazy);
        if (!is_ready) return ReadFailure(is_ready.error(), side);
      }
      if (*is_ready) return plan;
    }
    return KeepsCompacting();
  }

  Attempt<> Join(const JoinPlan& plan, bool is_first) {
    const Both<KnownFiles> joined{copies_.source.files(), copies_.destination.files()};
    unchecked_.assign(joined.source.begin() + static_cast<std::ptrdiff_t>(plan.first_joined.source),
                      joined.source.end());
    delivery_.was_large = TotalBytes(unchecked_) >= tuning_.large_bytes;
    Both<FileCursors> cursors;
    for (const Side side : kBothSides) {
      auto opened = copies_[side].OpenJoin(plan.first_joined[side]);
      if (!opened) return ReadFailure(opened.error(), side);
      cursors[side] = std::move(*opened);
    }
    Pages pages;
    MemoryBudget::Charge charge;
    if (Status mapped = MapBatch(pages, charge); !mapped) {
      return ReadFailure(mapped.error(), Side::kSource);
    }
    ValueBatch batch(pages.bytes());
    using enum MergeJoin::Surplus;
    const auto uncounted = plan.skips_surplus ? kSkipped : kNoted;
    MergeJoin join(std::move(cursors), position_, options_.counts_surplus ? kTaken : uncounted);
    for (bool has_ended = false; !has_ended; batch.Clear()) {
      const Result<bool> filled = join.Fill(batch);
      if (!filled) return Interrupt(join, batch, filled.error());
      has_ended = *filled;
      if (!has_ended && batch.values().empty()) {
        return std::unexpected(Failure{
            Outcome::kRetry,
            "a value of " + operation_.path().Directory() + " does not fit the free memory"});
      }
      if (Attempt<> settled = Settle(batch); !settled) return settled;
    }
    if (is_first) is_equal_ = NoteFindings(operation_, plan, joined, join, copies_);
    return {};
  }

  Status MapBatch(Pages& pages, MemoryBudget::Charge& charge) const {
    std::size_t more = tuning_.batch_bytes_max - tuning_.batch_bytes_assured;
    while (more > 0 && !operation_.shared.memory.Add(charge, more, Need::kBatch)) more /= 2;
    return pages.Map(tuning_.batch_bytes_assured + more);
  }

  /// Lets the next join begin with the first difference that has not been settled.
  Attempt<> Interrupt(const MergeJoin& join, const ValueBatch& batch, const Error& error) {
    position_ = join.position();
    if (!batch.values().empty()) {
      const Value& first = batch.values().front();
      position_ = {std::string(batch.NameOf(first).key), batch.NameOf(first).type, first.time};
    }
    return ReadFailure(error, join.failed_side());
  }

  /// The source comes last, so that a value is written soon after it was seen there.
  Attempt<> RecheckValues(const ValueBatch& batch, std::span<Value> values) {
    for (const Side side : {Side::kDestination, Side::kSource}) {
      // During a round, the destination's new files hold only what that round has written.
      const bool is_known = scans_source_last() || (options_.is_round && writer_.written() > 0);
      if (side == Side::kDestination && is_known) continue;
      const Status searched = copies_[side].RecheckValues(batch, values);
      if (!searched) return ReadFailure(searched.error(), side);
    }
    rechecked_at_ = Now();
    recheck_after_ = tuning_.recheck_interval;
    pace_.NoteRecheck(copies_.source.reader().streams(), copies_.source.files(), writer_.written(),
                      rechecked_at_);
    if (!pace_.is_outrun()) return {};
    operation_.task.deliveries.at({pair_.source, pair_.destination}).is_outrun = true;
    return std::unexpected(Failure{Outcome::kOutrun, "clients write faster than the merge"});
  }

  Attempt<> Settle(const ValueBatch& batch) {
    if (batch.values().empty()) return {};
    const bool is_rechecked = scans_source_last() && !has_paused_ &&
                              std::ranges::none_of(unchecked_, &KnownFile::may_be_gone);
    if (!std::exchange(has_paused_, true) && !is_rechecked) {
      const Status paused = datanode::PauseUnlessStopped(
          operation_.client.clock(), tuning_.settle_time, operation_.client.stop());
      if (!paused) return ReadFailure(paused.error(), Side::kSource);
    }
    // Without it, a value in a file that the destination has left out could be overwritten.
    if (!follows_source()) RequireWitness(Side::kDestination);
    for (const Side side : kBothSides) copies_[side].BeginBatch();
    if (!is_rechecked) {
      if (Attempt<> searched = RecheckValues(batch, batch.values()); !searched) return searched;
    }
    // Where the source has overwritten an unjoined file, its value is written either way.
    for (const Side side : kBothSides) {
      if (follows_source()) break;
      const Status searched = copies_[side].SearchUnjoinedFiles(batch, batch.values());
      if (!searched) return ReadFailure(searched.error(), side);
    }
    SkipConflictingTypes(batch);
    for (const Value& value : batch.values()) Count(batch, value);
    if (options_.missing_max != 0 && report_.missing > options_.missing_max) {
      return std::unexpected(Failure{
          Outcome::kNeedsUpload, "data node " + NodeOf(Side::kDestination) + " lacks more than " +
                                     std::to_string(options_.missing_max) + " values"});
    }
    if (report_.is_explained) report_.is_explained = AreMissingDeleted(batch);
    return options_.mode == Mode::kCompare ? Attempt<>() : Write(batch);
  }

  /// Marks the values that the other copy cannot store, so that they are neither counted nor
  /// written. An upload has the types of its donor.
  void SkipConflictingTypes(const ValueBatch& batch) {
    if (follows_source() || options_.explains_missing) return;
    if (copies_.destination.is_absent()) return;
    Both<const ColumnName*> checked{};
    Both<bool> is_conflicting{};
    for (Value& value : batch.values()) {
      if (value.is_stale || value.file[OtherSide(value.side)] != 0) continue;
      const ColumnName& name = batch.NameOf(value);
      if (std::exchange(checked[value.side], &name) != &name) {
        is_conflicting[value.side] = types_.IsConflicting(name, value.side);
      }
      value.is_stale = is_conflicting[value.side];
    }
  }

  [[nodiscard]] bool IsMissing(const Value& value) const {
    return value.side == Side::kSource && value.file.destination == 0 &&
           (!value.is_stale || options_.is_proof);
  }

  void Count(const ValueBatch& batch, const Value& value) {
    if (IsMissing(value)) {
      ++report_.missing;
    } else if (!value.is_stale && !value.is_settled()) {
      ++(value.file.source == 0 ? surplus_ : report_.differing);
      if (options_.samples_differences && value.file.source != 0) Sample(batch.HashOf(value));
    }
  }

  void Sample(std::uint64_t hash) {
    constexpr std::size_t kSampledDifferencesMax = 16'384;
    std::set<std::uint64_t>& sample = report_.difference_sample;
    sample.insert(hash);
    if (sample.size() > kSampledDifferencesMax) sample.erase(std::prev(sample.end()));
  }

  [[nodiscard]] bool AreMissingDeleted(const ValueBatch& batch) {
    std::vector<const Value*> unexplained;
    for (const Value& value : batch.values()) {
      if (IsMissing(value)) unexplained.push_back(&value);
    }
    const CopyKey& copy = copies_.destination.reader().key();
    for (const std::string& file : operation_.shared.notes.TombstonesOf(copy)) {
      const auto tombstones = tsm::Tombstones::Parse(file, kParsedTombstoneBytesMax);
      if (!tombstones) continue;
      std::erase_if(unexplained, [&](const Value* value) {
        return tombstones->Covers(batch.NameOf(*value).key, value->time);
      });
    }
    return unexplained.empty();
  }

  [[nodiscard]] bool IsToBeWritten(const Value& value) const {
    return value.side == Side::kSource && !value.is_stale && !value.is_settled() &&
           (value.file.destination == 0 || options_.mode == Mode::kSourceWins);
  }

  /// The join has seen only the first keys, so the indexes must show that this is the right shard.
  Attempt<> PrepareWrites() {
    for (const KnownFile& file : std::exchange(unchecked_, {})) {
      if (file.kept->form == KeptBytes::Form::kNothing) continue;
      const auto cursor = FileCursor::Open(copies_.source.reader().streams(), file);
      Status step = cursor.transform([](const auto&) {});
      while (step && (*cursor)->has_key()) step = (*cursor)->NextKey();
      // The file is not opened again, so a compaction is no reason to join again.
      static_cast<void>(copies_.source.reader().streams().TakeFileGoneFlag());
      if (!step) return ReadFailure(step.error(), Side::kSource);
    }
    // The source had the shard a moment ago, so it had not been dropped.
    if (copies_.destination.is_absent()) {
      report_.has_created = true;
      const Status created =
          operation_.client.CreateShard(NodeOf(Side::kDestination), operation_.path());
      if (!created) return WriteFailure(created.error());
      copies_.destination.set_created();
    }
    return {};
  }

  Attempt<> Write(const ValueBatch& batch) {
    const std::span<Value> values = batch.values();
    if (std::ranges::none_of(values, [&](const Value& value) { return IsToBeWritten(value); })) {
      return {};
    }
    Attempt<> step = PrepareWrites();
    const ColumnName* current = nullptr;
    for (std::size_t i = 0; step && i < values.size(); ++i) {
      if (!IsToBeWritten(values[i])) continue;
      if (writer_.is_flushed() && Now() - rechecked_at_ > recheck_after_) {
        step = RecheckValues(batch, values.subspan(i));
        if (!step || !IsToBeWritten(values[i])) continue;
      }
      const ColumnName& name = batch.NameOf(values[i]);
      if (std::exchange(current, &name) != &name) step = writer_.Begin(name.key, name.type);
      if (step) step = writer_.Add(values[i].time, values[i].bits, batch.TextOf(values[i]));
    }
    if (step) step = writer_.Flush();
    return step;
  }

  const Operation& operation_;
  const Tuning& tuning_;
  const Pair& pair_;
  const MergeOptions& options_;
  Both<ComparedCopy> copies_;
  TypeCheck types_;
  ValueWriter writer_;
  Duration recheck_after_;
  MergeReport report_;
  std::uint64_t surplus_ = 0;
  Delivery delivery_;
  RoundPace pace_;
  bool is_equal_ = false;  ///< No value has differed, not even one that a recheck has excused.
  JoinPosition position_;
  KnownFiles unchecked_;  ///< The source's files in the join, until the first write.
  Instant rechecked_at_{};
  bool has_paused_ = false;
  bool defers_destination_ = false;  ///< It has not been scanned, and counts as having no files.
  Both<bool> is_witnessed_{};
};

}  // namespace

MergeReport CompareAndMerge(const Operation& operation, const Pair& pair,
                            const MergeOptions& options) {
  return Comparison(operation, pair, options, operation.shared.tuning.recheck_interval).Run();
}

MergeReport CompareInsteadOfTail(const Operation& operation, const Pair& pair, bool is_round) {
  const MergeOptions options{.mode = is_round ? Mode::kSourceWins : Mode::kTail,
                             .is_provisional = true,
                             .is_round = is_round};
  return Comparison(operation, pair, options, operation.shared.tuning.tail_time_max).Run();
}

}  // namespace almanac::supervisor::copies
