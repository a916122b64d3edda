// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The streams of a shard's files. If the request asks for excerpts, the node only flushes the
// shard, and the gateway streams them. If it cannot read the directory, the node streams all.
#include <memory>
#include <optional>
#include <utility>

#include "gateway/exchanges/exchange.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {
namespace {

/// A reopening would cut the stream, so each waits for the other.
class BackupExchange final : public Exchange {
 public:
  using Exchange::Exchange;

  [[nodiscard]] Awaits awaits() const override { return awaits_; }

  void FromAsker(std::string_view* bytes) override {
    if (awaits_ == Awaits::kBytes) return line_.ToNode().Append(std::exchange(*bytes, {}));
    if (!line_.TakeRecord(bytes, nullptr)) return;
    request_ = wire::data_node::DecodeBackupShardRequest(line_.framer.message())
                   .value_or(wire::data_node::BackupShardRequest());
    awaits_ = Awaits::kDelete;
    Resume();
  }

  void FromNode(std::string_view* bytes) override {
    const std::string_view all = std::exchange(*bytes, {});
    if (awaits_ == Awaits::kReply) {
      has_flushed_ = true;
    } else {
      line_.to_asker.Append(all);
    }
  }

  // A node that lacks the shard, or cannot flush it, closes the connection without a byte.
  void NodeEnded(Ending how) override {
    if (awaits_ != Awaits::kReply || how != Ending::kClose) return Exchange::NodeEnded(how);
    if (!has_flushed_) line_.ending = how;
    awaits_ = Awaits::kFiles;
    Resume();
  }

  void Resume() override {
    if (awaits_ == Awaits::kDelete && !pass_) Begin();
    if (awaits_ == Awaits::kDelete && *piece_) AskNode((*piece_)->has_value());
    if (awaits_ != Awaits::kFiles || !has_flushed_ || !line_.to_asker.empty()) return;
    if (const Piece piece = std::exchange(*piece_, std::nullopt)) Send(*piece);
  }

 private:
  using Piece = std::optional<Result<std::string>>;

  void Send(const Result<std::string>& piece) {
    if (!piece) return line_.Refuse({Refusal::kNodeError, {}, piece.error().message});
    line_.to_asker.Append(*piece);
    if (piece->empty()) {
      line_.ending = Ending::kClose;
    } else {
      ReadPiece();
    }
  }

  void Begin() {
    pass_ = line_.shared.traffic.Pass({Traffic::Kind::kBackup, {}, {request_.shard}});
    if (!pass_) return;
    if (!request_.excerpt || !line_.shared.open_excerpt) return AskNode(/*only_flushes=*/false);
    read_ = line_.shared.open_excerpt(request_);
    ReadPiece();
  }

  void AskNode(bool only_flushes) {
    awaits_ = only_flushes ? Awaits::kReply : Awaits::kBytes;
    if (!only_flushes) return line_.ToNode().Append(line_.framer.record());
    line_.ToNode().Append(EncodeRequest(
        wire::data_node::BackupShardRequest{request_.shard, wire::data_node::kSinceNever}));
  }

  void ReadPiece() {
    read_([slot = std::weak_ptr(piece_), wake = line_.wake](Result<std::string> piece) {
      if (slot.expired()) return;
      *slot.lock() = std::move(piece);
      wake();
    });
  }

  Awaits awaits_ = Awaits::kRequest;
  wire::data_node::BackupShardRequest request_;
  Traffic::Ticket pass_;
  PieceReader read_;
  const std::shared_ptr<Piece> piece_ = std::make_shared<Piece>();
  bool has_flushed_ = false;
};

}  // namespace

std::unique_ptr<Exchange> NewBackup(Line& line) { return std::make_unique<BackupExchange>(line); }

}  // namespace almanac::gateway
