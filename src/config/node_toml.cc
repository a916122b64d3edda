// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "config/node_toml.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include <boost/locale/encoding_utf.hpp>

#include "base/text/saved_text.h"
#include "base/text/valid_utf8.h"

namespace almanac::server {
namespace {

/// It bounds the stack. A node's own settings have three levels.
constexpr int kNodeTomlDepthMax = 200;
/// Each setting has a copy of its section's name. The node has no section with a longer one.
constexpr std::size_t kSectionNameBytesMax = 64;

/// The first error discards the rest of the text, which ends every loop.
class NodeTomlParser {
 public:
  explicit NodeTomlParser(std::string_view text) : text_(text), rest_(text) {}

  Result<std::vector<NodeSetting>> Parse() && {
    for (Place table; SkipLines();) {
      if (Take("[cluster]")) {
        table = {.depth = 1, .section = "coordinator"};  // The node renames only this spelling.
      } else if (Take("[")) {
        const bool is_list = Take("[");
        table = ReadName({.depth = is_list ? 2U : 0U});
        Expect(is_list ? "]]" : "]");
      } else {
        ReadPair(table, 0);
      }
      Skip(" \t");
      if (!TakeUntil("#\r\n").empty()) Reject("the end of the line");
    }
    return status_.transform([this] { return std::move(settings_); });
  }

 private:
  /// A path of names, of which only the first two matter.
  struct Place {
    std::size_t depth = 0;
    std::string section{};
    std::string key{};
  };

  Place ReadName(Place place) {
    do {
      Skip(" \t");
      const bool is_quoted = IsAtQuote();
      std::string name = is_quoted ? ReadString() : std::string(TakeUntil(" \t\r\n#=.,[]{}\"'"));
      if (!is_quoted && name.empty()) Reject("a name");
      if (name.empty() || name.size() > kSectionNameBytesMax) place.depth += 2;
      if (++place.depth <= 2) (place.depth == 1 ? place.section : place.key) = std::move(name);
      Skip(" \t");
    } while (Take("."));
    return place;
  }

  void ReadPair(const Place& table, int nesting) {
    const Place place = ReadName(table);
    Expect("=");
    Skip(" \t");
    NodeSetting::Value value = ReadValue(place, nesting);
    if (place.depth == 1)
      settings_.push_back({"", place.section, std::move(value)});
    else if (place.depth == 2)
      settings_.push_back({place.section, place.key, std::move(value)});
  }

  NodeSetting::Value ReadValue(const Place& place, int nesting) {
    if (nesting > kNodeTomlDepthMax) Reject("fewer nested lists and tables");
    if (IsAtQuote()) return ReadString();
    if (Take("[")) return ReadList(nesting + 1);
    if (Take("{")) {
      ReadItems("}", [&] { ReadPair(place, nesting + 1); });
      return {};
    }
    const std::string_view word = TakeUntil(" \t\r\n#,]}");
    if (word == "true" || word == "false") return word == "true";
    if (word.find_first_of("+-0123456789") != 0) Reject("a value; put strings in quotes");
    return NodeSetting::Number{std::string(word)};
  }

  NodeSetting::Value ReadList(int nesting) {
    std::vector<std::string> texts;
    std::size_t count = 0;
    ReadItems("]", [&] {
      NodeSetting::Value item = ReadValue({.depth = 2}, nesting);
      if (auto* text = std::get_if<std::string>(&item)) texts.push_back(std::move(*text));
      ++count;
    });
    if (texts.size() < count) return {};
    return texts;
  }

  template <typename Read>
  void ReadItems(std::string_view end, const Read& read) {
    while (SkipLines() && !rest_.starts_with(end)) {
      read();
      if (!SkipLines() || !Take(",")) break;
    }
    Expect(end);
  }

  std::string ReadString() {
    const bool is_raw = rest_.front() == '\'';
    const bool has_lines = rest_.starts_with(std::string(3, rest_.front()));
    const std::string quote(has_lines ? 3 : 1, rest_.front());
    Expect(quote);
    if (has_lines) Take("\n");
    std::string text;
    while (!rest_.empty() && !rest_.starts_with(quote) && (has_lines || rest_.front() != '\n')) {
      if (is_raw || !Take("\\")) {
        text += TakeBytes(1);
      } else if (has_lines && (Take("\n") || Take("\r\n"))) {
        Skip(" \t\r\n\v\f");
      } else {
        ReadEscape(&text);
      }
    }
    Expect(quote);
    return is_raw ? text : ValidUtf8(text);
  }

  void ReadEscape(std::string* out) {
    const std::string_view letter = TakeBytes(1);
    if (letter != "u" && letter != "U") {
      const std::size_t at = std::string_view("btnfr\"\\").find(letter);
      if (at == std::string_view::npos) return Reject("a valid escape after the backslash");
      *out += std::string_view("\b\t\n\f\r\"\\")[at];
      return;
    }
    const std::string_view digits = TakeBytes(letter == "u" ? 4 : 8);
    std::uint32_t code = 0;
    if (std::from_chars(digits.begin(), digits.end(), code, 16).ptr != digits.end()) {
      return Reject("hexadecimal digits in the escape");
    }
    *out += boost::locale::conv::utf_to_utf<char>(std::u32string(1, code));
  }

  /// Skips space and comments, and returns whether any text is left.
  bool SkipLines() {
    for (Skip(" \t\r\n"); Take("#"); Skip(" \t\r\n")) TakeUntil("\r\n");
    return !rest_.empty();
  }

  [[nodiscard]] bool IsAtQuote() const { return rest_.starts_with('"') || rest_.starts_with('\''); }
  std::string_view TakeBytes(std::size_t count) {
    const std::string_view front = rest_.substr(0, count);
    rest_.remove_prefix(front.size());
    return front;
  }
  std::string_view TakeUntil(std::string_view ends) { return TakeBytes(rest_.find_first_of(ends)); }
  void Skip(std::string_view bytes) { TakeBytes(rest_.find_first_not_of(bytes)); }
  bool Take(std::string_view word) {
    return rest_.starts_with(word) && !TakeBytes(word.size()).empty();
  }
  void Expect(std::string_view word) {
    if (!Take(word)) Reject(word);
  }

  void Reject(std::string_view expected) {
    if (!status_) return;
    const auto line = 1 + std::ranges::count(text_.substr(0, text_.size() - rest_.size()), '\n');
    status_ = Fail(ErrorCode::kInvalid,
                   "line " + std::to_string(line) + ": expected " + std::string(expected));
    rest_ = {};
  }

  const std::string_view text_;
  std::string_view rest_;
  std::vector<NodeSetting> settings_;
  Status status_;
};

}  // namespace

Result<std::vector<NodeSetting>> ParseNodeToml(std::string_view bytes) {
  return DecodeSavedText(bytes).and_then(
      [](std::string_view text) { return NodeTomlParser(text).Parse(); });
}

}  // namespace almanac::server
