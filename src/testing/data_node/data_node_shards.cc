// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The shards of a data node: made by writes, listed, copied, removed.
#include <boost/json.hpp>

#include <utility>

#include "base/go/go_time.h"
#include "testing/data_node/data_node.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;
namespace json = boost::json;

constexpr std::string_view kPoints = "points";

}  // namespace

/// A write on its way: one time after the other.
struct DataNode::Writing {
  std::string database;
  std::string policy;
  std::vector<model::UnixNanos> times;  ///< The last one is the next.
  Done done;
  int owners_waited_for = 0;
};

void DataNode::List(const Answered& done) {
  if (script_.list_error) {
    return done({dn::EncodeAnswer(dn::ListShardsAnswer{"null", script_.list_error}), {}});
  }
  json::object shards;
  for (const ShardId shard : disk_.Shards()) {
    shards[std::to_string(shard.value())] =
        json::object{{"id", view_.own_id().value()},
                     {"tcpAddr", settings_.tcp_address},
                     {"state", "hot"},
                     {"last-modified", FormatGoTime(disk_.LastModified(shard))},
                     {"size", disk_.Size(shard)},
                     {"err", ""}};
  }
  for (const auto& [shard, text] : script_.listed) {
    shards[std::to_string(shard.value())] = json::parse(text);
  }
  done({dn::EncodeAnswer(dn::ListShardsAnswer{json::serialize(shards), std::nullopt}), {}});
}

void DataNode::Remove(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeRemoveShardRequest(message);
  if (!request) return done({});
  std::optional<std::string> error = script_.remove_error;
  if (!error && !disk_.Drop(request->shard) && !script_.is_obliging) error = "shard not found";
  done(PlainDataNodeAnswer(dn::RecordType::kRemoveShard, error));
}

void DataNode::Copy(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeCopyShardRequest(message);
  if (!request) return done({});
  const auto answer = [done](const std::optional<std::string>& error) {
    done(PlainDataNodeAnswer(dn::RecordType::kCopyShard, error));
  };
  if (script_.copy_error) return answer(script_.copy_error);
  const ShardId shard = request->shard;
  const auto restore = [this, shard, answer](std::string_view content) {
    const Status held = disk_.Hold(shard, content);
    answer(held ? std::nullopt : std::optional(held.error().message));
  };
  if (script_.is_obliging) return restore(kPoints);
  // Made before anything has come, and kept if nothing does.
  if (!disk_.Holds(shard)) {
    if (const Status made = disk_.Hold(shard, ""); !made) return answer(made.error().message);
  }
  effects_.Dial(request->host,
                dn::kHeaderByte + dn::EncodeRequest(dn::BackupShardRequest{shard, request->since}),
                [answer, restore](const Result<std::string>& stream) {
                  if (!stream) return answer(stream.error().message);
                  // Nothing at all counts as a copy, of nothing.
                  if (stream->empty()) return answer(std::nullopt);
                  restore(*stream);
                });
}

void DataNode::Backup(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeBackupShardRequest(message);
  if (!request) return done({});
  // The connection's end is all that the other side hears of a shard that isn't there.
  done({disk_.Read(request->shard).value_or(""), {}});
}

void DataNode::PurgeHandoff(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeRemoveHintedHandoffRequest(message);
  if (!request) return done({});
  if (!script_.handoff_error) purged_.push_back(request->node);
  done(PlainDataNodeAnswer(dn::RecordType::kRemoveHintedHandoff, script_.handoff_error));
}

void DataNode::TakePoints(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeWriteShardRequest(message);
  if (!request) return done({});
  const Status held = disk_.Hold(request->shard, kPoints);
  if (!held) journal_.push_back("write: " + held.error().message);
  done({});
}

void DataNode::Write(const std::string& database, const std::string& policy,
                     std::vector<model::UnixNanos> times, Done done) {
  const std::string resolved = view_.ResolvePolicy(database, policy);
  if (resolved.empty()) {
    return done(Fail(ErrorCode::kNotFound, "no retention policy \"" + policy + "\" of \"" +
                                               database + "\" is known here"));
  }
  WriteNext(
      std::make_shared<Writing>(Writing{database, resolved, std::move(times), std::move(done)}));
}

void DataNode::WriteNext(const std::shared_ptr<Writing>& writing) {
  if (writing->times.empty()) {
    if (writing->owners_waited_for == 0) writing->done({});
    return;
  }
  const model::UnixNanos time = writing->times.back();
  const model::ShardGroup* group = view_.FindGroup(writing->database, writing->policy, time);
  if (group != nullptr) {
    writing->times.pop_back();
    Distribute(writing, *group);
    return WriteNext(writing);
  }
  sender_.Execute(model::CreateShardGroup{writing->database, writing->policy, time},
                  [this, writing, time](const Status& created) {
                    if (!created) return writing->done(tl::unexpected(created.error()));
                    if (view_.FindGroup(writing->database, writing->policy, time) == nullptr) {
                      return writing->done(Fail(ErrorCode::kUnavailable, "no shard group for it"));
                    }
                    WriteNext(writing);
                  });
}

void DataNode::Distribute(const std::shared_ptr<Writing>& writing, const model::ShardGroup& group) {
  for (const model::Shard& shard : group.shards) {
    for (const model::ShardOwner& owner : shard.owners) {
      if (owner.node_id == view_.own_id()) {
        if (const Status held = disk_.Hold(shard.id, kPoints); !held) {
          journal_.push_back("write: " + held.error().message);
        }
        continue;
      }
      // Whether it arrives is not the writer's concern: real ones keep it for later.
      ++writing->owners_waited_for;
      effects_.Dial(view_.TcpAddressOf(owner.node_id),
                    dn::kHeaderByte + dn::EncodeRequest(dn::WriteShardRequest{shard.id}),
                    [this, writing](const Result<std::string>&) {
                      --writing->owners_waited_for;
                      if (writing->times.empty()) WriteNext(writing);
                    });
    }
  }
}

}  // namespace almanac::testing
