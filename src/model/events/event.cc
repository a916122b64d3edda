// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/events/event.h"

#include <algorithm>

#include "base/text/hex.h"
#include "base/text/utf8.h"

namespace almanac::model {
namespace {

/// `character` is one well-formed UTF-8 character, whose byte order is that of its code point.
bool IsUnprintable(std::string_view character) {
  const auto is_in = [&](std::string_view first, std::string_view last) {
    return character >= first && character <= last;
  };
  if (character.size() == 1) return character < " " || character == "\x7f";
  return is_in("\xc2\x80", "\xc2\x9f") ||          // C1 controls
         is_in("\xe2\x80\x8b", "\xe2\x80\x8f") ||  // zero width, direction marks
         is_in("\xe2\x80\xa8", "\xe2\x80\xae") ||  // line separators, direction overrides
         is_in("\xe2\x81\xa0", "\xe2\x81\xaf") ||  // invisible operators, direction isolates
         character == "\xd8\x9c" || character == "\xef\xbb\xbf";
}

/// Moves the first character of `text` to `out`.
void AppendPrintable(std::string_view& text, std::string& out) {
  const std::size_t bytes = Utf8CharacterBytes(text);
  const std::string_view character = text.substr(0, std::max<std::size_t>(bytes, 1));
  text.remove_prefix(character.size());
  if (bytes == 0 || IsUnprintable(character)) {
    for (const char& byte : character) out += "\\x" + HexEncode(std::string_view(&byte, 1));
  } else {
    out += character == "\\" ? "\\\\" : character;
  }
}

}  // namespace

Digest StateDigest(const Event& event) {
  DigestBuilder builder;
  builder.Add(event.id).Add(static_cast<std::uint64_t>(event.time)).Add(event.index.value());
  builder.Add(event.action).Add(event.database).Add(event.object).Add(event.detail);
  builder.Add(static_cast<std::uint64_t>(event.origin.kind));
  return builder.Add(event.origin.name).Add(event.origin.address).Finish();
}

std::string EventText(std::string_view text) {
  constexpr std::size_t kEndingBytes = 24;  // "...#" and 20 digits.
  const auto is_plain = [](char byte) { return byte >= ' ' && byte <= '~' && byte != '\\'; };
  if (text.size() <= kEventTextBytesMax && std::ranges::all_of(text, is_plain)) {
    return std::string(text);
  }
  std::string out;
  std::size_t cut = 0;
  for (std::string_view rest = text; !rest.empty();) {
    AppendPrintable(rest, out);
    if (out.size() <= kEventTextBytesMax - kEndingBytes) cut = out.size();
    if (out.size() > kEventTextBytesMax) {
      return out.substr(0, cut) + "...#" + std::to_string(DigestOf(text).value);
    }
  }
  return out;
}

std::string PrincipalText(const Origin& origin) {
  switch (origin.kind) {
    case OriginKind::kServer:
      return "server";
    case OriginKind::kAnonymous:
      return "anonymous";
    case OriginKind::kToken:
      return "token";
    case OriginKind::kUser:
      return "user:" + origin.name;
    case OriginKind::kDataNode:
      return origin.name.empty() ? "data-node" : "data-node:" + origin.name;
    case OriginKind::kUnknown:
      break;
  }
  return "unknown";
}

}  // namespace almanac::model
