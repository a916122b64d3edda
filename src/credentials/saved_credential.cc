// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "credentials/saved_credential.h"

#include <cstdint>
#include <string_view>

#include "base/limits.h"
#include "base/os/named_file.h"
#include "base/text/saved_text.h"

namespace almanac::credentials {
namespace {

constexpr std::uint64_t kCredentialFileBytesMax = 64 * limits::kKiB;

/// From the start of the first line that is not blank to the end of the last one.
std::string_view WithoutBlankLines(std::string_view text) {
  constexpr std::string_view kBlank = " \t\r\n";
  constexpr std::string_view kLineEnds = "\r\n";
  const std::size_t first = text.find_first_not_of(kBlank);
  if (first == std::string_view::npos) return {};
  text = text.substr(0, text.find_first_of(kLineEnds, text.find_last_not_of(kBlank)));
  const std::size_t before = text.find_last_of(kLineEnds, first);
  return before == std::string_view::npos ? text : text.substr(before + 1);
}

}  // namespace

Result<std::string> ReadCredential(FileSystem& files, const std::string& path) {
  const auto bytes = ReadNamedFile(files, path, kCredentialFileBytesMax);
  if (!bytes) return std::unexpected(bytes.error());
  const auto text = DecodeSavedText(*bytes);
  if (!text) return Annotate(text.error(), path);
  return std::string(WithoutBlankLines(*text));
}

}  // namespace almanac::credentials
