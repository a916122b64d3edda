// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The exchanges that last as long as their connection: writes, uploads, HTTP, and all others.
#include <format>
#include <utility>

#include "gateway/exchanges/exchange.h"
#include "gateway/upload_watch.h"
#include "gateway/write_check.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {
namespace {

class RelayExchange : public Exchange {
 public:
  using Exchange::Exchange;

  [[nodiscard]] Awaits awaits() const override { return Awaits::kBytes; }
  void FromAsker(std::string_view* bytes) override {
    line_.ToNode().Append(std::exchange(*bytes, {}));
  }
  void FromNode(std::string_view* bytes) override {
    line_.to_asker.Append(std::exchange(*bytes, {}));
  }
};

class WriteRelay final : public RelayExchange {
 public:
  explicit WriteRelay(Line& line) : RelayExchange(line) {
    check_.wants_points = [this, &shared = line.shared](ShardId shard) {
      received_at_ = shared.clock.Now();
      shared.deliveries.Expire(received_at_);
      is_logged_ = shared.gate.MayLackPoints(shard, received_at_);
      passed_ = shared.traffic.FilterOf(shard);
      return is_logged_ || passed_;
    };
    check_.on_point = [this](std::string_view series, std::int64_t time) {
      if (is_logged_)
        line_.shared.deliveries.Add(check_.shard(), DigestOf(series), time, received_at_);
      if (passed_ && (*passed_)(series, time)) passed_.reset();
    };
  }

  // The node sees the connection end within a damaged write. It answers any earlier ones first, so
  // the gateway's own reply waits for the node's close.
  void FromAsker(std::string_view* bytes) override {
    const std::string_view all = std::exchange(*bytes, {});
    const std::size_t passed = check_.Add(all);
    Traffic& traffic = line_.shared.traffic;
    // The name comes before the end of the write, and the sender queues a write that has failed.
    if (const std::string& database = check_.database(); !database.empty()) {
      pass_ = traffic.Pass({Traffic::Kind::kPeerWrite, {database}, {check_.shard()}});
      if (traffic.BarredSince({Traffic::Kind::kAnyWrite, {database}}))
        return line_.Refuse({Refusal::kBehind});
    } else if (!pass_) {
      pass_ = traffic.Pass({Traffic::Kind::kPeerWrite, {}, {check_.shard()}});
    }
    traffic.NotePeerWrite(check_.shard(), passed_);
    line_.ToNode().Append(all.substr(0, passed));
    if (check_.has_withheld()) line_.has_asker_ended = true;
  }

  void FromNode(std::string_view* bytes) override {
    pass_.reset();
    RelayExchange::FromNode(bytes);
  }

  void NodeEnded(Ending how) override {
    line_.ending = how;
    if (!check_.has_withheld() || how != Ending::kClose) return;
    line_.refusal = {Refusal::kDamagedWrite, check_.shard()};
    line_.shared.Count(Refusal::kDamagedWrite);
    line_.shared.damaged_shards.insert(check_.shard());
    line_.to_asker.Append(check_.Reply());
  }

 private:
  WriteCheck check_;
  Instant received_at_;  ///< These three are of the present write.
  bool is_logged_ = false;
  Traffic::PointFilter passed_;
  Traffic::Ticket pass_;  ///< Until the node has answered.
};

/// For any connection that may turn out to be an upload.
class UploadRelay final : public RelayExchange {
 public:
  /// `start` are the bytes that the node has already got.
  UploadRelay(Line& line, std::string_view start) : RelayExchange(line) { watch_.Add(start); }

  [[nodiscard]] Awaits awaits() const override {
    return watch_.is_unfinished() ? Awaits::kUpload : Awaits::kBytes;
  }
  void FromAsker(std::string_view* bytes) override {
    watch_.Add(*bytes);
    RelayExchange::FromAsker(bytes);
  }
  void Tick() override {
    const bool awaits_bytes = !line_.has_asker_ended && line_.to_node.empty();
    if (watch_.Tick(awaits_bytes, line_.shared.stall_probes))
      line_.Refuse({Refusal::kSilentUpload});
  }

 private:
  UploadWatch watch_;
};

/// Adds the gateway's headers to each response, and serves /metrics itself.
class HttpRelay final : public RelayExchange {
 public:
  using RelayExchange::RelayExchange;

  void FromAsker(std::string_view* bytes) override {
    if (!start_) return Pass(std::exchange(*bytes, {}));
    constexpr std::string_view kMetricsStart = "GET /metrics ";
    *start_ += std::exchange(*bytes, {});
    if (!start_->starts_with(kMetricsStart.substr(0, start_->size()))) {
      const std::string start = std::move(*start_);
      start_.reset();
      return Pass(start);
    }
    if (start_->size() > ByteQueue::kPieceBytes) return line_.Refuse({Refusal::kTooLarge});
    // A close before the end of the request would reset the response.
    if (!start_->contains("\n\r\n") && !start_->contains("\n\n")) return;
    const std::string body = line_.shared.Metrics();
    line_.to_asker.Append(std::format(
        "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: {}\r\nContent-Length: {}\r\n\r\n{}",
        kMetricsContentType, body.size(), body));
    line_.ending = Ending::kClose;
  }

  void FromNode(std::string_view* bytes) override {
    const std::size_t line_end = awaits_status_line_ ? bytes->find('\n') : std::string_view::npos;
    if (line_end == std::string_view::npos) return RelayExchange::FromNode(bytes);
    awaits_status_line_ = false;
    const SharedState& shared = line_.shared;
    line_.to_asker.Append(TakeFront(bytes, line_end + 1));
    line_.to_asker.Append(std::format("{}: {}\r\n", wire::kGatewayHeader, shared.gate.start()));
    if (shared.client_port != wire::ClientPort::kBare) {
      line_.to_asker.Append(std::format("{}: {}\r\n", wire::kClientPortHeader,
                                        std::to_underlying(shared.client_port)));
    }
    if (shared.clock.Now() < shared.disks_known_until) line_.to_asker.Append(shared.disk_headers);
  }

 private:
  void Pass(std::string_view bytes) {
    line_.to_node.Append(bytes);
    awaits_status_line_ = true;
    // The leader writes its request in one piece, and repeats it.
    const std::string name = std::format("\r\n{}: ", wire::kLeaderHintHeader);
    const std::size_t at = bytes.find(name);
    if (at == std::string_view::npos) return;
    bytes.remove_prefix(at + name.size());
    line_.shared.leader_hint = bytes.substr(0, bytes.find('\r'));
  }

  std::optional<std::string> start_ = "";  ///< The first bytes, while they may ask for /metrics.
  bool awaits_status_line_ = false;
};

}  // namespace

std::unique_ptr<Exchange> NewRelay(Line& line, std::uint8_t request_type) {
  if (request_type == kWriteRequestType) return std::make_unique<WriteRelay>(line);
  if (request_type == std::to_underlying(wire::data_node::RecordType::kBackupShard))
    return NewBackup(line);
  return std::make_unique<UploadRelay>(line, std::string_view(&wire::data_node::kHeaderByte, 1));
}

std::unique_ptr<Exchange> NewForeignRelay(Line& line, char first_byte) {
  if (first_byte == 'G') return std::make_unique<HttpRelay>(line);
  return std::make_unique<UploadRelay>(line, "");
}

}  // namespace almanac::gateway
