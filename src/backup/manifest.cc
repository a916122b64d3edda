// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes the JSON of manifests.
//
// Layer: backup.
#include "backup/manifest.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>

#include "backup/field_types.h"
#include "base/go/go_time.h"
#include "base/sha256.h"
#include "base/text/lists.h"

namespace almanac::backup {
namespace {

namespace json = boost::json;

constexpr std::size_t kDataNodesNamedMax = 10;

/// Begins the JSON object with a checksum of `rest`, the text that follows the checksum's comma.
std::string WithChecksum(std::string_view rest) {
  return R"({"checksum":")" + Sha256::Of(rest) + "\"," + std::string(rest);
}

json::object EntryJson(const ArchiveEntry& entry) {
  json::array copies;
  for (const auto& [node, stamp] : entry.copies) {
    copies.push_back(json::object{{"node", node.value()},
                                  {"size", stamp.bytes},
                                  {"lastModified", stamp.modified.unix_nanos}});
  }
  json::object object{
      {"database", entry.database},     {"policy", entry.policy},
      {"shardID", entry.shard.value()}, {"fileName", entry.file_name},
      {"size", entry.tar_bytes},        {"lastModified", entry.copied_at.unix_nanos},
      {"sha256", entry.sha256},         {"fileBytes", entry.file_bytes},
      {"tsmBytes", entry.tsm_bytes},    {"copies", std::move(copies)}};
  if (entry.proof != Proof::kUnrecorded) {
    object["proof"] = kProofNames.at(static_cast<std::size_t>(entry.proof));
  }
  if (entry.is_uncompared) object["uncompared"] = true;
  if (entry.type) object["type"] = NameOfType(*entry.type);
  json::array set_aside;
  for (const ArchiveEntry& part : entry.set_aside) set_aside.push_back(EntryJson(part));
  if (!set_aside.empty()) object["setAside"] = std::move(set_aside);
  return object;
}

}  // namespace

std::vector<const ArchiveEntry*> PartsOf(const ArchiveEntry& entry) {
  std::vector<const ArchiveEntry*> parts{&entry};
  for (const ArchiveEntry& part : entry.set_aside) parts.push_back(&part);
  return parts;
}

std::uint64_t TarBytesOf(const ShardArchives& archives) {
  std::uint64_t bytes = 0;
  for (const ArchiveEntry& entry : archives) bytes += entry.tar_bytes;
  return bytes;
}

std::string NameShardIds(const std::vector<ShardId>& shards) {
  constexpr std::size_t kNamedMax = 50;
  return NameList("shard", shards, kNamedMax);
}

std::vector<ShardId> UncomparedShards(const Manifest& manifest) {
  std::vector<ShardId> shards;
  for (const ArchiveEntry& entry : manifest.files) {
    if (entry.is_uncompared) shards.push_back(entry.shard);
  }
  return shards;
}

const ArchiveEntry* FindArchive(const Manifest& manifest, ShardId shard) {
  const auto found = std::ranges::lower_bound(manifest.files, shard, {}, &ArchiveEntry::shard);
  return found == manifest.files.end() || found->shard != shard ? nullptr : &*found;
}

bool WasLost(const Manifest& manifest, ShardId shard) {
  const auto found = manifest.doubts.find(shard);
  return found != manifest.doubts.end() && std::ranges::contains(found->second, kLostShardDoubt);
}

std::string DescribeUnseenQueues(const Manifest& manifest) {
  return "could not read the handoff queues of " +
         NameList("data node", manifest.unseen_queues, kDataNodesNamedMax) +
         ", so it may lack writes that were queued there";
}

std::vector<std::string> DescribeCaveats(const Manifest& manifest) {
  std::vector<std::string> caveats;
  if (manifest.may_miss_loss) caveats.emplace_back(kMayMissLossText);
  if (!manifest.unseen_queues.empty()) caveats.push_back(DescribeUnseenQueues(manifest));
  if (!manifest.unconfirmed_nodes.empty()) {
    caveats.push_back("could not confirm that it read all files from " +
                      NameList("data node", manifest.unconfirmed_nodes, kDataNodesNamedMax) +
                      ", so it may lack points");
  }
  if (const auto shards = UncomparedShards(manifest); !shards.empty()) {
    caveats.push_back(DescribeUncompared(shards));
  }
  return caveats;
}

std::string DescribeUncompared(const std::vector<ShardId>& shards) {
  return "has one uncompared replica of " + NameShardIds(shards) +
         " (-skip-compare), so it lacks any points that only another replica had";
}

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
  // The id is written as a string, because many JSON parsers keep only 53 bits of a number.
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
  root["unconfirmedNodes"] =
      json::array(manifest.unconfirmed_nodes.begin(), manifest.unconfirmed_nodes.end());
  if (manifest.may_miss_loss) root["mayMissLoss"] = true;
  json::array earlier;
  for (const auto& [name, shards] : manifest.earlier_points) {
    json::array ids;
    for (const ShardId shard : shards) ids.emplace_back(shard.value());
    earlier.push_back(json::object{{"fileName", name}, {"shardIDs", std::move(ids)}});
  }
  if (!earlier.empty()) root["earlierPoints"] = std::move(earlier);
  if (manifest.events_until != WallTime()) root["eventsUntil"] = manifest.events_until.unix_nanos;
  // The entries are serialized one by one, because a JSON tree takes several times as much memory
  // as its text.
  std::string rest = json::serialize(root).substr(1);
  rest.pop_back();
  rest += R"(,"files":[)";
  for (const ArchiveEntry& entry : manifest.files) {
    if (&entry != manifest.files.data()) rest += ',';
    rest += json::serialize(EntryJson(entry));
  }
  rest += "]}\n";
  return WithChecksum(rest);
}

}  // namespace almanac::backup
