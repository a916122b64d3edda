// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/checksum_file.h"

#include <cstdint>

#include "base/os/named_file.h"
#include "base/os/real_path.h"
#include "base/sha256.h"
#include "base/text/saved_text.h"

namespace almanac {
namespace {

/// This is enough for one line with the longest possible path, even in UTF-16.
constexpr std::uint64_t kChecksumFileBytesMax = 16 << 10;

}  // namespace

Status WriteChecksumFile(FileSystem& files, const std::string& directory, const std::string& name,
                         std::string_view bytes) {
  return ReplaceFile(files, directory, name + std::string(kChecksumEnding),
                     Sha256::Of(bytes) + "  " + name + "\n");
}

Status CheckChecksumFile(FileSystem& files, const std::string& path, std::string_view bytes) {
  const auto kind_of = [&files](const std::string& name) {
    return files.Stat(name).value_or(FileStatus()).kind;
  };
  std::string checksum_path = path + std::string(kChecksumEnding);
  if (kind_of(checksum_path) == FileKind::kNone && kind_of(path) == FileKind::kLink) {
    checksum_path = FollowLink(path).value_or(path) + std::string(kChecksumEnding);
  }
  if (kind_of(checksum_path) == FileKind::kNone) return {};
  const Result<std::string> line = ReadNamedFile(files, checksum_path, kChecksumFileBytesMax);
  if (!line) return tl::unexpected(line.error());
  // The name in the line is ignored, so that both files can be renamed.
  if (DecodeSavedText(*line).value_or("").starts_with(Sha256::Of(bytes))) return {};
  return Fail(ErrorCode::kCorrupt, path + " does not have the SHA-256 in " + checksum_path +
                                       ", so one of them is damaged; use another copy");
}

}  // namespace almanac
