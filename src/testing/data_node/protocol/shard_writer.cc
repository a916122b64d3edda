// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/protocol/shard_writer.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/log.h"
#include "base/text/hex.h"
#include "testing/data_node/protocol/peer_records.h"

namespace almanac::testing {
namespace {

constexpr std::chrono::seconds kWriteTimeout{10};

/// Collects the owners' results for one write and reports the outcome once.
struct WriteTally {
  std::size_t required = 0;
  std::size_t pending = 0;
  std::size_t written = 0;
  ShardWriter::Done done;

  void Finish(const Status& status) {
    if (done) std::exchange(done, {})(status);
  }
  void Add(const Status& result) {
    --pending;
    if (result) ++written;
    if (written >= required) return Finish({});
    if (pending > 0) return;
    Finish(Fail(ErrorCode::kUnavailable, written > 0 ? "partial write" : "write failed"));
  }
};

std::size_t RequiredWrites(Consistency consistency, std::size_t owners) {
  if (consistency == Consistency::kAll) return owners;
  return consistency == Consistency::kQuorum ? owners / 2 + 1 : 1;
}

/// Whether sending the points again could help.
bool NeedsHandoff(const Status& sent) { return !sent && sent.error().code != ErrorCode::kRejected; }

}  // namespace

Status ShardWriter::Start() {
  auto queues = disk_.LoadHandoff();
  if (!queues) return tl::unexpected(queues.error());
  queues_ = std::move(*queues);
  Retry();
  if (const auto interval = settings_.handoff_purge_interval) SchedulePurge(*interval);
  return {};
}

void ShardWriter::Write(const model::Shard& shard, const std::vector<Point>& points,
                        Consistency consistency, Done done) {
  const std::size_t owners = shard.owners.size();
  if (owners == 0) return done(Fail(ErrorCode::kUnavailable, "write failed"));
  const auto tally = std::make_shared<WriteTally>(
      WriteTally{RequiredWrites(consistency, owners), owners, 0, std::move(done)});
  effects_.RunAfter(kWriteTimeout,
                    [tally] { tally->Finish(Fail(ErrorCode::kTimeout, "timeout")); });
  const auto add = [tally](const Status& result) { tally->Add(result); };
  const model::ShardView place = view_.FindShard(shard.id);
  const ShardPlace here{shard.id, std::string(place.database->name),
                        std::string(place.policy->name)};
  std::vector<std::string> lines;
  lines.reserve(points.size());
  for (const Point& point : points) lines.push_back(HexEncode(EncodePoint(point)));
  for (const model::ShardOwner& owner : shard.owners) {
    if (owner.node_id == view_.own_id()) {
      store_.Write(here, points, add);
    } else {
      WriteRemote({owner.node_id, shard.id}, lines, consistency, add);
    }
  }
}

void ShardWriter::WriteRemote(const HandoffKey& key, const std::vector<std::string>& lines,
                              Consistency consistency, const Done& done) {
  if (queues_.contains(key) && !IsDelivered(key)) {
    const Status queued = Enqueue(key, lines);
    return done(queued ? Fail(ErrorCode::kUnavailable, "hinted handoff queue not empty") : queued);
  }
  Send(key, lines, [this, key, lines, consistency, done](const Status& sent) {
    if (NeedsHandoff(sent) && !settings_.has_handoff) points_not_queued_ += lines.size();
    if (!NeedsHandoff(sent) || !settings_.has_handoff) return done(sent);
    const Status queued = Enqueue(key, lines);
    done(consistency == Consistency::kAny ? queued : sent);
  });
}

void ShardWriter::Send(const HandoffKey& key, const std::vector<std::string>& lines,
                       const Done& done) {
  const std::string address = view_.TcpAddressOf(key.node);
  if (address.empty()) return done(Fail(ErrorCode::kNotFound, "node not found"));
  const model::ShardView place = view_.FindShard(key.shard);
  // A real node drops the points of a shard that was deleted, too.
  if (!place) return done({});
  wire::data_node::WriteShardRequest request{
      key.shard, {}, std::string(place.database->name), std::string(place.policy->name)};
  for (const std::string& line : lines) request.points.push_back(HexDecode(line).value_or(""));
  effects_.Dial(address, PeerCall(wire::data_node::EncodeRequest(request)),
                [done](const Result<std::string>& record) { done(OutcomeIn(record)); });
}

Status ShardWriter::Enqueue(const HandoffKey& key, const std::vector<std::string>& lines) {
  // As on a real node, the bytes of a dropped write count as written.
  deliveries_[key].bytes_written += QueuedBytes(lines);
  std::vector<std::string>& queue = queues_[key];
  if (QueuedBytes(queue) + QueuedBytes(lines) > settings_.handoff_bytes_max) {
    ++deliveries_[key].dropped;
    return Fail(ErrorCode::kUnavailable, "queue is full");
  }
  std::ranges::copy(lines, std::back_inserter(queue));
  return disk_.AppendHandoff(key, lines);
}

void ShardWriter::Dequeue(const HandoffKey& key, const std::vector<std::string>& lines) {
  // The queue may have grown or been purged while `lines` were being sent.
  std::vector<std::string>& queue = queues_[key];
  queue.erase(queue.begin(), std::ranges::mismatch(queue, lines).in1);
  if (queue.empty() && !settings_.handoff_purge_interval) queues_.erase(key);
  if (const Status saved = disk_.SaveHandoff(queues_); !saved) {
    log::Warn("hinted handoff queue not saved", {{"error", saved.error().message}});
  }
}

void ShardWriter::Retry() {
  effects_.RunAfter(settings_.handoff_interval, [this] { Retry(); });
  // A copy, because sending may end at once and remove the queue.
  for (const auto& queue : HandoffQueues(queues_)) {
    if (queue.second.empty() || !retrying_.insert(queue.first).second) continue;
    Send(queue.first, queue.second, [this, queue](const Status& sent) {
      retrying_.erase(queue.first);
      Deliveries& deliveries = deliveries_[queue.first];
      ++(NeedsHandoff(sent) ? deliveries.failed : deliveries.succeeded);
      if (NeedsHandoff(sent)) return;
      deliveries.bytes_read += QueuedBytes(queue.second);
      Dequeue(queue.first, queue.second);
    });
  }
}

// A real node knows that a queue is empty only after it has read the queue to its end in this run.
bool ShardWriter::IsDelivered(const HandoffKey& key) const {
  return queues_.at(key).empty() && DeliveriesOf(key).succeeded > 0;
}

void ShardWriter::SchedulePurge(Duration interval) {
  effects_.RunAfter(interval, [this, interval] {
    SchedulePurge(interval);
    std::erase_if(queues_, [this](const auto& queue) { return IsDelivered(queue.first); });
    std::erase_if(deliveries_, [this](const auto& each) { return !queues_.contains(each.first); });
    if (const Status saved = disk_.SaveHandoff(queues_); !saved) {
      log::Warn("hinted handoff queue not saved", {{"error", saved.error().message}});
    }
  });
}

Status ShardWriter::Purge(NodeId node) {
  const auto is_for_node = [node](const auto& queue) { return queue.first.node == node; };
  std::erase_if(deliveries_, is_for_node);
  return std::erase_if(queues_, is_for_node) == 0 ? Status() : disk_.SaveHandoff(queues_);
}

Status ShardWriter::PurgeAll() {
  deliveries_.clear();
  return std::exchange(queues_, {}).empty() ? Status() : disk_.SaveHandoff(queues_);
}

std::uint64_t QueuedBytes(const std::vector<std::string>& lines) {
  std::uint64_t bytes = 0;
  for (const std::string& line : lines) bytes += line.size();
  return bytes;
}

}  // namespace almanac::testing
