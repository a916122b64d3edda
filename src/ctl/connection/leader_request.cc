// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/leader_request.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/os/waiting.h"
#include "ctl/connection/server_choice.h"
#include "ctl/survey.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

/// Enough for several elections at the default timeouts.
constexpr std::chrono::seconds kElectionPatience{10};
/// The pause between attempts doubles from the first value to the second.
constexpr std::chrono::milliseconds kLeaderPauseMin{25};
constexpr std::chrono::milliseconds kLeaderPauseMax{250};
/// A server that has timed out is not probed again for this long.
constexpr std::chrono::seconds kPassOverSpan{10};
/// This much of a streamed body is held back, so that its request can still be repeated.
constexpr std::size_t kHeldBodyBytesMax = limits::kMiB;
/// A leader that hands over takes no change until its successor leads, or the transfer has failed.
constexpr std::string_view kHandoverText = "a leadership transfer is in progress";

/// What the result of an attempt means for the next one.
enum class Setback : std::uint8_t {
  kNone,      ///< A success, or a failure that is final or unsafe to repeat.
  kNoLeader,  ///< The request did not reach a leader.
  kUnclear,   ///< A change of leader may be the cause, so each leader gets one more attempt.
  kUnfit,     ///< Only another server can do better.
};

Setback SetbackOf(const Question& question, const Refusal& refusal) {
  const int status = refusal.status;
  if (status == 401 || status == 403) return Setback::kNone;
  const bool is_safe = question.is_read() || question.is_repeatable;
  if (refusal.is_outcome_unknown()) return is_safe ? Setback::kNoLeader : Setback::kNone;
  if (refusal.is_undelivered()) {
    const bool is_absent = refusal.found.service == http::Service::kNone;
    return is_absent ? Setback::kNoLeader : Setback::kUnclear;
  }
  if (refusal.kind == http::ErrorKind::kStarting) return Setback::kNoLeader;
  if (refusal.kind == http::ErrorKind::kNotDone || (is_safe && status >= 500)) {
    // Servers tell a missing leader from other causes only by their fixed texts.
    const bool lacks_leader = refusal.is_leaderless || refusal.message.starts_with(kHandoverText) ||
                              http::ErrorKindOf({}, refusal.message) == http::ErrorKind::kNotDone;
    const bool is_outage = status > 500 && question.outage_patience > Duration::zero();
    return lacks_leader || is_outage ? Setback::kNoLeader : Setback::kUnclear;
  }
  // The member has judged the request by a state that may be old.
  if (refusal.is_leaderless && status / 100 == 4) return Setback::kNoLeader;
  return question.tries_every_server ? Setback::kUnfit : Setback::kNone;
}

Setback SetbackOf(const Question& question, const Sent& sent) {
  if (!sent) return SetbackOf(question, sent.error());
  if (!question.is_read() || question.accepts_leaderless) return Setback::kNone;
  const bool is_blank = question.is_blank != nullptr && !GroupIn(sent->headers).empty() &&
                        question.is_blank(sent->body);
  const bool is_electing =
      question.shows_election != nullptr && question.shows_election(sent->body);
  if (is_electing || IsLeaderless(sent->headers)) return Setback::kNoLeader;
  return is_blank ? Setback::kUnclear : Setback::kNone;
}

class LeaderRequest {
 public:
  LeaderRequest(Invocation& invocation, const Question& question, ClusterRoute& route)
      : invocation_(invocation),
        clock_(invocation.environment().clock),
        question_(question),
        route_(route),
        server_(invocation.ServerAt(question.address)) {}

  [[nodiscard]] Sent Run() {
    // If the only known server dies with the request, it can no longer name the others.
    const bool needs_members = question_.is_repeatable || question_.patience > kRequestPatience;
    if (needs_members && route_.members.empty()) static_cast<void>(StateOf(server_));
    awaits_start_ = has_awaited_start_ = is_alone() && question_.waits_for_start;
    Sent sent = Attempt();
    awaits_start_ = false;
    const Duration timeout = invocation_.flags().timeout;
    const Duration patience =
        timeout > Duration::zero()
            ? timeout
            : std::max<Duration>(kElectionPatience, question_.outage_patience);
    Instant since = clock_.Now();
    Duration pause = kLeaderPauseMin;
    while (!is_streaming_ && clock_.Now() - since < patience && Prepare(sent)) {
      SleepFor(clock_, pause);
      pause = std::min<Duration>(2 * pause, kLeaderPauseMax);
      sent = Attempt();
      if (std::exchange(awaits_start_, false)) since = clock_.Now();
    }
    return Finish(std::move(sent));
  }

 private:
  /// What the servers say after a setback.
  struct Outlook {
    std::string server;                   ///< The best one; empty if none responds.
    std::string reign;                    ///< Its leader and term; empty if it has no leader.
    std::vector<std::string> leaderless;  ///< The members that responded without a leader.
  };

  /// Whether one address is all that the tool knows.
  [[nodiscard]] bool is_alone() const {
    return route_.listed.size() <= 1 && route_.members.empty() && route_.group.empty();
  }

  [[nodiscard]] Sent Attempt() {
    Question attempt = question_;
    attempt.address = server_;
    attempt.waits_for_start = awaits_start_;
    attempt.leaves_silent_server = !question_.is_probe;
    held_.clear();
    if (question_.on_body) {
      attempt.on_body = [this](std::string_view bytes) {
        if (is_streaming_) return question_.on_body(bytes);
        held_.append(bytes);
        is_streaming_ = held_.size() > kHeldBodyBytesMax;
        return !is_streaming_ || question_.on_body(std::exchange(held_, {}));
      };
    }
    route_.sent_at = clock_.Now();
    Sent sent = invocation_.SendToServer(attempt, &route_);
    if (!sent && sent.error().is_outcome_unknown()) unknown_ = sent.error();
    return sent;
  }

  [[nodiscard]] Sent Finish(Sent sent) {
    if (!held_.empty()) static_cast<void>(question_.on_body(held_));
    const Setback setback = SetbackOf(question_, sent);
    route_.has_waited_in_vain = setback == Setback::kNoLeader && !question_.is_poll;
    if (sent || !unknown_.has_value()) return sent;
    if (setback != Setback::kNone) return std::unexpected(*unknown_);
    sent.error().follows_unknown_outcome = true;
    return sent;
  }

  /// Chooses the server for the next attempt. False if no attempt should follow.
  [[nodiscard]] bool Prepare(const Sent& sent) {
    const Setback setback = SetbackOf(question_, sent);
    if (setback == Setback::kNone) return false;
    const Refusal refusal = sent ? Refusal{200, "", server_} : sent.error();
    const bool is_patient = question_.outage_patience > Duration::zero();
    if (is_alone() && refusal.status == 0 && !refusal.is_redirected) return false;
    const bool is_thorough = is_patient || question_.is_poll;
    if (route_.has_waited_in_vain && !is_thorough && (sent || refusal.is_leaderless)) return false;
    if (refusal.code == ErrorCode::kTimeout) route_.passed_over[refusal.node] = clock_.Now();
    if (setback == Setback::kUnfit) unfit_.push_back(server_);

    const Outlook outlook = LookAround(is_thorough);
    const bool moves = !outlook.server.empty() && outlook.server != server_;
    if (moves) {
      server_ = outlook.server;
      invocation_.UseServer(server_);
    }
    if (question_.is_poll) return false;
    if (setback == Setback::kUnfit) return moves;
    if (refusal.kind == http::ErrorKind::kStarting) {
      if (moves || !question_.waits_for_start) return moves || is_patient;
      awaits_start_ = !std::exchange(has_awaited_start_, true);
      return awaits_start_;
    }
    if (!outlook.reign.empty()) {
      return setback == Setback::kNoLeader || std::exchange(reign_, outlook.reign) != outlook.reign;
    }
    if (setback == Setback::kNoLeader) {
      // After a redirect or a dead server, the next attempt at least reports the cluster's state.
      if (refusal.is_redirected || (moves && refusal.status == 0)) return true;
      if (is_patient && !route_.members.empty()) return true;
    }
    return std::ranges::any_of(outlook.leaderless,
                               [this](const std::string& member) { return SeesQuorum(member); });
  }

  /// Probes the listed servers until one has a leader. The other members follow if none of those
  /// responds, or with `is_thorough`.
  [[nodiscard]] Outlook LookAround(bool is_thorough) {
    Outlook outlook;
    std::vector<std::string> probed;
    const auto has_leader = [&](const std::string& server) {
      if (std::ranges::contains(probed, server)) return false;
      probed.push_back(server);
      const std::optional<ShownState> state = StateOf(server);
      if (!state || std::ranges::contains(unfit_, server)) return false;
      if (state->leader.empty()) {
        if (state->is_member) outlook.leaderless.push_back(server);
        if (outlook.server.empty() || (is_thorough && outlook.server == server_)) {
          outlook.server = server;
        }
        return false;
      }
      outlook.server = server;
      outlook.reign = state->leader + " " + std::to_string(state->term);
      return true;
    };
    // The server of the failed attempt goes last, because the fault may be its own.
    std::vector<std::string> servers = route_.listed;
    const auto failed = std::ranges::find(servers, server_);
    if (failed != servers.end()) std::rotate(servers.begin(), failed + 1, servers.end());
    servers.push_back(server_);
    if (std::ranges::any_of(servers, has_leader) || question_.address != kCluster) return outlook;
    servers = route_.members;
    if (is_thorough || outlook.server.empty()) {
      static_cast<void>(std::ranges::any_of(servers, has_leader));
    }
    return outlook;
  }

  /// Nothing unless `server` responds as a server of this cluster. The reference has no such route,
  /// so its state is empty.
  [[nodiscard]] std::optional<ShownState> StateOf(const std::string& server) {
    const auto passed = route_.passed_over.find(server);
    if (passed != route_.passed_over.end() && clock_.Now() - passed->second < kPassOverSpan) {
      return std::nullopt;
    }
    Question probe = ProbeQuestion(server, "/debug/state");
    probe.patience = kChoiceTimeout;
    probe.or_expected = 404;
    probe.waits_for_start = false;
    const Sent sent = invocation_.SendToServer(probe, &route_);
    if (!sent && sent.error().code == ErrorCode::kTimeout)
      route_.passed_over[server] = clock_.Now();
    if (!sent || GroupIn(sent->headers) != route_.group) return std::nullopt;
    ShownState state = ParseState(sent->body).value_or(ShownState());
    if (!state.members.empty()) route_.members.clear();
    for (const ShownMember& member : state.members) route_.members.push_back(member.http_address);
    return state;
  }

  /// Whether `member` reaches a majority of the voters. The tool itself may reach only that member.
  [[nodiscard]] bool SeesQuorum(const std::string& member) {
    Question probe = ProbeQuestion(member, "/meta-nodes");
    probe.waits_for_start = false;
    probe.or_expected = 307;
    const Sent sent = invocation_.Send(probe);
    if (!sent) return sent.error().status != 404 && sent.error().code != ErrorCode::kTimeout;
    const boost::json::object body = http::ParseJsonObject(sent->body);
    if (sent->status == 307 || !http::JsonText(body, "leader").empty()) return true;
    int surplus = 0;
    for (const boost::json::object& node : http::JsonObjects(body, "nodes")) {
      if (http::JsonText(node, "role") == "learner") continue;
      surplus += http::JsonText(node, "state") == "down" ? -1 : 1;
    }
    return surplus > 0;
  }

  Invocation& invocation_;
  const Clock& clock_;
  const Question& question_;
  ClusterRoute& route_;
  std::string server_;
  std::string reign_;  ///< Outlook::reign after the last unclear setback.
  std::vector<std::string> unfit_;
  std::optional<Refusal> unknown_;  ///< The last failure that left the outcome unknown.
  std::string held_;
  bool is_streaming_ = false;  ///< The caller has part of the body, so no attempt can follow.
  bool awaits_start_ = false;  ///< The next attempt waits for its server to start.
  bool has_awaited_start_ = false;
};

}  // namespace

Sent SendToLeader(Invocation& invocation, const Question& question, ClusterRoute* route) {
  return LeaderRequest(invocation, question, *route).Run();
}

}  // namespace almanac::ctl
