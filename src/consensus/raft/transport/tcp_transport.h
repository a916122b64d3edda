// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Messages and snapshots between members over TCP: who is connected to whom, and who may be.
//
// Layer: consensus/raft/transport.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "consensus/raft/peer_transport.h"
#include "consensus/raft/transport/dial.h"
#include "consensus/raft/transport/peer_listener.h"
#include "consensus/raft/transport/peer_sender.h"
#include "consensus/raft/transport/snapshot_receiver.h"
#include "consensus/raft/transport/snapshot_sender.h"
#include "consensus/raft/transport/transport_events.h"

namespace almanac::consensus::raft {

struct TcpTransportOptions {
  GroupId group;
  RaftId self;
  /// Tells this start of the process from every other: random.
  std::uint64_t boot = 0;
  /// Queued for one peer; more is dropped and reported.
  std::size_t queue_bytes_max = limits::kPeerQueueBytesMax;
  /// A snapshot stream of which nothing moved for this long has failed.
  Duration snapshot_progress_timeout = limits::kSnapshotProgressTimeout;
};

/// One outgoing connection per peer for messages, one per snapshot, and what peers opened to us.
/// Connections to us are used for receiving only, so the two directions never race about who
/// connects. Confined to the raft loop.
class TcpTransport final : public PeerTransport {
 public:
  /// Everything borrowed outlives the transport.
  TcpTransport(const TcpTransportOptions& options, const DialEnvironment& dialling,
               SnapshotStore& snapshots, BackgroundRunner& background, TransportEvents& events);
  ~TcpTransport() override;
  TcpTransport(const TcpTransport&) = delete;
  TcpTransport& operator=(const TcpTransport&) = delete;

  void Send(RaftId to, std::string_view message) override { SendBorrowed(to, message, nullptr); }
  void SendBorrowed(RaftId to, std::string_view message,
                    const std::shared_ptr<void>& owner) override;
  /// Nothing: what is queued leaves with SendQueued(), in one system call a peer.
  void Flush() override {}
  void SendSnapshot(RaftId to, std::string_view message, const SnapshotMeta& meta) override;

  /// Hands what is queued to the kernel. The owner calls it at the end of each turn, and before
  /// anything that keeps the loop busy or blocks it.
  void SendQueued();

  /// Replaces the table. Connections to peers whose address stays are kept; those to peers that are
  /// gone are closed.
  void SetPeerAddresses(const std::map<RaftId, std::string>& addresses);
  /// A caller that proved the secret: admitted or refused here.
  void OnAuthenticated(AuthenticatedLink& link);
  /// Reports what happened inside Send(), Flush() and SendSnapshot(). Once each turn of the loop.
  void ReportDeferred();
  [[nodiscard]] bool HasDeferred() const {
    return !unreachable_.empty() || !snapshots_sent_.empty();
  }

 private:
  struct Incoming {
    std::uint64_t boot = 0;
    std::uint64_t epoch = 0;
    std::shared_ptr<Link> link;                  ///< kMessages.
    std::shared_ptr<SnapshotReceiver> receiver;  ///< kSnapshot.
  };
  using IncomingKey = std::pair<RaftId, LinkKind>;

  [[nodiscard]] std::optional<Refusal> Judge(const Hello& hello);
  [[nodiscard]] bool IsStale(const Hello& hello) const;
  void Accept(AuthenticatedLink& link);
  [[nodiscard]] Status OpenIncoming(Incoming& incoming, const Hello& hello,
                                    std::unique_ptr<ByteStream> stream);
  void CloseIncoming(const IncomingKey& key);
  [[nodiscard]] bool Ignores(RaftId peer);
  [[nodiscard]] Hello NextHello(RaftId to, LinkKind kind);

  const TcpTransportOptions options_;
  const DialEnvironment dialling_;
  SnapshotStore& snapshots_;
  BackgroundRunner& background_;
  TransportEvents& events_;
  std::uint64_t last_epoch_ = 0;
  std::map<RaftId, std::unique_ptr<PeerSender>> senders_;
  std::map<RaftId, std::shared_ptr<SnapshotSender>> snapshot_senders_;
  std::map<IncomingKey, Incoming> incoming_;
  std::set<RaftId> unreachable_;
  std::set<RaftId> ignored_;  ///< Each is logged once.
  std::vector<std::pair<RaftId, Status>> snapshots_sent_;
  std::map<std::pair<RaftId, RefusalCode>, Instant> next_refusal_line_;
  bool has_unflushed_ = false;
};

}  // namespace almanac::consensus::raft
