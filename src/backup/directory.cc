// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/directory.h"

#include <algorithm>
#include <utility>

#include "base/go/go_time.h"
#include "base/os/checksum_file.h"
#include "base/os/real_path.h"
#include "base/sha256.h"
#include "wire/portable_backup.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kStampLength = 16;
/// In a bucket, each folder costs a request.
constexpr std::size_t kFoldersSearchedMax = 100;
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

bool LooksLikeManifest(const StoredFile& file) {
  return file.name.ends_with(kManifestEnding) && !file.name.starts_with('.') &&
         file.kind != FileKind::kDirectory;
}

Status CompleteShardNames(Store& store, Manifest* manifest) {
  const auto is_unnamed = [](const ArchiveEntry& entry) {
    return entry.database.empty() || entry.policy.empty();
  };
  if (std::ranges::none_of(manifest->files, is_unnamed)) return {};
  const std::string meta = store.PathOf(manifest->meta.file_name);
  const auto saved = ReadMetaFile(store, manifest->meta).and_then([&](auto&& bytes) {
    return wire::DecodePortableBackup(bytes, meta);
  });
  if (!saved) return std::unexpected(saved.error());
  const std::map<ShardId, SavedShard> shards = SavedShardsOf(saved->state);
  for (ArchiveEntry& entry : manifest->files) {
    if (!is_unnamed(entry)) continue;
    const auto found = shards.find(entry.shard);
    if (found == shards.end()) {
      return Fail(ErrorCode::kCorrupt,
                  entry.file_name + " has no database, and " + meta + " does not have its shard");
    }
    entry.database = found->second.database->name;
    entry.policy = found->second.policy->name;
  }
  return {};
}

}  // namespace

std::optional<WallTime> TimeInFileName(std::string_view name) {
  if (name.size() < kStampLength) return std::nullopt;
  std::string text(name.substr(0, kStampLength));
  text.insert(13, ":").insert(11, ":").insert(6, "-").insert(4, "-");
  return ParseGoTime(text).value_or(std::nullopt);
}

std::vector<std::string> ManifestsAmong(const StoredFiles& files, const Store& store) {
  const auto has = [&](const std::string& name) { return FindStoredFile(files, name) != nullptr; };
  const auto is_second_name = [&](const StoredFile& entry) {
    if (TimeInFileName(entry.name)) {
      // A name such as "<time> (1).manifest" is left out if the original exists. It is also left
      // out if its .meta file is gone, because that backup has been pruned.
      const std::string stamp = entry.name.substr(0, kStampLength);
      const std::string original = stamp + std::string(kManifestEnding);
      return entry.name != original && (has(original) || !has(stamp + ".meta"));
    }
    if (entry.kind != FileKind::kLink) return false;
    const Result<std::string> target = FollowLink(store.PathOf(entry.name));
    if (!target) return true;
    const std::string name = target->substr(target->rfind('/') + 1);
    return name != entry.name && has(name);
  };
  std::vector<std::string> names;
  for (const StoredFile& entry : files) {
    if (LooksLikeManifest(entry) && !is_second_name(entry)) names.push_back(entry.name);
  }
  return names;
}

Error ExplainMissingManifests(const StoredFiles& files, Store& store) {
  const auto with = [&](const std::string& advice) {
    return Error{ErrorCode::kNotFound, store.location() + " has no .manifest file" + advice};
  };
  const auto has_ending = [&](std::string_view ending) {
    return std::ranges::any_of(files, [&](const auto& e) { return e.name.ends_with(ending); });
  };
  if (FindStoredFile(files, "meta.00") != nullptr) {
    return with(
        ": it is a backup in InfluxDB's legacy format; make one with influxd backup -portable, if "
        "necessary from a single node into which you restore this one");
  }
  if (has_ending(".tar.gz")) {
    return with(": the backup did not finish, or its manifest was not copied");
  }
  if (has_ending(".meta")) {
    return with(
        ": it holds only metadata; give a .meta file to restore -meta-only-overwrite-force");
  }
  std::size_t folders = 0;
  for (const StoredFile& entry : files) {
    if (entry.kind != FileKind::kDirectory || ++folders > kFoldersSearchedMax) continue;
    const Result<StoredFiles> inner = store.ListFolder(entry.name);
    if (!inner && IsStoreFailure(inner.error())) break;
    if (inner && std::ranges::any_of(*inner, LooksLikeManifest)) {
      return with(", but " + store.PathOf(entry.name) + " has");
    }
  }
  return with(", so it is not a backup of points in the portable format");
}

Result<Manifest> ReadManifest(Store& store, const std::string& name) {
  const std::string path = store.PathOf(name);
  const Result<std::unique_ptr<StoreReader>> file = store.Open(name);
  if (!file) return std::unexpected(file.error());
  Result<Manifest> manifest = ParseManifest(**file, (*file)->size(), name);
  const Status named =
      manifest ? CompleteShardNames(store, &*manifest) : std::unexpected(manifest.error());
  if (!named) return Annotate(named.error(), path);
  return manifest;
}

Result<std::string> ReadMetaFile(Store& store, const MetaEntry& meta) {
  const std::string path = store.PathOf(meta.file_name);
  Result<std::string> bytes = store.Read(meta.file_name, kMetaFileBytesMax);
  if (!bytes) return bytes;
  const std::string conversion = DescribeConversion(*bytes);
  const bool is_intact = meta.sha256.empty()
                             ? conversion.empty() || wire::DecodePortableBackup(*bytes, path)
                             : Sha256::Of(*bytes) == meta.sha256;
  if (is_intact) return bytes;
  return Fail(
      ErrorCode::kCorrupt,
      path + ": " +
          (conversion.empty() ? "the file's SHA-256 differs from the manifest's" : conversion));
}

Status CheckStoredChecksum(Store& store, const std::string& name, std::string_view bytes) {
  const std::string checksum = name + std::string(kChecksumEnding);
  return store.Read(checksum, kChecksumFileBytesMax).and_then([&](const std::string& line) {
    return CheckChecksumLine(line, store.PathOf(checksum), store.PathOf(name), bytes);
  });
}

std::string DescribeConversion(std::string_view start) {
  constexpr std::size_t kTarMagicOffset = 257;
  const std::string again = "; copy it again as a binary file";
  if (start.starts_with(kByteOrderMark) || start.starts_with("\xff\xfe") ||
      start.starts_with("\xfe\xff")) {
    return "the file was saved as text, with a byte-order mark" + again;
  }
  if (start.substr(std::min(start.size(), kTarMagicOffset)).starts_with("ustar")) {
    return "the file was decompressed, as some downloads do" + again;
  }
  std::size_t line_ends = 0;
  for (std::size_t at = 0; (at = start.find('\n', at)) != std::string_view::npos; ++at) {
    if (at == 0 || start[at - 1] != '\r') return "";
    ++line_ends;
  }
  return line_ends == 0 ? "" : "the file's line feeds were converted to CRLF" + again;
}

std::map<ShardId, SavedShard> SavedShardsOf(const model::PublicState& state) {
  std::map<ShardId, SavedShard> shards;
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        for (const model::Shard& shard : group->shards) {
          shards[shard.id] = {&database, &policy, group.get()};
        }
      });
    });
  });
  return shards;
}

}  // namespace almanac::backup
