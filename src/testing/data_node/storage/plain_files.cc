// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/storage/plain_files.h"

#include "base/log.h"

namespace almanac::testing {

Status MakeWhereMissing(FileSystem& files, const std::string& directory) {
  Status made = files.MakeDirectory(directory);
  if (!made && made.error().code != ErrorCode::kExists) return made;
  return {};
}

Status AppendToFile(FileSystem& files, const std::string& path, std::string_view bytes) {
  auto file = files.Open(path, IsFile(files, path) ? OpenMode::kReadWrite : OpenMode::kCreate);
  if (!file) return std::unexpected(file.error());
  return (*file)->Size().and_then([&](std::uint64_t end) { return (*file)->WriteAt(end, bytes); });
}

Status OverwriteFile(FileSystem& files, const std::string& path, std::string_view bytes) {
  const std::string temporary = path + ".tmp";
  const Status cleared = IsFile(files, temporary) ? files.RemoveFile(temporary) : Status();
  return cleared.and_then([&] { return AppendToFile(files, temporary, bytes); }).and_then([&] {
    return files.Rename(temporary, path);
  });
}

std::string ContentOf(FileSystem& files, const std::string& path) {
  constexpr std::uint64_t kBytesMax = std::uint64_t{1} << 30;
  return ReadFile(files, path, kBytesMax).value_or("");
}

bool IsFile(FileSystem& files, const std::string& path) {
  const auto status = files.Stat(path);
  return status && status->kind == FileKind::kFile;
}

std::vector<std::string> NamesIn(FileSystem& files, const std::string& directory, FileKind kind) {
  std::vector<std::string> names;
  for (const auto& entry : files.List(directory).value_or(std::vector<DirectoryEntry>())) {
    if (entry.kind == kind) names.push_back(entry.name);
  }
  return names;
}

void RemoveFilesIn(FileSystem& files, const std::string& directory) {
  for (const std::string& name : NamesIn(files, directory, FileKind::kFile)) {
    if (!files.RemoveFile(JoinPath(directory, name))) log::Warn("not deleted", {{"file", name}});
  }
  for (const std::string& name : NamesIn(files, directory, FileKind::kDirectory)) {
    RemoveFilesIn(files, JoinPath(directory, name));
  }
}

}  // namespace almanac::testing
