// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/profile.h"

#include <algorithm>
#include <cstdint>
#include <sstream>
#include <utility>

#include "base/os/named_file.h"
#include "base/text/saved_text.h"
#include "http/message.h"

namespace almanac::s3 {
namespace {

constexpr std::uint64_t kSettingsFileBytesMax = 4 << 20;

using Sections = std::map<std::string, Section>;

/// Turns `profile  "a b"` into `profile a b`.
std::string UnquoteSectionName(std::string_view name) {
  const std::vector<std::string> words = SplitQuotedWords(name);
  const bool has_kind = words.size() == 2 && (words[0] == "profile" || words[0] == "services");
  return has_kind ? words[0] + " " + words[1] : std::string(name);
}

/// Expands a leading "~/", $NAME and ${NAME}. A reference to an unset variable stays as it is.
std::string ExpandPath(std::string path, const http::VariableReader& variable) {
  constexpr std::string_view kNameCharacters =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
  if (path.starts_with("~/")) path = "$HOME" + path.substr(1);
  for (std::size_t at = 0; (at = path.find('$', at)) != path.npos;) {
    const std::size_t brace = path[at + 1] == '{' ? 1 : 0;
    const std::size_t begin = at + 1 + brace;
    const std::size_t end = std::min(path.find_first_not_of(kNameCharacters, begin), path.size());
    const std::string value = variable(path.substr(begin, end - begin).c_str());
    if (value.empty() || (brace == 1 && path[end] != '}')) {
      at = end;
    } else {
      path.replace(at, end + brace - at, value);
      at += value.size();
    }
  }
  return path;
}

Sections ParseSections(std::string text) {
  std::ranges::replace(text, '\r', '\n');
  Sections sections;
  std::string section;
  std::string parent;
  std::size_t parent_indent = 0;
  std::istringstream lines(text);
  for (std::string raw; std::getline(lines, raw);) {
    const std::string_view line = http::TrimSpace(raw);
    if (line.starts_with('[')) {
      section = UnquoteSectionName(http::TrimSpace(line.substr(1, line.find(']') - 1)));
      sections.try_emplace(section);
      parent.clear();
      continue;
    }
    const std::size_t equals = line.find_first_of("=:");
    if (equals == line.npos || line.starts_with('#') || line.starts_with(';')) continue;
    std::string key(http::TrimSpace(line.substr(0, equals)));
    for (char& c : key) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    const std::string_view value = http::TrimSpace(line.substr(equals + 1));
    const std::size_t indent = raw.find_first_not_of(" \t");
    if (indent <= parent_indent) parent.clear();
    if (value.empty() && parent.empty()) {
      parent = key + ".";
      parent_indent = indent;
    } else {
      sections[section][parent + key] = value;
    }
  }
  return sections;
}

/// Reads the file whose path is in the environment variable `name`, or else
/// ~/.aws/`default_file_name` if that exists.
Result<Sections> ReadSections(const http::VariableReader& variable, FileSystem& files,
                              const char* name, const std::string& default_file_name) {
  std::string path = ExpandPath(variable(name), variable);
  if (path.empty()) {
    path = variable("HOME") + "/.aws/" + default_file_name;
    const bool exists = files.Stat(path).value_or(FileStatus()).kind != FileKind::kNone;
    if (!exists || variable("HOME").empty()) return Sections();
  }
  const auto bytes = ReadNamedFile(files, path, kSettingsFileBytesMax);
  if (!bytes) return std::unexpected(bytes.error());
  const Result<std::string> text = DecodeSavedText(*bytes);
  if (!text) return Annotate(text.error(), path);
  return ParseSections(*text);
}

}  // namespace

Result<Section> ReadProfile(const http::VariableReader& variable, FileSystem& files) {
  auto keys = ReadSections(variable, files, "AWS_SHARED_CREDENTIALS_FILE", "credentials");
  if (!keys) return std::unexpected(keys.error());
  auto config = ReadSections(variable, files, "AWS_CONFIG_FILE", "config");
  if (!config) return std::unexpected(config.error());
  const char* const chooser =
      variable("AWS_PROFILE").empty() ? "AWS_DEFAULT_PROFILE" : "AWS_PROFILE";
  const std::string name = variable(chooser).empty() ? "default" : variable(chooser);
  if (name != "default" && !keys->contains(name) && !config->contains("profile " + name)) {
    return Fail(ErrorCode::kInvalid, std::string(chooser) + " names the profile \"" + name +
                                         "\", which neither the credentials file nor the config "
                                         "file has");
  }
  Section profile = (*keys)[name];
  profile.merge((*config)["profile " + name]);
  if (name == "default") profile.merge((*config)[name]);
  // The program ranks below the keys in the credentials file, but above those in the config file.
  if ((*keys)[name].contains("aws_access_key_id")) profile.erase("credential_process");
  if (const std::string services = profile["services"]; !services.empty()) {
    if (!config->contains("services " + services)) {
      return Fail(ErrorCode::kInvalid, "the AWS config file lacks [services " + services + "]");
    }
    profile.merge((*config)["services " + services]);
  }
  return profile;
}

std::vector<std::string> SplitQuotedWords(std::string_view text) {
  std::vector<std::string> words;
  bool is_in_word = false;
  char quote = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quote == 0 && (c == ' ' || c == '\t')) {
      is_in_word = false;
      continue;
    }
    if (!std::exchange(is_in_word, true)) words.emplace_back();
    const char next = i + 1 < text.size() ? text[i + 1] : '\0';
    const bool can_escape = quote == 0 ? next != 0 : quote == '"' && (next == '"' || next == '\\');
    if (c == '\\' && can_escape) {
      words.back() += text[++i];
    } else if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
      quote = quote == 0 ? c : '\0';
    } else {
      words.back() += c;
    }
  }
  if (quote != 0) words.clear();
  return words;
}

}  // namespace almanac::s3
