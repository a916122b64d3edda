// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The requests of an Invocation to one server: credentials, redirects and the relay.
#include <algorithm>
#include <istream>
#include <optional>
#include <ostream>

#include "base/go/go_duration.h"
#include "base/os/await.h"
#include "base/text/base64.h"
#include "base/text/shell_word.h"
#include "credentials/token.h"
#include "ctl/command_line/new_password.h"
#include "ctl/connection/leader_request.h"
#include "ctl/connection/refusals.h"
#include "ctl/invocation.h"
#include "ctl/json_answers.h"
#include "ctl/output/table.h"
#include "ctl/prompt_input.h"
#include "http/relay.h"
#include "http/url.h"
#include "model/feature_level.h"

namespace almanac::ctl {
namespace {

constexpr int kRedirectsMax = 10;
constexpr std::chrono::milliseconds kStartingPause{200};
/// The last retry has this long, so that it reports the server's state and not a timeout.
constexpr std::chrono::seconds kLastRetryTimeout{1};
/// If a connection to the leader takes longer, the tool asks the follower for a relay.
constexpr std::chrono::seconds kLeaderConnectTimeout{2};

std::string Encode(FormFields form) {
  std::ranges::sort(form);
  std::string body;
  for (const auto& [name, value] : form) {
    body += (body.empty() ? "" : "&") + http::Escape(name) + "=" + http::Escape(value);
  }
  return body;
}

/// A failed read has changed nothing, whatever the client or the server calls the failure.
/// `is_overdue`: Fetch() stopped waiting for the client's thread, which was busy with the response.
Refusal WithKnownOutcome(const Question& question, Refusal refusal, bool is_overdue = false) {
  if (!question.is_read()) return refusal;
  if (refusal.code == ErrorCode::kUnknownOutcome) {
    refusal.code = ErrorCode::kUnavailable;
    if (is_overdue) {
      refusal.code = ErrorCode::kTimeout;
      refusal.message = "the response of " + refusal.node + " was not read before the timeout";
    }
  }
  if (refusal.kind == http::ErrorKind::kUnknownOutcome) refusal.kind = http::ErrorKind::kOther;
  return refusal;
}

bool HasMetaNode(const ShownCluster& cluster, const std::string& address) {
  return std::ranges::any_of(cluster.meta,
                             [&](const ShownNode& node) { return node.address == address; });
}

/// Whether a redirected request had no effect because, from this machine, the leader's address
/// leads nowhere or to a server outside `group`.
bool HasMissedLeader(const Refusal& refusal, const std::string& group) {
  const bool is_refused = refusal.status / 100 == 4 || refusal.kind == http::ErrorKind::kNotDone;
  return refusal.is_undelivered() || (is_refused && refusal.group != group);
}

}  // namespace

bool Question::is_read() const {
  const bool is_dry_run = std::ranges::any_of(
      form, [](const auto& field) { return field.first == "dry-run" && field.second == "true"; });
  return is_dry_run || (method == "GET" && !changes_something);
}

Question Repeatable(Question question, Duration outage_patience) {
  question.address = kCluster;
  question.is_repeatable = true;
  question.outage_patience = outage_patience;
  return question;
}

void Invocation::Authorize(http::Headers& headers) const {
  if (auth_ == AuthType::kBasic) {
    headers.Set("Authorization",
                "Basic " + Base64Encode(flags_.user + ":" + flags_.password, Base64::kStandard));
  } else if (auth_ == AuthType::kJwt) {
    WallTime expires = environment_.clock.WallNow();
    expires.unix_nanos += Duration(credentials::kTokenLifetime).count();
    headers.Set("Authorization",
                "Bearer " + credentials::SignToken(flags_.secret, flags_.user, expires));
  }
}

Result<http::ClientResponse> Invocation::SendOnce(const Question& question, const Hop& hop) {
  http::ClientRequest request;
  request.method = question.method;
  request.url = std::string(Scheme(question)) + "://" + hop.address + hop.path;
  request.headers.Set("User-Agent", "InfluxDB Cluster Client");
  request.headers.Set("Almanac-Feature-Level",
                      std::to_string(model::LevelNumber(model::kSupportedLevel)));
  if (question.method == "POST") {
    request.headers.Set("Content-Type", question.body.empty() ? "application/x-www-form-urlencoded"
                                                              : "application/octet-stream");
  }
  if (!question.is_anonymous) Authorize(request.headers);
  if (!hop.group.empty()) request.headers.Set("Almanac-Group", hop.group);
  if (hop.asks_relay) request.headers.Set(http::kRelayHeader, "1");
  request.body = question.body.empty() ? Encode(question.form) : question.body;
  request.deadline = hop.deadline;
  request.connect_timeout = hop.connect_timeout;
  request.max_response_bytes = question.max_response_bytes;
  request.changes_something = question.changes_something;
  return FetchAttended(question, hop, std::move(request));
}

Result<http::ClientResponse> Invocation::SendAuthorized(const Question& question, const Hop& hop) {
  auto response = SendOnce(question, hop);
  const bool is_refused = response && response->status == 401;
  if (!is_refused || question.is_anonymous || auth_ == AuthType::kNone) return response;
  const bool is_password = auth_ == AuthType::kBasic;
  const std::string& file = is_password ? flags_.password_file : flags_.secret_file;
  if (file.empty() || std::exchange(has_doubted_file_, true)) return response;
  const std::string& credential = is_password ? flags_.password : flags_.secret;
  if (const std::string_view doubt = DescribeCredentialProblem(credential); !doubt.empty()) {
    Warn("the " + std::string(is_password ? "password" : "secret") + " in " + file + " " +
         std::string(doubt));
  }
  return response;
}

Status Invocation::CheckListed(const std::string& by, const std::string& address,
                               Deadline deadline) {
  if (auth_ == AuthType::kNone || by == address) return {};
  const auto listed = SendAuthorized(Question{}, Hop{by, "/show-cluster", deadline});
  const auto cluster =
      listed ? ParseCluster(listed->body) : Result<ShownCluster>(std::unexpected(listed.error()));
  if (!cluster || listed->status != 200) {
    return Fail(ErrorCode::kUnavailable,
                by + " did not list the meta nodes of its cluster (" +
                    (cluster ? ErrorTextOf(listed->body) : cluster.error().message) + ")");
  }
  if (HasMetaNode(*cluster, address)) return {};
  return Fail(ErrorCode::kDenied, address + " is not a meta node in the cluster of " + by);
}

Status Invocation::MayAuthorize(const std::string& trusted, const std::string& address) {
  return CheckListed(trusted, address, environment_.clock.Now() + kRequestPatience);
}

Result<std::string> Invocation::FollowRedirect(const http::ClientResponse& response,
                                               const std::string& from, Deadline deadline,
                                               std::string* path) {
  auto target = http::ParseRedirect(response.headers.Get("Location").value_or(""),
                                    flags_.bind_tls ? "https" : "http");
  if (!target) return std::unexpected(target.error());
  const bool is_voter = std::ranges::contains(VotersIn(response.headers), target->address);
  if (!is_voter && !CheckListed(from, target->address, deadline)) {
    return Fail(ErrorCode::kDenied, from + " redirects to " + target->address +
                                        ", which is not a meta node of its cluster, so no "
                                        "credentials were sent there; if you trust it, use -bind " +
                                        target->address);
  }
  *path = std::move(target->target);
  return std::move(target->address);
}

Sent Invocation::Send(const Question& question) {
  // A copy, because Fork() and `meanwhile` use the route while the request runs.
  const bool is_for_cluster = question.address == kCluster;
  ClusterRoute route = is_for_cluster ? route_ : ClusterRoute();
  route.uses_relay = route_.uses_relay;
  std::optional<InterruptNote> note;
  if (!question.is_read() && interrupt_note_.empty()) {
    note.emplace(*this, "the server may still make the requested change; check before you retry");
  }
  Sent sent = is_for_cluster || question.awaits_leader ? SendToLeader(*this, question, &route)
                                                       : SendToServer(question, &route);
  if (is_for_cluster) UseRoute(std::move(route));
  return sent;
}

Sent Invocation::SendToServer(const Question& question, ClusterRoute* route) {
  const Clock& clock = environment_.clock;
  const bool has_timeout = flags_.timeout > Duration::zero();
  const bool is_told = has_timeout && (!question.is_probe || flags_.timeout < question.patience);
  const Duration patience = is_told ? flags_.timeout : question.patience;
  const Instant began = clock.Now();
  auto response = Attempt(question, began + patience, route);
  if (!response && response.error().status == 401 && !question.is_anonymous && AskForPassword()) {
    return SendToServer(question, route);
  }
  const auto is_starting = [&response] {
    return !response && response.error().kind == http::ErrorKind::kStarting;
  };
  // A probe of another member reports that member's state instead of waiting for it.
  const bool is_aside = question.is_probe && question.address != flags_.bind;
  if (!is_starting() || is_aside || !question.waits_for_start || has_waited_in_vain_)
    return response;
  const Duration limit = has_timeout ? flags_.timeout : Duration(kRequestPatience);
  err() << PrintableText(response.error().message) << "; retrying for up to "
        << FormatGoDuration(limit) << "\n";
  has_waited_in_vain_ = !PollUntil(clock, began + limit, kStartingPause, [&] {
    const Instant now = clock.Now();
    const Deadline deadline = question.is_probe ? now + patience : began + patience;
    response = Attempt(question, std::max<Deadline>(deadline, now + kLastRetryTimeout), route);
    return !is_starting();
  });
  if (has_waited_in_vain_) {
    response.error().message =
        response.error().node + " is still starting after " + FormatGoDuration(limit);
  }
  return response;
}

http::Service Invocation::WantedAt(const Question& question, const std::string& address) const {
  if (question.is_anonymous && question.path == "/status") return http::Service::kDataTcp;
  return uses_admin() && address == flags_.admin ? http::Service::kAdmin : http::Service::kMeta;
}

Sent Invocation::Attempt(const Question& question, Deadline deadline, ClusterRoute* route) {
  Sent sent = SendAndFollow(question, deadline, route);
  const bool may_relay = !sent && sent.error().is_redirected && !route->uses_relay &&
                         !question.on_body && environment_.clock.Now() < deadline;
  if (may_relay && HasMissedLeader(sent.error(), route->group)) {
    route->uses_relay = true;
    sent = SendAndFollow(question, deadline, route);
  }
  // The leader may be dead, or unreachable only from the follower.
  if (!sent && sent.error().kind == http::ErrorKind::kNotDone) route->uses_relay = false;
  return sent;
}

Sent Invocation::SendAndFollow(const Question& question, Deadline deadline, ClusterRoute* route) {
  Hop hop{question.address, question.path, deadline, route->group, route->uses_relay};
  if (question.leaves_silent_server) hop.watched = route;
  Refusal unfollowed{0, "stopped after 10 redirects", ""};
  for (int redirects = 0; redirects <= kRedirectsMax; ++redirects) {
    auto response = SendAuthorized(question, hop);
    if (response) route->Learn(response->headers);
    if (!response || response->status != 307 || question.or_expected == 307 ||
        !response->headers.Get("Location")) {
      Sent sent = ResultOf(question, hop, std::move(response));
      if (!sent) sent.error().is_redirected = redirects > 0;
      return sent;
    }
    auto next = FollowRedirect(*response, hop.address, deadline, &hop.path);
    if (!next) {
      unfollowed.message = next.error().message;
      break;
    }
    hop.address = std::move(*next);
    hop.group = route->group;
    if (!hop.asks_relay) {
      hop.connect_timeout =
          std::min<Duration>(kLeaderConnectTimeout, (deadline - environment_.clock.Now()) / 2);
    }
  }
  unfollowed.node = hop.address;
  unfollowed.is_redirected = true;
  // Almanac's members disagree about the leader only during an election, and they can relay.
  if (route->group.empty()) unfollowed.code = ErrorCode::kDenied;
  return std::unexpected(std::move(unfollowed));
}

Sent Invocation::ResultOf(const Question& question, const Hop& hop,
                          Result<http::ClientResponse> response) {
  const Destination to{environment_.clock, hop.address, WantedAt(question, hop.address)};
  if (!response) {
    const bool is_overdue = environment_.clock.Now() >= http::OutcomeBy(hop.deadline);
    const Refusal plain{0, response.error().message, hop.address, response.error().code};
    // A look at what listens there would only wait for a silent server again.
    const bool is_silent = hop.watched != nullptr && hop.watched->passed_over.contains(hop.address);
    Refusal failure = is_silent ? plain : RefusalOf(to, response.error());
    // A member that is dying closes its connections as a Raft port does.
    if (!hop.group.empty() && failure.found.service == http::Service::kNotHttp) failure = plain;
    return std::unexpected(WithKnownOutcome(question, std::move(failure), is_overdue));
  }
  if (auto refusal = RefusalOf(to, question, *response)) {
    if (auth_ == AuthType::kJwt) ExplainRefusedToken(environment_.clock, *response, &*refusal);
    if (refusal->status == 401 && lacks_password()) {
      refusal->message += ": no password was given for user " + ShellWord(flags_.user);
    }
    refusal->group = GroupIn(response->headers);
    refusal->is_leaderless =
        refusal->kind != http::ErrorKind::kNoAdminUser && IsLeaderless(response->headers);
    return std::unexpected(WithKnownOutcome(question, std::move(*refusal)));
  }
  // The original says nothing there, and scripts may take a word on stderr for a failure.
  const auto warning = response->headers.Get("Almanac-Warning");
  const bool is_read = environment_.has_reader || output_ == Output::kJson;
  if (warning && (question.always_warns || is_read)) Warn(*warning);
  const auto notice = response->headers.Get("Almanac-Notice");
  if (notice && (is_read || question.is_forced())) Warn(*notice);
  return std::move(*response);
}

bool Invocation::AskForPassword() {
  if (!lacks_password() || !environment_.is_interactive() ||
      std::exchange(has_asked_password_, true)) {
    return false;
  }
  environment_.set_echo(false);
  environment_.err << "Password for " << PrintableText(flags_.user) << ": " << std::flush;
  flags_.password = ReadAnswer(environment_.in).value_or("");
  environment_.set_echo(true);
  environment_.err << "\n";
  return !flags_.password.empty();
}

Answer Invocation::Ask(const Question& question) {
  auto response = Send(question);
  if (!response) return std::unexpected(std::move(response.error()));
  return std::move(response->body);
}

Answer Invocation::Get(const std::string& address, std::string path) {
  return Ask(Question{"GET", address, std::move(path), {}, 200});
}

Answer Invocation::Post(const std::string& address, std::string path, FormFields form,
                        int expected) {
  Question question{"POST", address, std::move(path), std::move(form), expected};
  question.awaits_leader = true;
  return Ask(question);
}

}  // namespace almanac::ctl
