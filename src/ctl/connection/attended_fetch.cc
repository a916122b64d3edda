// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What an Invocation does while it waits for a response. A frozen server keeps its connections
// open, so only a ping can tell it from one that works on a long request.
//
// Layer: ctl.
#include <algorithm>
#include <atomic>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>

#include "base/os/waiting.h"
#include "ctl/connection/server_choice.h"
#include "ctl/invocation.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::seconds kAttendancePause{1};
/// For each server that may be the new leader.
constexpr std::chrono::seconds kSuccessorTimeout{2};

/// A request that has been sent. It is stopped when this ends.
class PendingRequest {
 public:
  PendingRequest(http::Client& client, http::ClientRequest request)
      : overdue_at_(http::OutcomeBy(request.deadline)) {
    request.stop = stop_.get_token();
    if (request.on_body) {
      request.on_body = [shared = shared_, take = std::move(request.on_body)](auto bytes) {
        const std::lock_guard lock(shared->body_mutex);
        shared->has_body = true;
        return shared->takes_body && take(bytes);
      };
    }
    client.Send(std::move(request), [shared = shared_](Result<http::ClientResponse> result) {
      const std::lock_guard lock(shared->mutex);
      shared->result = std::move(result);
      shared->arrived.NotifyAll();
    });
  }
  /// The wait can end while the client's thread is still in `on_body`. This waits for that call,
  /// and allows no further one.
  ~PendingRequest() {
    Stop();
    const std::lock_guard lock(shared_->body_mutex);
    shared_->takes_body = false;
  }
  PendingRequest(const PendingRequest&) = delete;
  PendingRequest& operator=(const PendingRequest&) = delete;

  void Stop() { stop_.request_stop(); }
  [[nodiscard]] bool has_body() const { return shared_->has_body; }

  /// Nothing if the request is still under way at `until`.
  [[nodiscard]] std::optional<Result<http::ClientResponse>> AwaitUntil(Deadline until) {
    if (until >= overdue_at_) return Await();
    std::unique_lock lock(shared_->mutex);
    static_cast<void>(shared_->arrived.WaitUntil(lock, until, [this] { return has_result(); }));
    return std::move(shared_->result);
  }
  [[nodiscard]] Result<http::ClientResponse> Await() {
    std::unique_lock lock(shared_->mutex);
    static_cast<void>(
        shared_->arrived.WaitUntil(lock, overdue_at_, [this] { return has_result(); }));
    return std::move(shared_->result)
        .value_or(Fail(ErrorCode::kUnknownOutcome, "HTTP request: no outcome before the deadline"));
  }

 private:
  struct Shared {
    std::mutex mutex;
    Condition arrived;
    std::optional<Result<http::ClientResponse>> result;  ///< Guarded by mutex.
    std::mutex body_mutex;
    bool takes_body = true;  ///< Guarded by body_mutex.
    std::atomic<bool> has_body{false};
  };

  [[nodiscard]] bool has_result() const { return shared_->result.has_value(); }

  const Deadline overdue_at_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::stop_source stop_;
};

}  // namespace

std::vector<Result<http::ClientResponse>> Invocation::Ping(
    const std::vector<std::string>& addresses, Duration patience) {
  const Deadline deadline = environment_.clock.Now() + patience;
  std::list<PendingRequest> pings;
  for (const std::string& address : addresses) {
    http::ClientRequest ping;
    ping.url = std::string(Scheme(Question())) + "://" + address + "/ping";
    ping.headers.Set("Almanac-Ping", "alive");  // A new server holds other pings for seconds.
    ping.deadline = deadline;
    pings.emplace_back(client_, std::move(ping));
  }
  std::vector<Result<http::ClientResponse>> results;
  results.reserve(pings.size());
  for (PendingRequest& ping : pings) results.push_back(ping.Await());
  return results;
}

std::string Invocation::FindOtherLeader(const std::string& silent, const ClusterRoute& route) {
  std::set<std::string> servers(route.members.begin(), route.members.end());
  servers.insert(route.listed.begin(), route.listed.end());
  servers.erase(silent);
  for (const std::string& server : servers) {
    const auto status =
        SendOnce(Question(), Hop{server, "/status", environment_.clock.Now() + kSuccessorTimeout});
    if (!status || GroupIn(status->headers) != route.group) continue;
    const boost::json::object body = http::ParseJsonObject(status->body);
    const std::string leader = http::JsonText(body, "leader");
    if (!leader.empty() && leader == http::JsonText(body, "raftAddr")) return server;
  }
  return "";
}

Result<http::ClientResponse> Invocation::FetchAttended(const Question& question, const Hop& hop,
                                                       http::ClientRequest request) {
  const Clock& clock = environment_.clock;
  request.on_body = question.on_body;
  PendingRequest pending(client_, std::move(request));
  if (!question.meanwhile && hop.watched == nullptr) return pending.Await();
  for (;;) {
    if (auto result = pending.AwaitUntil(clock.Now() + kAttendancePause)) return std::move(*result);
    // A slow reader of the body holds up the client's thread, and with it the pings.
    if (pending.has_body()) return pending.Await();
    const bool may_leave = hop.watched != nullptr && !hop.watched->group.empty();
    const Duration patience = std::min<Duration>(kChoiceTimeout, hop.deadline - clock.Now());
    const auto pong = may_leave ? Ping({hop.address}, patience).front() : http::ClientResponse();
    if (pong || pong.error().code != ErrorCode::kTimeout) {
      if (question.meanwhile) question.meanwhile();
      continue;
    }
    if (clock.Now() >= hop.deadline) return pending.Await();
    const std::string leader = FindOtherLeader(hop.address, *hop.watched);
    if (leader.empty() || pending.has_body()) continue;
    pending.Stop();
    auto result = pending.Await();
    if (result) return result;
    hop.watched->passed_over[hop.address] = clock.Now();
    return Fail(result.error().code,
                hop.address + " has stopped responding, and " + leader + " is the leader");
  }
}

}  // namespace almanac::ctl
