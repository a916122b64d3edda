// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/router.h"

#include <algorithm>
#include <utility>

#include "base/os/await.h"
#include "base/planted.h"
#include "client/cache/snapshot_answer.h"
#include "client/client_errors.h"
#include "client/json_answers.h"
#include "http/error_kind.h"
#include "http/relay.h"
#include "http/url.h"

namespace almanac::client {
namespace {

constexpr int kRedirectsMax = 10;
constexpr std::chrono::milliseconds kPauseMin{20};
constexpr std::chrono::milliseconds kPauseMax{1000};
/// While the servers respond but have no leader, the pauses stay at 20 to 40 ms for this long. That
/// covers an election that waits for its timeout.
constexpr std::chrono::seconds kElectionSpan{3};
constexpr std::chrono::milliseconds kAttemptMin{250};
constexpr std::chrono::milliseconds kConnectMin{1500};
/// 6 s: a first name server that is dead costs 5.
constexpr int kConnectDoublingsMax = 2;
constexpr Duration kPingPatience = std::chrono::seconds(1);
/// A wait for background pings takes at most this share of the time that is left.
constexpr int kProbeShare = 20;
/// For a state, and for what the other members say of it.
constexpr Duration kFollowPatience = std::chrono::seconds(4);

bool IsDenial(const http::ClientResponse& response) {
  return response.status == 401 || response.status == 403;
}

/// What web servers and nodes of no cluster say to anything.
bool IsStrangersRefusal(const http::ClientResponse& response) {
  return GroupOf(response) == model::GroupId{} &&
         (IsDenial(response) || response.status == 400 || response.status == 404);
}

bool IsRedirect(int status) {
  return status == 301 || status == 302 || status == 303 || status == 307 || status == 308;
}

}  // namespace

Verdict JudgeRead(const http::ClientResponse& response) {
  switch (response.status) {
    case 400:
    case 401:
    case 403:
    case 404:
    case 409:
    case 413:
      return Verdict::kFinal;
    default:
      return response.status / 100 == 2 ? Verdict::kFinal : Verdict::kNotDone;
  }
}

bool SaysNotDone(const http::ClientResponse& response) {
  return response.status == 503 && response.headers.Get("Influxdb-Metaindex") &&
         http::ErrorKindOf(response.headers, ErrorTextOf(response)) !=
             http::ErrorKind::kUnknownOutcome;
}

/// What the attempts so far have come to.
struct Router::Progress {
  std::string last_error;
  bool has_heard = false;  ///< Some server gave some answer, or refused the connection.
  bool may_have_run = false;
  bool is_full = false;      ///< The rest of the round would hear the same.
  bool has_group = false;    ///< Some server of this round named its group in its answer.
  bool is_answered = false;  ///< The last one asked is of ours, and sent nobody elsewhere.
  bool has_ours = false;     ///< A server of our cluster responded in this round.
  bool has_looked = false;   ///< In this round, whether our cluster has become another group.
  /// Of servers that name none, which wait to be added, or are none of ours at all: the first one
  /// of this round, and how many they are.
  std::optional<Answer> refusal;
  int refusals = 0;
  /// The first 401 or 403 of this round by any other server. One that is set up wrongly, or whose
  /// clock is, must not speak for all.
  std::optional<Answer> denial;
  /// When an attempt last ended in silence. Other servers may be cut off too, so their earlier
  /// responses no longer count.
  Instant silence_at = Instant::min();
};

Router::Router(Parts parts)
    : parts_(std::move(parts)),
      contacts_(parts_.clock, [this](const std::string& server, http::Client::Done done) {
        SendProbe(server, std::move(done));
      }) {}

http::ClientRequest Router::RequestFor(const Ask& ask, const std::string& server,
                                       Deadline deadline) const {
  http::ClientRequest request;
  request.method = ask.method;
  request.url = parts_.scheme + "://" + server + ask.target;
  // Not the User-Agent of a data node: servers close the connection after each response to those.
  request.headers.Set("User-Agent", "Almanac Meta Client");
  if (!parts_.origin.empty()) request.headers.Set("Almanac-Origin", parts_.origin);
  if (ask.accepts_gzip) request.headers.Set("Accept-Encoding", "gzip");
  if (!ask.content_type.empty()) request.headers.Set("Content-Type", ask.content_type);
  if (std::string value = parts_.authorization.Value(); !value.empty()) {
    request.headers.Set("Authorization", std::move(value));
  }
  // A member's address may be another cluster's by now, whose servers refuse what isn't for them.
  if (const model::GroupId ours = parts_.servers.OurGroup();
      ask.prefers_leader && ours != model::GroupId{}) {
    request.headers.Set("Almanac-Group", model::GroupIdText(ours));
  }
  request.body = ask.body;
  request.max_response_bytes = ask.max_response_bytes;
  request.changes_something = ask.changes_something;
  request.deadline = deadline;
  request.connect_timeout = ConnectPatience();
  return request;
}

void Router::SendProbe(const std::string& server, http::Client::Done done) {
  constexpr Duration kConnectMax = kConnectMin * (1 << kConnectDoublingsMax);
  Ask ping;
  ping.target = "/ping";
  auto request = RequestFor(ping, server, parts_.clock.Now() + kConnectMax + kPingPatience);
  request.connect_timeout = kConnectMax;
  request.headers.Set("Almanac-Ping", "alive");  // A new server holds other pings for seconds.
  parts_.transport.Send(std::move(request), std::move(done));
}

Result<http::ClientResponse> Router::SendOnce(const Ask& ask, const std::string& server,
                                              Deadline deadline, AtFollower at_follower) {
  http::ClientRequest request = RequestFor(ask, server, deadline);
  if (at_follower == AtFollower::kRelay) request.headers.Set(http::kRelayHeader, "1");
  auto response = Await<http::ClientResponse>(
      [&](http::Client::Done done) { parts_.transport.Send(std::move(request), std::move(done)); },
      http::OutcomeBy(deadline), "HTTP request");
  contacts_.Note(server, response);
  if (response) {
    CountReached(true);
    const model::GroupId group = GroupOf(*response);
    parts_.servers.LearnMembers(group, MembersOf(*response));
    if (group != model::GroupId{} && !parts_.servers.MayBeOurGroup(group)) {
      parts_.servers.ForgetLeader(server);
    }
  } else if (response.error().code == ErrorCode::kTimeout ||
             response.error().code == ErrorCode::kUnavailable) {
    CountReached(false);
  }
  return response;
}

void Router::CountReached(bool is_reached) {
  // Up to the longest patience, and back as slowly: what took so long does so again.
  const int before = unreached_.load();
  unreached_.store(is_reached ? std::max(before - 1, 0)
                              : std::min(before + 1, kConnectDoublingsMax));
}

Duration Router::ConnectPatience() const { return kConnectMin * (1 << unreached_.load()); }

Duration Router::PauseAfter(int round) {
  const auto top = std::min<Duration>(kPauseMax, kPauseMin * (1 << std::min(round, 10)));
  const auto half = static_cast<std::uint64_t>(top.count()) / 2;
  return Duration(static_cast<std::int64_t>(half + RandomBelow(half)));
}

std::uint64_t Router::RandomBelow(std::uint64_t bound) { return parts_.random.Below(bound); }

std::vector<std::string> Router::Order(const Ask& ask) {
  if (!ask.servers.empty()) return ask.servers;
  std::vector<std::string> servers = parts_.servers.Members();
  if (!servers.empty()) {
    const auto start = static_cast<std::ptrdiff_t>(RandomBelow(servers.size()));
    std::rotate(servers.begin(), servers.begin() + start, servers.end());
  }
  AddNew(servers, parts_.servers.All());
  if (!ask.prefers_leader) return servers;
  const auto leader = std::find(servers.begin(), servers.end(), parts_.servers.leader());
  if (leader != servers.end()) std::rotate(servers.begin(), leader, leader + 1);
  return servers;
}

std::optional<std::string> Router::ChooseNext(const Ask& ask,
                                              const std::vector<std::string>& remaining,
                                              const Progress& progress) {
  if (remaining.empty()) return std::nullopt;
  const model::GroupId ours = parts_.servers.OurGroup();
  const Instant now = parts_.clock.Now();
  const bool is_last_hope = remaining.size() == 1 && !progress.has_ours;
  if (ours == model::GroupId{} || is_last_hope || now >= ask.deadline) return remaining.front();
  const auto is_ours = [&](const Contact& contact) { return contact.group == ours; };
  // The next round sees the results of the pings, so this one need not wait for them.
  const bool repeats_soon = progress.has_ours && !progress.denial && !ask.rounds_max;
  const std::vector<Contact> heard = contacts_.Find(
      {remaining,
       [&](const std::vector<Contact>& found) { return std::ranges::any_of(found, is_ours); },
       progress.silence_at, repeats_soon ? now : now + (ask.deadline - now) / kProbeShare});
  if (const auto next = std::ranges::find_if(heard, is_ours); next != heard.end()) {
    return next->server;
  }
  if (!progress.has_ours) return remaining.front();
  // A member that names another group may have been recovered.
  return heard.empty() ? std::nullopt : std::optional(heard.front().server);
}

bool Router::NeedsRelay(const Ask& ask, const std::string& leader) {
  if (!parts_.servers.KnowsGroup()) return false;  // The reference has no relay.
  const Instant now = parts_.clock.Now();
  const Deadline until =
      contacts_.HasFailed(leader) ? now : now + (ask.deadline - now) / kProbeShare;
  const auto has_any = [](const std::vector<Contact>& found) { return !found.empty(); };
  return contacts_.Find({{leader}, has_any, Instant::min(), until}).empty();
}

bool Router::FollowRecovery(const std::string& server, const http::ClientResponse& refusal,
                            const Ask& ask, Progress& progress) {
  const model::GroupId group = GroupOf(refusal);
  const ServerList& servers = parts_.servers;
  const bool may_be = refusal.status == 503 && group != model::GroupId{} &&
                      !servers.MayBeOurGroup(group) && servers.IsMember(server);
  if (!may_be || std::exchange(progress.has_looked, true)) return false;
  const Instant now = parts_.clock.Now();
  const Duration share = (ask.deadline - now) / ask.attempt_share;
  const Deadline until = now + std::min<Duration>(share, kFollowPatience);
  // First of all, so that a stranger's state isn't even asked for.
  return IsSuccessor(server, group, IndexOf(refusal).value_or(MetaIndex()), until) &&
         parts_.follow(server, until);
}

std::optional<std::string> Router::RedirectTarget(const Ask& ask,
                                                  const http::ClientResponse& response,
                                                  Progress& progress) const {
  const auto target =
      http::ParseRedirect(response.headers.Get("Location").value_or(""), parts_.scheme);
  if (!target) {
    progress.last_error = "invalid redirect: " + target.error().message;
    return std::nullopt;
  }
  // Whoever can make a server answer with a redirect must not get our credentials by it.
  if (!parts_.servers.Knows(target->address)) {
    progress.last_error =
        "redirected to " + target->address + ", which is not a member of the cluster";
    return std::nullopt;
  }
  if (target->target.substr(0, target->target.find('?')) !=
      ask.target.substr(0, ask.target.find('?'))) {
    progress.last_error = "redirected to a different path";
    return std::nullopt;
  }
  return target->address;
}

Expected<Answer> Router::FinalAnswer(const Ask& ask, Answer answer,
                                     const Progress& progress) const {
  if (IsDenial(answer.response)) {
    if (progress.may_have_run) return GivingUp(ask, progress);
    return ClientError{ClientErrorCode::kUnauthorized, ErrorTextOf(answer.response)};
  }
  if (ask.prefers_leader && parts_.servers.MayBeOurGroup(GroupOf(answer.response))) {
    parts_.servers.SetLeader(answer.server);
  }
  answer.may_have_run_before = progress.may_have_run;
  return answer;
}

bool Router::NoteFailure(const Error& error, Instant began, Progress& progress) const {
  const ErrorCode code = error.code;
  // The last attempt is often cut short by the deadline: what was said before tells more.
  if (code != ErrorCode::kTimeout || progress.last_error.empty())
    progress.last_error = error.message;
  const bool may_have_run = code == ErrorCode::kUnknownOutcome || code == ErrorCode::kExhausted ||
                            code == ErrorCode::kClosed;
  progress.may_have_run |= may_have_run && !PLANTED(LostAnswerMeansNotDone);
  progress.has_heard |= code == ErrorCode::kUnavailable;
  if (const Instant now = parts_.clock.Now(); now - began >= kAttemptMin) progress.silence_at = now;
  return may_have_run;
}

/// Asks `server`, and whoever it redirects to. Nothing: the next one, please.
std::optional<Expected<Answer>> Router::TryChain(const Ask& ask, std::string server,
                                                 Progress& progress) {
  // After an attempt has timed out, a redirect would probably lead into the same silence.
  AtFollower at_follower =
      progress.silence_at == Instant::min() ? AtFollower::kRedirect : AtFollower::kRelay;
  for (int hop = 0; hop <= kRedirectsMax; ++hop) {
    if (parts_.closing.is_closed()) return GivingUp(ask, progress);
    const bool is_too_late = ask.repeatable_until && parts_.clock.WallNow() > *ask.repeatable_until;
    if (progress.may_have_run && is_too_late) return GivingUp(ask, progress);
    const Instant now = parts_.clock.Now();
    if (now >= ask.deadline) return std::nullopt;
    const Duration left = ask.deadline - now;
    const Duration share = std::max<Duration>(
        left / ask.attempt_share, unreached_.load() == 0 ? kAttemptMin : ConnectPatience());
    auto response = SendOnce(ask, server, now + std::min(left, share), at_follower);
    if (!response) {
      parts_.servers.ForgetLeader(server);
      const bool may_have_run = NoteFailure(response.error(), now, progress);
      if (may_have_run && !ask.is_repeatable) return GivingUp(ask, progress);
      return std::nullopt;
    }
    progress.has_heard = true;
    const model::GroupId group = GroupOf(*response);
    progress.has_group |= group != model::GroupId{};
    progress.is_answered = group != model::GroupId{} && parts_.servers.MayBeOurGroup(group);
    progress.has_ours |= progress.is_answered;
    if (FollowRecovery(server, *response, ask, progress)) continue;
    if (IsRedirect(response->status)) {
      progress.is_answered = false;
      const auto target = RedirectTarget(ask, *response, progress);
      if (!target || *target == server) return std::nullopt;
      // A server that cannot relay redirects again, and then the leader is the only way.
      const bool asks_relay = at_follower == AtFollower::kRedirect && NeedsRelay(ask, *target);
      at_follower = asks_relay ? AtFollower::kRelay : AtFollower::kRedirect;
      if (asks_relay) continue;
      server = *target;
      parts_.servers.SetLeader(server);
      continue;
    }
    const Verdict verdict = ask.judge ? ask.judge(*response) : JudgeRead(*response);
    if (verdict == Verdict::kFinal) {
      if (IsDenial(*response)) progress.last_error = ErrorTextOf(*response);
      const bool is_strange = IsStrangersRefusal(*response);
      Answer answer{server, std::move(*response)};
      if (is_strange && ask.is_repeatable) {
        ++progress.refusals;
        if (!progress.refusal) progress.refusal = std::move(answer);
        return std::nullopt;
      }
      if (!IsDenial(answer.response)) return FinalAnswer(ask, std::move(answer), progress);
      if (!progress.denial) progress.denial = std::move(answer);
      return std::nullopt;
    }
    if (verdict == Verdict::kFull) {
      progress.last_error = server + ": " + ask.full_text;
      progress.is_full = true;
      return std::nullopt;
    }
    progress.last_error = server + ": " + ErrorTextOf(*response);
    parts_.servers.ForgetLeader(server);
    progress.may_have_run |= verdict == Verdict::kMaybeDone;
    if (verdict == Verdict::kMaybeDone && !ask.is_repeatable) return GivingUp(ask, progress);
    return std::nullopt;
  }
  progress.last_error = "too many redirects";
  return std::nullopt;
}

ClientError Router::GivingUp(const Ask& ask, const Progress& progress) const {
  const std::string last = progress.last_error.empty() ? "" : ": " + progress.last_error;
  if (ask.changes_something && progress.may_have_run) {
    return ClientError{ClientErrorCode::kUnknownOutcome, "outcome unknown" + last};
  }
  if (parts_.closing.is_closed()) return ClosedError();
  if (!progress.has_heard && !parts_.servers.All().empty()) {
    return ClientError{ClientErrorCode::kTimeout, "no meta server answered in time" + last};
  }
  return ClientError{ClientErrorCode::kUnavailable, "meta service unavailable" + last};
}

Result<http::ClientResponse> Router::Ping(const std::string& server, Deadline deadline) {
  Ask ping;
  ping.target = "/ping";
  return SendOnce(ping, server, std::min<Deadline>(deadline, parts_.clock.Now() + kPingPatience));
}

bool Router::IsSuccessor(const std::string& server, const model::GroupId& group, MetaIndex index,
                         Deadline deadline) {
  const ServerList& servers = parts_.servers;
  if (!servers.KnowsGroup() || servers.IsOurGroup(group) || group == model::GroupId{}) {
    return servers.IsMember(server);
  }
  std::vector<std::string> members = servers.Members();
  if (members.empty()) members = servers.All();  // After a start nobody has named them yet.
  if (std::find(members.begin(), members.end(), server) == members.end()) return false;
  std::size_t gone = 1;
  for (const std::string& member : members) {
    if (member == server) continue;
    if (parts_.clock.Now() >= deadline) return false;
    const auto answer = Ping(member, deadline);
    if (!answer) continue;
    if (servers.IsOurGroup(GroupOf(*answer)) && !KnowsNoLeader(*answer)) return false;
    if (GroupOf(*answer) == group) ++gone;
  }
  return 2 * gone >= members.size() || servers.IsRecovered(index);
}

/// Commands, leases and consistent reads must not go to another cluster. What else is read there is
/// judged by who takes it.
bool Router::IsStranger(const Ask& ask, const std::string& server) {
  if (!ask.prefers_leader || !parts_.servers.KnowsGroup()) return false;
  if (server == parts_.servers.leader()) return false;  // It served the last such request.
  if (parts_.clock.Now() >= ask.deadline) return true;
  const auto response = Ping(server, ask.deadline);
  return !response || !parts_.servers.IsOurGroup(GroupOf(*response));
}

std::optional<Expected<Answer>> Router::TryRound(const Ask& ask, Progress& progress) {
  progress.is_full = false;
  progress.has_group = false;
  progress.has_ours = false;
  progress.has_looked = false;
  progress.refusal.reset();
  progress.refusals = 0;
  progress.denial.reset();
  int asked = 0;
  std::vector<std::string> remaining = Order(ask);
  while (const auto server = ChooseNext(ask, remaining, progress)) {
    std::erase(remaining, *server);
    ++asked;
    const bool is_member = parts_.servers.IsMember(*server);
    if (!is_member && IsStranger(ask, *server)) continue;
    progress.is_answered = false;
    if (auto answer = TryChain(ask, *server, progress)) return answer;
    if (progress.is_full) break;
    if (!is_member || !progress.is_answered) continue;
    // Others where no member answers: an address may be another cluster's by now.
    std::erase_if(remaining, [&](const std::string& s) { return !parts_.servers.IsMember(s); });
  }
  if (progress.denial && !progress.is_full) {
    return FinalAnswer(ask, std::move(*progress.denial), progress);
  }
  // Those of our group may only be away.
  const bool is_agreed = progress.refusals == asked || !parts_.servers.KnowsGroup();
  if (progress.refusal && !progress.has_group && is_agreed) {
    return FinalAnswer(ask, std::move(*progress.refusal), progress);
  }
  return std::nullopt;
}

Expected<Answer> Router::Send(const Ask& ask) {
  Progress progress;
  if (parts_.servers.All().empty()) return GivingUp(ask, progress);
  Instant election_end = Instant::max();
  for (int round = 1, backoff = 0;; ++round, ++backoff) {
    if (auto answer = TryRound(ask, progress)) return std::move(*answer);
    const Instant now = parts_.clock.Now();
    if (ask.prefers_leader && progress.has_ours && !progress.is_full) {
      election_end = std::min(election_end, now + kElectionSpan);
      if (now < election_end) backoff = std::min(backoff, 1);
    }
    if (now >= ask.deadline || ask.rounds_max == round ||
        !parts_.closing.PauseUntil(std::min(ask.deadline, now + PauseAfter(backoff)))) {
      return GivingUp(ask, progress);
    }
  }
}

}  // namespace almanac::client
