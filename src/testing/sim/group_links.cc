// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated group: messages and snapshots between its members.
//
// Layer: testing/sim.
#include <memory>
#include <utility>

#include "testing/sim/group.h"
#include "testing/sim/raft_message.h"

namespace almanac::testing::sim {

using consensus::raft::FrameVerdict;
using consensus::raft::SnapshotMeta;

void SimGroup::CheckVerdict(FrameVerdict verdict, RaftId from, RaftId to) {
  if (verdict != FrameVerdict::kDropConnection) return;
  world_.Violation("member " + std::to_string(to.value()) + " refused a message that member " +
                   std::to_string(from.value()) + " really sent");
}

// Frames that only the leader of their term sends.
void SimGroup::CheckSender(RaftId from, std::string_view message) {
  const std::optional<RaftMessage> parsed = ParseRaftMessage(message);
  if (!parsed) {
    world_.Violation("member " + std::to_string(from.value()) + " sent what can't be parsed");
    return;
  }
  const bool is_leaders =
      parsed->type == RaftMessageType::kAppend || parsed->type == RaftMessageType::kHeartbeat ||
      parsed->type == RaftMessageType::kSnapshot || parsed->type == RaftMessageType::kTimeoutNow;
  if (is_leaders) checker_.OnLeaderHeard(from, member(from).life(), parsed->term);
}

void SimGroup::SendFrame(RaftId from, RaftId to, std::string_view message) {
  CheckSender(from, message);
  const auto deliver = [this, from, to, bytes = std::string(message)] {
    const auto it = members_.find(to);
    if (it == members_.end() || !it->second->is_up()) return;
    CheckVerdict(it->second->core().OnFrame(from, bytes), from, to);
  };
  // A connection that fails is noticed, sooner or later.
  const auto lost = [this, from, to, life = member(from).life()] {
    if (!world_.random().Chance(0.2)) return;
    WithLife(from, life, [to](SimMember& sender) { sender.core().OnPeerUnreachable(to); });
  };
  world_.network().Send({from.value(), to.value(), message, false}, deliver, lost);
}

void SimGroup::ReportGone(RaftId at, RaftId peer, Duration delay) {
  if (at == peer) return;
  world_.queue().After(delay, [this, at, peer, life = member(at).life()] {
    WithLife(at, life, [this, peer](SimMember& witness) {
      const bool lives = members_.contains(peer) && member(peer).is_up();
      ++world_.coverage()[lives ? "closed port of a living peer" : "closed port of a dead peer"];
      witness.core().OnPeerGone(peer);
    });
  });
}

void SimGroup::SendSnapshot(RaftId from, RaftId to, std::string_view message,
                            const SnapshotMeta& meta) {
  CheckSender(from, message);
  const auto stored = member(from).disk().snapshots.find(meta.index);
  // Reported once, however many copies there are.
  auto report = [this, from, to, life = member(from).life(),
                 is_open = std::make_shared<bool>(true)](bool ok) {
    if (!std::exchange(*is_open, false)) return;
    WithLife(from, life, [to, ok](SimMember& sender) { sender.core().OnSnapshotSent(to, ok); });
  };
  if (stored == member(from).disk().snapshots.end()) {
    report(false);
    return;
  }
  const auto deliver = [this, from, to, report, bytes = std::string(message),
                        snapshot = stored->second]() mutable {
    const auto it = members_.find(to);
    if (it == members_.end() || !it->second->is_up()) {
      report(false);
      return;
    }
    DeliverSnapshot(from, to, bytes, snapshot);
    report(true);
  };
  const auto lost = [report]() mutable { report(false); };
  world_.network().Send({from.value(), to.value(), message, true}, deliver, lost);
}

// Durable first, then the message behind it, now or a little later: a crash may come between.
void SimGroup::DeliverSnapshot(RaftId from, RaftId to, const std::string& message,
                               const SimDisk::StoredSnapshot& snapshot) {
  SimMember& receiver = member(to);
  const auto writer = receiver.snapshots().Create(snapshot.meta);
  if (!(*writer)->Append(snapshot.bytes) || !(*writer)->Finish()) return;
  ++snapshots_received_;
  const auto delay =
      std::chrono::milliseconds(world_.random().Chance(0.3) ? world_.random().Below(50) : 0);
  world_.queue().After(
      delay, [this, from, to, message, meta = snapshot.meta, life = receiver.life()] {
        const auto it = members_.find(to);
        if (it == members_.end() || !it->second->is_up() || it->second->life() != life) return;
        CheckVerdict(it->second->core().OnSnapshotReceived(from, message, meta), from, to);
      });
}

}  // namespace almanac::testing::sim
