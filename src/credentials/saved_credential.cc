// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "credentials/saved_credential.h"

#include <cstdint>
#include <utility>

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

SavedCredential ParseCredential(std::string_view bytes) {
  std::string verbatim(bytes);
  if (verbatim.ends_with('\n')) verbatim.pop_back();
  if (verbatim.ends_with('\r')) verbatim.pop_back();
  const auto text = DecodeSavedText(bytes);
  if (!text || WithoutBlankLines(*text) == verbatim) return {std::move(verbatim), std::nullopt};
  return {std::string(WithoutBlankLines(*text)), std::move(verbatim)};
}

Result<SavedCredential> ReadCredential(FileSystem& files, const std::string& path) {
  const auto bytes = ReadNamedFile(files, path, kCredentialFileBytesMax);
  if (!bytes) return tl::unexpected(bytes.error());
  return ParseCredential(*bytes);
}

std::string VerbatimWarning(const std::string& path) {
  return "the server accepts " + path +
         " only with its byte-order mark or blank lines, which were stored as part of the password "
         "or secret; set that password or secret again";
}

}  // namespace almanac::credentials
