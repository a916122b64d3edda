// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/prepared_shard.h"

#include <algorithm>
#include <utility>

#include "backup/archive.h"

namespace almanac::backup {

Status PreparedShard::Read(Store& store, const ShardArchives& archives,
                           const std::stop_token& stop) {
  const auto append = [&](std::string_view bytes) -> Status {
    if (stop.stop_requested()) return Fail(ErrorCode::kClosed, "the restore was stopped");
    return bytes_.Append(bytes);
  };
  const auto add = [&](const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
    members_.push_back({name, bytes_.size(), size});
    return tsm::Copy(content, size, append);
  };
  NewerArchives seen;
  Status read = ReadArchives(store, archives, options_, add, &seen);
  if (!read || archives.size() == 1) return read;
  std::ranges::sort(members_, {}, &SpooledMember::name);
  return RenameByPrecedence(bytes_, seen, &members_);
}

Status PreparedShard::Send(datanode::UploadWriter& writer) const {
  const auto write = [&writer](std::string_view bytes) { return writer.Write(bytes); };
  for (const SpooledMember& member : members_) {
    if (Status added = writer.AddFile(member.name, member.size); !added) return added;
    Status sent = tsm::Copy(*bytes_.ReadFrom(member.offset), member.size, write);
    if (!sent) return sent;
  }
  return {};
}

Result<PreparedShard::OpenFile> PreparedShard::Open(std::size_t position) const {
  const SpooledMember& member = members_.at(position);
  const Result<std::uint64_t> index_offset = bytes_.ReadIndexOffset(member.offset, member.size);
  if (!index_offset) return std::unexpected(index_offset.error());
  auto blocks = bytes_.ReadFrom(member.offset);
  auto index = bytes_.ReadFrom(member.offset + *index_offset);
  auto reader = tsm::FileReader::Open(*blocks, *index, member.size, *index_offset);
  if (!reader) return std::unexpected(reader.error());
  return OpenFile{std::move(blocks), std::move(index), std::move(*reader)};
}

}  // namespace almanac::backup
