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

/// A round does not wait for a listing or a read that an earlier one began this long ago.
constexpr std::chrono::seconds kOverdueCall{2};
/// Replaces kActivityInterval for a node that has a fault, or may have one.
constexpr std::chrono::seconds kSuspectActivityInterval{9};
/// Reads start only with a round, so they become due this much early to keep their interval.
constexpr std::chrono::seconds kRoundLead{2};
/// The least time between two reads: a node lists its queues without a lock, which is risky.
constexpr std::chrono::seconds kBetweenReads{1};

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
}

bool Census::IsKnown(const Contact& contact) const {
  const std::string& address = contact.node.tcp_address;
  return contact.last_contact || env_.announcements.Find(address) ||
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

void Census::Ask(const ContactPtr& contact, Instant stale_before) {
  if (is_stopped_) return;
  const Instant began = env_.clock.Now();
  const Status pinged = env_.ping(contact->node.tcp_address);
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
  if (pinged && was_down) {
    contact->returned_at = listing->asked_at;
    contact->listing_problem.clear();
    contact->blocked_since = listing->asked_at;
  }
  // A move or a restore changes which copies a node should have.
  const bool is_stale = !previous || previous->asked_at <= stale_before ||
                        previous->cluster->index() != listing->cluster->index() ||
                        contact->blocked_since || !contact->listing_problem.empty() ||
                        contact->needs_listing;
  if (pinged && is_stale && !contact->listing_since) {
    contact->listing_since = listing->asked_at;
    contact->needs_listing = false;
    contact->blocked_since = contact->blocked_since.value_or(listing->asked_at);
    lock.unlock();
    const auto listed = env_.rpc.ListShards(contact->node.tcp_address);
    if (listed) listing->Fill(contact->node.id, *listed, previous.get(), env_.clock.Now());
    lock.lock();
    contact->listing_since.reset();
    contact->listed_at = listing->asked_at;
    if (listed || listed.error().code != ErrorCode::kTimeout) {
      contact->blocked_since.reset();
      contact->listing_problem = listed ? "" : "cannot list its shards: " + listed.error().message;
    }
    if (listed) contact->listing = std::move(listing);
  }
  lock.unlock();
  answered_.NotifyAll();
}

bool Census::IsActivityDue(const Contact& contact, Instant now) const {
  if (!env_.watches_activity) return false;
  const DataNodeReport* seen = report_->Find(contact.node.id);
  if (contact.returned_at > contact.read_at) return true;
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
  std::map<ContactPtr, Instant> awaited;  // With the time from which a read is new enough.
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
  // Request a listing: if that hangs too, the node is deadlocked; if not, only its port is closed.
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
