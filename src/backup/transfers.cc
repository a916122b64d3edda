// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The transfer of shards, and what happens when a copy cannot be read.
//
// Layer: backup.
#include "backup/transfers.h"

#include <algorithm>
#include <map>
#include <utility>

namespace almanac::backup {
namespace {

/// A stream that a compaction or the network has cut is retried. Damage and deletion are permanent,
/// and the client has already retried a failed flush.
int AttemptsFor(const Error& error) {
  const bool is_final = error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kNotFound ||
                        error.code == ErrorCode::kPrecondition;
  return is_final ? 1 : 3;
}

/// The owners with a copy. Of equal copies, that of the least loaded node is last. Otherwise the
/// largest is last, so that its values win in a restore.
std::vector<NodeId> OrderCopies(const ShardWork& shard, std::map<NodeId, std::uint64_t>& load) {
  std::vector<NodeId> copies;
  for (const auto& [node, stamp] : shard.copies) copies.push_back(node);
  std::ranges::sort(copies, {}, [&](NodeId node) {
    return std::pair(shard.are_copies_equal ? ~load[node] : shard.copies.at(node).bytes, node);
  });
  return copies;
}

}  // namespace

Transfers::Transfers(const TransferEnvironment& environment)
    : env_(environment),
      clock_(env_.nodes.client().clock()),
      throttle_(clock_, env_.bytes_per_second) {}

Status Transfers::Run(const std::vector<ShardWork*>& shards) {
  Lanes lanes;
  std::map<NodeId, std::uint64_t> load;
  for (ShardWork* shard : shards) {
    const std::vector<NodeId> copies = OrderCopies(*shard, load);
    for (const auto& [node, stamp] : shard->copies) {
      if (shard->are_copies_equal && node != copies.back()) continue;
      load[node] += stamp.bytes + 1;
      progress_.bytes += stamp.bytes;
    }
    lanes[copies.back()].emplace_back([this, shard, copies] { Save(*shard, copies); });
  }
  progress_.shards = shards.size();
  began_ = clock_.Now();
  RunLanes(lanes);
  return failure_;
}

void Transfers::Save(ShardWork& shard, std::vector<NodeId> copies) {
  const Instant began = clock_.Now();
  std::map<NodeId, int> attempts;
  std::vector<std::string> failures;
  while (!copies.empty() && !env_.stop.stop_requested()) {
    const std::vector<NodeId> sources =
        shard.are_copies_equal ? std::vector{copies.back()} : copies;
    std::vector<std::string> doubts;
    tl::expected<ArchiveEntry, Fault> entry = WriteArchive(shard, sources, &doubts);
    const std::lock_guard lock(mutex_);
    if (entry) {
      shard.doubts.insert(shard.doubts.end(), doubts.begin(), doubts.end());
      shard.archive = std::move(*entry);
      shard.was_copied = true;
      std::vector<std::string> addresses;
      addresses.reserve(sources.size());
      for (const NodeId node : sources) addresses.push_back(env_.nodes.AddressOf(node));
      env_.on_saved(shard, addresses, clock_.Now() - began);
      break;
    }
    const auto& [error, node] = entry.error();
    if (node == NodeId() && env_.stop.request_stop()) failure_ = tl::unexpected(error);
    if (node == NodeId() || ++attempts[node] < AttemptsFor(error)) continue;
    failures.push_back("cannot read the copy on " + env_.nodes.AddressOf(node) + ": " +
                       error.message);
    std::erase(copies, node);
  }
  if (!shard.was_copied || !shard.are_copies_equal) {
    shard.doubts.insert(shard.doubts.end(), failures.begin(), failures.end());
  }
  const std::lock_guard lock(mutex_);
  ++progress_.shards_done;
}

tl::expected<ArchiveEntry, Transfers::Fault> Transfers::WriteArchive(
    const ShardWork& shard, const std::vector<NodeId>& sources, std::vector<std::string>* doubts) {
  ArchiveEntry entry{shard.path.database, shard.path.policy, shard.path.id, "", 0,
                     clock_.WallNow()};
  if (shard.archive) {
    entry.copied_at = std::max(entry.copied_at, {shard.archive->copied_at.unix_nanos + 1});
  }
  // The next backup skips a copy whose recorded stamp is unchanged, so the entry keeps only the
  // stamps of copies whose values are all in the archive.
  entry.copies = shard.copies;
  std::erase_if(entry.copies, [&](const auto& copy) {
    return shard.has_conflicts ||
           (!shard.are_copies_equal && std::ranges::find(sources, copy.first) == sources.end());
  });
  NodeId failed;
  const Status written = env_.repository.WriteArchive(&entry, [&](ArchiveWriter& writer) -> Status {
    std::uint64_t generation = 0;
    for (const NodeId node : sources) {
      Status local;
      Status read = env_.nodes.Call(node, [&](const std::string& address) -> Status {
        const datanode::Client& client = env_.nodes.client();
        auto stream = datanode::ShardStream::Open(client, address, shard.path);
        if (!stream && stream.error().code == ErrorCode::kPrecondition) {
          // Saves the copy's files without the cached points, and records a doubt.
          doubts->push_back(address + " did not flush its cache: " + stream.error().message);
          entry.copies.clear();
          stream =
              datanode::ShardStream::Open(client, address, shard.path, {.proves_flush = false});
        }
        if (!stream) return tl::unexpected(stream.error());
        return AddFiles(**stream, &generation, writer, &local);
      });
      if (!read && local) failed = node;
      if (!read) return read;
    }
    return {};
  });
  if (!written) return tl::unexpected(Fault{written.error(), failed});
  return entry;
}

Status Transfers::AddFiles(datanode::ShardStream& stream, std::uint64_t* generation,
                           ArchiveWriter& writer, Status* local) {
  // The generations of a later copy follow those of the earlier ones.
  const std::uint64_t base = *generation;
  bool has_stream_failed = false;
  tsm::FunctionSource content([&](std::span<char> out) {
    Result<std::size_t> size = stream.Read(out).and_then(
        [this](std::size_t read) { return Count(read).map([read] { return read; }); });
    has_stream_failed = !size;
    return size;
  });
  const auto add = [&](const tsm::FileName& name, std::uint64_t size, tsm::Source& clean) {
    *generation = base + name.generation;
    return writer.Add({*generation, name.sequence, false}, size, clean);
  };
  while (true) {
    const Result<std::optional<datanode::ShardFile>> next = stream.Next();
    if (!next) return tl::unexpected(next.error());
    const std::optional<datanode::ShardFile>& file = *next;
    if (!file) return {};
    const Result<tsm::Tombstones> deleted = tsm::Tombstones::Parse(file->tombstones);
    if (!deleted) return tl::unexpected(deleted.error());
    Status status = CleanFile(file->name, file->size, content, *deleted, env_.file_options, add);
    if (status) continue;
    if (!has_stream_failed && status.error().code != ErrorCode::kCorrupt) *local = status;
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
  return throttle_.Take(bytes, env_.stop.get_token());
}

}  // namespace almanac::backup
