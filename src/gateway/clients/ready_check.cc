// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/ready_check.h"

#include <chrono>
#include <memory>
#include <utility>

#include "http/json_fields.h"
#include "http/url.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::seconds kReadinessTimeout{2};
/// Anybody may ask, so an answer also serves the callers of this time.
constexpr std::chrono::milliseconds kReadinessLife{100};
constexpr std::size_t kReadinessBytesMax = 4096;

}  // namespace

struct ReadyCheck::Round {
  std::size_t open_questions = 0;
  bool is_refused = false;
  bool has_ended = false;
};

// Every server is asked, because each keeps the leader's last answer for the time without a leader.
void ReadyCheck::Ask(std::function<void(bool)> done) {
  const RouteBoard::Servers servers = board_.servers();
  if (servers.all.empty()) return done(false);  // The node is no member.
  std::unique_lock lock(mutex_);
  if (clock_.Now() < valid_until_) return done(is_ready_);
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  lock.unlock();
  const auto round = std::make_shared<Round>(servers.all.size());
  for (const std::string& server : servers.all) {
    http::ClientRequest request;
    request.url = (config_.meta_tls ? "https://" : "http://") + server +
                  "/data-ready?node=" + http::Escape(config_.TcpAddress());
    request.deadline = clock_.Now() + kReadinessTimeout;
    request.max_response_bytes = kReadinessBytesMax;
    sender_.Send(std::move(request), [this, round, is_leader = server == servers.leader](
                                         const Result<http::ClientResponse>& response) {
      Receive(*round, is_leader, response);
    });
  }
}

// Only a leader admits a node. A refusal can also come from a server that is cut off, so it counts
// only if it is the leader's, or no server has admitted the node.
void ReadyCheck::Receive(Round& round, bool is_leader,
                         const Result<http::ClientResponse>& response) {
  const int status = response ? response->status : 0;
  const bool is_admitted = status == 200 && http::JsonText(http::ParseJsonObject(response->body),
                                                           "reason") != "undecided";
  const std::lock_guard lock(mutex_);
  round.is_refused = round.is_refused || status == 409;
  const bool is_decided =
      --round.open_questions == 0 || is_admitted || (is_leader && status == 409);
  if (!is_decided || std::exchange(round.has_ended, true)) return;
  is_ready_ = is_admitted || !round.is_refused;
  valid_until_ = clock_.Now() + kReadinessLife;
  for (const auto& done : std::exchange(waiting_, {})) done(is_ready_);
}

}  // namespace almanac::gateway
