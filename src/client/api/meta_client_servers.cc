// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: what is asked of the servers themselves: are they there, who leads, leases.
//
// Layer: client.
#include <charconv>
#include <string>
#include <utility>

#include "almanac/meta_client.h"
#include "client/client_errors.h"
#include "client/core.h"
#include "client/json_answers.h"
#include "http/gzip.h"
#include "http/url.h"

namespace almanac {
namespace {

using client::Ask;
using client::Verdict;

Ask Get(std::string target, Deadline deadline) {
  Ask ask;
  ask.target = std::move(target);
  ask.deadline = deadline;
  return ask;
}

/// Undoes a gzip. kInternal where the body is none, or too large.
Expected<std::string> BodyOf(const http::ClientResponse& response) {
  if (!http::HasToken(response.headers.Get("Content-Encoding").value_or(""), "gzip")) {
    return response.body;
  }
  auto plain = http::Gunzip(response.body, limits::kBodyBytesMax);
  if (!plain) return client::ToClientError(plain.error());
  return std::move(*plain);
}

/// The body of a 200; any other final answer is an error.
Expected<std::string> BodyOf(const Expected<client::Answer>& answer) {
  if (!answer) return answer.error();
  const http::ClientResponse& response = answer->response;
  if (response.status == 200) return BodyOf(response);
  return ClientError{ClientErrorCode::kInternal,
                     answer->server + ": " + client::ErrorTextOf(response)};
}

std::uint64_t FencingTokenOf(const http::ClientResponse& response) {
  const std::string_view text = response.headers.Get("Almanac-Fencing-Token").value_or("");
  std::uint64_t token = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), token);
  return parsed.ec == std::errc() ? token : 0;
}

}  // namespace

Expected<void> MetaClient::Ping(bool all, Timeout timeout) {
  Ask ask = Get(all ? "/ping?all=true" : "/ping", core_->DeadlineOf(timeout));
  if (all) {
    // 500 says that somebody doesn't answer or disagrees: so would every other server.
    ask.judge = [](const http::ClientResponse& response) {
      return response.status == 500 ? Verdict::kFinal : client::JudgeRead(response);
    };
  }
  const auto answer = core_->Request(ask);
  if (!answer) return answer.error();
  if (answer->response.status / 100 == 2) return {};
  return ClientError{ClientErrorCode::kUnavailable, client::ErrorTextOf(answer->response)};
}

Expected<MetaServerStatus> MetaClient::Status(Timeout timeout) {
  Ask ask = Get("/status", core_->DeadlineOf(timeout));
  // Garbage from one server is no reason not to ask the next.
  ask.judge = [](const http::ClientResponse& response) {
    if (response.status != 200) return client::JudgeRead(response);
    const auto status = BodyOf(response);
    return status && client::ParseStatus(*status) ? Verdict::kFinal : Verdict::kNotDone;
  };
  const auto body = BodyOf(core_->Request(ask));
  if (!body) return body.error();
  auto status = client::ParseStatus(*body);
  if (!status) return client::ToClientError(status.error());
  return std::move(*status);
}

Expected<std::string> MetaClient::ShowCluster(Timeout timeout) {
  Ask ask = Get("/show-cluster", core_->DeadlineOf(timeout));
  ask.max_response_bytes = 16 * limits::kMiB;
  return BodyOf(core_->Request(ask));
}

Expected<Lease> MetaClient::AcquireLease(std::string_view name, Timeout timeout) {
  if (auto open = core_->CheckOpen(); !open) return open.error();
  const std::uint64_t node = node_id();
  // All who have none would be one owner, and have the lease together.
  if (node == 0) {
    return ClientError{ClientErrorCode::kRejected,
                       "a lease needs a node id: own_tcp_address must be that of a data node"};
  }
  Ask ask = Get("/lease?name=" + http::Escape(name) + "&nodeid=" + std::to_string(node),
                core_->DeadlineOf(timeout));
  ask.prefers_leader = true;
  ask.changes_something = true;  // May be repeated all the same: that renews the lease.
  ask.judge = [](const http::ClientResponse& response) {
    const Verdict verdict = client::JudgeRead(response);
    const bool is_unknown = verdict == Verdict::kNotDone && !client::SaysNotDone(response);
    return is_unknown ? Verdict::kMaybeDone : verdict;
  };
  const auto answer = core_->Request(ask);
  if (!answer) return answer.error();
  const http::ClientResponse& response = answer->response;
  if (response.status == 400) {
    return ClientError{ClientErrorCode::kInvalid, "meta service: " + client::ErrorTextOf(response)};
  }
  if (response.status != 200 && response.status != 409) {
    return ClientError{ClientErrorCode::kInternal,
                       "unrecognized meta service error: " + client::ErrorTextOf(response)};
  }
  const auto body = BodyOf(response);
  if (!body) return body.error();
  auto lease = client::ParseLease(*body);
  if (!lease) return client::ToClientError(lease.error());
  lease->granted = response.status == 200;
  lease->fencing_token = FencingTokenOf(response);
  return std::move(*lease);
}

}  // namespace almanac
