// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/checksum_file.h"

#include "base/os/named_file.h"
#include "base/os/real_path.h"
#include "base/sha256.h"
#include "base/text/saved_text.h"

namespace almanac {

std::string ChecksumLine(const std::string& name, std::string_view bytes) {
  return Sha256::Of(bytes) + "  " + name + "\n";
}

Status CheckChecksumLine(std::string_view line, const std::string& checksum_path,
                         const std::string& path, std::string_view bytes) {
  // The name in the line is ignored, so that both files can be renamed.
  if (DecodeSavedText(line).value_or("").starts_with(Sha256::Of(bytes))) return {};
  return Fail(ErrorCode::kCorrupt, path + " does not have the SHA-256 in " + checksum_path +
                                       ", so one of them is damaged; use another copy");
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
  if (!line) return std::unexpected(line.error());
  return CheckChecksumLine(*line, checksum_path, path, bytes);
}

}  // namespace almanac
