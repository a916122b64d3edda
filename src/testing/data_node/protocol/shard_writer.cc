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
constexpr std::uint64_t kFooterBytes = 8;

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

std::uint64_t QueuedBytes(const std::vector<std::string>& lines) {
  std::uint64_t bytes = 0;
  for (const std::string& line : lines) bytes += line.size();
  return bytes;
}

/// As many lines as it takes to reach `bytes`; all of them if that is 0.
std::vector<std::string> FirstLines(const std::vector<std::string>& lines, std::uint64_t bytes) {
  auto end = lines.begin();
  for (std::uint64_t taken = 0; end != lines.end() && (bytes == 0 || taken < bytes); ++end) {
    taken += end->size();
  }
  return {lines.begin(), end};
}

void WarnUnlessSaved(const Status& saved) {
  if (!saved) log::Warn("hinted handoff queue not saved", {{"error", saved.error().message}});
}

}  // namespace

Status ShardWriter::Start() {
  auto queues = disk_.LoadHandoff(&delivered_);
  if (!queues) return std::unexpected(queues.error());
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

std::uint64_t ShardWriter::DiskBytesOf(const HandoffKey& key) const {
  return kFooterBytes + QueuedBytes(queues_.at(key)) +
         (delivered_.contains(key) ? delivered_.at(key) : 0);
}

Status ShardWriter::Enqueue(const HandoffKey& key, const std::vector<std::string>& lines) {
  ++handoff_writes_;
  std::uint64_t used = 0;
  for (const auto& queue : queues_) used += DiskBytesOf(queue.first);
  if (!queues_.contains(key) && used + kFooterBytes > settings_.handoff_volume_bytes) {
    return Fail(ErrorCode::kUnavailable, "no space left on device");
  }
  // As on a real node, a write that is dropped or lost counts as written.
  Deliveries& deliveries = deliveries_[key];
  ++deliveries.writes;
  deliveries.points_written += lines.size();
  deliveries.bytes_written += QueuedBytes(lines);
  std::vector<std::string>& queue = queues_[key];
  if (QueuedBytes(queue) + QueuedBytes(lines) > settings_.handoff_bytes_max) {
    ++deliveries.dropped;
    return Fail(ErrorCode::kUnavailable, "queue is full");
  }
  if (used + QueuedBytes(lines) > settings_.handoff_volume_bytes) {
    return Fail(ErrorCode::kUnavailable, "no space left on device");
  }
  std::ranges::copy(lines, std::back_inserter(queue));
  delivered_[key] +=
      kFooterBytes;  // The length before each write takes as much, and holds no point.
  return disk_.AppendHandoff(key, lines, delivered_[key]);
}

void ShardWriter::Dequeue(const HandoffKey& key, const std::vector<std::string>& lines) {
  // The queue may have grown or been purged while `lines` were being sent.
  std::vector<std::string>& queue = queues_[key];
  queue.erase(queue.begin(), std::ranges::mismatch(queue, lines).in1);
  if (settings_.handoff_purge_interval) {
    delivered_[key] += QueuedBytes(lines);
  } else if (queue.empty()) {
    queues_.erase(key);
    delivered_.erase(key);
  }
  WarnUnlessSaved(disk_.SaveHandoff(queues_, delivered_));
}

void ShardWriter::Retry() {
  effects_.RunAfter(settings_.handoff_interval, [this] { Retry(); });
  // A copy, because sending may end at once and remove the queue.
  for (const auto& queue : HandoffQueues(queues_)) {
    const HandoffKey key = queue.first;
    if (queue.second.empty() || !retrying_.insert(key).second) continue;
    const auto lines = FirstLines(queue.second, settings_.handoff_bytes_per_attempt);
    Send(key, lines, [this, key, lines](const Status& sent) { EndAttempt(key, lines, sent); });
  }
}

void ShardWriter::EndAttempt(const HandoffKey& key, const std::vector<std::string>& lines,
                             const Status& sent) {
  retrying_.erase(key);
  Deliveries& deliveries = deliveries_[key];
  deliveries.is_delivering = !NeedsHandoff(sent);
  if (deliveries.is_delivering) {
    ++deliveries.succeeded;
    deliveries.points_read += lines.size();
    deliveries.bytes_read += QueuedBytes(lines);
    return Dequeue(key, lines);
  }
  ++deliveries.failed;
  if (deliveries.is_closing) {
    WarnUnlessSaved(Remove([&](const HandoffKey& each) { return each == key; }));
  }
}

// A real node knows that a queue is empty only after it has read the queue to its end in this run.
bool ShardWriter::IsDelivered(const HandoffKey& key) const {
  return queues_.contains(key) && queues_.at(key).empty() && DeliveriesOf(key).succeeded > 0;
}

void ShardWriter::SchedulePurge(Duration interval) {
  effects_.RunAfter(interval, [this, interval] {
    SchedulePurge(interval);
    for (auto& [key, deliveries] : deliveries_) {
      deliveries.is_closing = settings_.handoff_bytes_per_attempt > 0 && deliveries.is_delivering;
    }
    WarnUnlessSaved(Remove([this](const HandoffKey& key) { return IsDelivered(key); }));
  });
}

void ShardWriter::WhenNoPurgeWaits(const std::function<void()>& task) const {
  const auto waits = [this](const auto& each) {
    return each.second.is_closing && !IsDelivered(each.first);
  };
  if (std::ranges::none_of(deliveries_, waits)) return task();
  effects_.RunAfter(std::chrono::milliseconds(50), [this, task] { WhenNoPurgeWaits(task); });
}

Status ShardWriter::Remove(const std::function<bool(const HandoffKey&)>& matches) {
  std::set<HandoffKey> keys;
  for (const auto& [key, lines] : queues_) {
    if (matches(key)) keys.insert(key);
  }
  std::erase_if(deliveries_, [&](const auto& each) { return matches(each.first); });
  for (const HandoffKey& key : keys) {
    queues_.erase(key);
    delivered_.erase(key);
  }
  return keys.empty() ? Status() : disk_.SaveHandoff(queues_, delivered_);
}

Status ShardWriter::Purge(NodeId node) {
  return Remove([node](const HandoffKey& key) { return key.node == node; });
}

Status ShardWriter::PurgeAll() {
  return Remove([](const HandoffKey& /*key*/) { return true; });
}

}  // namespace almanac::testing
