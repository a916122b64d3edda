// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/protocol/debug_vars.h"

#include <map>
#include <set>
#include <string_view>

#include <boost/json.hpp>

#include "base/go/go_time.h"

namespace almanac::testing {
namespace {

/// Returns one line of the document, preceded by the comma that ends the previous line.
std::string StatisticLine(std::string_view name, const std::string& key,
                          const boost::json::object& tags, const boost::json::object& values) {
  const boost::json::object statistic{{"name", name}, {"tags", tags}, {"values", values}};
  const std::string unique = std::string(name) + (key.empty() ? "" : ":") + key;
  return ",\n" + boost::json::serialize(boost::json::string(unique)) + ": " +
         boost::json::serialize(statistic);
}

boost::json::object OneField(std::string_view key, const boost::json::value& value) {
  boost::json::object fields;
  fields[key] = value;
  return fields;
}

std::string ShardStatisticLines(const ShardStore& store) {
  std::string lines;
  std::map<std::string, std::set<std::string>> series;
  for (const auto& [id, shard] : store.shards()) {
    const ShardPlace& place = shard.place();
    const std::string key = std::to_string(id.value());
    const boost::json::object tags{{"database", place.database},
                                   {"id", key},
                                   {"indexType", shard.index().is_persistent() ? "tsi1" : "inmem"},
                                   {"retentionPolicy", place.policy}};
    const std::uint64_t in_flight = shard.writes_in_flight();
    lines += StatisticLine("shard", key, tags,
                           {{"writeReq", shard.writes() + shard.log_errors() + in_flight},
                            {"writeReqOk", shard.writes()},
                            {"fieldsCreate", shard.fields_created() + in_flight},
                            {"seriesCreate", shard.index().series().size()},
                            {"writeReqErr", shard.log_errors()},
                            {"writePointsOk", shard.points_written()}});
    lines += StatisticLine("tsm1_cache", key, tags,
                           {{"memBytes", shard.cache_bytes()}, {"writeOk", shard.cache_writes()}});
    lines += StatisticLine("tsm1_filestore", key, tags,
                           {{"diskBytes", shard.file_bytes()}, {"numFiles", shard.file_count()}});
    lines += StatisticLine("tsm1_wal", key, tags,
                           {{"writeOk", shard.log_writes()},
                            {"writeErr", shard.log_errors()},
                            {"oldSegmentsDiskBytes", shard.doubled_log_bytes()},
                            {"currentSegmentDiskBytes", shard.log_bytes()}});
    series[place.database].insert(shard.index().series().begin(), shard.index().series().end());
  }
  for (const auto& [database, names] : series) {
    lines += StatisticLine("database", database, OneField("database", database.c_str()),
                           OneField("numSeries", names.size()));
  }
  return lines;
}

}  // namespace

std::string DebugVarsOf(DataNode& node) {
  const boost::json::object system{{"currentTime", FormatGoTime(node.clock().WallNow())},
                                   {"started", FormatGoTime(node.started())}};
  std::string body = "{\n\"system\": " + boost::json::serialize(system);
  if (!node.has_left()) body += StatisticLine("httpd", "", {}, {});
  body += StatisticLine("cq", "", {}, OneField("queryOk", node.querier().runs()));
  body += StatisticLine("queryExecutor", "", {}, OneField("queriesFinished", node.queries()));
  body += StatisticLine("coordinator", "", {}, OneField("listShardsReq", node.listings()));
  body += StatisticLine("write", "", {}, OneField("pointReqHH", node.writer().points_not_queued()));
  body += StatisticLine("hh", "", {}, OneField("writeShardReq", node.writer().handoff_writes()));
  for (const auto& [key, lines] : node.writer().queues()) {
    const std::string target = std::to_string(key.node.value());
    const std::string shard = std::to_string(key.shard.value());
    const ShardWriter::Deliveries deliveries = node.writer().DeliveriesOf(key);
    body += StatisticLine("hh_processor", std::string(target).append("/").append(shard),
                          {{"node", target}, {"shardID", shard}},
                          {{"writeShardReq", deliveries.writes},
                           {"writeShardReqPoints", deliveries.points_written},
                           {"writeNodeReqPoints", deliveries.points_read},
                           {"writeNodeReq", deliveries.succeeded},
                           {"writeNodeReqFail", deliveries.failed},
                           {"writeDropped", deliveries.dropped},
                           {"bytesWritten", deliveries.bytes_written},
                           {"bytesRead", deliveries.bytes_read},
                           {"queueBytes", node.writer().DiskBytesOf(key)}});
  }
  return body + ShardStatisticLines(node.store()) + "\n}\n";
}

boost::json::array QueuePositionsOf(DataNode& node) {
  boost::json::array rows;
  for (const auto& [key, lines] : node.writer().queues()) {
    const std::string file =
        "/hh/" + std::to_string(key.node.value()) + "/" + std::to_string(key.shard.value()) + "/1:";
    // A real node reads 8 bytes ahead, unless the queue was empty when the node opened it.
    const bool is_unread = lines.empty() && node.writer().DeliveriesOf(key).succeeded == 0;
    const std::uint64_t head = lines.empty() ? node.writer().DiskBytesOf(key) - 8 : 0;
    rows.emplace_back(boost::json::array{key.node.value(), file + std::to_string(head),
                                         file + std::to_string(is_unread ? head : head + 8)});
  }
  boost::json::object one;
  one["name"] = "hh";
  one["columns"] = boost::json::array{"node", "head", "tail"};
  one["values"] = std::move(rows);
  boost::json::array series;
  series.emplace_back(std::move(one));
  return series;
}

}  // namespace almanac::testing
