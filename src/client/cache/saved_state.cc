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
#include "wire/delta_codec.h"

namespace almanac::client {
namespace {

constexpr std::string_view kServersFile = "client.json";
constexpr std::string_view kMetadataFile = "metadata.saved";
/// Records of: time, group id, delta (wire/delta_codec.h), checksum.
constexpr std::string_view kJournalFile = "metadata.journal";
/// Replacing a smaller file costs no more than appending to one.
constexpr std::uint64_t kJournalFromBytes = 64 * limits::kKiB;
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
  if (!status) return std::unexpected(status.error());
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
  if (!lock) return std::unexpected(lock.error());
  lock_ = std::move(*lock);
  return {};
}

Result<std::vector<std::string>> SavedState::LoadServers() {
  const std::string path = JoinPath(directory_, kServersFile);
  const auto text = ReadFile(files_, path, limits::kMiB);
  if (!text && text.error().code == ErrorCode::kNotFound) return std::vector<std::string>();
  if (!text) return std::unexpected(text.error());
  auto servers = ParseServers(*text);
  if (!servers) return Annotate(servers.error(), path);
  return servers;
}

Status SavedState::SaveServers(const std::vector<std::string>& servers) {
  return ReplaceFile(files_, directory_, kServersFile, FormatServers(servers));
}

Status SavedState::SaveVersion(const model::Cluster& cluster,
                               const std::vector<model::GroupId>& left_groups) {
  const bool is_appended = left_groups == written_left_groups_ && Append(cluster);
  written_.reset();
  if (!is_appended) {
    if (const Status saved = SaveInFull(cluster, left_groups); !saved) return saved;
  }
  written_ = cluster;
  written_left_groups_ = left_groups;
  return {};
}

bool SavedState::Append(const model::Cluster& cluster) {
  if (!written_ || written_->group_id() != cluster.group_id() || full_bytes_ < kJournalFromBytes) {
    return false;
  }
  const auto delta = wire::EncodeDelta(*written_, cluster);
  if (!delta) return false;
  std::string record;
  ByteWriter writer(&record);
  writer.U64(static_cast<std::uint64_t>(clock_.WallNow().unix_nanos));
  writer.Bytes(BytesOf(cluster.group_id()));
  writer.Bytes(*delta);
  writer.U32(Crc32c(record));
  if (journal_bytes_ + record.size() > full_bytes_) return false;
  if (journal_ == nullptr) {
    auto created = files_.Open(JoinPath(directory_, kJournalFile), OpenMode::kCreate);
    if (!created || !files_.SyncDirectory(directory_)) return false;
    journal_ = std::move(*created);
  }
  if (!journal_->WriteDurably(journal_bytes_, record)) return false;
  journal_bytes_ += record.size();
  return true;
}

void SavedState::ReplayJournal(Version& version) {
  const auto bytes = ReadFile(files_, JoinPath(directory_, kJournalFile), kSnapshotBytesMax);
  if (!bytes) return;
  const model::GroupId group = version.cluster->group_id();
  for (ByteReader reader(*bytes); !reader.AtEnd();) {
    const std::string_view record = reader.rest();
    const WallTime saved_at{static_cast<std::int64_t>(reader.U64())};
    const bool is_of_group = reader.Bytes() == BytesOf(group);
    const std::string_view delta = reader.Bytes();
    const std::uint32_t crc = Crc32c(record.substr(0, record.size() - reader.rest().size()));
    if (reader.U32() != crc || !reader.ok() || !is_of_group) return;
    auto next = wire::ApplyDelta(*version.cluster, delta, group);
    if (!next) return;
    version.cluster = std::move(*next);
    version.saved_at = saved_at;
  }
}

Status SavedState::SaveInFull(const model::Cluster& cluster,
                              const std::vector<model::GroupId>& left_groups) {
  journal_ = nullptr;
  journal_bytes_ = 0;
  std::string bytes(kMagic);
  ByteWriter writer(&bytes);
  writer.U32(kFormat);
  writer.U64(static_cast<std::uint64_t>(clock_.WallNow().unix_nanos));
  writer.Bytes(BytesOf(cluster.group_id()));
  writer.Bytes(wire::EncodeData(cluster));
  writer.U32(static_cast<std::uint32_t>(left_groups.size()));
  for (const model::GroupId& group : left_groups) writer.Bytes(BytesOf(group));
  writer.U32(Crc32c(bytes));
  if (const Status saved = ReplaceFile(files_, directory_, kMetadataFile, bytes); !saved) {
    return saved;
  }
  full_bytes_ = bytes.size();
  // A journal that stays behind does no harm: its records name the digest that they follow.
  (void)files_.RemoveFile(JoinPath(directory_, kJournalFile));
  return {};
}

Result<std::optional<SavedState::Version>> SavedState::LoadVersion() {
  const std::string path = JoinPath(directory_, kMetadataFile);
  const auto corrupt = [&](std::string_view what) {
    return Fail(ErrorCode::kCorrupt, path + ": " + std::string(what));
  };
  const auto bytes = ReadFile(files_, path, kSnapshotBytesMax);
  if (!bytes && bytes.error().code == ErrorCode::kNotFound) return std::optional<Version>();
  if (!bytes) return std::unexpected(bytes.error());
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
  ReplayJournal(version);
  return std::optional<Version>(std::move(version));
}

}  // namespace almanac::client
