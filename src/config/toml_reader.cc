// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// TOML text into the configuration. The only user of the TOML library.
#include <algorithm>
#include <array>

#include <toml++/toml.h>

#include "base/go/go_duration.h"
#include "base/text/ascii.h"
#include "config/config.h"
#include "config/value_rules.h"

namespace almanac::server {
namespace {

std::string Where(std::string_view section, std::string_view name, const toml::node& node) {
  std::string where =
      section.empty() ? std::string(name) : std::string(section) + "." + std::string(name);
  return "key \"" + where + "\" in line " + std::to_string(node.source().begin.line);
}

tl::unexpected<Error> WrongType(std::string_view wanted) {
  return Fail(ErrorCode::kInvalid, "expected " + std::string(wanted));
}

struct NodeSetter {
  const toml::node& node;

  Status operator()(bool* target) const {
    const auto value = node.value_exact<bool>();
    if (!value) return WrongType("true or false");
    *target = *value;
    return {};
  }
  Status operator()(std::string* target) const {
    const auto value = node.value_exact<std::string>();
    if (!value) return WrongType("a quoted string");
    *target = *value;
    return {};
  }
  Status operator()(Duration* target) const {
    const auto value = node.value_exact<std::string>();
    if (!value) return WrongType("a duration in quotes, such as \"1m0s\"");
    if (value->empty()) return {};  // As the reference has it: the default stays.
    const auto duration = ParseGoDuration(*value);
    if (!duration) return tl::unexpected(duration.error());
    *target = *duration;
    return {};
  }
  Status operator()(std::uint64_t* target) const {
    const auto value = node.value_exact<std::int64_t>();
    if (!value || *value < 0) return WrongType("a whole number of at least 0");
    *target = static_cast<std::uint64_t>(*value);
    return {};
  }
  Status operator()(std::vector<std::string>* target) const {
    const toml::array* array = node.as_array();
    if (array == nullptr) return WrongType("a list of quoted strings");
    std::vector<std::string> items;
    for (const toml::node& item : *array) {
      const auto value = item.value_exact<std::string>();
      if (!value) return WrongType("a list of quoted strings");
      items.push_back(*value);
    }
    *target = std::move(items);
    return {};
  }
};

/// In any case, as the reference reads them: Auth-Enabled must not leave a server open.
const ConfigKey* Find(std::string_view section, std::string_view name) {
  for (const ConfigKey& key : ConfigKeys()) {
    if (key.section == section && EqualsIgnoreCase(key.name, name)) return &key;
  }
  return nullptr;
}

/// As it is written in the table of keys; empty if there is none.
std::string_view FindSection(std::string_view name) {
  for (const ConfigKey& key : ConfigKeys()) {
    if (!key.section.empty() && EqualsIgnoreCase(key.section, name)) return key.section;
  }
  return "";
}

/// What is wrong with a text, by what it means for a server.
struct Findings {
  Warnings warnings;          ///< Keys that nobody reads, and values that a default replaces.
  std::vector<Error> errors;  ///< Values of another type, or that can't work.
};

/// Takes the node's value over, unless something is wrong with it: then the one before stays.
void ApplyValue(const ConfigKey& key, const toml::node& node, Config* config, Findings* findings) {
  const Config before = *config;
  const std::string where = Where(key.section, key.name, node);
  if (const Status set = std::visit(NodeSetter{node}, key.target(*config)); !set) {
    findings->errors.push_back(Annotate(set.error(), where).value());
    return;
  }
  UseCommonSpelling(key, config);
  const auto problem = FindValueProblem(key.section, key.name, *config);
  if (!problem) return;
  *config = before;
  if (problem->has_way_out) {
    findings->warnings.push_back(where + ": " + problem->text);
  } else {
    findings->errors.push_back(Error{ErrorCode::kInvalid, where + ": " + problem->text});
  }
}

void ApplyTable(std::string_view section, const toml::table& table, Config* config,
                Findings* findings) {
  for (const auto& [name, node] : table) {
    const std::string_view inner = section.empty() ? FindSection(name.str()) : "";
    if (!inner.empty() && node.is_table()) {
      ApplyTable(inner, *node.as_table(), config, findings);
      continue;
    }
    const ConfigKey* key = Find(section, name.str());
    if (key == nullptr) {
      if (!IsDataNodeKey(section, name.str())) {
        findings->warnings.push_back("unknown " + Where(section, name.str(), node) + " is ignored");
      }
      continue;
    }
    ApplyValue(*key, node, config, findings);
  }
}

/// UTF-16 with a byte-order mark, as some editors write it, into UTF-8.
Result<std::string> FromUtf16(std::string_view bytes, bool big_endian) {
  std::string out;
  if (bytes.size() % 2 != 0) return Fail(ErrorCode::kInvalid, "UTF-16 text of odd length");
  const auto unit = [&](std::size_t i) {
    const auto a = static_cast<unsigned char>(bytes[i]);
    const auto b = static_cast<unsigned char>(bytes[i + 1]);
    return static_cast<std::uint32_t>(big_endian ? a << 8 | b : b << 8 | a);
  };
  for (std::size_t i = 0; i < bytes.size(); i += 2) {
    std::uint32_t c = unit(i);
    if (c >= 0xD800 && c < 0xDC00 && i + 3 < bytes.size()) {
      c = 0x10000 + ((c - 0xD800) << 10) + (unit(i + 2) - 0xDC00);
      i += 2;
    }
    if (c < 0x80) {
      out += static_cast<char>(c);
    } else if (c < 0x800) {
      out += static_cast<char>(0xC0 | (c >> 6));
      out += static_cast<char>(0x80 | (c & 0x3F));
    } else if (c < 0x10000) {
      out += static_cast<char>(0xE0 | (c >> 12));
      out += static_cast<char>(0x80 | ((c >> 6) & 0x3F));
      out += static_cast<char>(0x80 | (c & 0x3F));
    } else {
      out += static_cast<char>(0xF0 | ((c >> 18) & 0x07));
      out += static_cast<char>(0x80 | ((c >> 12) & 0x3F));
      out += static_cast<char>(0x80 | ((c >> 6) & 0x3F));
      out += static_cast<char>(0x80 | (c & 0x3F));
    }
  }
  return out;
}

/// What stands in comments may be in any encoding, and keeps no server from starting.
std::string WithPlainComments(std::string_view text) {
  constexpr std::array<std::string_view, 4> kQuotes = {"\"\"\"", "'''", "\"", "'"};
  std::string out(text);
  std::string_view open;  // The quote that ends the text that we are in.
  bool is_comment = false;
  for (std::size_t i = 0; i < out.size(); ++i) {
    const std::string_view rest = std::string_view(out).substr(i);
    if (is_comment) {
      is_comment = out[i] != '\n';
      const bool is_plain = (out[i] >= ' ' && out[i] < '\x7f') || out[i] == '\t';
      if (!is_plain && out[i] != '\n' && out[i] != '\r') out[i] = '?';
    } else if (open.empty()) {
      is_comment = out[i] == '#';
      const auto* quote =
          std::ranges::find_if(kQuotes, [&](auto q) { return rest.starts_with(q); });
      if (quote == kQuotes.end()) continue;
      open = *quote;
      i += open.size() - 1;
    } else if (open.front() == '"' && out[i] == '\\') {
      ++i;
    } else if (rest.starts_with(open)) {
      i += open.size() - 1;
      open = "";
    }
  }
  return out;
}

/// kInvalid where it is no TOML at all.
Result<Findings> Read(std::string_view text, Config* config) {
  std::string converted;
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    auto utf8 = FromUtf16(text.substr(2), text.front() == '\xfe');
    if (!utf8) return tl::unexpected(utf8.error());
    converted = std::move(*utf8);
    text = converted;
  } else if (text.starts_with("\xef\xbb\xbf")) {
    text.remove_prefix(3);
  }
  try {
    Findings findings;
    ApplyTable("", toml::parse(WithPlainComments(text)), config, &findings);
    return findings;
  } catch (const toml::parse_error& e) {
    // Of a number that is too large it quotes all, and that may be a secret without its quotes.
    const std::string what(e.description());
    const bool quotes_value = what.find("representable") != std::string::npos ||
                              what.find("interpret") != std::string::npos;
    return Fail(ErrorCode::kInvalid,
                "line " + std::to_string(e.source().begin.line) + ": " +
                    (quotes_value ? "invalid value; put strings in quotes" : what));
  }
}

}  // namespace

Status ApplyToml(std::string_view text, Config* config, Warnings* warnings) {
  auto findings = Read(text, config);
  if (!findings) return tl::unexpected(findings.error());
  warnings->insert(warnings->end(), findings->warnings.begin(), findings->warnings.end());
  if (findings->errors.empty()) return {};
  return tl::unexpected(findings->errors.front());
}

Result<Warnings> FindTomlProblems(std::string_view text, Config* config) {
  auto findings = Read(text, config);
  if (!findings) return tl::unexpected(findings.error());
  Warnings problems = std::move(findings->warnings);
  for (const Error& error : findings->errors) problems.push_back(error.message);
  return problems;
}

}  // namespace almanac::server
