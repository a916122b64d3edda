// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/deletes/unsent_writes.h"

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>

#include "base/numbers.h"
#include "gateway/rules.h"
#include "tsm/stream.h"

namespace almanac::gateway {
namespace {

/// A segment ends with the offset of its first undelivered write.
Result<bool> HasUndeliveredWrite(FileSystem& files, const std::string& path) {
  const auto file = files.Open(path, OpenMode::kRead);
  return file.and_then([](const auto& opened) { return opened->Size(); })
      .and_then([&](std::uint64_t size) -> Result<bool> {
        std::string footer(8, '\0');
        if (size <= footer.size()) return false;
        tsm::FileSource end(**file, size - footer.size());
        return ReadExactly(end, footer).transform([&] {
          return BigEndianNumber(footer) != size - footer.size();
        });
      });
}

/// The node removes what it has delivered.
template <typename T>
Result<T> EmptyIfGone(Result<T> result) {
  return result || result.error().code != ErrorCode::kNotFound ? result : T();
}

Result<bool> HoldsPoints(FileSystem& files, const std::string& queue) {
  const auto segments = EmptyIfGone(files.List(queue));
  if (!segments) return std::unexpected(segments.error());
  for (const DirectoryEntry& segment : *segments) {
    if (!ParseUnsigned(segment.name)) continue;
    auto has_write = EmptyIfGone(HasUndeliveredWrite(files, JoinPath(queue, segment.name)));
    if (has_write.value_or(true)) return has_write;
  }
  return false;
}

}  // namespace

Result<std::map<ShardId, std::string>> FindQueuedShards(FileSystem& files,
                                                        const std::string& directory,
                                                        const std::vector<ShardId>& shards) {
  const auto targets = files.List(directory + "/.");
  if (!targets) return std::unexpected(targets.error());
  std::map<ShardId, std::string> queued;
  for (const DirectoryEntry& target : *targets) {
    if (!ParseUnsigned(target.name)) continue;
    const std::string path = JoinPath(directory, target.name);
    const auto queues = EmptyIfGone(files.List(path));
    if (!queues) return std::unexpected(queues.error());
    for (const DirectoryEntry& queue : *queues) {
      const ShardId shard(ParseUnsigned(queue.name).value_or(0));
      if (!std::ranges::binary_search(shards, shard)) continue;
      const Result<bool> holds = HoldsPoints(files, JoinPath(path, queue.name));
      if (!holds) return std::unexpected(holds.error());
      if (*holds) queued[shard] = target.name;
    }
  }
  return queued;
}

Result<std::set<std::string>> FindSendingSockets(const std::vector<std::uint32_t>& ports) {
  // The state is the only column of two digits with a leading zero. The unsent bytes follow it.
  constexpr std::string_view kEstablished = " 01 ";
  constexpr std::string_view kIdle = " 01 00000000:";
  constexpr std::string_view kOpening = " 02 ";
  std::set<std::string> sockets;
  for (const std::string path : {"/proc/self/net/tcp", "/proc/self/net/tcp6"}) {
    std::ifstream table(path);
    if (!table && !path.ends_with('6')) return Fail(ErrorCode::kDenied, "cannot read " + path);
    for (std::string line; std::getline(table, line);) {
      if (!line.contains(kOpening) && (!line.contains(kEstablished) || line.contains(kIdle)))
        continue;
      std::string slot;
      std::string local;
      std::string remote;
      std::istringstream(line) >> slot >> local >> remote;
      std::uint32_t port = 0;
      std::from_chars(remote.data() + (remote.find(':') + 1), remote.data() + remote.size(), port,
                      16);
      if (std::ranges::contains(ports, port)) sockets.insert(local + remote);
    }
  }
  return sockets;
}

}  // namespace almanac::gateway
