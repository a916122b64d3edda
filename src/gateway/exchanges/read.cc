// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Another node's read: its reply is right, or the asker learns that it has failed.
#include <utility>

#include "gateway/exchanges/exchange.h"

namespace almanac::gateway {
namespace {

constexpr std::size_t kNodeErrorBytesMax = 1000;
constexpr std::chrono::milliseconds kShortReopening{250};

class ReadExchange final : public Exchange {
 public:
  ReadExchange(Line& line, ReadKind kind) : Exchange(line), request_{.kind = kind}, points_(kind) {}

  [[nodiscard]] Awaits awaits() const override {
    return awaits_ == Awaits::kReply && request_.kind <= ReadKind::kCreateIterator ? Awaits::kPoints
                                                                                   : awaits_;
  }
  [[nodiscard]] bool is_unsent() const override { return awaits_ <= Awaits::kVerdict; }
  [[nodiscard]] bool must_deliver() const override {
    return awaits_ >= Awaits::kPoints && points_.is_flux() && !line_.holds_back;
  }

  void FromAsker(std::string_view* bytes) override {
    if (!line_.TakeRecord(bytes, nullptr)) return;
    ++line_.shared.reads;
    auto request = ParseReadRequest(request_.kind, line_.framer.message());
    if (!request) return line_.Refuse({Refusal::kMalformed});
    // The node's encoder panics on unsigned points, which ends its process.
    if (request->implied == ValueType::kUnsigned) return line_.Refuse({Refusal::kUnsigned});
    request_ = std::move(*request);
    request_.received_at = line_.shared.clock.Now();
    awaits_ = Awaits::kVerdict;
    Resume();
  }

  void Resume() override {
    if (awaits_ != Awaits::kVerdict) return;
    ReadGate& gate = line_.shared.gate;
    const Admission admission = gate.Admit(request_, line_.shared.clock.Now());
    if (admission == Admission::kHold) return;
    // The asker ignores a failed MapType, and may then return nothing. So a node that is behind is
    // asked for the type, and only a reply without one is refused.
    if (admission == Admission::kAbsent ||
        (admission == Admission::kBehind && request_.kind != ReadKind::kMapType)) {
      return line_.Refuse({Refusal::kBehind});
    }
    if (request_.kind <= ReadKind::kCreateIterator && !PassReopening()) return;
    was_behind_ = admission == Admission::kBehind;
    if (request_.kind < ReadKind::kCreateIterator) start_ = gate.start();
    request_.shards = std::vector<ShardId>();
    line_.ToNode().Append(line_.framer.record());
    // The charge stays until the reply, because a frozen node leaves the request in the queue.
    line_.framer.Restart();
    awaits_ = Awaits::kReply;
  }

  void FromNode(std::string_view* bytes) override {
    if (awaits_ == Awaits::kPoints && !lacks_points_) return TakePoints(std::exchange(*bytes, {}));
    if (awaits_ == Awaits::kProof) return TakeProof(bytes);
    if (awaits_ != Awaits::kReply) return line_.Refuse({Refusal::kMalformed});
    const bool is_inspected = request_.kind != ReadKind::kFieldDimensions;
    if (!line_.TakeRecord(bytes, is_inspected ? nullptr : &line_.to_asker)) return;
    awaits_ = Awaits::kNothing;
    if (is_inspected) JudgeReply();
  }

  void NodeEnded(Ending how) override {
    if (awaits_ != Awaits::kPoints || how == Ending::kReset) return Exchange::NodeEnded(how);
    // A Flux reply without series is a head alone, and so is one whose node ends before the first
    // record. A node that stops closes its listener first, so it answers on no new connection.
    if (points_.is_flux() && points_.is_empty()) {
      awaits_ = Awaits::kProof;
      return line_.to_node.Append(kHarmlessQuestion);
    }
    if (!lacks_points_ && !points_.is_whole()) return line_.Refuse({Refusal::kCut});
    if (std::exchange(line_.holds_back, false)) ++line_.shared.signs_of_life;
    line_.ending = how;
  }

  // The asker can neither kill nor limit a query while it waits for the head of a reply. So a slow
  // stream with points is released, if the asker would notice a later cut.
  void Tick() override {
    if (request_.notices_cut && points_.has_points()) line_.holds_back = false;
  }

 private:
  /// While a delete reopens a shard, a read waits, or is left to another owner. An asker tries each
  /// owner once, so a reopening that has just begun refuses nothing: the last one may have ended.
  bool PassReopening() {
    SharedState& shared = line_.shared;
    const Traffic::Scope scope{Traffic::Kind::kRead, {}, request_.shards};
    pass_ = shared.traffic.Pass(scope);
    if (pass_) return true;
    const std::optional<Instant> since = shared.traffic.BarredSince(scope);
    const ReadVerdict* verdict = shared.gate.VerdictAt(shared.clock.Now());
    if (since && request_.is_for_points && request_.received_at >= *since + kShortReopening &&
        verdict != nullptr && !verdict->IsChanging(request_.shards) &&
        verdict->Covers(request_.shards)) {
      line_.Refuse({Refusal::kBehind});
    }
    return false;
  }

  void JudgeReply() {
    const auto reply = ParseReadReply(request_.kind, line_.framer.message());
    if (!reply) return line_.Refuse({Refusal::kMalformed});
    if (request_.kind == ReadKind::kMapType) {
      if (was_behind_ && !reply->has_type) return line_.Refuse({Refusal::kBehind});
      return line_.to_asker.Append(line_.framer.record());
    }
    // The asker would take an error for an empty result.
    if (reply->error) {
      return line_.Refuse({Refusal::kNodeError, {}, reply->error->substr(0, kNodeErrorBytesMax)});
    }
    awaits_ = Awaits::kPoints;
    line_.holds_back = true;
    lacks_points_ = !points_.is_flux() && !reply->has_type;
    if (lacks_points_) {
      line_.to_asker.Append(EmptyIteratorReply(request_.implied));
      ++line_.shared.mended;
    } else {
      line_.to_asker.Append(line_.framer.record());
    }
    line_.framer.Clear();
  }

  void TakePoints(std::string_view bytes) {
    points_.Add(bytes);
    line_.to_asker.Append(bytes);
    const std::size_t held = line_.to_asker.size();
    // The asker ignores the reset of a Flux stream until it has read a whole record.
    const bool may_release = !points_.is_flux() || points_.has_points();
    if (may_release && held >= kHeldBytesMax) line_.holds_back = false;
    // A connection may use one piece in any case, so a small reply is always held back.
    if (line_.holds_back && line_.shared.queues.is_spent() && held >= ByteQueue::kPieceBytes / 2) {
      line_.holds_back = false;
      ++line_.shared.released_early;
    }
  }

  void TakeProof(std::string_view* bytes) {
    if (!line_.TakeRecord(bytes, nullptr)) return;
    if (start_ != line_.shared.gate.start()) return line_.Refuse({Refusal::kCut});
    line_.holds_back = false;
    line_.ending = Ending::kClose;
  }

  Awaits awaits_ = Awaits::kRequest;
  ReadRequest request_;
  PointStream points_;
  Traffic::Ticket pass_;
  std::string start_;          ///< Of the node, when the request was sent.
  bool was_behind_ = false;    ///< At that time.
  bool lacks_points_ = false;  ///< Only the node's close may follow the reply.
};

}  // namespace

std::unique_ptr<Exchange> NewRead(Line& line, ReadKind kind) {
  return std::make_unique<ReadExchange>(line, kind);
}

}  // namespace almanac::gateway
