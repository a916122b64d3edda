// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The census's calls to the data nodes.
#include <algorithm>
#include <set>
#include <utility>

#include "model/conditions/disks.h"
#include "supervisor/census/census.h"

namespace almanac::supervisor {
namespace {

/// A census round does not wait for a call that an earlier round began more than this long ago.
constexpr std::chrono::seconds kOverdueCall{2};
/// Replaces kActivityInterval for a node that may have a fault, or queues for one that is down.
constexpr std::chrono::seconds kSuspectActivityInterval{9};
/// Statistics are read only during a census round, so a read is due this much before its interval
/// ends. Otherwise it could slip to the next round.
constexpr std::chrono::seconds kRoundLead{2};
/// The census takes a node's statistics at most this often, so that its counters cover some time.
constexpr std::chrono::seconds kBetweenReads{1};

constexpr auto kStatisticsReport = datanode::NodeObserver::Report::kStatistics;

/// For each node, a hash of the shards that it owns.
std::map<NodeId, std::uint64_t> HashOwnership(const model::Cluster& cluster) {
  std::map<NodeId, std::uint64_t> hashes;
  ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    const std::uint64_t hash = DigestBuilder().Add(shard.id.value()).Finish().value;
    for (const model::ShardOwner& owner : shard.owners) hashes[owner.node_id] += hash;
  });
  return hashes;
}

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
  // Two callers must not install their versions of the metadata in the wrong order.
  const std::lock_guard turn(publishing_);
  const auto cluster = env_.store.view()->cluster;
  if (contacts_digest_ == cluster->public_digest()) return;
  contacts_digest_ = cluster->public_digest();
  std::map<NodeId, std::uint64_t> ownership = HashOwnership(*cluster);
  env_.nodes.ForgetDeparted();
  const std::lock_guard lock(mutex_);
  std::map<NodeId, ContactPtr> current;
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    ContactPtr& contact = current[node.id] = contacts_[node.id];
    if (!contact || contact->node.tcp_address != node.tcp_address ||
        contact->node.http_address != node.http_address) {
      contact = std::make_shared<Contact>();
      contact->node = node;
      const Instant since = members_since_.try_emplace(node.id, env_.clock.Now()).first->second;
      contact->tracker = PresenceTracker(since, env_.watches_activity);
    }
    contact->ownership = ownership[node.id];
  }
  contacts_ = std::move(current);
}

bool Census::IsKnown(const Contact& contact) const {
  const std::string& address = contact.node.tcp_address;
  // A node that has lost its list of meta servers announces nothing, but its disk was marked.
  return contact.is_added || contact.last_contact ||
         RecordedEpoch(*env_.store.view()->cluster, contact.node.id) != 0 ||
         env_.announced(address).has_called();
}

bool Census::IsKnown(const model::Node& node) const {
  const std::lock_guard lock(mutex_);
  const auto found = contacts_.find(node.id);
  if (found != contacts_.end() && found->second->node.tcp_address == node.tcp_address) {
    return IsKnown(*found->second);
  }
  Contact stranger;
  stranger.node = node;
  return IsKnown(stranger);
}

bool Census::IsDnsFailing(const Contact& contact) const {
  if (!env_.is_dns_failing || is_stopped_) return false;
  std::vector<std::string> others;
  // A node that still announces itself is running, whatever other names show.
  if (env_.announced(contact.node.tcp_address).is_silent) {
    const auto cluster = env_.store.view()->cluster;
    const model::PublicState& state = cluster->public_state();
    for (const model::Node& node : state.data_nodes->nodes) others.push_back(node.tcp_address);
    for (const model::Node& node : state.meta_nodes->nodes) others.push_back(node.tcp_address);
  }
  return env_.is_dns_failing(contact.node.tcp_address, others);
}

void Census::CompareClocks() {
  std::unique_lock lock(mutex_);
  // If two clocks differ by the limit, one of them is at least half as far from this server's.
  const bool is_any_suspect = std::ranges::any_of(contacts_, [](const auto& entry) {
    const Duration offset = entry.second->clock_offset;
    return offset >= kClockErrorMax / 2 || offset <= -kClockErrorMax / 2;
  });
  lock.unlock();
  std::map<NodeId, Duration> errors;
  if (is_any_suspect && env_.find_wrong_clocks && !is_stopped_) errors = env_.find_wrong_clocks();
  lock.lock();
  for (const auto& [id, contact] : contacts_) contact->clock_error = errors[id];
}

void Census::AskNodes(const std::function<bool(const Contact&)>& is_asked, Instant stale_before,
                      Deadline deadline) {
  const Instant began = env_.clock.Now();
  UpdateContacts();
  std::unique_lock lock(mutex_);
  std::vector<ContactPtr> awaited;
  for (const auto& [id, contact] : contacts_) {
    if (is_asked(*contact)) awaited.push_back(contact);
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

datanode::Incarnation Census::Link(const Contact& contact) {
  const std::string& address = contact.node.tcp_address;
  // Only a data node is known to keep idle connections.
  const bool is_data_node = contact.is_added || env_.announced(address).is_live ||
                            RecordedEpoch(*env_.store.view()->cluster, contact.node.id) != 0;
  return is_data_node ? env_.nodes.Link(address) : env_.nodes.IncarnationOf(address);
}

void Census::List(Contact& contact, std::shared_ptr<ShardListing> listing,
                  std::unique_lock<std::mutex>& lock) {
  const auto previous = contact.listing;
  listing->follows_absence =
      previous && contact.presence().AbsenceSince(previous->asked_at) >= Certainty::kSuspected;
  contact.listing_since = listing->asked_at;
  contact.needs_listing = false;
  contact.listed_ownership = contact.ownership;
  contact.blocked_since = contact.blocked_since.value_or(listing->asked_at);
  lock.unlock();
  auto listed = env_.nodes.List(contact.node.tcp_address, datanode::kNow, stop_.get_token());
  if (const NodeId stranger = listed ? UnexpectedNodeIn(*listed->value, contact.node.id) : NodeId();
      stranger != NodeId()) {
    listed = Fail(ErrorCode::kRejected,
                  "its address leads to data node " + std::to_string(stranger.value()));
  }
  if (listed) listing->Fill(contact.node.id, *listed->value, previous.get(), env_.clock.Now());
  // A ping can still use its open connection while DNS fails.
  const bool is_unresolved = !listed && IsDnsFailing(contact);
  lock.lock();
  contact.is_unresolved = is_unresolved;
  contact.listing_since.reset();
  contact.listed_at = listing->asked_at;
  if (listed || listed.error().code != ErrorCode::kTimeout) {
    contact.blocked_since.reset();
    contact.listing_problem = listed ? "" : "cannot list its shards: " + listed.error().message;
  }
  if (listed) contact.listing = std::move(listing);
}

void Census::NoteRefusal(Contact& contact, Instant time) {
  std::unique_lock lock(mutex_);
  // A port also refuses if only the gateway that serves it has ended.
  if (contact.tracker.client_port() != wire::ClientPort::kBare) return;
  if (contact.tracker.gateway_start()) {
    lock.unlock();
    const model::Node& node = contact.node;
    for (const std::string& http :
         env_.nodes.HttpAddressesOf({node.tcp_address, node.http_address})) {
      if (!env_.ping(http).is_refused) return;
    }
    lock.lock();
  }
  contact.tracker.NoteRefusal(time);
}

void Census::Ask(const ContactPtr& contact, Instant stale_before) {
  if (is_stopped_) return;
  const Instant began = env_.clock.Now();
  const auto [pinged, is_refused] = env_.ping(contact->node.tcp_address);
  if (is_refused) NoteRefusal(*contact, began);
  const bool is_unresolved = !pinged && !is_refused && IsDnsFailing(*contact);
  std::unique_lock lock(mutex_);
  const bool has_stale_link = pinged && TrackerNow(*contact).NeedsNewLink(pinged->gateway_start);
  lock.unlock();
  if (has_stale_link) env_.nodes.Unlink(contact->node.tcp_address);
  const datanode::Incarnation incarnation = pinged ? Link(*contact) : datanode::Incarnation();
  auto listing = std::make_shared<ShardListing>();
  listing->cluster = env_.store.view()->cluster;
  listing->asked_at = env_.clock.Now();
  lock.lock();
  const auto previous = contact->listing;
  contact->is_pinging = false;
  contact->pinged_at = began;
  contact->has_responded = pinged.has_value();
  contact->has_ping_timed_out = !pinged && pinged.error().code == ErrorCode::kTimeout;
  contact->ping_problem = pinged ? "" : pinged.error().message;
  if (pinged) contact->last_contact = env_.clock.WallNow();
  contact->clock_offset = pinged ? pinged->clock_offset : Duration();
  contact->disks = pinged ? pinged->disks : wire::NodeDisks();
  contact->is_detached = pinged && pinged->is_detached;
  const PresenceTracker before = contact->tracker;
  if (pinged) {
    contact->tracker.NoteAnswer(began, listing->asked_at, incarnation, *pinged);
  } else {
    contact->tracker.NoteFailedPing();
    // The node may have been running for as long as DNS failed.
    if (std::exchange(contact->is_unresolved, is_unresolved) && !is_unresolved)
      contact->down_since.reset();
  }
  // The last listing may come from an earlier process.
  if (contact->tracker.link() != before.link()) contact->needs_listing = true;
  if (contact->presence().returned_at != before.presence().returned_at) {
    contact->listing_problem.clear();
    contact->blocked_since = listing->asked_at;
  }
  // A move or a restore changes which copies a node should have.
  const bool is_stale =
      !previous || previous->asked_at <= stale_before ||
      contact->ownership != contact->listed_ownership ||
      report_->shards->outdated_listings.contains(contact->node.id) ||
      previous->disk.recorded != RecordedEpoch(*listing->cluster, contact->node.id) ||
      contact->blocked_since || !contact->listing_problem.empty() || contact->needs_listing;
  if (pinged && is_stale && !contact->listing_since) List(*contact, std::move(listing), lock);
  lock.unlock();
  answered_.NotifyAll();
}

bool Census::HasAnyReturnedSinceRead(const Contact& contact) const {
  return env_.watches_activity && std::ranges::any_of(contacts_, [&](const auto& entry) {
           return entry.second->presence().returned_at > contact.read_at;
         });
}

bool Census::IsActivityDue(const Contact& contact, Instant now) const {
  if (!env_.watches_activity) return false;
  const DataNodeReport* seen = report_->Find(contact.node.id);
  const auto is_held = [&](const DataNodeReport& node) { return IsHeldForCatchUp(node, now); };
  if (contact.read_at < report_->leads_since || contact.tracker.AwaitsCheck() ||
      std::ranges::any_of(report_->nodes, is_held)) {
    return true;
  }
  // Retry every round after a quick failure: a refused connection costs the node nothing.
  if (contact.is_unreadable && contact.read_until < contact.read_at + kBetweenReads) return true;
  // Only readings from the time in which a target is down show that its queues lose writes.
  std::optional<Instant> down_since;
  for (const DataNodeReport& node : report_->nodes)
    down_since = std::max(down_since, node.down_since);
  if (down_since > contact.read_at) return true;
  const bool is_suspect = down_since || seen == nullptr || !seen->activity ||
                          seen->activity->is_suspect || !seen->activity_problem.empty();
  return contact.read_until <=
         now - (is_suspect ? kSuspectActivityInterval : kActivityInterval - kRoundLead);
}

bool Census::AskActivity(Instant not_before, Urgency urgency, Deadline deadline, NodeId only) {
  if (!CurrentTerm()) return false;
  const Instant began = env_.clock.Now();
  std::unique_lock lock(mutex_);
  std::vector<std::pair<ContactPtr, Instant>> awaited;  // With the earliest acceptable read time.
  for (const auto& [id, contact] : contacts_) {
    if (contact->has_responded != true || (only != NodeId() && id != only)) continue;
    const std::string& address = contact->node.tcp_address;
    // A node that has returned gets no clients until every other node was read.
    const bool is_needed = HasAnyReturnedSinceRead(*contact);
    const bool is_due = is_needed || IsActivityDue(*contact, began);
    Instant earliest = std::max(not_before, is_due ? began - kBetweenReads : Instant::min());
    if (urgency == Urgency::kSparing && !is_needed &&
        env_.nodes.PauseBefore(kStatisticsReport, address, earliest) > kBetweenReads) {
      earliest = Instant::min();
    }
    // Statistics that a job has asked for cost nothing, and postpone the next periodic read.
    const Instant shared_at = env_.nodes.LastStatistics(address).asked_at;
    if (shared_at > contact->read_at + kSuspectActivityInterval) {
      earliest = std::max(earliest, shared_at);
    }
    awaited.emplace_back(contact, earliest);
  }
  const auto is_done = [&](const auto& entry) {
    const ContactPtr& contact = entry.first;
    if (contact->read_at >= entry.second) return true;
    if (contact->reading_since) {
      return *contact->reading_since + kOverdueCall + 2 * contact->read_took < began;
    }
    if (!reads_.Submit([this, entry] { Read(entry.first, entry.second); })) return true;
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

void Census::Read(const ContactPtr& contact, Instant not_before) {
  if (is_stopped_) return;
  const std::string& address = contact->node.tcp_address;
  std::unique_lock lock(mutex_);
  const Instant earliest = contact->read_at + kBetweenReads;
  lock.unlock();
  if (const Instant now = env_.clock.Now(); earliest > now) SleepFor(env_.clock, earliest - now);
  const auto cluster = env_.store.view()->cluster;
  const model::NodeDisk* disk = model::DisksOf(*cluster).Find(contact->node.id);
  const auto read =
      env_.nodes.Read(address, std::max(not_before, earliest) - Duration(1), stop_.get_token());
  if (!read) return;
  CallTiming timing{read->asked_at, read->asked, read->received};
  datanode::NodeStatistics statistics = *read->value;
  lock.lock();
  contact->reading_since.reset();
  contact->read_at = timing.asked_at;
  contact->read_until = timing.asked_at + read->took;
  if (statistics.is_listed()) contact->read_took = read->took;
  const bool is_unreadable =
      statistics.handoff.state == datanode::HandoffQueues::State::kUnreachable;
  // Request a listing to find the cause. If that hangs too, the node is deadlocked; otherwise only
  // its HTTP port is unreachable.
  if (is_unreadable && !contact->is_unreadable) contact->needs_listing = true;
  contact->is_unreadable = is_unreadable;
  const std::optional<Instant> returned_at = contact->presence().returned_at;
  timing.has_new_counters = contact->tracker.NoteStatistics(timing.asked_at, statistics,
                                                            disk == nullptr ? 0 : disk->started);
  if (contact->presence().returned_at != returned_at) contact->needs_listing = true;
  // Do not report a failed read during an upload, which blocks it, or during an outage.
  const bool is_excused = contact->uploaded_at > timing.asked_at || returned_at > timing.asked_at ||
                          contact->has_responded != true;
  if (!contact->is_unreadable || !is_excused) {
    contact->responses.push_back({contact->node.id, std::move(statistics), timing});
  }
  lock.unlock();
  answered_.NotifyAll();
}

}  // namespace almanac::supervisor
