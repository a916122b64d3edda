// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/census.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "model/backups/restores.h"
#include "model/conditions/maintenance.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "model/placement/placement.h"

namespace almanac::supervisor {
namespace {

using std::chrono::seconds;

/// Short enough that two rounds find an ownerless shard and its files well within 10 s.
constexpr seconds kBetweenRounds{3};
/// Replaces it while a node is kept from clients until it is listed or has caught up.
constexpr seconds kBetweenUrgentRounds{1};
constexpr std::chrono::milliseconds kIncarnationCheckInterval{200};
/// The pause between rounds is at least this multiple of the time that classifying shards took.
constexpr int kPausePerPass = 10;
/// How long a round waits for slow nodes.
constexpr seconds kRoundPatience{3};
/// The deadlines of RefreshForStatus(), from its start: for the listing, the statistics, and a
/// second listing. With the read barrier and the tally, `status` then takes less than 3 s.
constexpr std::chrono::milliseconds kStatusListedBy{1400};
constexpr std::chrono::milliseconds kStatusReadBy{1900};
constexpr std::chrono::milliseconds kStatusDoneBy{2250};
constexpr seconds kActivityPatience{10};
constexpr std::chrono::milliseconds kMeetingPatience{900};
/// A new leader has heard a running node's announcement, and has checked it, within this time.
constexpr seconds kFirstCheckMax{9};
/// A node that responds to pings, but not to ListShards within this time, is busy.
constexpr seconds kBusyAfter{2};
/// A node busy for this long is hung. With kListingLife, a deadlock is reported within a minute.
constexpr seconds kHungAfter{20};
/// A gateway asks every wire::kReadVerdictHold, and needs a few seconds for each dead server.
constexpr seconds kGatewaySilenceMax{30};
/// How long a listing is reused, because ListShards makes a node examine every shard's files.
constexpr seconds kListingLife{30};
constexpr seconds kListingLifeWithFaults{10};
/// A busy node holds one thread until its listing ends.
constexpr unsigned kCensusThreads = 32;
constexpr std::size_t kCensusCallsMax = 4096;

Duration ListingLife(const CensusReport& report) {
  const ShardTally& tally = *report.shards;
  if (tally.ownerless > 0) return Duration::zero();
  const auto is_clean = [](const DataNodeReport& node) { return node.unowned.empty(); };
  return tally.faults.empty() && std::ranges::all_of(report.nodes, is_clean)
             ? kListingLife
             : kListingLifeWithFaults;
}

/// During a restore, every node counts as receiving uploads: only the tool knows which ones do.
bool IsRestoreRunning(const model::Cluster& cluster, WallTime now) {
  return std::ranges::any_of(model::RestoresOf(cluster).open, [&](const model::OpenRestore& open) {
    return now.unix_nanos < open.held_until_wall;
  });
}

/// Whether `report` shows a fault or full verification. Neither may rest on old statistics.
bool NeedsNewActivity(const CensusReport& report) {
  const auto has_fault = [](const DataNodeReport& node) {
    const auto is_unread = [&](const UnownedCopy& copy) {
      return node.activity->statistics.Find(copy.shard) == nullptr;
    };
    return node.state != DataNodeState::kDown &&
           (!node.activity_problem.empty() || node.is_catching_up ||
            (node.activity && (node.activity->write_fault || !node.activity->stalled.empty() ||
                               std::ranges::any_of(node.unowned, is_unread))));
  };
  const ShardTally& tally = *report.shards;
  return (tally.replicated > 0 && tally.verified == tally.replicated) ||
         std::ranges::any_of(report.nodes, has_fault);
}

bool HasAnyLeft(const CensusReport& last, const CensusReport& next) {
  const auto is_away = [](const DataNodeReport& node) {
    return node.state == DataNodeState::kDown || node.presence.has_left;
  };
  return std::ranges::any_of(next.nodes, [&](const DataNodeReport& node) {
    const DataNodeReport* before = last.Find(node.node.id);
    return before != nullptr && !is_away(*before) &&
           (is_away(node) || node.presence.returned_at != before->presence.returned_at);
  });
}

}  // namespace

Census::Census(CensusEnvironment environment)
    : env_(std::move(environment)),
      report_(std::make_shared<const CensusReport>(
          CensusReport{model::EmptyCluster(), {}, std::make_shared<const ShardTally>()})),
      rounds_("census", 1, 1),
      calls_("census-call", kCensusThreads, kCensusCallsMax),
      reads_("census-read", kCensusThreads, kCensusCallsMax) {}

std::shared_ptr<const CensusReport> Census::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

std::shared_ptr<Census::TermState> Census::CurrentTerm() const {
  const auto term = env_.term && IsCurrent() ? env_.term() : nullptr;
  return term ? term->Keep<TermState>(term->began_at()) : nullptr;
}

Census::ReportResult Census::Outcome() const {
  if (is_stopped_) return Fail(ErrorCode::kClosed, "this server is stopping");
  return report();
}

void Census::ListEverything(Duration patience, Deadline deadline) {
  const auto list = [&] {
    const Instant now = env_.clock.Now();
    AskNodes([](const Contact& /*contact*/) { return true; }, now,
             std::min<Deadline>(deadline, now + patience));
    Publish();
  };
  list();
  if (!report()->shards->outdated_listings.empty() &&
      env_.clock.Now() + kFirstWriteSpread < deadline) {
    SleepFor(env_.clock, kFirstWriteSpread);
    list();
  }
}

Census::ReportResult Census::Refresh() {
  ListEverything(kRoundPatience, Deadline::max());
  return Outcome();
}

Census::ReportResult Census::RefreshForStatus() {
  const Instant called = env_.clock.Now();
  ListEverything(kStatusListedBy, called + kStatusReadBy);
  if (!env_.watches_activity) return Outcome();
  const Instant not_before = NeedsNewActivity(*report()) ? called : Instant::min();
  // List again: a queue that drained before the statistics were read has changed a shard.
  if (AskActivity(not_before, Urgency::kSparing, called + kStatusReadBy)) {
    ListEverything(kStatusListedBy, called + kStatusDoneBy);
  }
  return Outcome();
}

Census::ReportResult Census::RefreshActivity(Instant not_before, Urgency urgency) {
  Duration slowest{};
  if (const std::lock_guard lock(mutex_); urgency == Urgency::kAtOnce) {
    for (const auto& [id, contact] : contacts_) slowest = std::max(slowest, contact->read_took);
  }
  // A read that began too early may have to end first.
  AskActivity(not_before, urgency,
              env_.clock.Now() + std::max<Duration>(kActivityPatience, 3 * slowest));
  Publish();
  return Outcome();
}

bool Census::HasNewAbsence() {
  if (env_.clock.Now() < incarnation_check_due_) return false;
  incarnation_check_due_ = env_.clock.Now() + kIncarnationCheckInterval;
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(contacts_, [&](const auto& entry) {
    const Contact& contact = *entry.second;
    const DataNodeReport* seen = report_->Find(entry.first);
    return seen != nullptr && seen->state != DataNodeState::kDown &&
           (contact.has_responded == false ||
            (!seen->presence.has_left && TrackerNow(contact).presence().has_left));
  });
}

PresenceTracker Census::TrackerNow(const Contact& contact) const {
  PresenceTracker tracker = contact.tracker;
  tracker.NoteLink(env_.nodes.IncarnationOf(contact.node.tcp_address));
  return tracker;
}

Certainty Census::AbsenceSince(const DataNodeReport& node) const {
  const bool is_marked = RecordedEpoch(*env_.store.view()->cluster, node.node.id) != 0;
  const auto term = CurrentTerm();
  const std::lock_guard lock(mutex_);
  const auto found = contacts_.find(node.node.id);
  if (found == contacts_.end() || found->second->node.tcp_address != node.node.tcp_address) {
    return node.listing ? Certainty::kSuspected : Certainty::kUnknown;
  }
  Presence presence = TrackerNow(*found->second).presence();
  // A node that an earlier leader has added or marked already has clients, and keeps them during
  // this leader's check. Without statistics, no check is possible.
  const auto since = members_since_.find(node.node.id);
  const Instant now = env_.clock.Now();
  const Instant elected = term ? term->leads_since : now;
  const bool is_inherited =
      since != members_since_.end() && since->second < elected && now < elected + kFirstCheckMax;
  presence.is_checked =
      node.presence.is_checked || is_marked || is_inherited || !env_.watches_activity;
  return presence.AbsenceSince(node.listing ? node.listing->asked_at : Instant::min());
}

void Census::NoteGatewayRequest(NodeId id, const GatewayReport& said) {
  const auto term = CurrentTerm();
  const std::lock_guard lock(mutex_);
  if (!contacts_.contains(id)) return;
  contacts_[id]->tracker.NoteGatewayRequest(env_.clock.Now(), said.start, said.has_node_ended);
  if (!term) return;
  term->gateway_silent_since.erase(id);
  term->has_long_pool[id] = said.has_long_pool;
  for (const std::uint64_t shard : said.damaged_writes)
    contacts_[id]->damaged_writes.emplace(shard);
}

void Census::Meet(NodeId id) {
  const Deadline deadline = env_.clock.Now() + kMeetingPatience;
  UpdateContacts();
  {
    const std::lock_guard lock(mutex_);
    if (!contacts_.contains(id) || contacts_[id]->presence().is_checked) return;
    contacts_[id]->is_added = true;
  }
  AskNodes([id](const Contact& contact) { return contact.node.id == id; }, Instant::min(),
           deadline);
  AskActivity(Instant::min(), Urgency::kSparing, deadline, id);
  Publish();
}

void Census::NoteMembers(const std::vector<model::Node>& nodes) {
  const std::lock_guard lock(mutex_);
  std::map<NodeId, Instant> members;
  for (const model::Node& node : nodes) {
    members[node.id] = members_since_.try_emplace(node.id, env_.clock.Now()).first->second;
  }
  members_since_ = std::move(members);
}

void Census::Tick() {
  const auto view = env_.store.view();
  const std::vector<model::Node>& nodes = view->cluster->public_state().data_nodes->nodes;
  NoteMembers(nodes);
  if (IsCurrent()) last_current_at_ = env_.clock.Now();
  if (round_.is_running()) return;
  const auto last = report();
  if (nodes.empty() && last->nodes.empty() && last->shards->total == 0) return;
  const auto term = CurrentTerm();
  const Circumstances now{IsCurrent(), term ? std::optional(term->leads_since) : std::nullopt,
                          nodes.size(), nodes.empty() ? NodeId() : nodes.back().id};
  const bool has_absence = HasNewAbsence();
  const bool has_changed = std::exchange(circumstances_, now) != now || has_absence;
  if (!has_changed && !round_.IsDue()) return;
  round_.Start([this, has_changed] {
    if (has_changed) Publish();
    BackgroundRound();
    const auto ended = report();
    const auto is_held = [&](const DataNodeReport& node) {
      return node.is_starting || IsHeldForCatchUp(node, ended->taken_at);
    };
    const bool is_urgent = !ended->absences.empty() || std::ranges::any_of(ended->nodes, is_held);
    return std::max<Duration>(is_urgent ? kBetweenUrgentRounds : kBetweenRounds,
                              tally_took_.load() * kPausePerPass);
  });
}

void Census::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  stop_.request_stop();
  answered_.NotifyAll();
  rounds_.Stop();
  calls_.Stop();
  reads_.Stop();
}

void Census::BackgroundRound() {
  const Instant began = env_.clock.Now();
  const Deadline deadline = began + kRoundPatience;
  AskNodes([this](const Contact& contact) { return IsKnown(contact); },
           is_hurried_.exchange(false) ? began : began - ListingLife(*report()), deadline);
  AskActivity(Instant::min(), Urgency::kSparing, deadline);
  CompareClocks();
  Publish();
}

DataNodeReport Census::Describe(const model::Node& node, bool is_receiving, TermState* term) {
  DataNodeReport out;
  out.node = node;
  const auto found = contacts_.find(node.id);
  // It was added or readdressed during this round.
  if (found == contacts_.end() || found->second->node.tcp_address != node.tcp_address) return out;
  Contact& contact = *found->second;
  const Instant now = env_.clock.Now();
  out.presence = TrackerNow(contact).presence();
  if (is_receiving) contact.uploaded_at = now;
  const Announced announced = env_.announced(node.tcp_address);
  if (!contact.has_responded.value_or(!announced.is_silent)) {
    out.state = DataNodeState::kDown;
    out.problem = contact.ping_problem;
    if (out.problem.empty()) out.problem = "no announcement within announcement-expiration";
    // A starting node accepts connections, but serves none before it has the metadata.
    out.is_refused = contact.has_ping_timed_out && announced.is_poll_refused;
    if (out.is_refused) out.problem = "it cannot start, because its cluster token is refused";
    contact.down_since = contact.down_since.value_or(now);
  } else {
    const Instant blocked = contact.blocked_since.value_or(now);
    if (now - blocked >= kBusyAfter) out.state = DataNodeState::kBusy;
    out.is_hung = now - std::max(blocked, contact.uploaded_at.value_or(blocked)) >= kHungAfter;
    out.problem = out.is_hung ? "does not list its shards" : contact.listing_problem;
    out.is_starting = !out.is_hung && contact.listing &&
                      out.presence.AbsenceSince(contact.listing->asked_at) >= Certainty::kSuspected;
    out.is_detached = contact.is_detached;
    out.clock_error = contact.clock_error;
    contact.down_since.reset();
  }
  out.is_unresolved = contact.is_unresolved;
  if (out.is_unresolved) out.problem = "DNS gives no answer for its name";
  out.incarnation = contact.tracker.link();
  out.gateway_start = contact.tracker.gateway_start();
  out.client_port = contact.tracker.client_port().value_or(wire::ClientPort::kBare);
  if (term != nullptr && out.gateway_start && out.state != DataNodeState::kDown) {
    const Instant since = term->gateway_silent_since.try_emplace(node.id, now).first->second;
    out.is_gateway_silent = now - since >= kGatewaySilenceMax;
    out.has_long_pool = term->has_long_pool[node.id];
  } else if (term != nullptr) {
    term->gateway_silent_since.erase(node.id);
  }
  out.certificate_expiry = env_.nodes.CertificateExpiry(node.tcp_address);
  out.disks = contact.disks;
  if (term != nullptr) out.damaged_writes = std::exchange(contact.damaged_writes, {});
  out.last_contact = contact.last_contact;
  out.down_since = contact.down_since;
  out.uploaded_at = contact.uploaded_at;
  out.listing = contact.listing;
  if (auto read = env_.nodes.LastStatistics(node.tcp_address);
      term != nullptr && read.value && StartOf(*read.value) != 0 &&
      read.incarnation == out.incarnation &&
      read.asked_at >= std::max(std::optional(term->leads_since), out.presence.returned_at)) {
    out.reading = std::move(read);
  }
  return out;
}

void Census::Publish() {
  const std::lock_guard turn(publishing_);
  if (is_stopped_) return;
  // Ask first, so that "caught up" also holds for the metadata read next.
  const bool is_current = IsCurrent();
  const auto leader_term = is_current && env_.term ? env_.term() : nullptr;
  const auto term = leader_term ? leader_term->Keep<TermState>(leader_term->began_at()) : nullptr;
  CensusReport next{env_.store.view()->cluster, {}, nullptr, env_.clock.Now()};
  next.is_current = is_current;
  next.taken_at_wall = env_.clock.WallNow();
  next.leads_since = term ? term->leads_since : next.taken_at;
  // The review of the copies needs listings of this term.
  if (term && !std::exchange(term->has_report, true)) Hurry();
  const bool is_restoring = IsRestoreRunning(*next.cluster, next.taken_at_wall);
  std::vector<NodeResponse> responses;
  for (const model::Node& node : next.cluster->public_state().data_nodes->nodes) {
    const bool is_receiving = is_restoring || (env_.is_uploading && env_.is_uploading(node.id));
    const std::lock_guard lock(mutex_);
    next.nodes.push_back(Describe(node, is_receiving, term.get()));
    next.nodes.back().is_in_maintenance =
        model::IsInMaintenance(*next.cluster, node.id, next.taken_at_wall);
    if (!contacts_.contains(node.id)) continue;
    for (NodeResponse& each : std::exchange(contacts_[node.id]->responses, {}))
      responses.push_back(std::move(each));
  }
  std::ranges::sort(next.nodes, {}, [](const DataNodeReport& each) { return each.node.id; });
  std::ranges::stable_sort(responses, {}, &NodeResponse::node);
  // If a node returns empty, only new listings of the others show which young shards have points.
  if (term && HasAnyLeft(*report(), next)) Hurry();
  ClassifyShards(&next, std::move(responses), leader_term.get());
  const auto published = std::make_shared<const CensusReport>(std::move(next));
  {
    const std::lock_guard lock(mutex_);
    report_ = published;
  }
  if (env_.on_round) env_.on_round(*published);
}

void Census::ClassifyShards(CensusReport* draft, std::vector<NodeResponse> responses,
                            store::LeaderTerm* term) {
  CensusReport& next = *draft;
  const auto last = report();
  const Instant began = env_.clock.Now();
  for (DataNodeReport& node : next.nodes) {
    if (!node.listing) continue;
    node.unowned = FindUnownedCopies(*next.cluster, node.node.id, *node.listing);
    for (UnownedCopy& copy : node.unowned) {
      copy.is_refused = env_.is_copy_refused && env_.is_copy_refused(copy.shard, node.node.id);
    }
  }
  if (env_.inference != nullptr) env_.inference->Complete(draft, std::move(responses), term);
  next.shards = env_.tally(*last, next);
  tally_took_ = env_.clock.Now() - began;
  for (DataNodeReport& node : next.nodes) {
    const auto owned = next.shards->owned.find(node.node.id);
    if (owned != next.shards->owned.end()) node.shard_count = owned->second;
    const model::NodeMarks& marks = model::PlacementOf(*next.cluster).MarksOf(node.node.id);
    node.is_draining = marks.is_draining;
    if (node.state != DataNodeState::kDown) {
      node.is_refused = env_.announced(node.node.tcp_address).is_refused;
    }
    node.is_full =
        model::ObservationsOf(*next.cluster).Has(node.node.id, model::NodeCondition::kFull);
    for (const model::NodeLabel& label : marks.labels) node.labels[label.key] = label.value;
  }
}

}  // namespace almanac::supervisor
