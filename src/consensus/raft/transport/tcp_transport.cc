// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/tcp_transport.h"

#include <optional>
#include <utility>

#include "base/limits.h"
#include "base/log.h"

namespace almanac::consensus::raft {
namespace {

/// About one peer, for one reason.
constexpr std::chrono::seconds kBetweenPeerRefusalLines{60};

}  // namespace

TcpTransport::TcpTransport(const TcpTransportOptions& options, const DialEnvironment& dialling,
                           SnapshotStore& snapshots, BackgroundRunner& background,
                           TransportEvents& events)
    : options_(options),
      dialling_(dialling),
      snapshots_(snapshots),
      background_(background),
      events_(events) {}

TcpTransport::~TcpTransport() {
  for (auto& [peer, sender] : snapshot_senders_) sender->Abandon();
  while (!incoming_.empty()) CloseIncoming(incoming_.begin()->first);
}

Hello TcpTransport::NextHello(RaftId to, LinkKind kind) {
  return Hello{kind, options_.group, options_.self, to, options_.boot, ++last_epoch_};
}

void TcpTransport::SendBorrowed(RaftId to, std::string_view message,
                                const std::shared_ptr<void>& owner) {
  const auto it = senders_.find(to);
  if (it == senders_.end()) {
    unreachable_.insert(to);
    return;
  }
  it->second->Send(message, owner);
  has_unflushed_ = true;
}

void TcpTransport::SendQueued() {
  if (!std::exchange(has_unflushed_, false)) return;
  for (auto& [peer, sender] : senders_) sender->Flush();
}

void TcpTransport::SendSnapshot(RaftId to, std::string_view message, const SnapshotMeta& meta) {
  const auto it = senders_.find(to);
  if (it == senders_.end() || snapshot_senders_.contains(to)) {
    snapshots_sent_.emplace_back(to, Fail(ErrorCode::kUnavailable, "its address is not known"));
    return;
  }
  SnapshotSender::Job job{it->second->address(), NextHello(to, LinkKind::kSnapshot),
                          std::string(message), meta, options_.snapshot_progress_timeout};
  snapshot_senders_[to] = SnapshotSender::Start(
      dialling_, snapshots_, background_, std::move(job), [this, to](const Status& outcome) {
        if (!outcome) {
          log::Warn("snapshot not sent",
                    {{"peer", to.value()}, {"error", outcome.error().message}});
        }
        snapshot_senders_.erase(to);
        snapshots_sent_.emplace_back(to, outcome);
      });
}

void TcpTransport::SetPeerAddresses(const std::map<RaftId, std::string>& addresses) {
  std::erase_if(senders_, [&](const auto& entry) {
    const auto it = addresses.find(entry.first);
    return it == addresses.end() || it->second != entry.second->address();
  });
  for (const auto& [peer, address] : addresses) {
    if (peer == options_.self || address.empty() || senders_.contains(peer)) continue;
    PeerSender::Callbacks callbacks;
    callbacks.next_hello = [this, to = peer] { return NextHello(to, LinkKind::kMessages); };
    callbacks.on_unreachable = [this, to = peer] { unreachable_.insert(to); };
    callbacks.on_refused = [this, to = peer](const Refusal& refusal) {
      events_.OnRefused(to, refusal);
    };
    senders_[peer] = std::make_unique<PeerSender>(dialling_, address, options_.queue_bytes_max,
                                                  std::move(callbacks));
  }
}

void TcpTransport::ReportDeferred() {
  for (const RaftId peer : std::exchange(unreachable_, {})) events_.OnPeerUnreachable(peer);
  for (const auto& [peer, sender] : senders_) {
    // While the peer's own connection is open, a refusal only shows a firewall.
    if (!incoming_.contains({peer, LinkKind::kMessages}) && sender->TakeSignOfExit()) {
      events_.OnPeerGone(peer);
    }
  }
  for (const auto& [peer, outcome] : std::exchange(snapshots_sent_, {})) {
    events_.OnSnapshotSent(peer, outcome);
  }
}

std::optional<Refusal> TcpTransport::Judge(const Hello& hello) {
  if (hello.group != options_.group) {
    return Refusal{RefusalCode::kWrongGroup, "this member belongs to another cluster"};
  }
  if (hello.to != options_.self) {
    return Refusal{RefusalCode::kWrongTarget,
                   "this is member " + std::to_string(options_.self.value())};
  }
  if (hello.from == options_.self || hello.from == RaftId()) {
    return Refusal{RefusalCode::kMalformed, "the caller's raft_id is invalid"};
  }
  if (IsStale(hello)) {
    return Refusal{RefusalCode::kStale, "a newer connection of this member is open"};
  }
  return events_.Admit(hello.from);
}

bool TcpTransport::IsStale(const Hello& hello) const {
  const auto it = incoming_.find({hello.from, hello.kind});
  return it != incoming_.end() && it->second.boot == hello.boot && it->second.epoch >= hello.epoch;
}

void TcpTransport::OnAuthenticated(AuthenticatedLink& link) {
  const Hello& hello = link.handshake.hello();
  const std::optional<Refusal> refusal = Judge(hello);
  if (!refusal) return Accept(link);
  // It comes again every second.
  const Instant now = dialling_.loop->clock().Now();
  if (next_refusal_line_.size() > limits::kMembersMax) next_refusal_line_.clear();
  if (Instant& next = next_refusal_line_[{hello.from, refusal->code}]; now >= next) {
    next = now + kBetweenPeerRefusalLines;
    log::Warn("raft peer refused", {{"peer", hello.from.value()}, {"reason", refusal->text}});
  }
  link.handshake.Refuse(refusal->code, refusal->text);
  const Status sent = HandshakeIo::Send(*link.stream, link.handshake.TakeOutput());
  if (!sent) log::Debug("refusal not sent", {{"error", sent.error().message}});
}

void TcpTransport::Accept(AuthenticatedLink& link) {
  const Hello hello = link.handshake.hello();
  const IncomingKey key{hello.from, hello.kind};
  // Whatever the older connection still holds is never delivered.
  CloseIncoming(key);
  link.handshake.Accept();
  if (!HandshakeIo::Send(*link.stream, link.handshake.TakeOutput())) return;
  Incoming incoming{hello.boot, hello.epoch, nullptr, nullptr};
  if (const Status opened = OpenIncoming(incoming, hello, std::move(link.stream)); !opened) {
    log::Warn("raft peer not accepted", {{"error", opened.error().message}});
    return;
  }
  incoming_.emplace(key, std::move(incoming));
  // The peer is up: so is, most likely, its listener.
  if (const auto it = senders_.find(hello.from); it != senders_.end()) it->second->ConnectNow();
}

Status TcpTransport::OpenIncoming(Incoming& incoming, const Hello& hello,
                                  std::unique_ptr<ByteStream> stream) {
  const IncomingKey key{hello.from, hello.kind};
  if (hello.kind == LinkKind::kSnapshot) {
    SnapshotReceiver::Callbacks callbacks;
    callbacks.on_received = [this, from = hello.from](std::string_view message,
                                                      const SnapshotMeta& meta) {
      return events_.OnSnapshotReceived(from, message, meta);
    };
    callbacks.on_not_kept = [this, from = hello.from](const Error& why) {
      events_.OnSnapshotNotKept(from, why);
    };
    callbacks.on_over = [this, key] { CloseIncoming(key); };
    auto receiver = SnapshotReceiver::Start(*dialling_.loop, std::move(stream), snapshots_,
                                            background_, std::move(callbacks));
    if (!receiver) return std::unexpected(receiver.error());
    incoming.receiver = std::move(*receiver);
    return {};
  }
  Link::Events events;
  events.on_frame = [this, from = hello.from](const Frame& frame) {
    const Burst burst = frame.is_followed ? Burst::kGoesOn : Burst::kEnds;
    return frame.type == FrameType::kMessage &&
           (Ignores(from) ||
            events_.OnFrame(from, frame.payload, burst) != FrameVerdict::kDropConnection);
  };
  events.on_progress = [this, from = hello.from] {
    if (!Ignores(from)) events_.OnFrameProgress(from);
  };
  events.on_closed = [this, key](const Error& why) {
    log::Debug("raft peer disconnected", {{"peer", key.first.value()}, {"error", why.message}});
    CloseIncoming(key);
  };
  auto link = Link::Open(*dialling_.loop, std::move(stream), FrameQueue(), std::move(events));
  if (!link) return std::unexpected(link.error());
  incoming.link = std::move(*link);
  return {};
}

// A follower that hears heartbeats but cannot respond gets no entries. It would keep its leader and
// serve old metadata as current, so a link that works in one direction counts as broken in both.
bool TcpTransport::Ignores(RaftId peer) {
  const auto sender = senders_.find(peer);
  if (sender == senders_.end() || !sender->second->is_cut_off()) {
    ignored_.erase(peer);
    return false;
  }
  if (ignored_.insert(peer).second) {
    log::Warn("raft peer reaches this server, but cannot be reached; ignoring its messages",
              {{"peer", peer.value()}, {"address", sender->second->address()}});
  }
  return true;
}

void TcpTransport::CloseIncoming(const IncomingKey& key) {
  auto node = incoming_.extract(key);
  if (node.empty()) return;
  if (node.mapped().link) node.mapped().link->Close();
  if (node.mapped().receiver) node.mapped().receiver->Abandon();
}

}  // namespace almanac::consensus::raft
