// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The transfer of shards, and what happens when a copy cannot be read.
//
// Layer: backup.
#include "backup/transfers.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "base/os/waiting.h"
#include "base/text/lists.h"
#include "tsm/copy_digest.h"

namespace almanac::backup {
namespace {

/// From this size on, a copy that takes writes is likely to change during its stream.
constexpr std::uint64_t kLongStreamBytes = 32 << 20;
/// The pause before a stream that disagreed with the node's reports is retried. It gives a
/// compaction time to end, or the node time to close some files.
constexpr std::chrono::milliseconds kContradictionPause{200};

/// Returns how often to try a copy that fails with `error`. A stream that a compaction or the
/// network interrupted is retried. Damage and deletion are permanent, and the client has already
/// retried a failed flush.
int AttemptsFor(const Error& error) {
  const bool is_final = error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kNotFound ||
                        error.code == ErrorCode::kPrecondition;
  return is_final ? 1 : 4;
}

/// Returns the owners that have a copy, with the best one last. If the copies are equal, that is
/// `preferred`, or else the least loaded node. If they differ, it is the owner of the largest copy
/// that is not outranked, so that its values win in a restore. If they are not compared, it is
/// `preferred`, or else the owner of the largest copy.
std::vector<NodeId> OrderCopies(const ShardWork& shard, NodeId preferred,
                                std::map<NodeId, std::uint64_t>& load) {
  std::vector<NodeId> copies;
  for (const auto& [node, stamp] : shard.copies) copies.push_back(node);
  std::ranges::sort(copies, {}, [&](NodeId node) {
    return std::tuple(shard.reads_one_copy() ? node == preferred : !shard.outranked.contains(node),
                      shard.are_copies_equal ? ~load[node] : shard.copies.at(node).bytes, node);
  });
  return copies;
}

std::string DescribeTypeConflict(const TypeConflict& conflict) {
  return conflict.field + " has several types; the archive has its " + NameOfType(conflict.kept) +
         " values, and restore -set-aside " + FormatList(conflict.others, " or ") +
         " restores the others";
}

}  // namespace

/// One try at writing a shard's archive.
struct Transfers::Attempt {
  std::vector<NodeId> sources;
  bool is_repeated = false;
  FieldTypes types{};
  bool may_change_types = true;

  ArchiveEntry entry{};
  std::uint64_t generation = 0;  ///< The generation of the last file that was added.
  std::vector<std::string> doubts{};
  std::set<NodeId> unconfirmed{};
  tsm::CopyDigest digest{};  ///< Of the files as the sources have sent them.

  // The remaining fields describe a failure.
  NodeId failed{};  ///< The node that failed; 0 if the fault is on this machine.
  bool is_contradicted = false;
  bool has_changed_types = false;
};

Transfers::Transfers(const TransferEnvironment& environment)
    : env_(environment), clock_(env_.nodes.client().clock()) {}

Status Transfers::Run(const std::vector<ShardWork*>& shards) {
  TasksByNode tasks_by_node;
  std::map<NodeId, std::uint64_t> load;
  for (ShardWork* shard : shards) {
    const std::vector<NodeId> copies = OrderCopies(*shard, env_.preferred_node, load);
    for (const auto& [node, stamp] : shard->copies) {
      if (shard->reads_one_copy() && node != copies.back()) continue;
      load[node] += stamp.bytes + 1;
      progress_.bytes += stamp.bytes;
    }
    tasks_by_node[copies.back()].emplace_back([this, shard, copies] { Save(*shard, copies); });
  }
  progress_.shards = shards.size();
  began_ = clock_.Now();
  RunTasksByNode(tasks_by_node);
  return failure_;
}

void Transfers::Save(ShardWork& shard, std::vector<NodeId> copies) {
  const Instant began = clock_.Now();
  std::map<NodeId, int> attempts;
  std::vector<std::string> failures;
  while (!copies.empty() && !env_.stop.stop_requested()) {
    Attempt attempt{shard.reads_one_copy() ? std::vector{copies.back()} : copies,
                    !attempts.empty()};
    Status written = WriteArchive(shard, attempt);
    if (attempt.has_changed_types) {
      attempt = {attempt.sources, attempt.is_repeated, std::move(attempt.types), false};
      written = WriteArchive(shard, attempt);
    }
    if (written) {
      Accept(std::move(attempt), shard, clock_.Now() - began);
      break;
    }
    const NodeId node = attempt.failed;
    const bool is_last = ++attempts[node] >= AttemptsFor(written.error());
    if (node == NodeId()) {
      const std::lock_guard lock(mutex_);
      if (env_.stop.request_stop()) failure_ = written;
    } else if (!shard.verified_digests.empty() || (shard.skips_comparison && is_last)) {
      break;
    } else if (is_last) {
      failures.push_back("cannot read the copy on " + env_.nodes.AddressOf(node) + ": " +
                         written.error().message);
      std::erase(copies, node);
      const bool has_hung_up = written.error().code == ErrorCode::kUnavailable;
      if (has_hung_up && !attempt.is_contradicted) shard.is_disturbed = true;
      // The comparison that found the copies equal may also have read an incomplete stream.
      if (attempt.is_contradicted) shard.are_copies_equal = false;
    } else if (attempt.is_contradicted) {
      SleepFor(clock_, (attempts[node] - 1) * kContradictionPause);
    }
  }
  if (!shard.was_copied || !shard.are_copies_equal) {
    shard.doubts.insert(shard.doubts.end(), failures.begin(), failures.end());
  }
  const std::lock_guard lock(mutex_);
  ++progress_.shards_done;
}

void Transfers::Accept(Attempt attempt, ShardWork& shard, Duration elapsed) {
  for (const TypeConflict& conflict : attempt.types.Conflicts())
    shard.doubts.push_back(DescribeTypeConflict(conflict));
  shard.doubts.insert(shard.doubts.end(), attempt.doubts.begin(), attempt.doubts.end());
  shard.unconfirmed = std::move(attempt.unconfirmed);
  shard.archive = std::move(attempt.entry);
  shard.was_copied = true;
  std::vector<std::string> addresses;
  addresses.reserve(attempt.sources.size());
  for (const NodeId node : attempt.sources) addresses.push_back(env_.nodes.AddressOf(node));
  const std::lock_guard lock(mutex_);
  env_.on_saved(shard, addresses, elapsed);
}

Status Transfers::WriteArchive(const ShardWork& shard, Attempt& attempt) {
  ArchiveEntry& entry = attempt.entry;
  entry = {shard.path.database, shard.path.policy, shard.path.id, "", 0, clock_.WallNow()};
  entry.is_uncompared = shard.skips_comparison;
  if (shard.archive) {
    entry.copied_at = std::max(entry.copied_at, {shard.archive->copied_at.unix_nanos + 1});
  }
  // The next backup skips a copy whose recorded size and time are unchanged, so the entry records
  // them only for copies whose values are all in the archive.
  entry.copies = shard.copies;
  std::erase_if(entry.copies, [&](const auto& copy) {
    return shard.has_conflicts ||
           (!shard.are_copies_equal && !std::ranges::contains(attempt.sources, copy.first));
  });
  return env_.repository.WriteArchive(
      &entry, [&](ShardWriter& writer) { return AddCopies(shard, attempt, writer); });
}

Result<datanode::StreamConfirmation> Transfers::AddCopies(const ShardWork& shard, Attempt& attempt,
                                                          ShardWriter& writer) {
  // A copy that is listed as empty can have any size once it is reopened.
  if (const std::uint64_t bytes = LargestCopyBytes(shard); bytes > kEmptyCopyBytesMax) {
    writer.Expect(bytes * attempt.sources.size());
  }
  datanode::StreamConfirmation weakest;
  for (const NodeId node : attempt.sources) {
    attempt.failed = node;
    const Status read = env_.nodes.Call(node, [&](const std::string&) {
      return AddCopy(shard, node, attempt, writer)
          .and_then([&](const datanode::StreamConfirmation& confirmation) -> Status {
            attempt.is_contradicted = confirmation.is_contradicted();
            if (attempt.is_contradicted)
              return Fail(ErrorCode::kUnavailable, confirmation.reason());
            if (attempt.unconfirmed.empty()) weakest = confirmation;
            if (!confirmation.is_whole()) attempt.unconfirmed.insert(node);
            return {};
          });
    });
    if (!read) return std::unexpected(read.error());
  }
  if (shard.defers_comparison() &&
      (!weakest.is_whole() || !attempt.doubts.empty() || !attempt.types.Conflicts().empty())) {
    return Fail(ErrorCode::kPrecondition, "the copy may lack points");
  }
  if (!shard.verified_digests.empty() &&
      attempt.digest.Finish().value != shard.verified_digests.at(attempt.sources.front())) {
    return Fail(ErrorCode::kRejected, "the files are not those that were verified");
  }
  attempt.failed = NodeId();
  // If the copies disagree on a field's type, the preferred copy should win, but it is read last.
  // In that case its types are adopted, and the caller writes the archive once more.
  attempt.has_changed_types = attempt.may_change_types && attempt.types.KeepLatestTypes();
  if (attempt.has_changed_types) return Fail(ErrorCode::kRejected, "the copies differ in a type");
  return weakest;
}

Result<datanode::StreamConfirmation> Transfers::AddCopy(const ShardWork& shard, NodeId node,
                                                        Attempt& attempt, ShardWriter& writer) {
  const std::string& address = env_.nodes.AddressOf(node);
  auto stream = env_.nodes.Open(address, shard.path, {});
  if (!stream && stream.error().code == ErrorCode::kPrecondition) {
    // Saves the copy's files without the cached points, and records a doubt.
    attempt.doubts.push_back(address + " did not flush its cache: " + stream.error().message);
    attempt.entry.copies.clear();
    stream = env_.nodes.Open(address, shard.path, {.proves_flush = false});
  }
  if (!stream) return std::unexpected(stream.error());
  const std::uint64_t listed_bytes = shard.copies.at(node).bytes;
  std::optional<datanode::ShardCounters> counters;
  if (attempt.is_repeated || listed_bytes >= kLongStreamBytes) {
    counters = env_.nodes.ReadCounters(address, shard.path.id);
  }
  if (Status added = AddFiles(**stream, attempt, writer); !added)
    return std::unexpected(added.error());
  // The copy was listed as empty, but has files now that it was reopened. Its listed size is not
  // recorded, because a later backup could not tell it from that of a copy that was emptied.
  if (listed_bytes <= kEmptyCopyBytesMax && (*stream)->tally().count > 0)
    attempt.entry.copies.clear();
  return env_.nodes.Confirm(shard, node, (*stream)->tally(), counters);
}

Status Transfers::AddFiles(datanode::ShardStream& stream, Attempt& attempt, ShardWriter& writer) {
  // The files of each copy are renumbered to follow those of the copies before it.
  const std::uint64_t base = attempt.generation;
  bool has_stream_failed = false;
  while (true) {
    const Result<std::optional<datanode::ShardFile>> next = stream.Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<datanode::ShardFile>& file = *next;
    if (!file) return {};
    const Result<tsm::Tombstones> deleted = tsm::Tombstones::Parse(file->tombstones);
    if (!deleted) return std::unexpected(deleted.error());
    attempt.generation = base + file->name.generation;
    const tsm::FileName name{attempt.generation, file->name.sequence, false};
    const auto add = [&](std::optional<tsm::ValueType> set_aside, const SpooledFile& part) {
      return writer.Add(set_aside, name, part.size(), *part.ReadFrom(0));
    };
    const auto split = [&](const SpooledFile& clean) {
      return SplitByType(clean, &attempt.types, env_.file_options, add);
    };
    tsm::FileDigest digest;
    tsm::FunctionSource content([&](std::span<char> out) {
      Result<std::size_t> size = stream.Read(out).and_then([&](std::size_t read) {
        digest.Add({out.data(), read});
        return Count(read).transform([read] { return read; });
      });
      has_stream_failed = !size;
      return size;
    });
    Status status =
        CheckAndFilterFile(file->name, file->size, content, *deleted, env_.file_options, split);
    attempt.digest.Add(tsm::ContentDigest(digest.Finish(), file->tombstones));
    if (status) continue;
    if (!has_stream_failed && status.error().code != ErrorCode::kCorrupt) attempt.failed = NodeId();
    return status;
  }
}

Status Transfers::Count(std::uint64_t bytes) {
  {
    const std::lock_guard lock(mutex_);
    progress_.bytes_read += bytes;
    progress_.elapsed = clock_.Now() - began_;
    env_.on_progress(progress_);
  }
  return env_.throttle.Take(bytes, env_.stop.get_token());
}

}  // namespace almanac::backup
