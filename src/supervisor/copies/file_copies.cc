// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/file_copies.h"

#include <optional>

#include "datanode/fixed_texts.h"
#include "datanode/upload.h"
#include "supervisor/copies/comparison.h"
#include "supervisor/copies/copy_reader.h"
#include "supervisor/copies/file_cursor.h"
#include "supervisor/copies/fill.h"
#include "supervisor/copies/index_check.h"
#include "supervisor/copies/tail.h"
#include "supervisor/copies/value_writer.h"
#include "tsm/block_finder.h"

namespace almanac::supervisor::copies {
namespace {

/// A check starts again if a compaction removes a file before its blocks are read.
constexpr int kChecksMax = 3;

/// An operation that continues the task of `progress`.
class TaskOperation {
 public:
  TaskOperation(SharedState& shared, datanode::Client client, const ShardIdentity& shard,
                Progress& progress)
      : memory_(shared.idle_tasks.Resume(progress, shard.id)),
        operation_{shared, std::move(client), shard, progress, memory_} {}
  ~TaskOperation() {
    operation_.shared.idle_tasks.Suspend(operation_.progress, std::move(memory_));
  }
  TaskOperation(const TaskOperation&) = delete;
  TaskOperation& operator=(const TaskOperation&) = delete;

  [[nodiscard]] const Operation& get() const { return operation_; }

 private:
  TaskMemory memory_;
  const Operation operation_;
};

/// A comparison would check no file, because all of them cancel.
MergeReport CheckCopy(const Operation& operation, const std::string& node) {
  CopyReader reader(operation, node);
  const auto check_file = [&](const KnownFile& file) {
    return VisitKeys(reader.streams(), file, &FileCursor::CheckBlocks);
  };
  for (int checks = 1;; ++checks) {
    const auto files =
        reader.EnsureSafeToFlush().and_then([&] { return reader.Stream(nullptr, check_file); });
    if (files) return {.outcome = Outcome::kDone};
    if (reader.streams().TakeFileGoneFlag() && checks < kChecksMax) continue;
    const Failure failure = FirstReadFailure(files.error()).error();
    return {failure.outcome, failure.reason};
  }
}

/// A merge of a copy that is about to be deleted.
MergeReport MergeUnowned(const Operation& operation, const Pair& pair, MergeOptions options) {
  datanode::Witness& witness = operation.shared.witness;
  const auto failed = [](const Error& error) {
    const Failure failure = FirstReadFailure(error).error();
    return MergeReport{failure.outcome, failure.reason};
  };
  bool has_old_log = false;
  if (options.distrusts_log) {
    const auto statistics = witness.ReadStatisticsWithShard(operation.client, pair.source,
                                                            pair.shard.id, datanode::kNow);
    if (!statistics) return failed(statistics.error());
    const datanode::ShardCounters* counters = (*statistics)->Find(pair.shard.id);
    has_old_log = counters != nullptr && HasReplayedLog(*counters);
  }
  if (options.may_reopen) {
    const Status loaded =
        witness.ReopenIfInDoubt(operation.client, pair.source, pair.shard.id, options.since);
    if (!loaded) return failed(loaded.error());
  }
  if (has_old_log) options.mode = Mode::kCompare;
  MergeReport report = CompareAndMerge(operation, pair, options);
  if (!has_old_log || report.outcome != Outcome::kDone || report.missing == 0) return report;
  const std::string copy = pair.source + " " + std::to_string(pair.shard.id.value());
  return {Outcome::kRefused,
          pair.source + " has read an old write-ahead log with values that an owner lacks; if " +
              "they were deleted, run `strays delete " + copy + "`, else `strays merge " + copy +
              "`; then run `heal`"};
}

/// Relays one scan of the source, and checks each file before the destination takes it in.
class FileRelay {
 public:
  FileRelay(const Operation& operation, const Pair& pair, const UploadOptions& options)
      : operation_(operation), pair_(pair), options_(options) {}

  Attempt<> Run() {
    datanode::Witness& witness = operation_.shared.witness;
    const Status uploaded =
        witness.uploads()
            .BeginUpload(operation_.client, pair_.destination)
            .and_then([&](const auto&) {
              return datanode::UploadShard(
                  operation_.client, pair_.destination, operation_.path(),
                  [this](datanode::UploadWriter& writer) { return Send(writer); },
                  operation_.shared.tuning.upload_guard, datanode::EmptyCopy::kFill);
            });
    has_found_copy_ = !uploaded && uploaded.error().code == ErrorCode::kExists;
    if (!uploaded && failure_) return std::unexpected(*failure_);
    if (!uploaded) return Rejection(uploaded.error());
    CopyReader destination(operation_, pair_.destination);
    destination.Assume(uploaded_, sent_at_);
    if (!omitted_.empty()) return {};
    operation_.task.deliveries[{pair_.source, pair_.destination}] = delivery_;
    if (!uploaded_.empty() && bytes_ < operation_.shared.tuning.listed_bytes()) {
      operation_.task.small_uploads[pair_.destination] = DigestOfFiles(uploaded_);
    }
    return {};
  }

  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] bool has_found_copy() const { return has_found_copy_; }

 private:
  static std::unexpected<Failure> Rejection(const Error& error) {
    Outcome outcome = Outcome::kRetry;
    if (error.code == ErrorCode::kClosed) outcome = Outcome::kStopped;
    if (error.code == ErrorCode::kPrecondition) outcome = Outcome::kNotAccepted;
    if (error.code == ErrorCode::kInvalid) outcome = Outcome::kRefused;
    if (error.code == ErrorCode::kUnknownOutcome) outcome = Outcome::kHung;
    if (error.code == ErrorCode::kExhausted) outcome = Outcome::kCut;
    return std::unexpected(Failure{outcome, error.message});
  }

  Status Send(datanode::UploadWriter& writer) {
    Operation reading = operation_;
    reading.client = operation_.client.With(writer.stop());
    CopyReader source(reading, pair_.source);
    NameCheck names(reading, pair_.source);
    const Status relayed =
        source
            .Stream([&](const datanode::ShardFile& file) { return SinkFor(file, writer); },
                    [&](const KnownFile& file) { return CheckFile(source.streams(), names, file); })
            .and_then([&](KnownFiles all) { return Accept(source, std::move(all)); });
    if (relayed) return {};
    if (!failure_ && sent_ && !writer.stop().stop_requested()) {
      failure_ = ReadFailure(relayed.error(), Side::kSource).error();
    }
    return std::unexpected(relayed.error());
  }

  /// Streams the blocks again only if `blocks_` has not found them sound on their way.
  Status CheckFile(FileStreams& streams, NameCheck& names, const KnownFile& file) {
    tsm::BlockLayout layout;
    Status indexed = VisitKeys(streams, file, [&](FileCursor& cursor) {
      for (const tsm::IndexEntry& entry : cursor.entries())
        layout.Add(entry.size, cursor.name().type);
      return names.Check(cursor.name().key);
    });
    if (!indexed || options_.checked_digest ||
        blocks_.Finish(file.index_offset) == layout.digest()) {
      return indexed;
    }
    return VisitKeys(streams, file, &FileCursor::CheckBlocks);
  }

  /// Checks the blocks after all, if the source's files are not the expected ones.
  Status Accept(CopyReader& source, KnownFiles files) {
    const bool is_checked =
        !options_.checked_digest || options_.checked_digest == DigestOfFiles(files).value;
    delivery_ = source.AsDelivery();
    uploaded_ = std::move(files);
    std::erase_if(uploaded_, [&](const KnownFile& file) { return omitted_.contains(file.name); });
    for (const KnownFile& file : uploaded_) {
      Status step =
          is_checked ? Status() : VisitKeys(source.streams(), file, &FileCursor::CheckBlocks);
      if (!step) return step;
      operation_.task.checked.insert(file.content);
    }
    return {};
  }

  Result<tsm::Sink> SinkFor(const datanode::ShardFile& file, datanode::UploadWriter& writer) {
    if (!file.tombstones.empty()) {
      omitted_.insert(file.name);
      if (options_.omits_tombstoned) return tsm::Sink();
      failure_ = {Outcome::kTombstones,
                  "data node " + pair_.source + " has not yet compacted deleted points"};
      return Fail(ErrorCode::kPrecondition, failure_->reason);
    }
    sent_ = writer.AddFile(file.name, file.size);
    if (!sent_) return std::unexpected(sent_.error());
    blocks_ = {};
    Instant& sent_at = sent_at_[file.name] = operation_.client.clock().Now();
    return tsm::Sink([this, &writer, &sent_at](std::string_view piece) {
      sent_at = operation_.client.clock().Now();
      sent_ = writer.Write(piece);
      if (!options_.checked_digest) blocks_.Add(piece);
      bytes_ += piece.size();
      operation_.progress.bytes_uploaded += piece.size();
      return sent_;
    });
  }

  const Operation& operation_;
  const Pair& pair_;
  const UploadOptions& options_;
  Status sent_;                     ///< The last write to the destination.
  std::optional<Failure> failure_;  ///< Of the source.
  tsm::BlockFinder blocks_;         ///< For the current file.
  Delivery delivery_;
  std::set<tsm::FileName> omitted_;
  KnownFiles uploaded_;
  std::map<tsm::FileName, Instant> sent_at_;
  std::uint64_t bytes_ = 0;
  bool has_found_copy_ = false;
};

}  // namespace

Result<bool> FileCopies::KnowsDatabase(const std::string& node, const std::string& database,
                                       std::stop_token stop) {
  return client_.With(std::move(stop)).KnowsDatabase(node, database);
}

MergeReport FileCopies::Merge(const Pair& pair, const MergeOptions& options, Progress& progress,
                              std::stop_token stop) {
  if (pair.source == pair.destination && (options.mode != Mode::kCompare || options.is_proof)) {
    return {Outcome::kRefused, "the copy on " + pair.source + " cannot be compared with itself"};
  }
  const TaskOperation task(shared_, client_.With(std::move(stop)), pair.shard, progress);
  const Operation& operation = task.get();
  if (pair.source == pair.destination) return CheckCopy(operation, pair.source);
  if (options.fill) return FillGap(operation, pair, *options.fill);
  if (options.may_reopen || options.distrusts_log) return MergeUnowned(operation, pair, options);
  return options.mode == Mode::kTail ? MergeTail(operation, pair, options)
                                     : CompareAndMerge(operation, pair, options);
}

Attempt<> FileCopies::CreateUpcoming(const datanode::Client& client, const Pair& pair,
                                     const std::vector<ShardIdentity>& upcoming) {
  std::set<ShardId> before;
  {
    const std::lock_guard lock(mutex_);
    before = std::exchange(created_[pair.destination], {});
  }
  std::set<ShardId> now;
  for (const ShardIdentity& shard : upcoming) {
    if (shard.id == pair.shard.id) continue;
    const Status created =
        before.contains(shard.id)
            ? Status()
            : client.CreateShard(pair.destination, {shard.database, shard.policy, shard.id});
    // A shard that the node cannot open is not created during the upload either.
    if (!created && created.error().code != ErrorCode::kRejected) {
      return WriteFailure(created.error());
    }
    now.insert(shard.id);
  }
  const std::lock_guard lock(mutex_);
  created_[pair.destination] = std::move(now);
  return {};
}

UploadReport FileCopies::Upload(const Pair& pair, const UploadOptions& options, Progress& progress,
                                std::stop_token stop) {
  const TaskOperation task(shared_, client_.With(std::move(stop)), pair.shard, progress);
  const Operation& operation = task.get();
  shared_.notes.Forget({pair.destination, pair.shard.id});
  operation.task.Forget(pair.destination);
  FileRelay relay(operation, pair, options);
  CopyReader source(operation, pair.source);
  const Status readable = source.EnsureSafeToFlush().and_then([&] { return source.Peek(); });
  const Attempt<> prepared = !readable ? FirstReadFailure(readable.error())
                                       : CreateUpcoming(operation.client, pair, options.upcoming);
  const Attempt<> step = prepared.and_then([&] { return relay.Run(); });
  if (step) return {Outcome::kDone, "", relay.bytes()};
  if (step.error().outcome == Outcome::kNotAccepted &&
      datanode::CannotStoreFiles(operation.client, pair.destination, operation.path())) {
    return {Outcome::kNoSpace,
            "data node " + pair.destination + " cannot store shard " +
                std::to_string(pair.shard.id.value()) + ": " +
                std::string(datanode::kStorageFailureText),
            relay.bytes()};
  }
  const std::lock_guard lock(mutex_);
  if (step.error().outcome == Outcome::kRetry || step.error().outcome == Outcome::kCut) {
    created_.erase(pair.destination);
  }
  return {step.error().outcome, step.error().reason, relay.bytes(),
          !prepared || relay.has_found_copy()};
}

Result<bool> FileCopies::IsUnchanged(const std::string& node, const ShardIdentity& shard,
                                     const std::string& version, std::stop_token stop) {
  Progress unobserved;
  const TaskOperation task(shared_, client_.With(std::move(stop)), shard, unobserved);
  CopyReader reader(task.get(), node);
  reader.RequireWitness(datanode::kNow, /*may_wait=*/false);
  const auto files =
      reader.EnsureSafeToFlush().and_then([&] { return reader.Scan(ScanDepth::kWhole); });
  if (files) return !version.empty() && reader.WholeVersion() == version;
  // A copy that the node no longer lists may have failed to open, so its contents are unknown.
  if (files.error().code == ErrorCode::kNotFound) return false;
  return std::unexpected(files.error());
}

IndexReport FileCopies::CheckIndex(const std::string& node, const ShardIdentity& shard,
                                   IndexMode mode, Progress& progress, std::stop_token stop) {
  const TaskOperation task(shared_, client_.With(std::move(stop)), shard, progress);
  return CheckIndexOfCopy(task.get(), node, mode);
}

Status FileCopies::Remove(const std::string& node, ShardId shard, std::stop_token stop) {
  shared_.notes.Forget({node, shard});
  const auto statistics = shared_.witness.nodes().LastStatistics(node).value;
  const std::uint64_t series = statistics ? statistics->SeriesOf(shard) : 0;
  return client_.With(std::move(stop)).EnsureRemoved(node, shard, series);
}

}  // namespace almanac::supervisor::copies
