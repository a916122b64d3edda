// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a backup directory.
//
// Layer: backup.
#include "backup/directory.h"

#include "backup/sha256.h"

namespace almanac::backup {
namespace {

/// The largest metadata that a client accepts.
constexpr std::uint64_t kMetaFileBytesMax = std::uint64_t{1} << 30;

}  // namespace

std::string ThroughLink(FileSystem& files, const std::string& directory) {
  const Result<FileStatus> status = files.Stat(directory);
  return status && status->kind == FileKind::kLink ? directory + "/." : directory;
}

Result<std::vector<std::string>> ListManifests(FileSystem& files, const std::string& directory) {
  const auto entries = files.List(ThroughLink(files, directory));
  if (!entries) return tl::unexpected(entries.error());
  std::vector<std::string> names;
  for (const DirectoryEntry& entry : *entries) {
    if (entry.name.ends_with(kManifestEnding)) names.push_back(entry.name);
  }
  return names;
}

Result<Manifest> ReadManifest(FileSystem& files, const std::string& directory,
                              const std::string& name) {
  const std::string path = JoinPath(directory, name);
  const Result<std::string> text = ReadFile(files, path, kManifestBytesMax);
  if (!text) return tl::unexpected(text.error());
  Result<Manifest> manifest = ParseManifest(*text, name);
  if (!manifest) return Annotate(manifest.error(), path);
  return manifest;
}

Result<std::string> ReadMetaFile(FileSystem& files, const std::string& directory,
                                 const MetaEntry& meta) {
  const std::string path = JoinPath(directory, meta.file_name);
  Result<std::string> bytes = ReadFile(files, path, kMetaFileBytesMax);
  if (bytes && !meta.sha256.empty() && Sha256::Of(*bytes) != meta.sha256) {
    return Fail(ErrorCode::kCorrupt, path + ": the file's SHA-256 differs from the manifest's");
  }
  return bytes;
}

}  // namespace almanac::backup
