// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/directory.h"

#include <algorithm>
#include <utility>

#include "base/go/go_time.h"
#include "base/os/real_path.h"
#include "base/sha256.h"
#include "wire/portable_backup.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kStampLength = 16;
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// Returns `path`, or its target if it is a symbolic link.
Result<std::string> TargetOf(FileSystem& files, const std::string& path) {
  const Result<FileStatus> status = files.Stat(path);
  if (!status || status->kind != FileKind::kLink) return path;
  return FollowLink(path);
}

/// Removes a byte-order mark, and changes CRLF back to LF. Every portable `.meta` file begins with
/// a line feed, the tag of its first field, so a leading CRLF shows that the file was converted.
void UndoTextConversion(std::string* bytes) {
  if (bytes->starts_with(kByteOrderMark)) bytes->erase(0, kByteOrderMark.size());
  if (!bytes->starts_with("\r\n")) return;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < bytes->size(); ++i) {
    if (bytes->compare(i, 2, "\r\n") != 0) (*bytes)[kept++] = (*bytes)[i];
  }
  bytes->resize(kept);
}

Status CompleteShardNames(FileSystem& files, const std::string& directory, Manifest* manifest) {
  const auto is_unnamed = [](const ArchiveEntry& entry) {
    return entry.database.empty() || entry.policy.empty();
  };
  if (std::ranges::none_of(manifest->files, is_unnamed)) return {};
  const std::string meta = JoinPath(directory, manifest->meta.file_name);
  const auto saved = ReadMetaFile(files, directory, manifest->meta).and_then([&](auto&& bytes) {
    return wire::DecodePortableBackup(bytes, meta);
  });
  if (!saved) return tl::unexpected(saved.error());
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

std::string PathThroughSymlink(FileSystem& files, const std::string& directory) {
  const Result<FileStatus> status = files.Stat(directory);
  return status && status->kind == FileKind::kLink ? directory + "/." : directory;
}

Result<std::unique_ptr<File>> OpenToRead(FileSystem& files, const std::string& path) {
  return TargetOf(files, path).and_then([&](const std::string& target) {
    return files.Open(target, OpenMode::kRead);
  });
}

Status MakeDirectories(FileSystem& files, const std::string& directory) {
  const std::size_t slash = directory.rfind('/', directory.find_last_not_of('/'));
  const std::string parent =
      slash == std::string::npos ? "." : directory.substr(0, std::max<std::size_t>(slash, 1));
  Status made = files.MakeDirectory(directory);
  if (!made && made.error().code == ErrorCode::kNotFound && parent.size() < directory.size()) {
    made = MakeDirectories(files, parent).and_then([&] { return files.MakeDirectory(directory); });
  }
  // A failure is ignored, because the parent may be unreadable. The later sync of the directory
  // itself must then be enough.
  if (made) static_cast<void>(files.SyncDirectory(PathThroughSymlink(files, parent)));
  return !made && made.error().code == ErrorCode::kExists ? Status() : made;
}

Result<std::vector<std::string>> ListManifests(FileSystem& files, const std::string& directory) {
  const auto entries = files.List(PathThroughSymlink(files, directory));
  if (!entries) return tl::unexpected(entries.error());
  const auto has = [&](const std::string& name) {
    return std::ranges::binary_search(*entries, name, {}, &DirectoryEntry::name);
  };
  const auto is_second_name = [&](const DirectoryEntry& entry) {
    if (TimeInFileName(entry.name)) {
      // A name such as "<time> (1).manifest" is left out if the original exists. It is also left
      // out if its .meta file is gone, because that backup has been pruned.
      const std::string stamp = entry.name.substr(0, kStampLength);
      const std::string original = stamp + std::string(kManifestEnding);
      return entry.name != original && (has(original) || !has(stamp + ".meta"));
    }
    if (entry.kind != FileKind::kLink) return false;
    const Result<std::string> target = TargetOf(files, JoinPath(directory, entry.name));
    if (!target) return true;
    const std::string name = target->substr(target->rfind('/') + 1);
    return name != entry.name && has(name);
  };
  std::vector<std::string> names;
  for (const DirectoryEntry& entry : *entries) {
    if (entry.name.ends_with(kManifestEnding) && !entry.name.starts_with('.') &&
        entry.kind != FileKind::kDirectory && !is_second_name(entry)) {
      names.push_back(entry.name);
    }
  }
  return names;
}

Error ExplainMissingManifests(FileSystem& files, const std::string& directory) {
  const auto with = [&](const std::string& advice) {
    return Error{ErrorCode::kNotFound, directory + " has no .manifest file" + advice};
  };
  const auto entries =
      files.List(PathThroughSymlink(files, directory)).value_or(std::vector<DirectoryEntry>());
  const auto has_ending = [&](std::string_view ending) {
    return std::ranges::any_of(entries, [&](const auto& e) { return e.name.ends_with(ending); });
  };
  if (std::ranges::find(entries, "meta.00", &DirectoryEntry::name) != entries.end()) {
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
  for (const DirectoryEntry& entry : entries) {
    if (entry.kind != FileKind::kDirectory) continue;
    const auto inner = ListManifests(files, JoinPath(directory, entry.name));
    if (inner && !inner->empty()) return with(", but " + JoinPath(directory, entry.name) + " has");
  }
  return with(", so it is not a backup of points in the portable format");
}

Result<Manifest> ReadManifest(FileSystem& files, const std::string& directory,
                              const std::string& name) {
  const std::string path = JoinPath(directory, name);
  const Result<std::unique_ptr<File>> file = OpenToRead(files, path);
  if (!file) return tl::unexpected(file.error());
  tsm::FileSource text(**file);
  Result<Manifest> manifest =
      (*file)->Size().and_then([&](std::uint64_t size) { return ParseManifest(text, size, name); });
  const Status named = manifest ? CompleteShardNames(files, directory, &*manifest)
                                : tl::unexpected(manifest.error());
  if (!named) return Annotate(named.error(), path);
  return manifest;
}

Result<std::string> ReadMetaFile(FileSystem& files, const std::string& directory,
                                 const MetaEntry& meta) {
  const std::string path = JoinPath(directory, meta.file_name);
  Result<std::string> bytes = TargetOf(files, path).and_then([&](const std::string& target) {
    return ReadFile(files, target, kMetaFileBytesMax);
  });
  if (!bytes) return bytes;
  const std::string conversion = DescribeConversion(*bytes);
  const bool is_converted = bytes->starts_with("\r\n") || bytes->starts_with(kByteOrderMark);
  UndoTextConversion(&*bytes);
  const bool is_intact = meta.sha256.empty()
                             ? !is_converted || wire::DecodePortableBackup(*bytes, path)
                             : Sha256::Of(*bytes) == meta.sha256;
  if (is_intact) return bytes;
  return Fail(
      ErrorCode::kCorrupt,
      path + ": " +
          (conversion.empty() ? "the file's SHA-256 differs from the manifest's" : conversion));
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
