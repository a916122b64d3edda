// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The census's calls to the data nodes.
#include <algorithm>
#include <set>
#include <utility>

#include "server/announcements/secret_marks.h"
#include "server/census/census.h"

namespace almanac::server {
namespace {

/// A census round does not wait for a call that an earlier round began more than this long ago.
constexpr std::chrono::seconds kOverdueCall{2};
/// Replaces kActivityInterval for a node that has a fault, or may have one.
constexpr std::chrono::seconds kSuspectActivityInterval{9};
/// Statistics are read only during a census round, so a read is due this much before its interval
/// ends. Otherwise it could slip to the next round.
constexpr std::chrono::seconds kRoundLead{2};
/// The minimum time between two reads of a node's statistics. Frequent reads are risky, because the
/// node iterates over its handoff queues without a lock.
constexpr std::chrono::seconds kBetweenReads{1};
/// While a node catches up, the pause after a read of statistics is this many times the read's
/// duration. So a node spends at most about a tenth of its time on these reads.
constexpr int kPausePerRead = 9;

/// Returns the id of a node other than `expected` that appears in the listing, or 0 if there is
/// none. A node without metadata reports the id 0.
NodeId UnexpectedNodeIn(const std::map<ShardId, datanode::HeldShard>& listed, NodeId expected) {
  for (const auto& [shard, held] : listed) {
    if (held.node != expected && held.node != NodeId()) return held.node;
  }
  return {};
}

}  // namespace

void Census::UpdateContacts() {
  std::map<NodeId, ContactPtr> current;
  const auto view = env_.store.view();
  for (const model::Node& node : view->cluster->public_state().data_nodes->nodes) {
    ContactPtr& contact = current[node.id] = contacts_[node.id];
    if (!contact || contact->node.tcp_address != node.tcp_address ||
        contact->node.http_address != node.http_address) {
      contact = std::make_shared<Contact>();
      contact->node = node;
    }
  }
  contacts_ = std::move(current);
  if (env_.links == nullptr) return;
  std::set<std::string> addresses;
  for (const auto& [id, contact] : contacts_) addresses.insert(contact->node.tcp_address);
  env_.links->KeepOnly(addresses);
}

bool Census::IsKnown(const Contact& contact) const {
  const std::string& address = contact.node.tcp_address;
  // A node that has lost its list of meta servers announces nothing, but its disk was marked.
  return contact.last_contact || RecordedEpoch(*env_.store.view()->cluster, contact.node.id) != 0 ||
         env_.announcements.Find(address) ||
         env_.announcements.Find(RefusalMark(address).tcp_address) ||
         env_.announcements.Find(RefusedPollMark(address).tcp_address);
}

void Census::AskNodes(bool asks_strangers, Instant stale_before, Deadline deadline) {
  const Instant began = env_.clock.Now();
  std::unique_lock lock(mutex_);
  UpdateContacts();
  std::vector<ContactPtr> awaited;
  for (const auto& [id, contact] : contacts_) {
    if (asks_strangers || IsKnown(*contact)) awaited.push_back(contact);
  }
  std::set<ContactPtr> asked;
  // A call that began earlier can miss a change, so the node is asked again when it has ended.
  const auto is_done = [&](const ContactPtr& contact) {
    const bool is_blocked = contact->listing_since.value_or(began) + kOverdueCall < began;
    if (contact->is_pinging || (contact->listing_since && !is_blocked)) return false;
    const bool lacks_listing =
        contact->has_responded == true && !is_blocked && contact->listed_at < stale_before;
    if ((contact->pinged_at > began || asked.contains(contact)) && !lacks_listing) return true;
    if (!calls_.Submit([this, contact, stale_before] { Ask(contact, stale_before); })) return true;
    contact->is_pinging = true;
    asked.insert(contact);
    return false;
  };
  static_cast<void>(answered_.WaitUntil(lock, deadline, [&] {
    if (!is_stopped_) std::erase_if(awaited, is_done);
    return is_stopped_ || awaited.empty();
  }));
}

bool Census::RenewLink(Contact& contact) {
  const std::string& address = contact.node.tcp_address;
  // Only a node that has announced itself is known to be a data node that keeps idle connections.
  if (env_.links == nullptr || (!env_.announcements.Find(address) &&
                                RecordedEpoch(*env_.store.view()->cluster, contact.node.id) == 0)) {
    return false;
  }
  std::unique_lock lock(mutex_);
  contact.is_link_broken = contact.is_link_broken || env_.links->IsBroken(address);
  if (contact.is_linked && !contact.is_link_broken) return false;
  lock.unlock();
  if (!env_.links->Connect(address)) return false;
  lock.lock();
  // A listing from before this connection may come from an earlier process of the node.
  contact.needs_listing = contact.is_linked = true;
  return contact.is_link_broken;
}

void Census::List(Contact& contact, std::shared_ptr<ShardListing> listing,
                  std::unique_lock<std::mutex>& lock) {
  const auto previous = contact.listing;
  contact.listing_since = listing->asked_at;
  contact.needs_listing = false;
  contact.blocked_since = contact.blocked_since.value_or(listing->asked_at);
  lock.unlock();
  auto listed = env_.rpc.ListShards(contact.node.tcp_address);
  if (const NodeId stranger = listed ? UnexpectedNodeIn(*listed, contact.node.id) : NodeId();
      stranger != NodeId()) {
    listed = Fail(ErrorCode::kRejected,
                  "its address leads to data node " + std::to_string(stranger.value()));
  }
  if (listed) listing->Fill(contact.node.id, *listed, previous.get(), env_.clock.Now());
  lock.lock();
  contact.listing_since.reset();
  contact.listed_at = listing->asked_at;
  if (listed || listed.error().code != ErrorCode::kTimeout) {
    contact.blocked_since.reset();
    contact.listing_problem = listed ? "" : "cannot list its shards: " + listed.error().message;
  }
  if (listed) contact.listing = std::move(listing);
}

void Census::Ask(const ContactPtr& contact, Instant stale_before) {
  if (is_stopped_) return;
  const Instant began = env_.clock.Now();
  const Result<datanode::Pong> pinged = env_.ping(contact->node.tcp_address);
  const bool has_restarted = pinged && RenewLink(*contact);
  auto listing = std::make_shared<ShardListing>();
  listing->cluster = env_.store.view()->cluster;
  listing->asked_at = env_.clock.Now();
  std::unique_lock lock(mutex_);
  // A node that was down may have come back with an empty disk.
  const bool was_down = !contact->has_responded.value_or(true);
  const auto previous = contact->listing;
  contact->is_pinging = false;
  contact->pinged_at = began;
  contact->has_responded = pinged.has_value();
  contact->has_ping_timed_out = !pinged && pinged.error().code == ErrorCode::kTimeout;
  contact->ping_problem = pinged ? "" : pinged.error().message;
  if (pinged) contact->last_contact = env_.clock.WallNow();
  contact->is_detached = pinged && pinged->is_detached;
  if (has_restarted) contact->is_link_broken = false;
  if (pinged && (was_down || has_restarted)) {
    contact->returned_at = listing->asked_at;
    contact->listing_problem.clear();
    contact->blocked_since = listing->asked_at;
  }
  // A move or a restore changes which copies a node should have.
  const bool is_stale =
      !previous || previous->asked_at <= stale_before ||
      previous->cluster->index() != listing->cluster->index() ||
      previous->disk.recorded != RecordedEpoch(*listing->cluster, contact->node.id) ||
      contact->blocked_since || !contact->listing_problem.empty() || contact->needs_listing;
  if (pinged && is_stale && !contact->listing_since) List(*contact, std::move(listing), lock);
  lock.unlock();
  answered_.NotifyAll();
}

bool Census::IsActivityDue(const Contact& contact, Instant now) const {
  if (!env_.watches_activity) return false;
  const DataNodeReport* seen = report_->Find(contact.node.id);
  // Any node may have queued writes for one that has returned.
  const auto has_returned = [&](const auto& entry) {
    return entry.second->returned_at > contact.read_at;
  };
  if (std::ranges::any_of(contacts_, has_returned)) return true;
  if (contact.read_at == Instant::min()) return true;
  const auto is_held = [&](const DataNodeReport& node) { return IsHeldForCatchUp(node, now); };
  if (std::ranges::any_of(report_->nodes, is_held) &&
      (contact.read_until - contact.read_at) * kPausePerRead <= now - contact.read_until) {
    return true;
  }
  // Retry every round after a quick failure: a refused connection costs the node nothing.
  if (contact.is_unreadable && contact.read_until < contact.read_at + kBetweenReads) return true;
  const bool is_suspect = seen == nullptr || !seen->activity || seen->activity->is_suspect ||
                          !seen->activity_problem.empty();
  return contact.read_until <=
         now - (is_suspect ? kSuspectActivityInterval : kActivityInterval - kRoundLead);
}

bool Census::AskActivity(Instant not_before, Deadline deadline) {
  if (!env_.read_statistics || role() != CensusRole::kLeader) return false;
  const Instant began = env_.clock.Now();
  std::unique_lock lock(mutex_);
  std::map<ContactPtr, Instant> awaited;  // Each maps to the earliest acceptable read time.
  for (const auto& [id, contact] : contacts_) {
    if (contact->has_responded != true) continue;
    const bool is_due = IsActivityDue(*contact, began);
    awaited[contact] = std::max(not_before, is_due ? began - kBetweenReads : Instant::min());
  }
  const auto is_done = [&](const auto& entry) {
    const ContactPtr& contact = entry.first;
    if (contact->read_at >= entry.second) return true;
    if (contact->reading_since) return *contact->reading_since + kOverdueCall < began;
    if (!reads_.Submit([this, contact] { Read(contact); })) return true;
    contact->reading_since = env_.clock.Now();
    return false;
  };
  std::erase_if(awaited, is_done);
  if (awaited.empty()) return false;
  static_cast<void>(answered_.WaitUntil(lock, deadline, [&] {
    if (!is_stopped_) std::erase_if(awaited, is_done);
    return is_stopped_ || awaited.empty();
  }));
  return true;
}

void Census::Read(const ContactPtr& contact) {
  if (is_stopped_) return;
  std::unique_lock lock(mutex_);
  const Instant earliest = contact->read_at + kBetweenReads;
  lock.unlock();
  if (const Instant now = env_.clock.Now(); earliest > now) SleepFor(env_.clock, earliest - now);
  CallTiming timing{env_.clock.Now(), env_.clock.WallNow(), {}};
  datanode::NodeStatistics statistics = env_.read_statistics(contact->node.http_address);
  timing.received = env_.clock.WallNow();
  lock.lock();
  contact->reading_since.reset();
  contact->read_at = timing.asked_at;
  contact->read_until = env_.clock.Now();
  const bool is_unreadable =
      statistics.handoff.state == datanode::HandoffQueues::State::kUnreachable;
  // Request a listing to find the cause. If that hangs too, the node is deadlocked; otherwise only
  // its HTTP port is unreachable.
  if (is_unreadable && !contact->is_unreadable) contact->needs_listing = true;
  contact->is_unreadable = is_unreadable;
  // Do not report a failed read during an upload, which blocks it, or during an outage.
  const bool is_excused = contact->uploaded_at > timing.asked_at ||
                          contact->returned_at > timing.asked_at || contact->has_responded != true;
  if (!contact->is_unreadable || !is_excused) {
    contact->responses.emplace_back(std::move(statistics), timing);
  }
  lock.unlock();
  answered_.NotifyAll();
}

}  // namespace almanac::server
