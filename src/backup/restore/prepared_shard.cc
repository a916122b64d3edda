// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/prepared_shard.h"

#include "backup/archive.h"

namespace almanac::backup {

Status PreparedShard::Read(const std::string& directory, const ShardArchives& archives,
                           const std::stop_token& stop) {
  const auto append = [&](std::string_view bytes) -> Status {
    if (stop.stop_requested()) return Fail(ErrorCode::kClosed, "the restore was stopped");
    return bytes_.Append(bytes);
  };
  NewerArchives seen;
  return ReadArchives(
      directory, archives, options_,
      [&](const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
        members_[name] = {bytes_.size(), size};
        return tsm::Copy(content, size, append);
      },
      &seen);
}

Status PreparedShard::Send(datanode::UploadWriter& writer) const {
  const auto write = [&writer](std::string_view bytes) { return writer.Write(bytes); };
  for (const auto& [name, member] : members_) {
    if (Status added = writer.AddFile(name, member.size); !added) return added;
    Status sent = tsm::Copy(*bytes_.ReadFrom(member.offset), member.size, write);
    if (!sent) return sent;
  }
  return {};
}

}  // namespace almanac::backup
