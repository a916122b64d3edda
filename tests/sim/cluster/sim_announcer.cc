// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A data node's announcements, and what becomes of them.
//
// Layer: tests/sim.
#include "sim_announcer.h"

#include <algorithm>
#include <charconv>

#include "base/os/waiting.h"
#include "server/announcements/announcement.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kAnswerTimeout{2};
/// What is passed on looks younger by the time that it was under way.
constexpr std::int64_t kUnderWayMillis = 5000;

std::int64_t MillisOf(Instant time) {
  return std::chrono::duration_cast<milliseconds>(time.time_since_epoch()).count();
}

/// Of the data node in the answer of /show-cluster; nothing: not there, or not heard of.
std::optional<std::int64_t> FindVersion(std::string_view answer, const std::string& tcp_address) {
  constexpr std::string_view kKey = "\"version\":\"";
  const std::size_t node = answer.find("\"tcpAddr\":\"" + tcp_address + "\"");
  if (node == std::string_view::npos) return std::nullopt;
  const std::size_t key = answer.find(kKey, node);
  if (key == std::string_view::npos) return std::nullopt;
  std::int64_t version = 0;
  const char* const begin = answer.data() + key + kKey.size();
  const auto [end, error] = std::from_chars(begin, answer.data() + answer.size(), version);
  return error == std::errc() ? std::optional(version) : std::nullopt;
}

}  // namespace

SimAnnouncer::SimAnnouncer(ClusterWorld& cluster, std::string tcp_address, Endpoint endpoint,
                           const std::vector<std::unique_ptr<SimServer>>& servers)
    : cluster_(cluster),
      tcp_address_(std::move(tcp_address)),
      servers_(servers),
      sender_(cluster.http, endpoint),
      thread_("announcer", [this] { Main(); }) {}

void SimAnnouncer::Main() {
  Random& random = cluster_.world.random();
  while (!is_closing_) {
    SleepFor(cluster_.world.clock(), milliseconds(500 + random.Below(2500)));
    const SimServer& server = *servers_[random.Below(servers_.size())];
    if (random.Chance(0.5)) {
      Announce(server);
    } else {
      Look(server);
    }
  }
  sender_.Stop();
}

void SimAnnouncer::Announce(const SimServer& server) {
  const Life life = LifeOf(server);
  const std::int64_t version = MillisOf(cluster_.world.queue().now());
  server::Announcement own;
  own.tcp_address = tcp_address_;
  own.node_type = "data";
  own.version = std::to_string(version);
  const auto told = Ask(server, "POST", "/announce", server::FormatAnnounceRequest({own, {}}));
  if (!told || !IsAlive(life, server)) return;
  ++cluster_.world.coverage()["announcement"];
  newest_[life] = std::max(newest_[life], version);
}

void SimAnnouncer::Look(const SimServer& server) {
  const Life life = LifeOf(server);
  const std::int64_t newest = newest_[life];
  const auto answer = Ask(server, "GET", "/show-cluster", "");
  const auto version = answer ? FindVersion(*answer, tcp_address_) : std::nullopt;
  if (!version || !IsAlive(life, server)) return;
  if (newest > 0) ++cluster_.world.coverage()["announcement read back"];
  if (*version + kUnderWayMillis < newest) {
    cluster_.world.Violation(server.name() + " has heard that " + tcp_address_ + " runs version " +
                             std::to_string(newest) + ", and goes back to " +
                             std::to_string(*version));
  }
  newest_[life] = std::max(newest_[life], *version);
}

std::optional<std::string> SimAnnouncer::Ask(const SimServer& server, const std::string& method,
                                             const std::string& path, const std::string& body) {
  http::ClientRequest request;
  request.method = method;
  request.url = "http://" + server.http_address() + path;
  request.body = body;
  request.deadline = cluster_.world.queue().now() + kAnswerTimeout;
  const auto answer = http::Fetch(sender_, std::move(request));
  if (!answer || answer->status / 100 != 2) return std::nullopt;
  return answer->body;
}

}  // namespace almanac::testing::sim
