// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Values as text: what an environment variable gives, and what `influxd-meta config` prints.
#include <charconv>

#include "base/go/go_bool.h"
#include "base/go/go_duration.h"
#include "config/config.h"
#include "config/value_rules.h"

namespace almanac::server {
namespace {

std::vector<std::string> SplitList(std::string_view text) {
  std::vector<std::string> out;
  while (!text.empty()) {
    const std::size_t comma = text.find(',');
    std::string_view item = text.substr(0, comma);
    while (!item.empty() && item.front() == ' ') item.remove_prefix(1);
    while (!item.empty() && item.back() == ' ') item.remove_suffix(1);
    if (!item.empty()) out.emplace_back(item);
    if (comma == std::string_view::npos) break;
    text.remove_prefix(comma + 1);
  }
  return out;
}

/// NAME replaces the list. As in the reference, NAME_0, NAME_1 and so on replace existing items.
void OverrideList(const Environment& environment, const std::string& name,
                  std::vector<std::string>& list) {
  if (const auto value = environment(name); value && !value->empty()) list = SplitList(*value);
  for (std::size_t i = 0; i < list.size(); ++i) {
    const auto item = environment(name + "_" + std::to_string(i));
    if (item && !item->empty()) list[i] = *item;
  }
}

struct TextSetter {
  std::string_view text;

  Status operator()(bool* target) const {
    const auto value = ParseGoBool(text);
    if (!value) {
      return Fail(ErrorCode::kInvalid,
                  "strconv.ParseBool: parsing \"" + std::string(text) + "\": invalid syntax");
    }
    *target = *value;
    return {};
  }
  Status operator()(std::string* target) const {
    *target = std::string(text);
    return {};
  }
  Status operator()(Duration* target) const {
    const auto value = ParseGoDuration(text);
    if (!value) return std::unexpected(value.error());
    *target = *value;
    return {};
  }
  Status operator()(std::optional<Duration>* target) const {
    if (text == "auto") {
      target->reset();
      return {};
    }
    return ParseGoDuration(text).transform([&](Duration value) { *target = value; });
  }
  Status operator()(std::optional<bool>* target) const {
    target->reset();
    return text == "auto" ? Status() : (*this)(&target->emplace());
  }
  Status operator()(std::uint64_t* target) const {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *target);
    if (error != std::errc() || end != text.data() + text.size()) {
      return Fail(ErrorCode::kInvalid, "not a whole number: \"" + std::string(text) + "\"");
    }
    return {};
  }
  Status operator()(std::vector<std::string>* target) const {
    *target = SplitList(text);
    return {};
  }
};

/// A basic string of TOML, which takes no control character but the tab as it is.
std::string Quoted(std::string_view text) {
  static constexpr char kDigits[] = "0123456789ABCDEF";
  std::string out = "\"";
  for (const char c : text) {
    const auto code = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (code < 0x20 || code == 0x7F) {
      out += "\\u00";
      out += kDigits[code >> 4];
      out += kDigits[code & 15];
    } else {
      out += c;
    }
  }
  return out + "\"";
}

struct TomlPrinter {
  std::string operator()(const bool* value) const { return *value ? "true" : "false"; }
  std::string operator()(const std::string* value) const { return Quoted(*value); }
  std::string operator()(const Duration* value) const { return Quoted(FormatGoDuration(*value)); }
  std::string operator()(const std::optional<Duration>* value) const {
    return Quoted(*value ? FormatGoDuration(**value) : "auto");
  }
  std::string operator()(const std::optional<bool>* value) const {
    return *value ? (*this)(&**value) : Quoted("auto");
  }
  std::string operator()(const std::uint64_t* value) const { return std::to_string(*value); }
  std::string operator()(const std::vector<std::string>* value) const {
    std::string out = "[";
    for (const std::string& item : *value) out += (out.size() > 1 ? ", " : "") + Quoted(item);
    return out + "]";
  }
};

std::string TypeName(const ConfigKey::Target& target) {
  static constexpr const char* kNames[] = {"bool", "string",   "duration", "uint64",
                                           "list", "duration", "bool"};
  return kNames[target.index()];
}

}  // namespace

Status SetFromText(const ConfigKey& key, Config* config, std::string_view text) {
  return std::visit(TextSetter{text}, key.target(*config));
}

std::string EnvironmentName(const ConfigKey& key) {
  std::string name = "INFLUXDB_";
  if (!key.section.empty()) name += std::string(key.section) + "_";
  name += key.name;
  for (char& c : name) {
    if (c == '-') c = '_';
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return name;
}

Status ApplyEnvironment(const Environment& environment, Config* config, Warnings* warnings) {
  for (const ConfigKey& key : ConfigKeys()) {
    const std::string name = EnvironmentName(key);
    const auto value = environment(name);
    const ConfigKey::Target target = key.target(*config);
    if (auto* const* list = std::get_if<std::vector<std::string>*>(&target)) {
      OverrideList(environment, name, **list);
      continue;
    }
    if (!value || value->empty()) continue;
    if (const Status set = SetFromText(key, config, *value); !set) {
      const std::string shown = key.is_secret ? "(hidden)" : *value;
      return Fail(ErrorCode::kInvalid, "apply env config: failed to apply " + name + " to " +
                                           std::string(key.name) + " using type " +
                                           TypeName(target) + " and value '" + shown +
                                           "': " + set.error().message);
    }
    UseCommonSpelling(key, config);
    const auto problem = FindValueProblem(key.section, key.name, *config);
    if (problem && problem->has_way_out) warnings->push_back(name + " " + problem->text);
  }
  // The image's entrypoint sets this, so that it need not know whether the file names a host.
  if (config->hostname.empty()) {
    config->hostname = environment("INFLUXD_DEFAULT_HOSTNAME").value_or("");
  }
  return {};
}

std::string PrintToml(const Config& config, Secrets secrets) {
  Config copy = config;
  std::string out;
  std::string_view section;
  for (const ConfigKey& key : ConfigKeys()) {
    const ConfigKey::Target target = key.target(copy);
    if (key.section != section) {
      section = key.section;
      out += "\n[" + std::string(section) + "]\n";
    }
    if (key.name == "ciphers" && copy.tls.ciphers.empty()) continue;
    std::string value = std::visit(TomlPrinter{}, target);
    if (key.is_secret && secrets == Secrets::kHidden && value != "\"\"" && value != "[]") {
      value = std::string(kHiddenSecret) + "  # Replace this word, or print with -show-secrets.";
    }
    out += (section.empty() ? "" : "  ") + std::string(key.name) + " = " + value + "\n";
  }
  return out;
}

}  // namespace almanac::server
