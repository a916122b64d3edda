// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/disk.h"

#include <boost/json.hpp>

#include <sstream>

#include "base/numbers.h"
#include "base/text/hex.h"
#include "http/json.h"
#include "testing/data_node/protocol/node_codec.h"
#include "testing/data_node/storage/plain_files.h"

namespace almanac::testing {
namespace {

namespace json = boost::json;

constexpr std::string_view kClientFile = "client.json";
constexpr std::string_view kHandoffFile = "handoff";
constexpr std::string_view kEmptyQueue = "-";
constexpr std::uint64_t kFileBytesMax = 64 * 1024 * 1024;

/// Each entry starts with a line break, which ends an entry that a kill has torn.
std::string HandoffEntries(const HandoffKey& key, const std::vector<std::string>& lines) {
  const std::string start =
      "\n" + std::to_string(key.node.value()) + " " + std::to_string(key.shard.value()) + " ";
  if (lines.empty()) return start + std::string(kEmptyQueue);
  std::string entries;
  for (const std::string& line : lines) entries.append(start).append(line);
  return entries;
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
    return std::unexpected(text.error());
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

Result<HandoffQueues> DataNodeDisk::LoadHandoff(DeliveredBytes* delivered) {
  const std::string path = JoinPath(meta_, kHandoffFile);
  const auto text = ReadFile(files_, path, kFileBytesMax);
  HandoffQueues queues;
  if (!text) {
    if (text.error().code == ErrorCode::kNotFound) return queues;
    return std::unexpected(text.error());
  }
  std::istringstream entries(*text);
  for (std::string entry; std::getline(entries, entry);) {
    std::uint64_t node = 0;
    std::uint64_t shard = 0;
    std::string line;
    std::istringstream(entry) >> node >> shard >> line;
    if (line == kEmptyQueue) queues.try_emplace({NodeId(node), ShardId(shard)});
    if (line.starts_with('+')) {
      (*delivered)[{NodeId(node), ShardId(shard)}] = ParseUnsigned(line.substr(1)).value_or(0);
    }
    if (HexDecode(line).and_then(wire::data_node::DecodePoint)) {
      queues[{NodeId(node), ShardId(shard)}].push_back(line);
    }
  }
  return queues;
}

Status DataNodeDisk::SaveHandoff(const HandoffQueues& queues, const DeliveredBytes& delivered) {
  std::string entries;
  for (const auto& [key, lines] : queues) entries += HandoffEntries(key, lines);
  for (const auto& [key, bytes] : delivered) {
    entries += HandoffEntries(key, {std::string("+").append(std::to_string(bytes))});
  }
  return ReplaceFile(files_, meta_, kHandoffFile, entries);
}

Status DataNodeDisk::AppendHandoff(const HandoffKey& key, std::vector<std::string> lines,
                                   std::uint64_t delivered) {
  lines.push_back(std::string("+").append(std::to_string(delivered)));
  return AppendToFile(files_, JoinPath(meta_, kHandoffFile), HandoffEntries(key, lines));
}

}  // namespace almanac::testing
