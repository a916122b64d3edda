// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the JSON of manifests, in memory that is proportional to what they list.
//
// Layer: backup.
#include <algorithm>
#include <functional>
#include <utility>

#include <boost/json.hpp>

#include "backup/field_types.h"
#include "backup/manifest.h"
#include "backup/manifest_splitter.h"
#include "base/numbers.h"
#include "base/text/saved_text.h"

namespace almanac::backup {
namespace {

namespace json = boost::json;

constexpr std::size_t kManifestChunkBytes = 64 << 10;
/// Estimates of the memory overhead of one heap allocation, and of one node of a std::map.
constexpr std::size_t kAllocationBytes = 24;
constexpr std::size_t kTreeNodeBytes = 40;

/// Reads typed values, and remembers the first key whose value is invalid. A JSON null counts as a
/// missing value.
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
  bool Flag(const json::value& object, std::string_view key) {
    const json::value* value = Find(object, key);
    if (value != nullptr && value->is_bool()) return value->get_bool();
    if (value != nullptr) Reject(key);
    return false;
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
  if (entry.shard == ShardId()) fields.Reject("shardID");
  // An unknown value of "proof", as a later release might write, is read as Proof::kNone.
  const auto proof = std::ranges::find(kProofNames, fields.Text(object, "proof"));
  entry.proof =
      proof == kProofNames.end() ? Proof::kNone : static_cast<Proof>(proof - kProofNames.begin());
  entry.is_uncompared = fields.Flag(object, "uncompared");
  for (const json::value& value : fields.List(object, "setAside")) {
    ArchiveEntry& part = entry.set_aside.emplace_back(EntryOf(value, fields));
    part.type = ParseTypeName(fields.Text(value, "type"));
    if (!part.type || part.shard != entry.shard || !part.set_aside.empty())
      fields.Reject("setAside");
  }
  return entry;
}

void ReadManifestHead(const json::value& root, ManifestFields& fields, Manifest* manifest) {
  if (const json::value* meta = fields.Find(root, "meta")) {
    manifest->meta = {fields.PlainName(*meta, ".meta"), fields.Count(*meta, "size"),
                      fields.Text(*meta, "sha256")};
  } else {
    fields.Reject("meta");
  }
  for (const std::string_view list : {"files", "doubts"}) {
    if (!fields.List(root, list).empty()) fields.Reject(list);
  }
  if (fields.Find(root, "clusterID") != nullptr) {
    manifest->cluster_id = ParseUnsigned(fields.Text(root, "clusterID"));
    if (!manifest->cluster_id) fields.Reject("clusterID");
  }
  const tsm::TimeRange all;
  manifest->selection = {
      fields.Text(root, "database"),
      fields.Text(root, "policy"),
      ShardId(fields.Count(root, "shard_id")),
      {fields.NumberAt(root, "start", all.first), fields.NumberAt(root, "end", all.last)}};
  manifest->unseen_queues = fields.Texts(root, "unseenQueues");
  manifest->unconfirmed_nodes = fields.Texts(root, "unconfirmedNodes");
  manifest->may_miss_loss = fields.Flag(root, "mayMissLoss");
  for (const json::value& earlier : fields.List(root, "earlierPoints")) {
    std::set<ShardId>& shards = manifest->earlier_points[fields.PlainName(earlier, ".manifest")];
    for (const json::value& id : fields.List(earlier, "shardIDs")) {
      json::error_code error;
      shards.emplace(id.to_number<std::uint64_t>(error));
      if (error) fields.Reject("shardIDs");
    }
  }
  manifest->events_until = fields.Time(root, "eventsUntil");
}

std::size_t HeapBytesOf(const std::string& text) {
  return text.size() > std::string().capacity() ? text.size() + kAllocationBytes : 0;
}

std::size_t MemoryOf(const ArchiveEntry& entry) {
  std::size_t bytes = sizeof(entry) + HeapBytesOf(entry.database) + HeapBytesOf(entry.policy) +
                      HeapBytesOf(entry.file_name) + HeapBytesOf(entry.sha256) +
                      entry.copies.size() * (kTreeNodeBytes + sizeof(CopyStamps::value_type));
  // Each entry's size is counted twice, because the vector's capacity can be twice its size.
  for (const ArchiveEntry& part : entry.set_aside) bytes += sizeof(part) + MemoryOf(part);
  return bytes;
}

Result<json::value> ParseManifestPiece(std::string_view text) {
  json::parse_options options;
  options.allow_invalid_utf8 = true;  // A database name can contain any bytes.
  json::error_code error;
  json::value value = json::parse(text, error, {}, options);
  if (!error && value.is_object()) return value;
  return Fail(ErrorCode::kCorrupt, "the file is truncated, or is not a backup manifest");
}

/// Parses a manifest piece by piece, so that the whole text is never in memory.
class ManifestParser {
 public:
  /// The result may take 2.75 times as much memory as the text. The worst real case, a manifest
  /// that InfluxDB wrote without indentation, takes 2.6 times as much.
  explicit ManifestParser(std::uint64_t size) : budget_(size * 11 / 4 + (8 << 20)), size_(size) {}

  Status Add(std::string_view bytes) { return splitter_.Add(bytes); }

  Result<Manifest> Finish() {
    const Result<json::value> root = ParseManifestPiece(splitter_.rest());
    if (!root) return std::unexpected(root.error());
    ReadManifestHead(*root, fields_, &manifest_);
    const std::string checksum = fields_.Text(*root, "checksum");
    if (Status valid = CheckFields(); !valid) return std::unexpected(valid.error());
    const bool needs_checksum =
        manifest_.is_almanacs() || !manifest_.meta.sha256.empty() || !checksum.empty();
    if (needs_checksum && (!manifest_.is_almanacs() || checksum != splitter_.FinishChecksum())) {
      return Fail(ErrorCode::kCorrupt,
                  "the manifest fails its checksum: it was damaged or edited, or a JSON tool has "
                  "rewritten its keys or numbers");
    }
    std::vector<ArchiveEntry>& files = manifest_.files;
    if (size_ < kManifestChunkBytes) files.shrink_to_fit();
    std::ranges::sort(files, {}, &ArchiveEntry::shard);
    const auto twice = std::ranges::adjacent_find(files, {}, &ArchiveEntry::shard);
    if (twice == files.end()) return std::move(manifest_);
    return Fail(ErrorCode::kCorrupt,
                "the manifest lists shard " + std::to_string(twice->shard.value()) + " twice");
  }

  /// Explains why a manifest is unreadable, if its start shows another format.
  [[nodiscard]] Error Explain(Error error) const {
    const std::string& start = splitter_.rest();
    if (!start.contains("\"kv\"") || !start.contains(".bolt")) {
      return error;
    }
    return {ErrorCode::kInvalid,
            "this is a backup of InfluxDB 2.x, and Almanac reads only the portable format of 1.x; "
            "restore it into InfluxDB 2.x, export the points with influxd inspect export-lp, and "
            "write them to a data node"};
  }

 private:
  Status CheckFields() const {
    if (fields_.wrong_key().empty()) return {};
    return Fail(ErrorCode::kCorrupt,
                "the manifest has no valid value for \"" + fields_.wrong_key() + "\"");
  }

  Status AddElement(std::string_view list, std::string_view text) {
    const Result<json::value> object = ParseManifestPiece(text);
    if (!object) return std::unexpected(object.error());
    used_ += list == "files" ? AddArchive(*object) : AddDoubt(*object);
    if (used_ <= budget_) return CheckFields();
    return Fail(ErrorCode::kCorrupt,
                "the file is not a backup manifest: it has too many entries for its size");
  }

  /// This function and AddDoubt() return the bytes of memory that the new entry takes.
  std::size_t AddArchive(const json::value& object) {
    // Reserves for the most entries that the text can have, because a growing vector briefly holds
    // them twice. Reserved pages take no memory until they are used.
    constexpr std::size_t kEntryTextBytesMin = 32;
    manifest_.files.reserve(std::min(budget_ / sizeof(ArchiveEntry), size_ / kEntryTextBytesMin) +
                            1);
    return MemoryOf(manifest_.files.emplace_back(EntryOf(object, fields_)));
  }

  std::size_t AddDoubt(const json::value& object) {
    std::vector<std::string>& reasons = manifest_.doubts[ShardId(fields_.Count(object, "shardID"))];
    reasons = fields_.Texts(object, "reasons");
    std::size_t bytes = kTreeNodeBytes + sizeof(ShardId) + sizeof(std::vector<std::string>) +
                        kAllocationBytes + reasons.capacity() * sizeof(std::string);
    for (const std::string& reason : reasons) bytes += HeapBytesOf(reason);
    return bytes;
  }

  const std::uint64_t budget_;
  const std::uint64_t size_;
  std::uint64_t used_ = 0;
  Manifest manifest_;
  ManifestFields fields_;
  ManifestSplitter splitter_{std::bind_front(&ManifestParser::AddElement, this)};
};

/// Passes the text to the parser as UTF-8, without a byte-order mark.
Status FeedManifest(tsm::Source& source, std::uint64_t size, ManifestParser& parser) {
  std::string chunk;
  std::string mark;  // The byte-order mark of a UTF-16 file, which is put before each later chunk.
  for (std::uint64_t left = size; left > 0;) {
    const bool is_first = left == size;
    const auto read = [&](std::uint64_t count) {
      count = std::min(count, left);
      left -= count;
      return tsm::ReadAppending(source, count, &chunk);
    };
    chunk = mark;
    if (Status filled = read(kManifestChunkBytes); !filled) return filled;
    if (is_first && (chunk.starts_with("\xff\xfe") || chunk.starts_with("\xfe\xff"))) {
      mark = chunk.substr(0, 2);
    }
    const bool ends_inside_pair =
        !mark.empty() && (chunk[chunk.size() - (mark[0] == '\xff' ? 1 : 2)] & 0xfc) == 0xd8;
    Status added = ends_inside_pair ? read(2) : Status();
    if (added && (is_first || !mark.empty())) {
      Result<std::string> decoded = DecodeSavedText(chunk);
      if (!decoded) {
        return Fail(ErrorCode::kCorrupt,
                    "the file is not a backup manifest: " + decoded.error().message);
      }
      chunk = std::move(*decoded);
    }
    if (added) added = parser.Add(chunk);
    if (!added) return added;
  }
  return {};
}

}  // namespace

Result<Manifest> ParseManifest(tsm::Source& text, std::uint64_t size, std::string name) {
  if (size > kManifestBytesMax) {
    return Fail(ErrorCode::kCorrupt, "the file is not a backup manifest: it exceeds 128 MiB");
  }
  ManifestParser parser(size);
  Result<Manifest> manifest =
      FeedManifest(text, size, parser).and_then([&] { return parser.Finish(); });
  if (!manifest) return std::unexpected(parser.Explain(manifest.error()));
  manifest->name = std::move(name);
  return manifest;
}

Result<Manifest> ParseManifest(std::string_view text, std::string name) {
  tsm::MemorySource source(text);
  return ParseManifest(source, text.size(), std::move(name));
}

}  // namespace almanac::backup
