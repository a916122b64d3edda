// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/command.h"

#include <algorithm>
#include <array>
#include <ostream>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/os/await.h"
#include "ctl/connection/server_choice.h"
#include "ctl/output/table.h"
#include "ctl/status/screen.h"
#include "ctl/survey.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

/// In the order of their exit statuses.
constexpr std::array<std::string_view, 3> kClusterVerdicts = {"ok", "warning", "critical"};
constexpr int kExitUnknown = 3;

/// For one server and the leader behind it, which may wait 10 seconds for frozen data nodes.
constexpr std::chrono::seconds kStatusPatience{20};
/// For the followers of a failed leader to elect another, or to find that they cannot.
constexpr std::chrono::seconds kStatusRetrySpan{15};
constexpr std::chrono::milliseconds kStatusRetryPause{250};
constexpr std::size_t kStatusBytesMax = 16 * limits::kMiB;

struct ClusterVerdict {
  boost::json::object body;
  int exit_status = 0;
};

/// Asks the servers of -bind and the members that they name, until one gives a verdict.
class VerdictSearch {
 public:
  VerdictSearch(Invocation& invocation, const std::vector<std::string>& listed)
      : invocation_(invocation), servers_{invocation.flags().bind} {
    for (const std::string& server : listed) Add(server);
  }

  [[nodiscard]] tl::expected<ClusterVerdict, CommandError> Run() {
    const Clock& clock = invocation_.environment().clock;
    const Duration timeout = invocation_.flags().timeout;
    // Each server gets one chance, however long a frozen one takes.
    if (!AskEach(Deadline::max())) {
      const Duration span = timeout > Duration::zero() ? timeout : Duration(kStatusRetrySpan);
      const Deadline deadline = clock.Now() + span;
      static_cast<void>(
          PollUntil(clock, deadline, kStatusRetryPause, [&] { return AskEach(deadline); }));
    }
    if (found_.exit_status != kExitUnknown) return std::move(found_);
    CommandError error = NewError(Failed(invocation_, failures_.front()).value()).value();
    for (std::size_t i = 1; i < failures_.size(); ++i) {
      error.message += "; " + failures_[i].node + ": " + failures_[i].message;
    }
    return tl::unexpected(std::move(error));
  }

 private:
  /// False if another round may have a better result.
  bool AskEach(Deadline deadline) {
    bool is_transient = false;
    // NOLINTNEXTLINE(modernize-loop-convert): LearnMembers() extends the list.
    for (std::size_t i = 0; i < servers_.size(); ++i) {
      if (invocation_.environment().clock.Now() >= deadline) return true;
      const std::string server = servers_[i];
      if (HasTimedOut(server)) continue;
      auto verdict = Ask(server);
      if (verdict) {
        found_ = std::move(*verdict);
        invocation_.UseServer(server);
        return true;
      }
      const Refusal& refusal = verdict.error();
      if (refusal.status == 401 || refusal.status == 403) {
        failures_ = {refusal};
        return true;
      }
      Note(refusal);
      const bool is_frozen = refusal.code == ErrorCode::kTimeout && refusal.node == server;
      const bool is_member = !is_frozen && LearnMembers(server);
      const bool lacks_leader =
          (refusal.status == 0 || refusal.status == 503) && (is_member || refusal.node != server);
      is_transient = is_transient || lacks_leader || refusal.kind == http::ErrorKind::kStarting;
    }
    return !is_transient;
  }

  [[nodiscard]] tl::expected<ClusterVerdict, Refusal> Ask(const std::string& server) {
    Question question{"GET", server, "/cluster-status", {}, 200, kStatusPatience};
    question.waits_for_start = false;
    question.max_response_bytes = kStatusBytesMax;
    const Answer answer = invocation_.Ask(question);
    if (!answer) return tl::unexpected(answer.error());
    boost::json::object body = http::ParseJsonObject(*answer);
    const auto* const verdict =
        std::ranges::find(kClusterVerdicts, http::JsonText(body, "verdict"));
    if (verdict != kClusterVerdicts.end() && http::FindJsonArray(body, "reasons") != nullptr) {
      return ClusterVerdict{std::move(body), static_cast<int>(verdict - kClusterVerdicts.begin())};
    }
    return tl::unexpected(
        Refusal{200, "the response is not a cluster's status" + QuotedStart(*answer), server});
  }

  /// False if `server` names none.
  bool LearnMembers(const std::string& server) {
    Question question = ProbeQuestion(server, "/debug/state");
    question.waits_for_start = false;
    const auto state = ParseState(invocation_.Ask(question).value_or(""));
    if (!state) return false;
    for (const ShownMember& member : state->members) Add(member.http_address);
    return !state->members.empty();
  }

  void Add(const std::string& server) {
    if (!server.empty() && std::ranges::find(servers_, server) == servers_.end()) {
      servers_.push_back(server);
    }
  }

  [[nodiscard]] bool HasTimedOut(const std::string& server) const {
    const auto known = std::ranges::find(failures_, server, &Refusal::node);
    return known != failures_.end() && known->code == ErrorCode::kTimeout;
  }

  /// Keeps the latest failure of each node.
  void Note(const Refusal& refusal) {
    const auto known = std::ranges::find(failures_, refusal.node, &Refusal::node);
    if (known == failures_.end()) {
      failures_.push_back(refusal);
    } else {
      *known = refusal;
    }
  }

  Invocation& invocation_;
  std::vector<std::string> servers_;
  std::vector<Refusal> failures_;
  ClusterVerdict found_{{}, kExitUnknown};
};

CommandResult ShowStatus(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).value());
  const std::vector<std::string> listed = SplitServers(invocation.flags().bind);
  if (auto chosen = ChooseServer(invocation); !chosen) return chosen;
  const auto verdict = VerdictSearch(invocation, listed).Run();
  if (!verdict) return tl::unexpected(verdict.error());
  invocation.SetAnswer(boost::json::serialize(verdict->body));
  PrintStatusScreen(
      verdict->body,
      {flags.verbose, [&](const std::string& line) { return invocation.Connected(line); }},
      invocation.out());
  if (verdict->exit_status == 0) return {};
  CommandError reported;
  reported.exit_status = verdict->exit_status;
  return tl::unexpected(std::move(reported));
}

}  // namespace

Command StatusCommand() {
  return {.name = kStatusName,
          .summary = "show the cluster's verdict; exit 0 ok, 1 warning, 2 critical, 3 unknown",
          .flags = {{"v", "", "list every problem, node and job, not only a screenful",
                     &CommandFlags::verbose}},
          .run = ShowStatus,
          .asks = Asks::kEveryMetaNode,
          .prints = Prints::kVerdict,
          .is_ours = true};
}

int ReportNoVerdict(const Environment& environment, Output output, const std::string& cause,
                    const std::string& next) {
  std::string report;
  if (output == Output::kJson) {
    JsonObject reason;
    reason.Text("verdict", "unknown").Text("code", "no-verdict").Text("text", cause);
    reason.Text("do", next).Texts("commands", {});
    report = JsonObject()
                 .Text("verdict", "unknown")
                 .Raw("reasons", "[" + reason.ToString() + "]")
                 .ToString();
  } else {
    report = VerdictLine("unknown", cause) + (next.empty() ? "" : "\n" + PrintableText(next));
  }
  if (!(environment.out << report << "\n" << std::flush)) environment.err << report << "\n";
  return kExitUnknown;
}

int FinishStatus(const Invocation& invocation, const CommandResult& result) {
  if (result) return 0;
  const CommandError& error = result.error();
  if (error.exit_status != 0) return error.exit_status;
  if (invocation.output() == Output::kJson) {
    static_cast<void>(PrintError(invocation, kStatusName, error));
  }
  return ReportNoVerdict(invocation.environment(), invocation.output(), error.message, error.next);
}

}  // namespace almanac::ctl
