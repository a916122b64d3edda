// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/census.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "model/lookups.h"
#include "model/observations.h"
#include "model/placement.h"
#include "server/announcements/secret_marks.h"

namespace almanac::server {
namespace {

using std::chrono::seconds;

/// One round finds an ownerless shard and the next one its files, well within 10 s.
constexpr seconds kBetweenRounds{3};
/// The pause is at least this many times the duration of the last pass over all groups.
constexpr int kPausePerPass = 10;
/// A round does not wait longer for slow nodes. Their responses count in a later round.
constexpr seconds kRoundPatience{3};
/// A node that responds to pings, but not to ListShards within this time, is busy.
constexpr seconds kBusyAfter{2};
/// ListShards makes a node look at the files of every shard.
constexpr seconds kListingLife{30};
constexpr seconds kListingLifeWithFaults{10};
/// A busy node holds one thread until its listing ends.
constexpr unsigned kCensusThreads = 32;
constexpr std::size_t kCensusCallsMax = 4096;

Duration ListingLife(const CensusReport& report) {
  const ShardTally& tally = *report.shards;
  if (tally.ownerless > 0 || tally.doubtful > 0) return Duration::zero();
  const auto is_clean = [](const DataNodeReport& node) { return node.unowned.empty(); };
  return tally.faults.empty() && std::ranges::all_of(report.nodes, is_clean)
             ? kListingLife
             : kListingLifeWithFaults;
}

/// Whether TallyShards() would count the same for both.
bool HasSameInputs(const CensusReport& a, const CensusReport& b) {
  const auto is_same = [](const DataNodeReport& x, const DataNodeReport& y) {
    return x.node.id == y.node.id && x.listing == y.listing && x.state == y.state &&
           x.problem.empty() == y.problem.empty() && x.unowned == y.unowned;
  };
  return a.cluster->public_digest() == b.cluster->public_digest() &&
         a.cluster->private_state().observations == b.cluster->private_state().observations &&
         std::ranges::equal(a.nodes, b.nodes, is_same);
}

}  // namespace

Census::Census(CensusEnvironment environment)
    : env_(std::move(environment)),
      report_(std::make_shared<const CensusReport>(
          CensusReport{model::EmptyCluster(), {}, std::make_shared<const ShardTally>()})),
      rounds_("census", 1, 1),
      calls_("census-call", kCensusThreads, kCensusCallsMax) {}

std::shared_ptr<const CensusReport> Census::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

Result<std::shared_ptr<const CensusReport>> Census::Refresh() {
  const Instant called = env_.clock.Now();
  const std::lock_guard turn(turn_);
  if (full_round_began_ <= called) {
    full_round_began_ = env_.clock.Now();
    Round(Scope::kEverything);
    if (report()->shards->doubtful > 0) {
      SleepFor(env_.clock, kFirstWriteSpread);
      Round(Scope::kEverything);
    }
  }
  if (is_stopped_) return Fail(ErrorCode::kClosed, "this server is stopping");
  return report();
}

void Census::Tick() {
  Instant due = next_round_.load();
  if (env_.clock.Now() < due) return;
  const auto last = report();
  const bool has_nodes = !env_.store.view()->cluster->public_state().data_nodes->nodes.empty();
  if (!has_nodes && last->nodes.empty() && last->shards->total == 0) return;
  if (!next_round_.compare_exchange_strong(due, Instant::max())) return;
  const bool is_submitted = rounds_.Submit([this] {
    const std::lock_guard turn(turn_);
    Round(Scope::kDue);
    next_round_ =
        env_.clock.Now() + std::max<Duration>(kBetweenRounds, tally_took_ * kPausePerPass);
  });
  if (!is_submitted) next_round_ = env_.clock.Now() + kBetweenRounds;
}

void Census::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  answered_.NotifyAll();
  rounds_.Stop();
  calls_.Stop();
}

void Census::Round(Scope scope) {
  AskNodes(scope);
  if (is_stopped_) return;
  Publish();
  if (env_.on_round) env_.on_round(*report());
}

void Census::AskNodes(Scope scope) {
  const auto view = env_.store.view();
  const Instant began = env_.clock.Now();
  std::vector<ContactPtr> asked;
  std::unique_lock lock(mutex_);
  const bool lists_all = is_hurried_.exchange(false) || scope == Scope::kEverything;
  const Instant stale_before = lists_all ? began : began - ListingLife(*report_);
  std::map<NodeId, ContactPtr> current;
  for (const model::Node& node : view->cluster->public_state().data_nodes->nodes) {
    ContactPtr contact = contacts_[node.id];
    if (!contact || contact->address != node.tcp_address) {
      contact = std::make_shared<Contact>();
      contact->id = node.id;
      contact->address = node.tcp_address;
    }
    current[node.id] = contact;
    const bool is_known = contact->last_contact || env_.announcements.Find(node.tcp_address) ||
                          env_.announcements.Find(RefusalMark(node.tcp_address).tcp_address) ||
                          env_.announcements.Find(RefusedPollMark(node.tcp_address).tcp_address);
    if (scope == Scope::kDue && !is_known) continue;
    if (!contact->is_pinging) {
      contact->is_pinging =
          calls_.Submit([this, contact, stale_before] { Ask(contact, stale_before); });
    }
    asked.push_back(std::move(contact));
  }
  contacts_ = std::move(current);
  const auto is_awaited = [&](const ContactPtr& contact) {
    return contact->is_pinging ||
           contact->listing_since.value_or(Instant::min()) + kBusyAfter >= began;
  };
  (void)answered_.WaitUntil(lock, began + kRoundPatience,
                            [&] { return is_stopped_ || std::ranges::none_of(asked, is_awaited); });
}

void Census::Ask(const ContactPtr& contact, Instant stale_before) {
  if (is_stopped_) return;
  const Status pinged = env_.ping(contact->address);
  auto listing = std::make_shared<ShardListing>();
  listing->cluster = env_.store.view()->cluster;
  listing->asked_at = env_.clock.Now();
  std::unique_lock lock(mutex_);
  // A node that was down may have come back with an empty disk.
  const bool was_down = !contact->has_responded.value_or(true);
  const auto previous = contact->listing;
  contact->is_pinging = false;
  contact->has_responded = pinged.has_value();
  contact->has_hung = !pinged && pinged.error().code == ErrorCode::kTimeout;
  if (pinged) {
    contact->last_contact = env_.clock.WallNow();
    if (was_down) contact->returned_at = listing->asked_at;
  } else {
    contact->problem = pinged.error().message;
  }
  // A move or a restore changes which copies a node should have.
  const bool is_stale = was_down || !previous || previous->asked_at <= stale_before ||
                        previous->cluster->index() != listing->cluster->index();
  if (pinged && is_stale && !contact->listing_since) {
    contact->listing_since = listing->asked_at;
    contact->problem.clear();
    lock.unlock();
    const auto listed = env_.rpc.ListShards(contact->address);
    if (listed) listing->Fill(contact->id, *listed, previous.get(), env_.clock.Now());
    lock.lock();
    contact->listing_since.reset();
    if (listed) {
      contact->listing = std::move(listing);
    } else {
      contact->problem = "cannot list its shards: " + listed.error().message;
    }
  }
  lock.unlock();
  answered_.NotifyAll();
}

DataNodeReport Census::Describe(const model::Node& node) {
  DataNodeReport out;
  out.node = node;
  const auto found = contacts_.find(node.id);
  // It was added or readdressed during this round.
  if (found == contacts_.end() || found->second->address != node.tcp_address) return out;
  Contact& contact = *found->second;
  const Instant now = env_.clock.Now();
  out.problem = contact.problem;
  if (!contact.has_responded.value_or(!env_.announcements.IsSilent(node.tcp_address))) {
    out.state = DataNodeState::kDown;
    if (out.problem.empty()) out.problem = "no announcement within announcement-expiration";
    // A starting node accepts connections, but serves none before it has the metadata.
    out.is_refused =
        contact.has_hung && env_.announcements.Find(RefusedPollMark(node.tcp_address).tcp_address);
    if (out.is_refused) out.problem = "it cannot start, because its cluster token is refused";
    contact.down_since = contact.down_since.value_or(now);
  } else {
    if (now - contact.listing_since.value_or(now) >= kBusyAfter) out.state = DataNodeState::kBusy;
    contact.down_since.reset();
  }
  out.last_contact = contact.last_contact;
  out.down_since = contact.down_since;
  out.returned_at = contact.returned_at;
  out.listing = contact.listing;
  return out;
}

void Census::Publish() {
  CensusReport next{env_.store.view()->cluster, {}, nullptr};
  {
    const std::lock_guard lock(mutex_);
    for (const model::Node& node : next.cluster->public_state().data_nodes->nodes) {
      next.nodes.push_back(Describe(node));
    }
  }
  std::ranges::sort(next.nodes, {}, [](const DataNodeReport& each) { return each.node.id; });
  const auto last = report();
  const Instant began = env_.clock.Now();
  for (DataNodeReport& node : next.nodes) {
    if (!node.listing) continue;
    node.unowned =
        FindUnownedCopies(*next.cluster, node.node.id, *node.listing, env_.clock.WallNow());
    for (UnownedCopy& copy : node.unowned) {
      copy.is_refused = env_.is_copy_refused && env_.is_copy_refused(copy.shard, node.node.id);
    }
  }
  next.shards = HasSameInputs(*last, next)
                    ? last->shards
                    : std::make_shared<const ShardTally>(TallyShards(next, env_.clock.WallNow()));
  tally_took_ = env_.clock.Now() - began;
  const std::vector<Announcement> announced = env_.announcements.All();
  for (DataNodeReport& node : next.nodes) {
    const auto owned = next.shards->owned.find(node.node.id);
    if (owned != next.shards->owned.end()) node.shard_count = owned->second;
    const model::NodeMarks& marks = model::PlacementOf(*next.cluster).MarksOf(node.node.id);
    node.is_draining = marks.is_draining;
    if (node.state != DataNodeState::kDown) {
      node.is_refused = SecretUseOf(node.node.tcp_address, announced) == SecretUse::kRefused;
    }
    node.is_full =
        model::ObservationsOf(*next.cluster).Has(node.node.id, model::NodeCondition::kFull);
    for (const model::NodeLabel& label : marks.labels) node.labels[label.key] = label.value;
  }
  auto published = std::make_shared<const CensusReport>(std::move(next));
  const std::lock_guard lock(mutex_);
  report_ = std::move(published);
}

}  // namespace almanac::server
