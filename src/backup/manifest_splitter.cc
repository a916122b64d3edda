// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/manifest_splitter.h"

namespace almanac::backup {
namespace {

/// Returns "files" or "doubts" if `before` ends with that key and a colon, and otherwise "".
std::string_view VisitedListAfter(std::string_view before) {
  for (const char last : {':', '"'}) {
    if (before.ends_with(' ')) before.remove_suffix(1);
    if (!before.ends_with(last)) return "";
    before.remove_suffix(1);
  }
  if (before.ends_with("\"files")) return "files";
  return before.ends_with("\"doubts") ? "doubts" : "";
}

}  // namespace

Status ManifestSplitter::Add(std::string_view bytes) {
  for (const char c : bytes) {
    if (is_in_text_) {
      is_in_text_ = is_escaped_ || c != '"';
      is_escaped_ = !is_escaped_ && c == '\\';
      Keep(c);
    } else if (Status added = AddOutsideText(c); !added) {
      return added;
    }
    if (rest_.size() > kManifestPieceBytesMax || element_.size() > kManifestPieceBytesMax) {
      return Fail(ErrorCode::kCorrupt,
                  "the file is not a backup manifest: one of its parts exceeds 512 KiB");
    }
  }
  hash_.Add(unhashed_);
  unhashed_.clear();
  return {};
}

Status ManifestSplitter::AddOutsideText(char c) {
  if (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
    std::string& piece = list_.empty() ? rest_ : element_;
    if (!piece.empty() && piece.back() != ' ') piece += ' ';
    return {};
  }
  if (!list_.empty() && depth_ == 2 && (c == ',' || c == ']')) {
    has_elements_ = has_elements_ || c == ',' || !element_.empty();
    Status visited = has_elements_ ? visit_(list_, element_) : Status();
    if (c == ']') {
      list_ = "";
      --depth_;
    }
    Keep(c);
    element_.clear();
    return visited;
  }
  const std::string_view begun = c == '[' && depth_ == 1 ? VisitedListAfter(rest_) : "";
  Keep(c);
  if (!begun.empty()) {
    list_ = begun;
    has_elements_ = false;
  }
  is_in_text_ = c == '"';
  if (c == '{' || c == '[') ++depth_;
  if (c == '}' || c == ']') --depth_;
  if (c == ',' && depth_ == 1) is_past_first_member_ = true;
  return {};
}

void ManifestSplitter::Keep(char c) {
  (list_.empty() ? rest_ : element_) += c;
  if (is_past_first_member_) unhashed_ += c;
}

std::string ManifestSplitter::FinishChecksum() {
  hash_.Add("\n");
  return hash_.Finish();
}

}  // namespace almanac::backup
