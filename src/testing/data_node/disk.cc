// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/disk.h"

#include <boost/json.hpp>

#include "base/log.h"
#include "base/numbers.h"
#include "http/json.h"

namespace almanac::testing {
namespace {

namespace json = boost::json;

constexpr std::string_view kClientFile = "client.json";
constexpr std::string_view kHandoffFile = "handoff.json";
constexpr std::uint64_t kFileBytesMax = 64 * 1024 * 1024;

Status MakeWhereMissing(FileSystem& files, const std::string& directory) {
  const Status made = files.MakeDirectory(directory);
  if (!made && made.error().code != ErrorCode::kExists) return made;
  return {};
}

}  // namespace

Status DataNodeDisk::Open() {
  if (Status made = MakeWhereMissing(files_, meta_); !made) return made;
  return MakeWhereMissing(files_, data_);
}

Result<std::vector<std::string>> DataNodeDisk::LoadServers() {
  const std::string path = JoinPath(meta_, kClientFile);
  const auto text = ReadFile(files_, path, kFileBytesMax);
  std::vector<std::string> servers;
  if (!text) {
    if (text.error().code == ErrorCode::kNotFound) return servers;
    return tl::unexpected(text.error());
  }
  boost::system::error_code error;
  const json::value value = json::parse(*text, error);
  if (error || !value.is_object()) {
    return Fail(ErrorCode::kCorrupt, path + " is no list of metadata servers");
  }
  const json::value* list = http::FindJsonKey(value.as_object(), "MetaServers");
  if (list == nullptr || !list->is_array()) return servers;
  for (const json::value& server : list->as_array()) {
    if (server.is_string()) servers.emplace_back(std::string_view(server.as_string()));
  }
  return servers;
}

Status DataNodeDisk::SaveServers(const std::vector<std::string>& servers) {
  json::value list = nullptr;
  if (!servers.empty()) list = json::array(servers.begin(), servers.end());
  const std::string text = json::serialize(json::object{{"MetaServers", std::move(list)}}) + "\n";
  return ReplaceFile(files_, meta_, kClientFile, text);
}

Result<HandoffQueues> DataNodeDisk::LoadHandoff() {
  const std::string path = JoinPath(meta_, kHandoffFile);
  const auto text = ReadFile(files_, path, kFileBytesMax);
  HandoffQueues queues;
  if (!text) {
    if (text.error().code == ErrorCode::kNotFound) return queues;
    return tl::unexpected(text.error());
  }
  boost::system::error_code error;
  const json::value lines = json::parse(*text, error);
  if (!lines.is_array()) return Fail(ErrorCode::kCorrupt, path + " is not a JSON array");
  for (const json::value& line : lines.as_array()) {
    const json::object* entry = line.if_object();
    if (entry == nullptr) return Fail(ErrorCode::kCorrupt, path + " has a malformed entry");
    const HandoffKey key{NodeId(http::JsonNumber(*entry, "node")),
                         ShardId(http::JsonNumber(*entry, "shard"))};
    queues[key].push_back(http::JsonText(*entry, "line"));
  }
  return queues;
}

Status DataNodeDisk::SaveHandoff(const HandoffQueues& queues) {
  json::array entries;
  for (const auto& [key, lines] : queues) {
    for (const std::string& line : lines) {
      entries.push_back(
          json::object{{"node", key.node.value()}, {"shard", key.shard.value()}, {"line", line}});
    }
  }
  return ReplaceFile(files_, meta_, kHandoffFile, json::serialize(entries));
}

std::vector<ShardId> DataNodeDisk::Shards() {
  std::vector<ShardId> shards;
  const auto entries = files_.List(data_);
  if (!entries) return shards;
  for (const DirectoryEntry& entry : *entries) {
    if (const auto id = ParseUnsigned(entry.name)) shards.emplace_back(*id);
  }
  std::sort(shards.begin(), shards.end());
  return shards;
}

std::string DataNodeDisk::PathOf(ShardId shard) const {
  return JoinPath(data_, std::to_string(shard.value()));
}

bool DataNodeDisk::Holds(ShardId shard) {
  const auto status = files_.Stat(PathOf(shard));
  return status && status->kind == FileKind::kFile;
}

std::uint64_t DataNodeDisk::Size(ShardId shard) {
  const auto status = files_.Stat(PathOf(shard));
  return status ? status->size : 0;
}

WallTime DataNodeDisk::LastModified(ShardId shard) const {
  const auto known = modified_.find(shard);
  return known == modified_.end() ? opened_at_ : known->second;
}

std::optional<std::string> DataNodeDisk::Read(ShardId shard) {
  auto content = ReadFile(files_, PathOf(shard), kFileBytesMax);
  if (!content) return std::nullopt;
  return std::move(*content);
}

Status DataNodeDisk::Hold(ShardId shard, std::string_view content) {
  modified_[shard] = clock_.WallNow();
  return ReplaceFile(files_, data_, std::to_string(shard.value()), content);
}

bool DataNodeDisk::Drop(ShardId shard) {
  modified_.erase(shard);
  return files_.RemoveFile(PathOf(shard)).has_value();
}

void DataNodeDisk::Wipe() {
  for (const ShardId shard : Shards()) {
    if (!Drop(shard)) log::Warn("shard not deleted", {{"shard", shard.value()}});
  }
}

}  // namespace almanac::testing
