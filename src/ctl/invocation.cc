// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/invocation.h"

#include <algorithm>
#include <istream>
#include <memory>
#include <mutex>
#include <ostream>

#include "base/go/go_duration.h"
#include "base/journal.h"
#include "base/os/await.h"
#include "base/os/thread.h"
#include "base/text/base64.h"
#include "base/text/shell_word.h"
#include "credentials/saved_credential.h"
#include "credentials/token.h"
#include "ctl/command_line/new_password.h"
#include "ctl/connection/refusals.h"
#include "ctl/json_answers.h"
#include "ctl/output/table.h"
#include "ctl/prompt_input.h"
#include "http/url.h"
#include "model/feature_level.h"

namespace almanac::ctl {
namespace {

constexpr int kRedirectsMax = 10;
constexpr std::chrono::milliseconds kStartingPause{200};
/// The last retry has this long, so that it reports the server's state and not a timeout.
constexpr std::chrono::seconds kLastRetryTimeout{1};

std::string Encode(FormFields form) {
  std::ranges::sort(form);
  std::string body;
  for (const auto& [name, value] : form) {
    body += (body.empty() ? "" : "&") + http::Escape(name) + "=" + http::Escape(value);
  }
  return body;
}

/// Fetch() can time out while the client's thread is still in `on_body`; this waits for that call,
/// and allows no further one.
Result<http::ClientResponse> FetchStreamed(http::Client& client, http::ClientRequest request,
                                           const std::function<bool(std::string_view)>& on_body) {
  struct Gate {
    std::mutex mutex;
    bool is_open = true;
  };
  const auto gate = std::make_shared<Gate>();
  request.on_body = [gate, &on_body](std::string_view bytes) {
    const std::lock_guard lock(gate->mutex);
    return gate->is_open && on_body(bytes);
  };
  auto response = http::Fetch(client, std::move(request));
  const std::lock_guard lock(gate->mutex);
  gate->is_open = false;
  return response;
}

Result<http::ClientResponse> FetchAttended(http::Client& client, http::ClientRequest request,
                                           const Clock& clock,
                                           const std::function<void()>& meanwhile) {
  constexpr std::chrono::seconds kMeanwhilePause{1};
  std::mutex mutex;
  Condition arrived;
  bool has_arrived = false;
  Result<http::ClientResponse> response;
  Thread fetch("request", [&] {
    response = http::Fetch(client, std::move(request));
    const std::lock_guard lock(mutex);
    has_arrived = true;
    arrived.NotifyAll();
  });
  const auto await = [&] {
    std::unique_lock lock(mutex);
    return arrived.WaitUntil(lock, clock.Now() + kMeanwhilePause, [&] { return has_arrived; });
  };
  while (!await()) meanwhile();
  fetch.Join();
  return response;
}

/// A failed read has changed nothing, whatever the client or the server calls the failure.
/// `is_overdue`: Fetch() stopped waiting for the client's thread, which was busy with the response.
Refusal WithKnownOutcome(const Question& question, Refusal refusal, bool is_overdue = false) {
  const bool is_dry_run = std::ranges::any_of(question.form, [](const auto& field) {
    return field.first == "dry-run" && field.second == "true";
  });
  if (!is_dry_run && (question.method != "GET" || question.changes_something)) return refusal;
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

}  // namespace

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

Result<http::ClientResponse> Invocation::SendOnce(const Question& question,
                                                  const std::string& address,
                                                  const std::string& path, const std::string& body,
                                                  Deadline deadline) {
  http::ClientRequest request;
  request.method = question.method;
  request.url = std::string(Scheme(question)) + "://" + address + path;
  request.headers.Set("User-Agent", "InfluxDB Cluster Client");
  request.headers.Set("Almanac-Feature-Level",
                      std::to_string(model::LevelNumber(model::kSupportedLevel)));
  if (question.method == "POST") {
    request.headers.Set("Content-Type", question.body.empty() ? "application/x-www-form-urlencoded"
                                                              : "application/octet-stream");
  }
  if (!question.is_anonymous) Authorize(request.headers);
  request.body = body;
  request.deadline = deadline;
  request.max_response_bytes = question.max_response_bytes;
  request.changes_something = question.changes_something;
  if (question.on_body) return FetchStreamed(client_, std::move(request), question.on_body);
  if (question.meanwhile) {
    return FetchAttended(client_, std::move(request), environment_.clock, question.meanwhile);
  }
  return http::Fetch(client_, std::move(request));
}

Result<http::ClientResponse> Invocation::SendAuthorized(const Question& question,
                                                        const std::string& address,
                                                        const std::string& path,
                                                        const std::string& body,
                                                        Deadline deadline) {
  auto response = SendOnce(question, address, path, body, deadline);
  const auto is_refused = [&response] { return response && response->status == 401; };
  if (!is_refused() || question.is_anonymous || auth_ == AuthType::kNone) return response;
  const bool is_password = auth_ == AuthType::kBasic;
  const std::string& file = is_password ? flags_.password_file : flags_.secret_file;
  if (file.empty() || std::exchange(has_doubted_file_, true)) return response;
  std::string& credential = is_password ? flags_.password : flags_.secret;
  if (flags_.verbatim_credential) {
    credential.swap(*flags_.verbatim_credential);
    response = SendOnce(question, address, path, body, deadline);
    if (response && !is_refused()) Warn(credentials::VerbatimWarning(file));
    if (!is_refused()) return response;
    credential.swap(*flags_.verbatim_credential);
  }
  if (const std::string_view doubt = DescribeCredentialProblem(credential); !doubt.empty()) {
    Warn("the " + std::string(is_password ? "password" : "secret") + " in " + file + " " +
         std::string(doubt));
  }
  return response;
}

Status Invocation::CheckListed(const std::string& by, const std::string& address,
                               Deadline deadline) {
  if (auth_ == AuthType::kNone || by == address) return {};
  const auto listed = SendAuthorized(Question{}, by, "/show-cluster", "", deadline);
  const auto cluster =
      listed ? ParseCluster(listed->body) : Result<ShownCluster>(tl::unexpected(listed.error()));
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
  auto target =
      http::ParseRedirect(*response.headers.Get("Location"), flags_.bind_tls ? "https" : "http");
  if (!target) return tl::unexpected(target.error());
  if (!CheckListed(from, target->address, deadline)) {
    return Fail(ErrorCode::kDenied, from + " redirects to " + target->address +
                                        ", which is not a meta node of its cluster, so no "
                                        "credentials were sent there; if you trust it, use -bind " +
                                        target->address);
  }
  *path = std::move(target->target);
  return std::move(target->address);
}

tl::expected<http::ClientResponse, Refusal> Invocation::Send(const Question& question) {
  const Clock& clock = environment_.clock;
  const bool has_timeout = flags_.timeout > Duration::zero();
  const bool is_told = has_timeout && (!question.is_probe || flags_.timeout < question.patience);
  const Duration patience = is_told ? flags_.timeout : question.patience;
  const Instant began = clock.Now();
  auto response = Attempt(question, began + patience);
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
    response = Attempt(question, std::max<Deadline>(deadline, now + kLastRetryTimeout));
    return !is_starting();
  });
  if (has_waited_in_vain_) {
    response.error().message =
        response.error().node + " is still starting after " + FormatGoDuration(limit);
  }
  return response;
}

http::Service Invocation::WantedAt(const Question& question, const std::string& address) const {
  if (question.is_anonymous) return http::Service::kDataTcp;
  return uses_admin() && address == flags_.admin ? http::Service::kAdmin : http::Service::kMeta;
}

tl::expected<http::ClientResponse, Refusal> Invocation::Attempt(const Question& question,
                                                                Deadline deadline) {
  std::string address = question.address;
  std::string path = question.path;
  const std::string body = question.body.empty() ? Encode(question.form) : question.body;
  for (int redirects = 0; redirects <= kRedirectsMax; ++redirects) {
    auto response = SendAuthorized(question, address, path, body, deadline);
    const Destination to{environment_.clock, address, WantedAt(question, address)};
    if (!response) {
      const bool is_overdue = environment_.clock.Now() >= http::OutcomeBy(deadline);
      return tl::unexpected(
          WithKnownOutcome(question, RefusalOf(to, response.error()), is_overdue));
    }
    if (response->status != 307 || !response->headers.Get("Location")) {
      if (auto refusal = RefusalOf(to, question, *response)) {
        if (auth_ == AuthType::kJwt) ExplainRefusedToken(environment_.clock, *response, &*refusal);
        return tl::unexpected(WithKnownOutcome(question, std::move(*refusal)));
      }
      // The original says nothing there, and scripts may take a word on stderr for a failure.
      const auto warning = response->headers.Get("Almanac-Warning");
      const bool is_read = environment_.has_reader || output_ == Output::kJson;
      if (warning && (question.always_warns || is_read)) Warn(*warning);
      if (const auto notice = response->headers.Get("Almanac-Notice"); notice && is_read) {
        Warn(*notice);
      }
      return std::move(*response);
    }
    auto next = FollowRedirect(*response, address, deadline, &path);
    if (!next) return tl::unexpected(Refusal{0, next.error().message, address});
    address = std::move(*next);
  }
  return tl::unexpected(Refusal{0, "stopped after 10 redirects", address});
}

Answer Invocation::Ask(const Question& question) {
  auto response = Send(question);
  if (!response) return tl::unexpected(std::move(response.error()));
  return std::move(response->body);
}

Answer Invocation::Get(const std::string& address, std::string path) {
  return Ask(Question{"GET", address, std::move(path), {}, 200});
}

Answer Invocation::Post(const std::string& address, std::string path, FormFields form,
                        int expected) {
  return Ask(Question{"POST", address, std::move(path), std::move(form), expected});
}

void Invocation::Warn(std::string_view text) {
  environment_.err << log::JournalPrefix(log::Level::kWarn);
  if (output_ == Output::kText) {
    environment_.err << "warning: " << PrintableText(text) << "\n";
  } else {
    environment_.err << JsonObject().Text("warning", text).ToString() << "\n";
  }
}

void Invocation::Report(std::string_view text, const JsonObject& fields) {
  out() << PrintableText(text) << "\n";
  JsonObject answer;
  answer.Text("command", command_line_.substr(0, command_line_.find(' '))).Text("text", text);
  answer_ = answer.ToString();
  Extend(fields);
}

void Invocation::Extend(const JsonObject& fields) {
  if (answer_.empty() || fields.empty()) return;
  answer_.replace(answer_.size() - 1, 1, "," + fields.ToString().substr(1));
}

std::string Invocation::Repeat(std::string_view command) const {
  return environment_.program + Given(kPlaceFlags) + Given(kTlsFlags) + Given(kUserFlags) + " " +
         std::string(command);
}

std::string Invocation::Connected(const std::string& line) const {
  const auto has = [&line](std::string_view part) { return line.find(part) != std::string::npos; };
  // In a pipeline, or after "--", the flags would not reach the tool as flags.
  if (!line.starts_with("influxd-ctl ") || has(" | ") || has(" && ") || has(" -- ")) return line;
  const bool names_caller = has(" -auth-type ") || has(" -user ") || has(" -secret");
  return line + (has(" -bind ") ? "" : Given(kPlaceFlags)) + Given(kTlsFlags) +
         (names_caller ? "" : Given(kUserFlags));
}

std::string Invocation::Given(std::span<const std::string_view> names) const {
  std::string out;
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    const auto has = [&flag](const auto& list) {
      return std::ranges::find(list, flag.name) != list.end();
    };
    if (!has(names) || !has(flags_.named)) continue;
    const std::string name = " -" + std::string(flag.name);
    if (const auto* is_on = std::get_if<bool GlobalFlags::*>(&flag.target)) {
      if (flags_.**is_on) out += name;
    } else if (const auto* text = std::get_if<std::string GlobalFlags::*>(&flag.target)) {
      out += name + " ";
      if (flag.name == "pwd") {
        out += "<password>";
      } else {
        out += flag.name == "secret" ? "<secret>" : ShellWord(flags_.**text);
      }
    }
  }
  return out;
}

std::string Invocation::Run(std::string_view address, std::string_view command) const {
  const bool is_admin = uses_admin() && address == flags_.admin;
  const bool is_placeholder = address.starts_with('<') && address.ends_with('>');
  return environment_.program + (is_admin ? " -admin " : " -bind ") +
         (is_placeholder ? std::string(address) : ShellWord(address)) + Given(kTlsFlags) +
         Given(kUserFlags) + " " + std::string(command);
}

void Invocation::PrintAnswer() {
  if (output_ != Output::kJson || answer_.empty()) return;
  environment_.out << answer_ << (answer_.ends_with('\n') ? "" : "\n");
}

bool Invocation::Confirm(std::string_view question) {
  return Confirm(question, output_ == Output::kText ? environment_.out : environment_.err);
}

bool Invocation::Confirm(std::string_view question, std::ostream& there) {
  there << PrintableText(question) << " [y/N]: " << std::flush;
  const auto answer = ReadAnswer(environment_.in);
  if (!answer) environment_.err << "no input, which counts as no; -y answers yes\n";
  return answer == "y" || answer == "Y";
}

}  // namespace almanac::ctl
