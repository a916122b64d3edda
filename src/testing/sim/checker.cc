// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The checks of a replicated group.
//
// Layer: testing/sim.
#include "testing/sim/checker.h"

#include <algorithm>
#include <vector>

namespace almanac::testing::sim {
namespace {

using consensus::Configuration;
using consensus::raft::EntryType;
using consensus::raft::StoredEntry;

Digest DigestOfEntry(EntryType type, std::string_view data) {
  return DigestBuilder().Add(static_cast<std::uint64_t>(type)).Add(data).Finish();
}

std::string Name(RaftId member) { return "member " + std::to_string(member.value()); }
std::string Name(LogIndex index) { return "index " + std::to_string(index.value()); }
std::string Name(Term term) { return "term " + std::to_string(term.value()); }

bool IsSane(const Configuration& c) {
  const auto is_set = [](const std::vector<RaftId>& ids) {
    return std::ranges::adjacent_find(ids, std::greater_equal<>()) == ids.end();
  };
  const bool are_apart =
      std::ranges::none_of(c.learners, [&c](RaftId id) { return c.HasVoter(id); });
  return !c.voters.empty() && is_set(c.voters) && is_set(c.learners) && is_set(c.voters_outgoing) &&
         are_apart;
}

}  // namespace

void GroupChecker::OnLeader(RaftId member, std::uint64_t life, Term term) {
  const auto [it, is_new] = leaders_.try_emplace(term, Leader{member, life});
  Leader& known = it->second;
  if (known.member == member && known.life == life) return;
  if (known.member != member || known.is_heard) {
    world_.Violation("two leaders in " + Name(term) + ": " + Name(known.member) + " and " +
                     Name(member));
  }
  known = {member, life};
}

void GroupChecker::OnLeaderHeard(RaftId member, std::uint64_t life, Term term) {
  OnLeader(member, life, term);
  leaders_.at(term).is_heard = true;
}

void GroupChecker::OnEntry(RaftId member, const StoredEntry& entry) {
  const Digest bytes = DigestOfEntry(entry.type, entry.data);
  const auto [it, is_new] = entries_.try_emplace({entry.index, entry.term}, bytes);
  if (!is_new && it->second != bytes) {
    world_.Violation("log matching: " + Name(entry.index) + " of " + Name(entry.term) +
                     " has other bytes on " + Name(member));
  }
}

void GroupChecker::OnCommitted(RaftId member, const StoredEntry& entry) {
  CheckCommitted(member, entry.index, {entry.term, DigestOfEntry(entry.type, entry.data)});
}

void GroupChecker::CheckCommitted(RaftId member, LogIndex index, const Known& known) {
  const auto [it, is_new] = committed_.try_emplace(index, known);
  if (!is_new && it->second != known) {
    world_.Violation("committed entries differ: " + Name(index) + " has " + Name(known.term) +
                     " on " + Name(member) + ", " + Name(it->second.term) + " elsewhere");
  }
}

void GroupChecker::OnApplied(RaftId member, const consensus::CommittedEntry& entry, Digest state) {
  CheckCommitted(member, entry.index,
                 {entry.term, DigestOfEntry(EntryType::kNormal, entry.payload)});
  const auto [it, is_new] = states_.try_emplace(entry.index, state);
  if (!is_new && it->second != state) {
    world_.Violation("states differ: " + Name(entry.index) + " on " + Name(member));
  }
}

void GroupChecker::OnRestored(RaftId member, LogIndex index, Digest state) {
  const auto after = states_.upper_bound(index);
  const Digest expected = after == states_.begin() ? Digest() : std::prev(after)->second;
  if (state != expected) {
    world_.Violation("restored state differs: " + Name(index) + " on " + Name(member));
  }
}

void GroupChecker::OnConfiguration(RaftId member, LogIndex index,
                                   const Configuration& configuration) {
  if (!IsSane(configuration)) {
    world_.Violation("configuration of " + Name(index) + " makes no sense on " + Name(member));
  }
  const auto [it, is_new] = configurations_.try_emplace(index, configuration);
  if (!is_new && it->second != configuration) {
    world_.Violation("configurations differ: " + Name(index) + " on " + Name(member));
  }
}

void GroupChecker::OnAcknowledged(RaftId member, std::uint64_t life, consensus::Ordered at,
                                  std::string_view payload) {
  OnLeaderHeard(member, life, at.term);
  const Known known{at.term, DigestOfEntry(EntryType::kNormal, payload)};
  if (!acknowledged_.try_emplace(at.index, known).second) {
    world_.Violation("two commands were acknowledged at " + Name(at.index));
  }
  const auto it = committed_.find(at.index);
  if (it == committed_.end() || it->second != known) {
    world_.Violation("acknowledged, but not committed: " + Name(at.index));
  }
  acknowledged_max_ = std::max(acknowledged_max_, at.index);
}

void GroupChecker::OnBarrier(RaftId member, LogIndex acknowledged_before, LogIndex applied) {
  if (applied >= acknowledged_before) return;
  world_.Violation("stale read on " + Name(member) + ": " + Name(applied) + " applied, " +
                   Name(acknowledged_before) + " was acknowledged before");
}

void GroupChecker::CheckNothingLost() {
  for (const auto& [index, known] : acknowledged_) {
    const auto it = committed_.find(index);
    if (it == committed_.end() || it->second != known) {
      world_.Violation("acknowledged entry lost: " + Name(index));
    }
  }
}

}  // namespace almanac::testing::sim
