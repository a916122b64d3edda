// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/saved_state.h"

#include <algorithm>

#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "client/cache/snapshot_answer.h"
#include "client/json_answers.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

constexpr std::string_view kServersFile = "client.json";
constexpr std::string_view kMetadataFile = "metadata.saved";
constexpr std::string_view kLockFile = "client.lock";
constexpr std::string_view kMagic = "ALMANAC-METADATA";
/// 2 added the groups that were left.
constexpr std::uint32_t kFormat = 2;

std::string_view BytesOf(const model::GroupId& group) {
  return {reinterpret_cast<const char*>(group.data()), group.size()};
}

std::optional<model::GroupId> GroupIn(std::string_view bytes) {
  model::GroupId group{};
  if (bytes.size() != group.size()) return std::nullopt;
  std::copy(bytes.begin(), bytes.end(), reinterpret_cast<char*>(group.data()));
  return group;
}

Status MakeDirectories(FileSystem& files, const std::string& path) {
  const auto status = files.Stat(path);
  if (!status) return tl::unexpected(status.error());
  if (status->kind != FileKind::kNone) return {};
  const std::size_t slash = path.find_last_of('/');
  if (slash != std::string::npos && slash > 0) {
    if (const Status above = MakeDirectories(files, path.substr(0, slash)); !above) return above;
  }
  const Status made = files.MakeDirectory(path);
  return !made && made.error().code == ErrorCode::kExists ? Status() : made;
}

}  // namespace

Status SavedState::Prepare() {
  std::string path = directory_;
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return MakeDirectories(files_, path);
}

Status SavedState::Lock() {
  if (lock_ != nullptr) return {};
  auto lock = files_.Lock(JoinPath(directory_, kLockFile));
  if (!lock) return tl::unexpected(lock.error());
  lock_ = std::move(*lock);
  return {};
}

Result<std::vector<std::string>> SavedState::LoadServers() {
  const std::string path = JoinPath(directory_, kServersFile);
  const auto text = ReadFile(files_, path, limits::kMiB);
  if (!text && text.error().code == ErrorCode::kNotFound) return std::vector<std::string>();
  if (!text) return tl::unexpected(text.error());
  auto servers = ParseServers(*text);
  if (!servers) return Annotate(servers.error(), path);
  return servers;
}

Status SavedState::SaveServers(const std::vector<std::string>& servers) {
  return ReplaceFile(files_, directory_, kServersFile, FormatServers(servers));
}

Status SavedState::SaveVersion(const model::Cluster& cluster,
                               const std::vector<model::GroupId>& left_groups) {
  std::string bytes(kMagic);
  ByteWriter writer(&bytes);
  writer.U32(kFormat);
  writer.U64(static_cast<std::uint64_t>(clock_.WallNow().unix_nanos));
  writer.Bytes(BytesOf(cluster.group_id()));
  writer.Bytes(wire::EncodeData(cluster));
  writer.U32(static_cast<std::uint32_t>(left_groups.size()));
  for (const model::GroupId& group : left_groups) writer.Bytes(BytesOf(group));
  writer.U32(Crc32c(bytes));
  return ReplaceFile(files_, directory_, kMetadataFile, bytes);
}

Result<std::optional<SavedState::Version>> SavedState::LoadVersion() {
  const std::string path = JoinPath(directory_, kMetadataFile);
  const auto corrupt = [&](std::string_view what) {
    return Fail(ErrorCode::kCorrupt, path + ": " + std::string(what));
  };
  const auto bytes = ReadFile(files_, path, kSnapshotBytesMax);
  if (!bytes && bytes.error().code == ErrorCode::kNotFound) return std::optional<Version>();
  if (!bytes) return tl::unexpected(bytes.error());
  std::string_view content = *bytes;
  if (!content.starts_with(kMagic)) return corrupt("no saved metadata");
  ByteReader reader(content.substr(kMagic.size()));
  const std::uint32_t format = reader.U32();
  if (reader.ok() && format > kFormat) {
    return Fail(ErrorCode::kPrecondition, path + ": written by a newer version");
  }
  Version version;
  version.saved_at = WallTime{static_cast<std::int64_t>(reader.U64())};
  const auto group = GroupIn(reader.Bytes());
  const std::string_view data = reader.Bytes();
  for (std::uint32_t left = format > 1 ? reader.U32() : 0; left > 0 && reader.ok(); --left) {
    if (const auto former = GroupIn(reader.Bytes())) version.left_groups.push_back(*former);
  }
  const std::uint32_t crc = reader.U32();
  if (!reader.AtEnd() || !group) return corrupt("cut off");
  if (crc != Crc32c(content.substr(0, content.size() - 4))) return corrupt("its checksum is wrong");
  auto cluster = DecodeVersion(data, *group);
  if (!cluster) return corrupt(cluster.error().message);
  version.cluster = std::move(*cluster);
  return std::optional<Version>(std::move(version));
}

}  // namespace almanac::client
