// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/poller.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "client/cache/snapshot_answer.h"
#include "client/json_answers.h"

namespace almanac::client {
namespace {

/// Old servers hold polls for ever. A connection that died unnoticed looks the same, so after about
/// this long the server is asked whether it is there.
constexpr std::chrono::milliseconds kPollSpan{25'000};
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

void Poller::NextServer() {
  is_checked_ = false;
  asks_for_all_ = false;
  const std::vector<std::string> members = servers_.Members();
  // Others only when no member answers.
  const bool is_members_turn = static_cast<std::size_t>(failures_) < members.size();
  const std::vector<std::string> all = is_members_turn ? members : servers_.All();
  if (all.empty()) {
    server_.clear();
    return;
  }
  const auto at = std::find(all.begin(), all.end(), server_);
  // The first one by chance: clients spread over the servers.
  server_ = at == all.end() ? all[router_.RandomBelow(all.size())]
                            : all[static_cast<std::size_t>(at - all.begin() + 1) % all.size()];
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
  if (!is_checked_) {
    if (CheckServer() == Step::kBad) return Step::kBad;
    is_checked_ = true;
  }
  const std::uint64_t index = asks_for_all_ ? 0 : cell_.Load()->index().value();
  Ask ask;
  ask.target = "/?index=" + std::to_string(index);
  ask.max_response_bytes = kSnapshotBytesMax;
  ask.accepts_gzip = true;
  // Index 0 is answered at once: what takes long then is the way.
  const bool may_take_long = servers_.IsMember(server_) || asks_for_all_;
  const std::chrono::milliseconds span =
      (may_take_long ? kPollSpan : kStrangerPollSpan) *
      (1 << std::min(unfinished_ / kUnfinishedMax, kDoublingsMax));
  const auto jitter = std::chrono::milliseconds(
      router_.RandomBelow(static_cast<std::uint64_t>(span.count()) * 2 / 5));
  auto response = router_.SendOnce(ask, server_, clock_.Now() + span * 4 / 5 + jitter);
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
  return TakeAnswer(*response);
}

Poller::Step Poller::TakeAnswer(const http::ClientResponse& response) {
  if (response.status != 200) {
    Failed("meta server returned non-200: " + std::to_string(response.status) + " " +
           ErrorTextOf(response));
    return Step::kBad;
  }
  auto answer = ParseSnapshot(response, reader_);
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
      unfinished_ = 0;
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

Poller::Step Poller::CheckServer() {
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
  // What was restored from disk may lack what was hidden from who saved it.
  asks_for_all_ = group != cluster->group_id() || !cell_.last_contact();
  is_behind_ = asks_for_all_ || IndexOf(*response) > cluster->index();
  if (asks_for_all_ || IndexOf(*response) != cluster->index()) return Step::kGood;
  const bool knows_no_leader = KnowsNoLeader(*response);
  is_marked_stale_.store(knows_no_leader);
  if (!knows_no_leader) cell_.Confirm(clock_.Now());
  return Step::kGood;
}

}  // namespace almanac::client
