// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/service_survey.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/numbers.h"
#include "http/client/identify.h"
#include "server/membership/join/join_list.h"
#include "server/membership/peer/membership_json.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kServicePause{1};
constexpr std::chrono::seconds kServiceAnswerTimeout{2};
/// Twice CoreDNS's cache time. By then, a real Service resolves at least to this server.
constexpr std::chrono::seconds kServicePatience{60};
constexpr std::size_t kServiceAddressesMax = 16;
constexpr std::size_t kServiceAnswerBytesMax = 65536;

/// Removes the first label of `name`, and returns it.
std::string_view TakeLabel(std::string_view* name) {
  const std::string_view label = name->substr(0, name->find('.'));
  name->remove_prefix(std::min(label.size() + 1, name->size()));
  return label;
}

}  // namespace

std::optional<HostPort> ServiceOfPod(const std::string& address) {
  const auto parsed = ParseHostPort(address);
  if (!parsed) return std::nullopt;
  std::string_view rest = parsed->host;
  const std::string_view pod = TakeLabel(&rest);
  const std::size_t dash = pod.rfind('-');
  if (dash == std::string_view::npos || !ParseUnsigned(pod.substr(dash + 1))) return std::nullopt;
  HostPort service{std::string(rest), parsed->port};
  if (TakeLabel(&rest).empty()) return std::nullopt;
  const bool is_short = TakeLabel(&rest).empty();
  if (!is_short && TakeLabel(&rest) != "svc") return std::nullopt;
  return service;
}

ServiceSurvey::ServiceSurvey(Environment environment)
    : env_(std::move(environment)), began_(env_.clock.Now()) {
  const MemberOptions& self = env_.member.options();
  if (!self.join.empty() || self.single_server || self.bootstrap_delay == Duration::zero()) return;
  if (env_.resolve) service_ = ServiceOfPod(self.http_address);
  if (service_) env_.member.SetJoinList(JoinList::kUnasked);
}

void ServiceSurvey::Tick() {
  const bool is_due = env_.member.has_started() && env_.member.identity().state == NodeState::kNew;
  const Instant now = env_.clock.Now();
  std::unique_lock lock(mutex_);
  if (!service_ || !errand_.Begin(is_due, now)) return;
  auto survey = [this, service = *service_] {
    const JoinList found = Survey(service);
    const std::string problem = found == JoinList::kHasNoCluster ? ""
                                : found == JoinList::kHasCluster
                                    ? "a server of " + service.host + " is in a cluster"
                                    : "a server of " + service.host + " is unreachable";
    if (!problem.empty() && problem != env_.member.join_problem()) {
      log::Info("Waiting to be admitted, because this pod may be an emptied member",
                {{"reason", problem}});
    }
    env_.member.SetJoinProblem(problem);
    env_.member.SetJoinList(found);
    const Instant next = env_.clock.Now() + kServicePause;
    const std::lock_guard done(mutex_);
    // Stop surveying, so that a new pod stays ready while the other pods form their cluster.
    if (found == JoinList::kHasNoCluster) service_.reset();
    errand_.EndUntil(next);
  };
  lock.unlock();
  if (env_.pool.Submit(std::move(survey))) return;
  lock.lock();
  errand_.End();
}

JoinList ServiceSurvey::Survey(const HostPort& service) {
  JoinList found = JoinList::kHasNoCluster;
  const auto addresses = env_.resolve(service);
  if (!addresses) {
    // Some resolvers fail on any name of one label, so only a failure of both names is an outage.
    const auto self = ParseHostPort(env_.member.options().http_address);
    const ListedServer unknown{service.host + ":1", std::unexpected(addresses.error())};
    if (!IsAbsent(unknown, env_.resolve) && self && !env_.resolve(*self)) {
      found = JoinList::kUndecided;
    }
  } else if (addresses->size() > 1 && addresses->size() <= kServiceAddressesMax) {
    for (const SocketAddress& address : *addresses) {
      const JoinList answer = Ask(address);
      if (answer == JoinList::kHasCluster) return answer;
      if (answer == JoinList::kUndecided) found = answer;
    }
  }
  const bool is_no_service = !has_seen_meta_server_ && env_.clock.Now() > began_ + kServicePatience;
  return is_no_service ? JoinList::kHasNoCluster : found;
}

JoinList ServiceSurvey::Ask(const SocketAddress& address) {
  http::ClientRequest request;
  request.url = env_.scheme + "://" + address.ToString() + "/status";
  request.deadline = env_.clock.Now() + kServiceAnswerTimeout;
  request.max_response_bytes = kServiceAnswerBytesMax;
  request.accept_any_certificate = true;  // A pod's certificate need not name its Service.
  const auto response = http::Fetch(env_.client, std::move(request));
  if (!response) {
    const bool is_absent = IsAbsent({address.ToString(), std::unexpected(response.error())}, {});
    return is_absent ? JoinList::kHasNoCluster : JoinList::kUndecided;
  }
  if (http::ServiceOf(*response) != http::Service::kMeta) return JoinList::kUndecided;
  has_seen_meta_server_ = true;
  if (response->status >= 500) return JoinList::kUndecided;  // It is starting.
  const auto status = ParseRemoteStatus(response->body);
  if (status && !status->peers.empty()) {
    const auto self = std::ranges::find(status->peers, env_.member.options().raft_address);
    return self == status->peers.end() ? JoinList::kHasNoCluster : JoinList::kHasCluster;
  }
  // A member names no peers without a leader, or to a caller without credentials.
  return response->headers.Get("Almanac-Group") ? JoinList::kHasCluster : JoinList::kHasNoCluster;
}

}  // namespace almanac::server
