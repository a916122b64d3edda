// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated raft loop: its peers.
//
// Layer: tests/sim.
#include <utility>

#include "raft_loop.h"

namespace almanac::testing::sim {

using consensus::raft::FrameVerdict;
using consensus::raft::RaftCore;
using consensus::raft::SnapshotMeta;
using std::chrono::milliseconds;

/// A snapshot on its way. Its sender hears exactly once what became of it, whatever is lost.
struct RaftLoop::SentSnapshot {
  std::weak_ptr<RaftLoop> sender;
  RaftId to;
  bool is_told = false;

  SentSnapshot(std::weak_ptr<RaftLoop> from, RaftId peer) : sender(std::move(from)), to(peer) {}
  ~SentSnapshot() { Tell(false); }
  SentSnapshot(const SentSnapshot&) = delete;
  SentSnapshot& operator=(const SentSnapshot&) = delete;
  void Tell(bool ok) {
    if (std::exchange(is_told, true)) return;
    const auto loop = sender.lock();
    if (loop == nullptr) return;
    loop->Post([id = to, ok](RaftCore& core) { core.OnSnapshotSent(id, ok); });
  }
};

void RaftLoop::SendQueued() {
  if (outgoing_.empty()) return;
  auto frames = std::exchange(outgoing_, {});
  if (busy_until_ <= world().queue().now()) {
    for (const auto& [to, message] : frames) SendFrame(to, message);
    return;
  }
  // Said only once the disk has let go of the loop.
  world().queue().At(busy_until_, WhileAlive([frames = std::move(frames)](RaftLoop& self) {
                       for (const auto& [to, message] : frames) self.SendFrame(to, message);
                     }));
}

void RaftLoop::SendFrame(RaftId to, const std::string& message) {
  const auto peer = peers_.find(to);
  if (peer == peers_.end()) return Unreachable(to);
  PeerPorts& ports = owner_.world_.ports;
  const PeerFrame frame{identity_.group, identity_.self, to, message};
  const auto deliver = [&ports, address = peer->second, frame, weak = weak_from_this()] {
    const auto sender = weak.lock();
    if (sender == nullptr || sender->is_over()) return;  // Its connections ended with it.
    SimReplicas* there = ports.Find(address);
    const auto loop = there == nullptr ? nullptr : there->running();
    if (there != nullptr && loop == nullptr && there->on_called_) {
      // The handshake of a server without a replica: both sides learn of each other.
      there->on_called_(true);
      sender->owner_.on_unjoined_(frame.to);
    }
    if (loop == nullptr || loop->is_over()) return sender->Unreachable(frame.to);
    loop->OnFrame(frame, sender->owner_);
  };
  world().network().Send({owner_.world_.endpoint, ports.MachineOf(peer->second), message, false},
                         deliver, WhileAlive([to](RaftLoop& self) { self.Unreachable(to); }));
}

void RaftLoop::Unreachable(RaftId peer) {
  // A connection that fails is noticed, sooner or later.
  if (!world().random().Chance(0.2)) return;
  Post([peer](RaftCore& core) { core.OnPeerUnreachable(peer); });
}

void RaftLoop::OnPortClosed(const std::string& address) {
  for (const auto& [id, known] : peers_) {
    if (known != address || id == identity_.self) continue;
    const bool lives = owner_.world_.ports.Find(address) != nullptr;
    Post([this, lives, peer = id](RaftCore& core) {
      ++world().coverage()[lives ? "closed port of a living peer" : "closed port of a dead peer"];
      core.OnPeerGone(peer);
    });
  }
}

bool RaftLoop::Admit(const PeerFrame& frame, SimReplicas& sender) {
  // A handshake proves group and id of both ends.
  if (frame.group != identity_.group || frame.to != identity_.self) return false;
  const auto refusal = owner_.check_ ? owner_.check_(frame.from) : std::nullopt;
  if (!refusal) return true;
  if (const auto loop = sender.running()) loop->OnRefused(frame.to, *refusal);
  return false;
}

void RaftLoop::OnFrame(const PeerFrame& frame, SimReplicas& sender) {
  if (!Admit(frame, sender)) return;
  Post([this, from = frame.from, message = frame.message](RaftCore& core) {
    CheckVerdict(core.OnFrame(from, message, burst_), from);
  });
}

void RaftLoop::CheckVerdict(FrameVerdict verdict, RaftId from) {
  if (verdict != FrameVerdict::kDropConnection) return;
  world().Violation(owner_.options_.name + " refused a message that member " +
                    std::to_string(from.value()) + " really sent");
}

void RaftLoop::OnRefused(RaftId peer, const server::HandshakeRefusal& refusal) {
  // It dials again every second.
  Instant& last = refused_[peer];
  const Instant now = world().queue().now();
  if (last != Instant() && now - last < std::chrono::seconds(1)) return;
  last = now;
  const bool as_removed = refusal.reason == server::HandshakeRefusal::Reason::kRemoved;
  Post([this, peer, as_removed, text = refusal.text](RaftCore&) {
    if (owner_.on_refused_) owner_.on_refused_(peer, as_removed, text);
  });
}

void RaftLoop::SendSnapshot(RaftId to, const std::string& message, const SnapshotMeta& meta) {
  const auto sent = std::make_shared<SentSnapshot>(weak_from_this(), to);
  const auto send = [to, message, meta, sent](RaftLoop& self) {
    auto reader = self.files_.snapshots->Open(meta.index, meta.term);
    const auto peer = self.peers_.find(to);
    if (!reader || peer == self.peers_.end()) return;
    std::string state;
    for (;;) {
      const auto chunk = (*reader)->Next();
      if (!chunk) return;
      if (chunk->empty()) break;
      state += *chunk;
    }
    PeerPorts& ports = self.owner_.world_.ports;
    const PeerFrame frame{self.identity_.group, self.identity_.self, to, message};
    const auto deliver = [&ports, address = peer->second, frame, meta, state, sent] {
      const auto sender = sent->sender.lock();
      SimReplicas* there = ports.Find(address);
      const auto loop = there == nullptr ? nullptr : there->running();
      if (sender == nullptr || loop == nullptr || loop->is_over()) return;
      if (loop->Admit(frame, sender->owner_)) loop->OnSnapshot(frame, meta, state, sent);
    };
    self.world().network().Send(
        {self.owner_.world_.endpoint, ports.MachineOf(peer->second), state, true}, deliver, [] {});
  };
  world().queue().After(milliseconds(1 + world().random().Below(10)), WhileAlive(send));
}

void RaftLoop::OnSnapshot(const PeerFrame& frame, const SnapshotMeta& meta,
                          const std::string& state, const std::shared_ptr<SentSnapshot>& sent) {
  const auto keep = [this, meta, state]() -> Status {
    auto writer = files_.snapshots->Create(meta);
    if (!writer) return std::unexpected(writer.error());
    if (Status written = (*writer)->Append(state); !written) return written;
    return (*writer)->Finish();
  };
  (void)background_->Run(keep, [this, frame, meta, sent](const Status& kept) {
    if (!kept) return sent->Tell(false);
    ++world().coverage()["received snapshot"];
    const FrameVerdict verdict = core_->OnSnapshotReceived(frame.from, frame.message, meta);
    CheckVerdict(verdict, frame.from);
    world().queue().After(milliseconds(1 + world().random().Below(10)),
                          [sent] { sent->Tell(true); });
  });
}

}  // namespace almanac::testing::sim
