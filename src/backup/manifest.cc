// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The JSON of manifests.
//
// Layer: backup.
#include "backup/manifest.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>

#include "backup/sha256.h"
#include "base/go/go_time.h"
#include "base/numbers.h"

namespace almanac::backup {
namespace {

namespace json = boost::json;

/// The text continues with 64 digits and `",`. The checksum covers everything after those.
constexpr std::string_view kChecksumStart = R"({"checksum":")";
constexpr std::size_t kChecksumEnd = kChecksumStart.size() + 64 + 2;

std::string WithChecksum(std::string_view rest) {
  return std::string(kChecksumStart) + Sha256::Of(rest) + "\"," + std::string(rest);
}

json::object EntryJson(const ArchiveEntry& entry) {
  json::array copies;
  for (const auto& [node, stamp] : entry.copies) {
    copies.push_back(json::object{{"node", node.value()},
                                  {"size", stamp.bytes},
                                  {"lastModified", stamp.modified.unix_nanos}});
  }
  return {{"database", entry.database},     {"policy", entry.policy},
          {"shardID", entry.shard.value()}, {"fileName", entry.file_name},
          {"size", entry.tar_bytes},        {"lastModified", entry.copied_at.unix_nanos},
          {"sha256", entry.sha256},         {"fileBytes", entry.file_bytes},
          {"tsmBytes", entry.tsm_bytes},    {"copies", std::move(copies)}};
}

/// Reads typed values, and remembers the first key whose value is wrong. Null is absence.
class ManifestFields {
 public:
  template <typename Number>
  Number NumberAt(const json::value& object, std::string_view key, Number absent = 0) {
    const json::value* value = Find(object, key);
    if (value == nullptr) return absent;
    json::error_code error;
    const auto number = value->to_number<Number>(error);
    if (error || value->is_double()) Reject(key);
    return number;
  }
  std::uint64_t Count(const json::value& object, std::string_view key) {
    return NumberAt<std::uint64_t>(object, key);
  }
  WallTime Time(const json::value& object, std::string_view key) {
    return {NumberAt<std::int64_t>(object, key)};
  }
  std::string Text(const json::value& object, std::string_view key) {
    const json::value* value = Find(object, key);
    return value == nullptr ? "" : AsText(*value, key);
  }
  std::vector<std::string> Texts(const json::value& object, std::string_view key) {
    std::vector<std::string> texts;
    for (const json::value& value : List(object, key)) texts.push_back(AsText(value, key));
    return texts;
  }
  const json::array& List(const json::value& object, std::string_view key) {
    const json::value* value = Find(object, key);
    if (value != nullptr && value->is_array()) return value->get_array();
    if (value != nullptr) Reject(key);
    return no_list_;
  }
  std::string PlainName(const json::value& object, std::string_view ending) {
    std::string name = Text(object, "fileName");
    const bool is_plain = std::ranges::all_of(name, [](char c) {
      return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
             c == '.' || c == '-' || c == '_';
    });
    if (!is_plain || name.size() > 255 || !name.ends_with(ending)) Reject("fileName");
    return name;
  }
  const json::value* Find(const json::value& object, std::string_view key) {
    if (!object.is_object()) Reject(key);
    const json::value* value = object.is_object() ? object.get_object().if_contains(key) : nullptr;
    return value == nullptr || value->is_null() ? nullptr : value;
  }
  void Reject(std::string_view key) {
    if (wrong_key_.empty()) wrong_key_ = key;
  }
  [[nodiscard]] const std::string& wrong_key() const { return wrong_key_; }

 private:
  std::string AsText(const json::value& value, std::string_view key) {
    if (value.is_string()) return std::string(value.get_string());
    Reject(key);
    return "";
  }
  const json::array no_list_;
  std::string wrong_key_;
};

ArchiveEntry EntryOf(const json::value& object, ManifestFields& fields) {
  ArchiveEntry entry{.database = fields.Text(object, "database"),
                     .policy = fields.Text(object, "policy"),
                     .shard = ShardId(fields.Count(object, "shardID")),
                     .file_name = fields.PlainName(object, ".tar.gz"),
                     .tar_bytes = fields.Count(object, "size"),
                     .copied_at = fields.Time(object, "lastModified"),
                     .sha256 = fields.Text(object, "sha256"),
                     .tsm_bytes = fields.Count(object, "tsmBytes"),
                     .file_bytes = fields.Count(object, "fileBytes")};
  for (const json::value& copy : fields.List(object, "copies")) {
    entry.copies[NodeId(fields.Count(copy, "node"))] = {fields.Count(copy, "size"),
                                                        fields.Time(copy, "lastModified")};
  }
  if (entry.database.empty()) fields.Reject("database");
  if (entry.policy.empty()) fields.Reject("policy");
  if (entry.shard == ShardId()) fields.Reject("shardID");
  return entry;
}

Manifest ManifestOf(const json::value& root, ManifestFields& fields) {
  Manifest manifest;
  if (const json::value* meta = fields.Find(root, "meta")) {
    manifest.meta = {fields.PlainName(*meta, ".meta"), fields.Count(*meta, "size"),
                     fields.Text(*meta, "sha256")};
  } else {
    fields.Reject("meta");
  }
  for (const json::value& entry : fields.List(root, "files")) {
    manifest.files.push_back(EntryOf(entry, fields));
    if (!fields.wrong_key().empty()) break;
  }
  if (fields.Find(root, "clusterID") != nullptr) {
    manifest.cluster_id = ParseUnsigned(fields.Text(root, "clusterID"));
    if (!manifest.cluster_id) fields.Reject("clusterID");
  }
  const tsm::TimeRange all;
  manifest.selection = {
      fields.Text(root, "database"),
      fields.Text(root, "policy"),
      ShardId(fields.Count(root, "shard_id")),
      {fields.NumberAt(root, "start", all.first), fields.NumberAt(root, "end", all.last)}};
  for (const json::value& doubt : fields.List(root, "doubts")) {
    manifest.doubts[ShardId(fields.Count(doubt, "shardID"))] = fields.Texts(doubt, "reasons");
    if (!fields.wrong_key().empty()) break;
  }
  manifest.unseen_queues = fields.Texts(root, "unseenQueues");
  return manifest;
}

}  // namespace

std::string Describe(const Selection& selection) {
  const tsm::TimeRange all;
  std::string text;
  if (!selection.database.empty()) text += " -db " + selection.database;
  if (!selection.policy.empty()) text += " -rp " + selection.policy;
  if (selection.shard != ShardId()) text += " -shard " + std::to_string(selection.shard.value());
  if (selection.times.first != all.first) {
    text += " -start " + FormatGoTime(WallTime{selection.times.first});
  }
  if (selection.times.last != all.last) {
    text += " -end " + FormatGoTime(WallTime{selection.times.last});
  }
  return text.empty() ? text : text.substr(1);
}

std::string EncodeManifest(const Manifest& manifest) {
  const Selection& selection = manifest.selection;
  const tsm::TimeRange all;
  json::object root;
  // A string, because many readers of JSON keep only 53 bits of a number.
  root["clusterID"] = std::to_string(manifest.cluster_id.value_or(0));
  root["meta"] = json::object{{"fileName", manifest.meta.file_name},
                              {"size", manifest.meta.bytes},
                              {"sha256", manifest.meta.sha256}};
  root["limited"] = selection != Selection();
  if (!selection.database.empty()) root["database"] = selection.database;
  if (!selection.policy.empty()) root["policy"] = selection.policy;
  if (selection.shard != ShardId()) root["shard_id"] = selection.shard.value();
  if (selection.times.first != all.first) root["start"] = selection.times.first;
  if (selection.times.last != all.last) root["end"] = selection.times.last;
  json::array doubts;
  for (const auto& [shard, reasons] : manifest.doubts) {
    doubts.push_back(json::object{{"shardID", shard.value()},
                                  {"reasons", json::array(reasons.begin(), reasons.end())}});
  }
  root["doubts"] = std::move(doubts);
  root["unseenQueues"] = json::array(manifest.unseen_queues.begin(), manifest.unseen_queues.end());
  json::array& files = root["files"].emplace_array();
  for (const ArchiveEntry& entry : manifest.files) files.push_back(EntryJson(entry));
  return WithChecksum(json::serialize(root).substr(1) + "\n");
}

Result<Manifest> ParseManifest(std::string_view text, std::string name) {
  json::parse_options options;
  options.allow_invalid_utf8 = true;  // The names of databases are any bytes.
  json::error_code error;
  const json::value root = json::parse(text, error, {}, options);
  if (error || !root.is_object()) {
    return Fail(ErrorCode::kCorrupt, "the file is truncated, or is not a backup manifest");
  }
  ManifestFields fields;
  Manifest manifest = ManifestOf(root, fields);
  if (!fields.wrong_key().empty()) {
    return Fail(ErrorCode::kCorrupt,
                "the manifest has no valid value for \"" + fields.wrong_key() + "\"");
  }
  const bool needs_checksum = manifest.is_almanacs() || !manifest.meta.sha256.empty() ||
                              root.get_object().contains("checksum");
  if (needs_checksum && (!manifest.is_almanacs() ||
                         text != WithChecksum(text.substr(std::min(kChecksumEnd, text.size()))))) {
    return Fail(ErrorCode::kCorrupt, "the manifest fails its checksum: it was edited or damaged");
  }
  std::ranges::sort(manifest.files, {}, &ArchiveEntry::shard);
  const auto twice = std::ranges::adjacent_find(manifest.files, {}, &ArchiveEntry::shard);
  if (twice != manifest.files.end()) {
    return Fail(ErrorCode::kCorrupt,
                "the manifest lists shard " + std::to_string(twice->shard.value()) + " twice");
  }
  manifest.name = std::move(name);
  return manifest;
}

}  // namespace almanac::backup
