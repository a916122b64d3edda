// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/poller.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "client/cache/snapshot_answer.h"
#include "client/json_answers.h"
#include "client/rpc/cluster_choice.h"

namespace almanac::client {
namespace {

/// The reference's servers hold polls for ever. A connection that died unnoticed looks the same, so
/// after about this long the server is asked whether it is there.
constexpr std::chrono::milliseconds kPollSpan{25'000};
/// A bounded poll asks the server to respond after kWaitMin plus up to kWaitSpread. The watchdog
/// leaves a server that is kWaitGrace late.
constexpr std::chrono::milliseconds kWaitMin{2'500};
constexpr std::uint64_t kWaitSpreadMillis = 1'000;
constexpr std::chrono::milliseconds kWaitGrace{2'500};
/// Replaces kWaitMin at a server that is behind the cache, so that a rollback is noticed soon.
constexpr std::chrono::milliseconds kWaitAheadMin{250};
/// For a consistent read, which brings the full metadata after a rollback.
constexpr std::chrono::seconds kRollbackPatience{6};
/// After about kPollSpan without a change, another server is asked: this one may be stuck.
constexpr int kQuietPollsMax = 8;
/// A server that is no member may have nothing to say for ever.
constexpr std::chrono::milliseconds kStrangerPollSpan{2'000};
/// So many answers in a row that aren't through in time were not lost on the way: the metadata are
/// large, or the way is slow. The next ones get twice the time, up to seven minutes.
constexpr int kUnfinishedMax = 3;
constexpr int kDoublingsMax = 4;
/// To a ping, once there is a connection.
constexpr std::chrono::milliseconds kAnswerPatience{500};
constexpr std::chrono::milliseconds kNoServersPause{100};
constexpr std::chrono::seconds kComplaintInterval{30};

}  // namespace

void Poller::Start() {
  thread_ = std::make_unique<Thread>("almanac-poll", [this] { Run(); });
}

void Poller::Join() { thread_.reset(); }

std::string Poller::last_error() const {
  const std::lock_guard lock(mutex_);
  return last_error_;
}

std::optional<std::string> Poller::FindResponding(const std::vector<std::string>& in_turn,
                                                  Instant since) {
  const auto has_first = [&](const std::vector<Contact>& found) {
    return !found.empty() && found.front().server == in_turn.front();
  };
  const std::vector<Contact> heard = router_.contacts().Find({in_turn, has_first, since});
  if (!heard.empty()) return heard.front().server;
  const model::GroupId ours = servers_.OurGroup();
  const auto has_ours = [&](const std::vector<Contact>& found) {
    return std::ranges::count(found, ours, &Contact::group) > 0;
  };
  for (const Contact& other : router_.contacts().Find({servers_.All(), has_ours, since})) {
    if (other.group == ours) return other.server;
  }
  return std::nullopt;
}

void Poller::NextServer(Instant since) {
  is_checked_ = false;
  quiet_polls_ = 0;
  asks_for_all_ = false;
  const std::vector<std::string> members = servers_.Members();
  // Others only when no member answers.
  const bool is_members_turn = static_cast<std::size_t>(failures_) < members.size();
  std::vector<std::string> all = is_members_turn ? members : servers_.All();
  if (all.empty()) {
    server_.clear();
    return;
  }
  const auto at = std::find(all.begin(), all.end(), server_);
  // The first one by chance: clients spread over the servers.
  const auto next = at == all.end()
                        ? all.begin() + static_cast<std::ptrdiff_t>(router_.RandomBelow(all.size()))
                        : at + 1;
  std::rotate(all.begin(), next, all.end());
  if (!servers_.KnowsGroup()) {
    server_ = all.front();
    return;
  }
  // While nothing responds, the address that worked last is the most likely to work again.
  server_ = FindResponding(all, since).value_or(servers_.Knows(server_) ? server_ : all.front());
}

void Poller::Failed(std::string error) {
  const Instant now = clock_.Now();
  if (now >= next_complaint_ && !closing_.is_closed()) {
    next_complaint_ = now + kComplaintInterval;
    log::Warn("Failed to poll the metadata", {{"server", server_}, {"error", error}});
  }
  const std::lock_guard lock(mutex_);
  last_error_ = std::move(error);
}

void Poller::Run() {
  NextServer();
  while (!closing_.is_closed()) {
    if (server_.empty()) {
      (void)closing_.PauseUntil(clock_.Now() + kNoServersPause);
      NextServer();
      continue;
    }
    if (Poll() == Step::kGood) {
      failures_ = 0;
      const std::lock_guard lock(mutex_);
      last_error_.clear();
      continue;
    }
    ++failures_;
    NextServer();
    // Every server gets its turn at once before there is a pause.
    const int servers = std::max(1, static_cast<int>(servers_.All().size()));
    if (failures_ % servers == 0) {
      (void)closing_.PauseUntil(clock_.Now() + router_.PauseAfter(failures_ / servers - 1));
    }
  }
}

Poller::Step Poller::Poll() {
  if (!is_checked_ || !cell_.CheckNoRollback()) {
    if (CheckServer() == Step::kBad) return Step::kBad;
    is_checked_ = true;
  }
  const ClusterPtr have = cell_.Load();
  const DeltaOffer offer = asks_for_all_ ? DeltaOffer() : deltas_.Offer(have);
  Ask ask;
  ask.target = "/?index=" + std::to_string(asks_for_all_ ? 0 : have->index().value());
  ask.target += offer.parameter;
  ask.max_response_bytes = kSnapshotBytesMax;
  ask.accepts_gzip = true;
  const bool is_bounded = !offer.parameter.empty();
  std::chrono::milliseconds wait{0};
  if (is_bounded) {
    wait = (is_ahead_ ? kWaitAheadMin : kWaitMin) +
           std::chrono::milliseconds(router_.RandomBelow(kWaitSpreadMillis));
    ask.target += "&wait=" + std::to_string(wait.count());
  }
  const bool is_watched = is_bounded && !is_patient_;
  const Instant began = clock_.Now();
  const Duration patience = is_watched ? Duration(wait + kWaitGrace) : LongPatience(is_bounded);
  auto response = router_.SendOnce(ask, server_, began + patience);
  if (is_watched && !response && response.error().code == ErrorCode::kTimeout) {
    is_patient_ = true;
    NextServer(clock_.Now());
    return Step::kGood;
  }
  if (!response && response.error().code == ErrorCode::kTimeout) {
    if (CheckServer() == Step::kBad) return Step::kBad;
    // It had something to say, and was not through with it, or its answer was lost on the way.
    unfinished_ = is_behind_ ? unfinished_ + 1 : 0;
    // One that is cut off from its group has nothing to say either, and finds us up to date.
    NextServer();
    return Step::kGood;
  }
  if (!response) {
    Failed(response.error().message);
    return Step::kBad;
  }
  // One that comes at once is an error: polling again at once would spin.
  const bool has_waited = is_bounded && clock_.Now() - began >= wait / 2;
  if (response->status == 204 && has_waited) return TakeUnchanged(*response);
  return TakeAnswer(*response, offer);
}

Duration Poller::LongPatience(bool is_bounded) {
  // Index 0 is answered at once: what takes long then is the way.
  const bool may_take_long =
      (servers_.IsMember(server_) && !is_ahead_) || asks_for_all_ || is_bounded;
  const std::chrono::milliseconds span =
      (may_take_long ? kPollSpan : kStrangerPollSpan) *
      (1 << std::min(unfinished_ / kUnfinishedMax, kDoublingsMax));
  const auto jitter = std::chrono::milliseconds(
      router_.RandomBelow(static_cast<std::uint64_t>(span.count()) * 2 / 5));
  return span * 4 / 5 + jitter;
}

Poller::Step Poller::TakeUnchanged(const http::ClientResponse& response) {
  is_patient_ = false;
  const ClusterPtr cluster = cell_.Load();
  const bool is_level =
      GroupOf(response) == cluster->group_id() && IndexOf(response) == cluster->index();
  const bool is_current = is_level && !IsMarkedStale(response);
  if (is_level) is_marked_stale_.store(!is_current);
  if (is_current) Confirm();
  if (!is_current || ++quiet_polls_ >= kQuietPollsMax) NextServer();
  return Step::kGood;
}

Poller::Step Poller::TakeAnswer(const http::ClientResponse& response, const DeltaOffer& offer) {
  if (!HasMetadata(response)) {
    Failed("meta server returned non-200: " + std::to_string(response.status) + " " +
           ErrorTextOf(response));
    return Step::kBad;
  }
  if (response.status == kDeltaStatus) {
    is_patient_ = false;
    reader_.reset();
  } else if (!reader_) {
    reader_.emplace();
  }
  auto answer = deltas_.Parse(response, offer, reader_ ? &*reader_ : nullptr);
  if (!answer) {
    Failed(answer.error().message);
    return Step::kBad;
  }
  const bool is_successor = router_.IsSuccessor(server_, answer->cluster->group_id(),
                                                answer->cluster->index(), Deadline::max());
  switch (cell_.Install(std::move(answer->cluster), clock_.Now(), is_successor)) {
    case Installed::kReset:
      log::Warn("The cluster was recovered or restored; replacing the local cache",
                {{"server", server_}, {"index", cell_.Load()->index().value()}});
      [[fallthrough]];
    case Installed::kNewer:
    case Installed::kSame:
      asks_for_all_ = false;
      is_ahead_ = false;
      unfinished_ = 0;
      quiet_polls_ = 0;
      is_marked_stale_.store(answer->is_marked_stale);
      return Step::kGood;
    case Installed::kOlder:
      Failed("the server is behind the local cache");
      return Step::kBad;
    case Installed::kOtherGroup:
      Failed("the server is not a member of this cluster");
      return Step::kBad;
  }
  return Step::kBad;
}

void Poller::Confirm() {
  cell_.Confirm(clock_.Now());
  is_ahead_ = false;
}

void Poller::LookForRollback(MetaIndex reported) {
  const ClusterPtr before = cell_.Load();
  const DeltaOffer offer = deltas_.Offer(before);
  Ask ask;
  ask.target = "/?index=0&consistent=true" + offer.parameter;
  ask.max_response_bytes = kSnapshotBytesMax;
  ask.accepts_gzip = true;
  const auto response = router_.SendOnce(ask, server_, clock_.Now() + kRollbackPatience);
  if (!response || !HasMetadata(*response)) return;
  const auto answer = deltas_.Parse(*response, offer);
  // A response that is older than the ping was replayed on the way, and proves nothing.
  if (answer && answer->cluster->index() >= reported) {
    cell_.CompareWithLeader(before, answer->cluster);
  }
}

Poller::Step Poller::CheckServer() {
  const Instant began = clock_.Now();
  const MetaIndex cached = cell_.Load()->index();
  Ask ask;
  ask.target = "/ping";
  const auto response =
      router_.SendOnce(ask, server_, clock_.Now() + router_.ConnectPatience() + kAnswerPatience);
  if (!response) {
    Failed(response.error().message);
    return Step::kBad;
  }
  const ClusterPtr cluster = cell_.Load();
  const model::GroupId group = GroupOf(*response);
  const bool is_ours_known = cluster->group_id() != model::GroupId{};
  if (is_ours_known && group == model::GroupId{}) {
    Failed("the server belongs to no cluster");
    return Step::kBad;
  }
  if (!is_ours_known && group != model::GroupId{}) {
    const auto chosen =
        ResolveClusterConflict(router_.contacts(), servers_.All(), began, Deadline::max());
    if (chosen) server_ = chosen->servers[router_.RandomBelow(chosen->servers.size())];
  }
  const bool is_ours = is_ours_known && group == cluster->group_id();
  const MetaIndex index = IndexOf(*response).value_or(cached);
  is_ahead_ = is_ours && index < cached;
  if (is_ours && index <= cached) {
    // A rollback may have begun if the server is behind, and may have ended if it is level.
    const bool may_have_changed = cell_.CheckNoRollback() ? is_ahead_ : !is_ahead_;
    if (may_have_changed && !KnowsNoLeader(*response)) LookForRollback(index);
    if (const auto intact = cell_.CheckNoRollback(); !intact) {
      Failed(intact.error().message);
      return Step::kBad;
    }
  }
  // What was restored from disk may lack what was hidden from who saved it.
  asks_for_all_ = group != cluster->group_id() || !cell_.last_contact();
  is_behind_ = asks_for_all_ || IndexOf(*response) > cluster->index();
  if (asks_for_all_ || IndexOf(*response) != cluster->index()) return Step::kGood;
  const bool knows_no_leader = KnowsNoLeader(*response);
  is_marked_stale_.store(knows_no_leader);
  if (!knows_no_leader) Confirm();
  return Step::kGood;
}

}  // namespace almanac::client
