// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/peer/http_peer_api.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "base/numbers.h"
#include "http/error_kind.h"
#include "http/json.h"
#include "http/json_fields.h"
#include "http/url.h"
#include "server/auth/request_origin.h"
#include "server/membership/peer/membership_json.h"

namespace almanac::server {
namespace {

constexpr int kRedirectsMax = 3;
/// Only members of a cluster of ours answer with one; in a request: for this one alone.
constexpr std::string_view kGroupHeader = "Almanac-Group";

ErrorCode CodeOf(int status, http::ErrorKind kind) {
  if (status == 503 && kind == http::ErrorKind::kUnknownOutcome) return ErrorCode::kUnknownOutcome;
  if (status == 409) return ErrorCode::kExists;
  if (status == 410) return ErrorCode::kNotFound;
  return status == 503 ? ErrorCode::kUnavailable : ErrorCode::kRejected;
}

}  // namespace

Result<http::ClientResponse> HttpPeerApi::SendOnce(const std::string& address, const Ask& ask,
                                                   Deadline deadline) {
  if (const auto parsed = http::ParseHostPort(address); !parsed)
    return std::unexpected(parsed.error());
  http::ClientRequest request;
  request.method = ask.method;
  request.url = scheme_ + "://" + address + ask.path;
  request.headers.Set("User-Agent", kPeerUserAgent);
  if (!ask.content_type.empty()) request.headers.Set("Content-Type", ask.content_type);
  if (!ask.group.empty()) request.headers.Set(kGroupHeader, ask.group);
  if (!ask.origin.empty()) request.headers.Set(kOriginHeader, ask.origin);
  if (!ask.host.empty()) request.headers.Set("Host", ask.host);
  if (ask.path == "/ping") request.headers.Set("Almanac-Ping", "alive");
  credential_.AddTo(request.headers);
  request.body = ask.body;
  request.deadline = deadline;
  request.max_response_bytes = limits::kBodyBytesMax;
  return http::Fetch(client_, std::move(request));
}

bool HttpPeerApi::IsMemberAccordingTo(const std::string& who, const std::string& address,
                                      Deadline deadline) {
  const auto response = SendOnce(who, Ask{"GET", "/debug/state", "", "", 0}, deadline);
  if (!response || response->status != 200) return false;
  const auto members = ParseMembers(response->body);
  return members && std::ranges::any_of(*members, [&](const MemberAddress& member) {
           return member.http == address;
         });
}

Result<http::ClientResponse> HttpPeerApi::Send(const std::string& first, const Ask& ask,
                                               Deadline deadline) {
  std::string address = first;
  for (int redirects = 0;; ++redirects) {
    auto response = SendOnce(address, ask, deadline);
    if (!response) return std::unexpected(response.error());
    if (response->status >= 200 && response->status < 300) return response;
    const auto location = response->headers.Get("Location");
    if (response->status != 307 || !location || redirects >= ask.redirects) {
      // Never without a text: one of no meta server may say nothing at all.
      std::string text = ParseErrorText(response->body);
      const http::ErrorKind kind = http::ErrorKindOf(response->headers, text);
      if (kind == http::ErrorKind::kStarting) text = address + " is starting; retry in a moment";
      // A server that has no users yet says the latter of every token that isn't its own.
      const bool is_token_refused =
          response->status == 401 || kind == http::ErrorKind::kNoAdminUser;
      if (credential_.is_set() && is_token_refused) {
        text = address + " refuses this cluster's token (" + text +
               "): compare internal-shared-secret, and the clocks of both machines";
      }
      if (text.empty()) text = address + " answers " + std::to_string(response->status);
      return Fail(CodeOf(response->status, kind), std::move(text));
    }
    auto target = http::ParseRedirect(*location, scheme_);
    if (!target) return std::unexpected(target.error());
    // The same question to another member; anything else is no answer of a peer. Whoever redirects
    // has the credential already, and must at least name the other one as a member.
    if (target->target != ask.path) {
      return Fail(ErrorCode::kUnavailable, "redirected to an unexpected path");
    }
    if (credential_.is_set() && !IsMemberAccordingTo(address, target->address, deadline)) {
      return Fail(ErrorCode::kUnavailable,
                  address + " redirects to " + target->address + ", which is not a member");
    }
    address = std::move(target->address);
  }
}

Result<std::string> HttpPeerApi::Ping(const std::string& address, Deadline deadline) {
  auto answer = Send(address, Ask{"GET", "/ping", "", "", 0}, deadline);
  if (!answer) return std::unexpected(answer.error());
  return std::move(answer->body);
}

Result<RemoteStatus> HttpPeerApi::GetStatus(const std::string& address, Deadline deadline) {
  return GetStatusAs(address, "", deadline);
}

Result<RemoteStatus> HttpPeerApi::GetStatusAs(const std::string& address, const std::string& name,
                                              Deadline deadline) {
  const auto answer = Send(address, Ask{"GET", "/status", "", "", 0, "", name}, deadline);
  if (!answer) return std::unexpected(answer.error());
  auto status = ParseRemoteStatus(answer->body);
  if (!status) return Annotate(status.error(), address + "/status");
  const auto group = model::ParseGroupId(answer->headers.Get(kGroupHeader).value_or(""));
  status->group = group.value_or(GroupId{});
  const auto level = ParseUnsigned(answer->headers.Get(kFeatureLevelHeader).value_or(""));
  status->feature_level = static_cast<model::FeatureLevel>(
      std::min<std::uint64_t>(level.value_or(0), model::LevelNumber(model::kSupportedLevel)));
  return status;
}

Status HttpPeerApi::Enlist(const std::string& address, const EnlistRequest& request,
                           Deadline deadline) {
  const auto answer =
      Send(address, Ask{"POST", "/enlist", "application/json", FormatEnlistRequest(request), 0},
           deadline);
  return answer ? Status{} : Status(std::unexpected(answer.error()));
}

Status HttpPeerApi::Join(const std::string& address, const std::string& joining,
                         Deadline deadline) {
  const Ask ask{"POST", "/join", "application/x-www-form-urlencoded",
                "group=any&addr=" + http::Escape(joining), kRedirectsMax};
  const auto answer = Send(address, ask, deadline);
  return answer ? Status{} : Status(std::unexpected(answer.error()));
}

Status HttpPeerApi::Remove(const std::string& address, const RemovalRequest& request,
                           Deadline deadline) {
  const std::string form =
      "httpAddr=" + http::Escape(request.http_address) + (request.is_forced ? "&force=true" : "") +
      (request.name.empty() ? "" : "&request=" + http::Escape(request.name)) +
      (request.raft_id == RaftId() ? "" : "&raftId=" + std::to_string(request.raft_id.value())) +
      (request.has_others ? "&others=true" : "");
  Ask ask{"POST", "/remove", "application/x-www-form-urlencoded", form, kRedirectsMax};
  ask.origin = FormatOriginHeader(request.origin);
  if (request.group != GroupId{}) ask.group = model::GroupIdText(request.group);
  const auto answer = Send(address, ask, deadline);
  return answer ? Status{} : Status(std::unexpected(answer.error()));
}

Status HttpPeerApi::ExpectDataNode(const std::string& address, const std::string& tcp_address,
                                   const model::Origin& origin, Deadline deadline) {
  Ask ask{"POST", "/expect-data", "application/x-www-form-urlencoded",
          "addr=" + http::Escape(tcp_address), 0};
  ask.origin = FormatOriginHeader(origin);
  const auto answer = Send(address, ask, deadline);
  return answer ? Status{} : Status(std::unexpected(answer.error()));
}

Status HttpPeerApi::ConfirmRemoval(const std::string& address, const ConfirmRemovalRequest& request,
                                   Deadline deadline) {
  const Ask ask{"POST", "/confirm-removal", "application/json",
                FormatConfirmRemovalRequest(request), kRedirectsMax};
  const auto answer = Send(address, ask, deadline);
  if (!answer) return std::unexpected(answer.error());
  // The address may be somebody else's by now, who says yes to anything: this deletes a log.
  if (!answer->headers.Get(kGroupHeader)) {
    return Fail(ErrorCode::kUnavailable, address + " is not a member of a cluster");
  }
  return {};
}

Result<std::vector<MemberAddress>> HttpPeerApi::Readdress(const std::string& address,
                                                          const ReaddressRequest& request,
                                                          Deadline deadline) {
  const Ask ask{"POST", "/readdress", "application/json", FormatReaddressRequest(request),
                kRedirectsMax};
  const auto answer = Send(address, ask, deadline);
  if (!answer) return std::unexpected(answer.error());
  return ParseMembers(answer->body);
}

Result<RaftId> HttpPeerApi::WhoIsAt(const std::string& address, Deadline deadline) {
  const auto answer = Send(address, Ask{"GET", "/debug/state", "", "", 0}, deadline);
  if (!answer) return std::unexpected(answer.error());
  return ParseStateRaftId(answer->body);
}

Result<std::string> HttpPeerApi::DataNodeReadiness(const std::string& address,
                                                   const std::string& node, Deadline deadline) {
  const std::string target = "/data-ready?relayed=true&node=" + http::Escape(node);
  const auto answer = SendOnce(address, Ask{"GET", target, "", "", 0}, deadline);
  if (!answer) return std::unexpected(answer.error());
  const auto body = http::ReadFirstJson(answer->body, {});
  if (!body || !body->is_object()) return Fail(ErrorCode::kCorrupt, address + " sent no readiness");
  return http::JsonText(body->as_object(), "reason");
}

Result<Candidacy> HttpPeerApi::AskCandidacy(const std::string& address,
                                            const std::set<RaftId>& voters, Deadline deadline) {
  std::string ids;
  for (const RaftId id : voters) ids += (ids.empty() ? "" : ",") + std::to_string(id.value());
  const auto answer = Send(address, Ask{"GET", "/candidacy?voters=" + ids, "", "", 0}, deadline);
  if (!answer) return std::unexpected(answer.error());
  const auto body = http::ParseJsonObject(answer->body);
  const auto* reaches = http::FindJsonObject(body, "reaches");
  if (reaches == nullptr) return Fail(ErrorCode::kCorrupt, address + " sent no candidacy");
  Candidacy candidacy{http::JsonFlag(body, "willing")};
  for (const RaftId id : voters) {
    if (http::JsonFlag(*reaches, std::to_string(id.value()))) candidacy.reaches.insert(id);
  }
  return candidacy;
}

Result<MetaIndex> HttpPeerApi::BarrierIndex(const std::string& address, Deadline deadline) {
  const auto answer =
      Send(address, Ask{"GET", "/debug/state?consistent=true", "", "", 0}, deadline);
  if (!answer) return std::unexpected(answer.error());
  return ParseStateIndex(answer->body);
}

}  // namespace almanac::server
