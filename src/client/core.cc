// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/core.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "client/cache/snapshot_answer.h"
#include "client/client_errors.h"
#include "client/json_answers.h"
#include "client/rpc/cluster_choice.h"
#include "http/url.h"

namespace almanac::client {
namespace {

/// Between two writes of what is saved: each costs an fsync.
constexpr std::chrono::seconds kSaveInterval{1};
constexpr std::chrono::milliseconds kOpenLook{10};
/// How long a missing leader may delay a call that the cache can answer. It covers an election.
constexpr std::chrono::seconds kConfirmationPatience{2};

Ask SnapshotAsk(std::string target, Deadline deadline) {
  Ask ask;
  ask.target = std::move(target);
  ask.max_response_bytes = kSnapshotBytesMax;
  ask.accepts_gzip = true;
  ask.deadline = deadline;
  return ask;
}

}  // namespace

Core::Core(MetaClientOptions options, Effects effects)
    : options_(std::move(options)),
      effects_(std::move(effects)),
      authorization_(*effects_.clock, options_.auth),
      deltas_(options_.use_deltas),
      servers_(cell_, options_.servers),
      session_(*effects_.random),
      auth_cache_(*effects_.random),
      router_(Router::Parts{
          *effects_.clock, *effects_.random, *effects_.transport, servers_, closing_,
          authorization_, options_.tls.enabled ? "https" : "http",
          [this](const std::string& server, Deadline deadline) { return Follow(server, deadline); },
          options_.origin}),
      runner_(*effects_.clock, router_, session_, cell_, deltas_,
              [this](Deadline deadline) { return SyncWithLeader(deadline); }),
      poller_(*effects_.clock, router_, servers_, cell_, closing_, deltas_),
      own_tcp_address_(options_.own_tcp_address) {}

Core::~Core() { Close(); }

Expected<void> Core::Open(Timeout timeout) {
  if (auto usable = CheckNotClosed(); !usable) return usable;
  const Deadline deadline = DeadlineOf(timeout);
  // Whoever has it may take all of a longer deadline.
  std::unique_lock life(life_mutex_, std::defer_lock);
  while (!life.try_lock()) {
    if (!closing_.PauseUntil(std::min(clock().Now() + kOpenLook, deadline))) return ClosedError();
    if (clock().Now() >= deadline) {
      return ClientError{ClientErrorCode::kTimeout,
                         "another call is still opening the meta client"};
    }
  }
  if (state_ == State::kOpen) {
    return ClientError{ClientErrorCode::kRejected, "meta client already open"};
  }
  if (state_ == State::kClosed || closing_.is_closed()) return ClosedError();
  if (const Status loaded = LoadSaved(); !loaded) {
    return ClientError{ClientErrorCode::kInternal, loaded.error().message};
  }
  if (!servers_.All().empty()) {
    if (auto first = FirstSnapshot(deadline); !first) return first;
  }
  if (closing_.is_closed()) return ClosedError();
  return StartFollowing();
}

Status Core::LoadSaved() {
  if (options_.directory.empty()) return {};
  if (saved_ == nullptr) {
    // Daemons change their directory once they have started.
    std::error_code unknown;
    const std::filesystem::path whole = std::filesystem::absolute(options_.directory, unknown);
    saved_ = std::make_unique<SavedState>(*effects_.files, *effects_.clock,
                                          unknown ? options_.directory : whole.string());
  }
  if (const Status prepared = saved_->Prepare(); !prepared) return prepared;
  // Another client may have it, and end; what is no directory stays so.
  if (const Status locked = saved_->Lock();
      !locked && locked.error().code == ErrorCode::kPrecondition) {
    return locked;
  }
  // Both files are copies of what servers have: a damaged one costs a warning, not the start.
  if (auto servers = saved_->LoadServers()) {
    servers_on_disk_ = *servers;
    std::erase_if(*servers, [](const std::string& s) { return !http::ParseHostPort(s); });
    servers_.SetSaved(std::move(*servers));
  } else {
    log::Warn("Ignoring the unreadable saved list of meta servers",
              {{"error", servers.error().message}});
  }
  const auto version = saved_->LoadVersion();
  if (!version) {
    log::Warn("Ignoring the unreadable saved metadata", {{"error", version.error().message}});
  } else if (*version) {
    cell_.Restore((*version)->cluster, clock().Now(), (*version)->left_groups);
    const std::lock_guard lock(mutex_);
    restored_from_ = (*version)->saved_at;
  }
  return {};
}

/// A server that has joined no cluster answers, too, with nothing: that counts only if no server
/// has more to say, once all have answered, or half of the time is over. One that refuses must not
/// speak for those that are only away, either.
Expected<Core::Fetched> Core::AskForState(Deadline deadline, std::optional<int> rounds_max,
                                          const std::vector<std::string>& only) {
  const Instant began = clock().Now();
  std::optional<SnapshotAnswer> found;
  std::optional<SnapshotAnswer> empty;
  std::optional<ClientError> reason;
  for (int round = 0;; ++round) {
    std::size_t hopeless = 0;  // Of this round: empty, or refusing.
    bool is_refused = false;   // By a server of some group, no mere web server: that is final.
    Ask ask = SnapshotAsk("/?index=0", deadline);
    ask.judge = [&](const http::ClientResponse& response) {
      if (response.status != 200) {
        const Verdict verdict = JudgeRead(response);
        if (verdict == Verdict::kFinal) {
          ++hopeless;
          is_refused |= GroupOf(response) != model::GroupId{};
        }
        return verdict;
      }
      // Garbage from one server is no reason not to ask the next.
      auto snapshot = ParseSnapshot(response);
      if (!snapshot) return Verdict::kNotDone;
      if (!snapshot->cluster->public_state().meta_nodes->nodes.empty()) {
        found = std::move(*snapshot);
        return Verdict::kFinal;
      }
      empty = std::move(*snapshot);
      ++hopeless;
      return Verdict::kNotDone;
    };
    ask.rounds_max = 1;
    ask.servers = only;
    auto answer = router_.Send(ask);
    if (closing_.is_closed()) return ClosedError();
    if (answer && found) return Fetched{answer->server, std::move(*found)};
    const ClientError error =
        answer ? ClientError{ClientErrorCode::kUnavailable,
                             answer->server + ": " + ErrorTextOf(answer->response)}
               : answer.error();
    if (is_refused) return error;
    // The last round is often cut short by the deadline: what was said before tells more.
    if (!reason || error.code != ClientErrorCode::kTimeout) reason = error;
    const Instant now = clock().Now();
    const Instant end = empty ? began + (deadline - began) / 2 : deadline;
    const Instant next = now + router_.PauseAfter(round);
    if (next >= end || hopeless >= servers_.All().size() || rounds_max == round + 1) {
      if (empty) return Fetched{"", std::move(*empty)};
      return *reason;
    }
    (void)closing_.PauseUntil(next);
  }
}

Expected<void> Core::FirstSnapshot(Deadline deadline) {
  const bool has_saved = [this] {
    const std::lock_guard lock(mutex_);
    return restored_from_.has_value();
  }();
  const auto rounds_max = has_saved ? std::optional<int>(1) : std::nullopt;
  const Instant began = clock().Now();
  auto answer = AskForState(deadline, rounds_max);
  const model::GroupId group = answer ? answer->snapshot.cluster->group_id() : model::GroupId{};
  // A refusal may come from the wrong cluster too: a new one has no users.
  if (!servers_.KnowsGroup() && (!answer || group != model::GroupId{})) {
    const Instant now = clock().Now();
    const auto chosen = ResolveClusterConflict(router_.contacts(), servers_.All(), began,
                                               now + (deadline - now) / 2);
    if (chosen && chosen->group != group)
      answer = AskForState(deadline, rounds_max, chosen->servers);
  }
  if (answer) {
    // An older version than the saved one is dropped, and so is another cluster's; the poll waits
    // for the server to catch up, or finds one of ours.
    const auto current = TakeSnapshot(*answer, deadline);
    if (current && servers_.KnowsGroup() &&
        (*current)->index() > answer->snapshot.cluster->index()) {
      DropSavedIfRolledBack(deadline);
    }
    return {};
  }
  const ClientError& error = answer.error();
  const bool is_nobody_there =
      error.code == ClientErrorCode::kUnavailable || error.code == ClientErrorCode::kTimeout;
  if (!has_saved || !is_nobody_there) return error;
  log::Warn("No meta server responds; starting from the saved metadata",
            {{"error", error.message}});
  return {};
}

void Core::DropSavedIfRolledBack(Deadline deadline) {
  const ClusterPtr saved = cell_.Load();
  const auto fetched = AskLeaderForState(DeltaOffer(), deadline, 1);
  if (!fetched) return;
  const ClusterPtr& leaders = fetched->snapshot.cluster;
  if (leaders->group_id() == saved->group_id() && leaders->index() < saved->index()) {
    log::Warn("The cluster's metadata went back; dropping the saved metadata",
              {{"saved_index", saved->index().value()}, {"index", leaders->index().value()}});
    cell_.AcceptRollback(leaders, clock().Now());
  }
  (void)TakeSnapshot(*fetched, deadline);
}

Expected<ClusterPtr> Core::TakeSnapshot(const Fetched& fetched, Deadline deadline) {
  const ClusterPtr& cluster = fetched.snapshot.cluster;
  poller_.MarkStale(fetched.snapshot.is_marked_stale);
  const bool is_successor =
      router_.IsSuccessor(fetched.server, cluster->group_id(), cluster->index(), deadline);
  if (cell_.Install(cluster, clock().Now(), is_successor) == Installed::kOtherGroup) {
    return ClientError{ClientErrorCode::kUnavailable,
                       fetched.server + " is not a member of this cluster"};
  }
  return cell_.Load();
}

bool Core::Follow(const std::string& server, Deadline deadline) {
  const auto response = router_.SendOnce(SnapshotAsk("/?index=0", deadline), server, deadline);
  if (!response || response->status != 200) return false;
  auto snapshot = ParseSnapshot(*response);
  if (!snapshot) return false;
  const model::GroupId group = snapshot->cluster->group_id();
  (void)cell_.Install(std::move(snapshot->cluster), clock().Now(), /*is_successor=*/true);
  return servers_.IsOurGroup(group);
}

Expected<void> Core::StartFollowing() {
  // What came from there would get the time of now, and pass for new at the next start.
  const bool is_saved = saved_ != nullptr && (!cell_.last_contact() || Save(cell_.Load()));
  try {
    if (saved_ != nullptr) {
      saver_ = std::make_unique<ChangeFollower>("almanac-save", clock(), cell_, closing_,
                                                kSaveInterval, is_saved ? cell_.version() : 0,
                                                [this](const ClusterPtr& c) { return Save(c); });
    }
    if (options_.on_change) {
      notifier_ = std::make_unique<ChangeFollower>("almanac-notify", clock(), cell_, closing_,
                                                   Duration::zero(), cell_.version(),
                                                   [this](const ClusterPtr& c) {
                                                     options_.on_change(Metadata(c));
                                                     return true;
                                                   });
    }
    poller_.Start();  // Last: it can't be stopped and started again.
  } catch (const std::system_error& error) {
    notifier_.reset();
    saver_.reset();
    return ClientError{ClientErrorCode::kUnavailable,
                       std::string("no thread can be started: ") + error.what() +
                           "; raise the limit (ulimit -u, a service's TasksMax, a container's "
                           "pids limit) or end other threads, then open the meta client again"};
  }
  state_ = State::kOpen;  // Before the first change is told, whose hearer may order commands.
  if (saver_ != nullptr) saver_->Begin();
  if (notifier_ != nullptr) notifier_->Begin();
  return {};
}

bool Core::MaySave() {
  const Status locked = saved_->Lock();
  if (!locked && !std::exchange(has_told_lock_, true)) {
    const bool is_taken = locked.error().code == ErrorCode::kUnavailable;
    log::Warn(is_taken ? "Another client uses the same directory; this client starts saving when "
                         "that one exits"
                       : "Cannot write to the client's directory",
              {{"error", locked.error().message}});
  }
  return locked.has_value();
}

bool Core::Save(const ClusterPtr& cluster) {
  if (!MaySave()) return false;
  const std::vector<std::string> members = servers_.Members();
  Status saved;
  // An empty list would strand the next start.
  if (!members.empty() && members != servers_on_disk_) {
    saved = saved_->SaveServers(members);
    if (saved) servers_on_disk_ = members;
  }
  if (saved && cluster->index() > MetaIndex()) {
    saved = saved_->SaveVersion(*cluster, cell_.left_groups());
  }
  // It is tried again until it succeeds, and said once.
  if (!saved && !has_save_failed_) {
    log::Warn("Failed to save the metadata", {{"error", saved.error().message}});
  }
  has_save_failed_ = !saved;
  return saved.has_value();
}

void Core::Close() {
  // First of all, so that an Open() or a command under way ends.
  closing_.Close();
  session_.Close();
  cell_.Close();
  std::call_once(stopped_, [this] { effects_.transport->Stop(); });
  const std::lock_guard life(life_mutex_);
  if (state_.exchange(State::kClosed) == State::kClosed) return;
  poller_.Join();
  notifier_.reset();
  saver_.reset();
  saved_.reset();
}

Expected<void> Core::CheckNotClosed() const {
  // No thread follows the changes in a child, so its cache would be out of date for ever.
  if (is_inherited()) {
    return ClientError{
        ClientErrorCode::kClosed,
        "the meta client belongs to the parent process; create another after fork()"};
  }
  if (closing_.is_closed()) return ClosedError();
  return {};
}

Expected<void> Core::CheckOpen() const {
  if (auto usable = CheckNotClosed(); !usable) return usable;
  if (state_ == State::kNew) return ClientError{ClientErrorCode::kClosed, "meta client not open"};
  return cell_.CheckNoRollback();
}

Deadline Core::BriefDeadline(Deadline deadline) const {
  const Instant now = clock().Now();
  return now + std::min<Duration>((deadline - now) / 2, kConfirmationPatience);
}

Expected<void> Core::ConfirmCache(Deadline deadline) {
  if (auto open = CheckOpen(); !open || !servers_.KnowsGroup()) return open;
  const auto synced = SyncWithLeader(deadline);
  if (auto open = CheckOpen(); !open || synced) return open;
  if (synced.error().code == ClientErrorCode::kUnauthorized) return synced.error();
  return ClientError{ClientErrorCode::kUnavailable,
                     "no leader has confirmed the local cache: " + synced.error().message};
}

Expected<Metadata> Core::Execute(const model::Command& command, Deadline deadline) {
  if (auto open = CheckOpen(); !open) return open.error();
  auto cluster = runner_.Run(command, deadline);
  if (!cluster) return cluster.error();
  return Metadata(std::move(*cluster));
}

Expected<Answer> Core::Request(const Ask& ask) {
  if (auto usable = CheckNotClosed(); !usable) return usable.error();
  return router_.Send(ask);
}

Expected<Core::Fetched> Core::AskLeaderForState(const DeltaOffer& offer, Deadline deadline,
                                                std::optional<int> rounds_max) {
  std::optional<SnapshotAnswer> found;
  Ask ask = SnapshotAsk("/?index=0&consistent=true" + offer.parameter, deadline);
  ask.prefers_leader = true;
  ask.rounds_max = rounds_max;
  const auto is_requested_delta = [&](const http::ClientResponse& response) {
    return response.status == kDeltaStatus && offer.base != nullptr;
  };
  ask.judge = [&](const http::ClientResponse& response) {
    if (!HasMetadata(response)) return JudgeRead(response);
    if (auto snapshot = deltas_.Parse(response, offer)) found = std::move(*snapshot);
    // Garbage from one server is no reason not to ask the next; a bad delta needs another request.
    return found || is_requested_delta(response) ? Verdict::kFinal : Verdict::kNotDone;
  };
  const auto answer = router_.Send(ask);
  if (!answer) return answer.error();
  if (!found) {
    if (is_requested_delta(answer->response)) {
      return AskLeaderForState(DeltaSync::Rejection(), deadline, rounds_max);
    }
    return ClientError{ClientErrorCode::kInvalid, ErrorTextOf(answer->response)};
  }
  // A server of another make doesn't know the parameter, and would answer with what it has.
  if (GroupOf(answer->response) == model::GroupId{}) {
    return ClientError{ClientErrorCode::kInvalid,
                       answer->server + " does not offer consistent reads"};
  }
  return Fetched{answer->server, std::move(*found)};
}

Expected<ClusterPtr> Core::SyncWithLeader(Deadline deadline, std::optional<int> rounds_max) {
  const ClusterPtr before = cell_.Load();
  const auto fetched = AskLeaderForState(deltas_.Offer(before), deadline, rounds_max);
  if (!fetched) return fetched.error();
  cell_.CompareWithLeader(before, fetched->snapshot.cluster);
  if (auto taken = TakeSnapshot(*fetched, deadline); !taken) return taken;
  if (auto intact = cell_.CheckNoRollback(); !intact) return intact.error();
  return cell_.Load();
}

Expected<Metadata> Core::ReadConsistent(Deadline deadline) {
  if (auto open = CheckOpen(); !open) return open.error();
  auto cluster = SyncWithLeader(deadline);
  if (!cluster) return cluster.error();
  return Metadata(std::move(*cluster));
}

Expected<Metadata> Core::Await(const std::function<bool(const model::Cluster&)>& holds,
                               Deadline deadline, const std::stop_token& stop) {
  if (auto open = CheckOpen(); !open) return open.error();
  if (ClusterPtr cluster = cell_.Await(holds, deadline, stop)) return Metadata(std::move(cluster));
  if (auto open = CheckOpen(); !open) return open.error();
  if (stop.stop_requested()) return ClientError{ClientErrorCode::kClosed, "the wait was cancelled"};
  return ClientError{ClientErrorCode::kTimeout, "the change did not arrive before the deadline"};
}

Freshness Core::freshness() const {
  Freshness freshness;
  freshness.is_open = state_.load() == State::kOpen && !is_inherited();
  freshness.is_marked_stale = poller_.is_marked_stale();
  freshness.resets = cell_.resets();
  freshness.deltas = deltas_.deltas();
  freshness.delta_fallbacks = deltas_.fallbacks();
  freshness.last_error = poller_.last_error();
  const auto contact = cell_.last_contact();
  const std::lock_guard lock(mutex_);
  if (contact) {
    freshness.age = clock().Now() - *contact;
  } else if (restored_from_) {
    freshness.is_from_disk = true;
    const std::int64_t nanos = clock().WallNow().unix_nanos - restored_from_->unix_nanos;
    freshness.age = std::chrono::nanoseconds(std::max<std::int64_t>(nanos, 0));
  }
  return freshness;
}

std::string Core::own_tcp_address() const {
  const std::lock_guard lock(mutex_);
  return own_tcp_address_;
}

void Core::SetOwnTcpAddress(std::string address) {
  const std::lock_guard lock(mutex_);
  own_tcp_address_ = std::move(address);
}

}  // namespace almanac::client
