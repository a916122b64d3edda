// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/prepared_shard.h"

#include <utility>

#include "backup/archive.h"

namespace almanac::backup {

Result<PreparedShard> PreparedShard::Read(const std::string& directory, const ArchiveEntry& entry,
                                          const ShardFileOptions& options,
                                          const std::stop_token& stop) {
  PreparedShard shard;
  const Status read =
      ReadArchive(directory, entry, options,
                  [&](const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
                    shard.members_.push_back({name, size});
                    return tsm::Copy(content, size, [&](std::string_view bytes) -> Status {
                      if (stop.stop_requested())
                        return Fail(ErrorCode::kClosed, "the restore was stopped");
                      return shard.Append(bytes, options);
                    });
                  });
  if (!read) return tl::unexpected(read.error());
  return shard;
}

Status PreparedShard::Append(std::string_view bytes, const ShardFileOptions& options) {
  if (!spool_) {
    memory_.append(bytes);
    if (memory_.size() <= options.memory_bytes_max) return {};
    auto created = OpenScratch(options);
    if (!created) return tl::unexpected(created.error());
    spool_ = std::move(*created);
    return Append(std::exchange(memory_, {}), options);
  }
  return spool_->WriteAt(std::exchange(spooled_, spooled_ + bytes.size()), bytes);
}

Status PreparedShard::Send(datanode::UploadWriter& writer) {
  std::unique_ptr<tsm::Source> source = std::make_unique<tsm::MemorySource>(memory_);
  if (spool_) source = std::make_unique<tsm::FileSource>(*spool_);
  for (const Member& member : members_) {
    if (Status added = writer.AddFile(member.name, member.size); !added) return added;
    const auto write = [&writer](std::string_view bytes) { return writer.Write(bytes); };
    if (Status sent = tsm::Copy(*source, member.size, write); !sent) return sent;
  }
  return {};
}

}  // namespace almanac::backup
