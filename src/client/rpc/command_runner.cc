// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/command_runner.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/planted.h"
#include "client/cache/snapshot_answer.h"
#include "client/client_errors.h"
#include "client/json_answers.h"
#include "http/gzip.h"
#include "model/apply/rejections.h"
#include "wire/command_codec.h"
#include "wire/response_codec.h"

namespace almanac::client {
namespace {

/// A session that was just opened expires at once only if somebody floods the servers with clients.
constexpr int kSessionsMax = 5;
/// The long poll usually brings the change within a round trip; after this long it is fetched.
constexpr std::chrono::milliseconds kPollPatience{250};

Result<wire::Response> ResponseIn(const http::ClientResponse& answer) {
  if (http::HasToken(answer.headers.Get("Content-Encoding").value_or(""), "gzip")) {
    const auto plain = http::Gunzip(answer.body, limits::kBodyBytesMax);
    if (!plain) return std::unexpected(plain.error());
    return wire::DecodeResponse(*plain);
  }
  return wire::DecodeResponse(answer.body);
}

Verdict JudgeExecute(const http::ClientResponse& answer) {
  switch (answer.status) {
    case 200: {
      const auto response = ResponseIn(answer);
      const bool is_whole = response && (response->error || response->index);
      if (is_whole && response->error == model::text::kTooManySessions) return Verdict::kFull;
      return is_whole ? Verdict::kFinal : Verdict::kMaybeDone;
    }
    case 400:
    case 401:
    case 403:
    case 413:
      return Verdict::kFinal;
    case 404:
    case 429:
      return Verdict::kNotDone;
    default:
      return SaysNotDone(answer) ? Verdict::kNotDone : Verdict::kMaybeDone;
  }
}

/// Another session may try it again, until its caller's deadline.
bool CertainlyDidNotHappenYet(const ClientError& error) {
  return error.code == ClientErrorCode::kUnavailable || error.code == ClientErrorCode::kTimeout;
}

}  // namespace

Expected<CommandRunner::Applied> CommandRunner::Execute(const model::Command& command,
                                                        Deadline deadline) {
  for (int expired = 0; expired < kSessionsMax;) {
    auto ticket = session_.Begin(deadline);
    if (!ticket) return ticket.error();
    Ask ask;
    ask.method = "POST";
    ask.target = "/execute";
    ask.content_type = "application/octet-stream";
    ask.body = PLANTED(CommandWithoutId) ? wire::EncodeCommand(command)
                                         : wire::EncodeCommand(command, ticket->id);
    ask.deadline = SendUntil(ticket->id, clock_.Now(), deadline);
    ask.prefers_leader = true;
    ask.changes_something = true;
    ask.full_text = model::text::kTooManySessions;
    // Servers that name no group are not ours: they don't look at command ids.
    ask.is_repeatable = cell_.Load()->group_id() != model::GroupId{};
    ask.repeatable_until = RepeatableUntil(ticket->id, clock_.WallNow());
    ask.judge = JudgeExecute;
    auto answer = router_.Send(ask);
    if (!answer) {
      session_.GiveUp(*ticket);
      const bool is_late = clock_.Now() >= ask.deadline && ask.deadline < deadline;
      if (is_late && CertainlyDidNotHappenYet(answer.error())) continue;
      return answer.error();
    }
    if (answer->response.status != 200) {
      session_.GiveUp(*ticket);  // Refused before it was ordered: the servers know nothing of it.
      // Nor of an earlier attempt, which may have changed what this caller may do.
      if (answer->may_have_run_before) {
        return ClientError{ClientErrorCode::kUnknownOutcome,
                           "outcome unknown; the retry failed: " + ErrorTextOf(answer->response)};
      }
      return ClientError{ClientErrorCode::kInvalid, ErrorTextOf(answer->response)};
    }
    wire::Response response = std::move(*ResponseIn(answer->response));
    if (response.error == model::text::kSessionExpired) {
      session_.Expire(*ticket);
      ++expired;
      if (!answer->may_have_run_before) continue;
      return ClientError{ClientErrorCode::kUnknownOutcome,
                         "outcome unknown: the servers have dropped this client's session"};
    }
    session_.Finish(*ticket);
    if (response.error && !response.error->empty()) return Refusal(std::move(*response.error));
    const auto group =
        model::ParseGroupId(answer->response.headers.Get("Almanac-Group").value_or(""));
    return Applied{response.index.value_or(MetaIndex()), answer->server,
                   group.value_or(model::GroupId{})};
  }
  return ClientError{ClientErrorCode::kUnavailable,
                     "meta service unavailable: new sessions expire immediately, because the "
                     "servers have too many clients"};
}

bool CommandRunner::FetchFrom(const Applied& applied, Deadline deadline) {
  const DeltaOffer offer = deltas_.Offer(cell_.Load());
  Ask ask;
  ask.target = "/?index=" + std::to_string(applied.index.value() - 1) + offer.parameter;
  ask.max_response_bytes = kSnapshotBytesMax;
  ask.accepts_gzip = true;
  const auto response = router_.SendOnce(ask, applied.server, deadline);
  if (!response || !HasMetadata(*response)) return false;
  auto answer = deltas_.Parse(*response, offer);
  if (!answer) return false;
  const bool is_successor = router_.IsSuccessor(applied.server, answer->cluster->group_id(),
                                                answer->cluster->index(), deadline);
  return cell_.Install(std::move(answer->cluster), clock_.Now(), is_successor) !=
         Installed::kOtherGroup;
}

Expected<ClusterPtr> CommandRunner::AwaitVisible(const Applied& applied, std::uint64_t resets,
                                                 Deadline deadline) {
  const auto is_visible = [&](const model::Cluster& cluster) {
    if (cluster.index() < applied.index) return false;
    // A recovered group may have applied it before this client has seen any of its versions.
    return cluster.group_id() == applied.group || cell_.resets() != resets ||
           applied.group == model::GroupId{};
  };
  for (Duration patience = kPollPatience;;) {
    const Deadline until = std::min(deadline, clock_.Now() + patience);
    if (ClusterPtr cluster = cell_.Await(is_visible, until)) return cluster;
    const Instant now = clock_.Now();
    if (now < until || now >= deadline) break;  // Closed, or late.
    // One at a time: many who wait would all fetch the same, which may be large.
    if (is_fetching_.exchange(true)) continue;
    // The server that applied it has it for certain; the polled one may lag or be cut off.
    const Deadline fetched_by = std::min(deadline, now + 4 * patience);
    // A wrong answer costs no time: only a late one is a reason to wait longer for the next.
    const bool is_fetched = FetchFrom(applied, fetched_by);
    is_fetching_.store(false);
    if (!is_fetched && clock_.Now() >= fetched_by) patience *= 2;
  }
  return ClientError{ClientErrorCode::kNotYetVisible,
                     "the command was applied, index " + std::to_string(applied.index.value()) +
                         ", but the local cache did not reach that index before the deadline"};
}

Expected<ClusterPtr> CommandRunner::Run(const model::Command& command, Deadline deadline) {
  const std::uint64_t resets = cell_.resets();
  const ClusterPtr before = cell_.Load();
  auto applied = Execute(command, deadline);
  if (!applied) return applied.error();
  if (PLANTED(OwnWriteNotAwaited)) return cell_.Load();
  // Every command raises the Index, so the cache can have had this one only before a rollback.
  if (applied->group != model::GroupId{} && applied->group == before->group_id() &&
      applied->index <= before->index()) {
    auto current = read_consistent_(deadline);
    if (current) return current;
    return ClientError{ClientErrorCode::kNotYetVisible,
                       "the command was applied, but the local cache does not show it: " +
                           current.error().message};
  }
  return AwaitVisible(*applied, resets, deadline);
}

}  // namespace almanac::client
