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

std::optional<std::string> ErrorOf(const Status& status) {
  return status ? std::nullopt : std::optional(status.error().message);
}

}  // namespace

void DataNode::List(const Answered& done) {
  if (script_.list_error) {
    return done({dn::EncodeAnswer(dn::ListShardsAnswer{"null", script_.list_error}), {}});
  }
  json::object shards;
  for (const auto& [id, shard] : store_.shards()) {
    shards[std::to_string(id.value())] =
        json::object{{"id", view_.own_id().value()},
                     {"tcpAddr", settings_.tcp_address},
                     {"state", shard.is_cold() ? "cold" : "hot"},
                     {"last-modified", FormatGoTime(shard.LastModified())},
                     {"size", shard.Size()},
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
  const auto answer = [done](const std::optional<std::string>& error) {
    done(PlainDataNodeAnswer(dn::RecordType::kRemoveShard, error));
  };
  if (script_.remove_error) return answer(script_.remove_error);
  store_.Remove(request->shard, [this, answer](const Status& removed) {
    answer(script_.is_obliging ? std::nullopt : ErrorOf(removed));
  });
}

void DataNode::Copy(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeCopyShardRequest(message);
  if (!request) return done({});
  const auto answer = [done](const std::optional<std::string>& error) {
    done(PlainDataNodeAnswer(dn::RecordType::kCopyShard, error));
  };
  // A real node connects first, and then fails to create a directory with such a name.
  if (request->database.find('\0') != std::string::npos) {
    return effects_.Dial(
        request->host,
        dn::kHeaderByte + dn::EncodeRequest(dn::BackupShardRequest{request->shard, {}}),
        [answer, database = request->database](const Result<std::string>& heard) {
          answer(heard ? "mkdir " + database + ": invalid argument"
                       : "dial tcp: " + heard.error().message);
        });
  }
  if (script_.copy_error) return answer(script_.copy_error);
  const ShardPlace place{request->shard, request->database, request->policy};
  const Done report = [answer](const Status& status) { answer(ErrorOf(status)); };
  if (script_.is_obliging) return store_.Write(place, {{"m", "v=1", 0}}, report);
  const Done fetch = [this, copy = *request, report](const Status& locked) {
    if (!locked) return report(locked);
    effects_.Dial(
        copy.host,
        dn::kHeaderByte + dn::EncodeRequest(dn::BackupShardRequest{copy.shard, copy.since}),
        [this, shard = copy.shard, report](const Result<std::string>& tar) {
          // An empty response counts as a copy, of nothing.
          const Status restored = store_.EndUpload(shard, tar.value_or(""));
          report(tar ? restored : std::unexpected(tar.error()));
        });
  };
  // The shard is created before anything has arrived, and kept if nothing does.
  store_.Create(place, [this, place, fetch](const Status& created) {
    if (!created) return fetch(created);
    store_.BeginUpload(place.id, fetch);
  });
}

void DataNode::Backup(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeBackupShardRequest(message);
  if (!request) return done({});
  store_.WithShard(request->shard, [this, since = request->since, done](StoredShard* shard) {
    if (shard == nullptr) return done({});
    const Duration delay = shard->FlushTime();
    // An error shows only as an empty response.
    const std::string tar = shard->Backup(since.value_or(-1)).value_or("");
    if (delay == Duration::zero()) return done({tar, {}});
    effects_.RunAfter(delay, [done, tar] { done({tar, {}}); });
  });
}

void DataNode::PurgeHandoff(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeRemoveHintedHandoffRequest(message);
  if (!request) return done({});
  std::optional<std::string> error = script_.handoff_error;
  if (!error) {
    purged_.push_back(request->node);
    if (const Status purged = writer_.Purge(request->node); !purged) error = purged.error().message;
  }
  done(PlainDataNodeAnswer(dn::RecordType::kRemoveHintedHandoff, error));
}

}  // namespace almanac::testing
