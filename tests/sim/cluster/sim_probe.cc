// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What each server says.
//
// Layer: tests/sim.
#include "sim_probe.h"

#include <utility>

#include "client/cache/snapshot_answer.h"
#include "client/json_answers.h"
#include "wire/command_codec.h"
#include "wire/response_codec.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;

constexpr Endpoint kEndpoint = 97;
constexpr milliseconds kReadPatience{300};
/// Longer than a leader that is cut off believes in itself: what it says then counts most.
constexpr milliseconds kOrderPatience{4000};
constexpr std::uint64_t kPauseMaxMillis = 200;
/// Hours of retention that no client of the workload asks for.
constexpr std::uint64_t kFirstDuration = 500'000;

}  // namespace

SimProbe::SimProbe(ClusterWorld& cluster, std::vector<std::string> servers)
    : cluster_(cluster), servers_(std::move(servers)), sender_(cluster.http, kEndpoint) {
  StepLater();
}

void SimProbe::StepLater() {
  const auto pause = milliseconds(1 + cluster_.world.random().Below(kPauseMaxMillis));
  cluster_.world.queue().After(pause, [this] { Step(); });
}

void SimProbe::Step() {
  const std::string& server = servers_[cluster_.world.random().Below(servers_.size())];
  if (is_finishing_ || cluster_.world.random().Chance(0.5)) {
    Read(server);
  } else {
    Order(server);
  }
  StepLater();
}

void SimProbe::Read(const std::string& server) {
  http::ClientRequest request;
  request.url = "http://" + server + "/?index=0&consistent=true";
  request.max_response_bytes = client::kSnapshotBytesMax;
  request.deadline = cluster_.world.clock().Now() + kReadPatience;
  const MetaIndex before = cluster_.history.acknowledged_max();
  const std::uint64_t age = cluster_.history.age();
  sender_.Send(std::move(request), [=, this](Result<http::ClientResponse> response) {
    if (!response || response->status != 200 || age != cluster_.history.age()) return;
    const auto answer = client::ParseSnapshot(*response);
    if (!answer) return cluster_.world.Violation(server + " answers with what is no metadata");
    cluster_.history.OnConsistentRead(server, before, answer->cluster->index());
  });
}

void SimProbe::Order(const std::string& server) {
  model::UpdateRetentionPolicy command;
  command.database = "shared";
  command.name = "p";
  command.duration = std::chrono::nanoseconds(hours(kFirstDuration + next_++)).count();
  http::ClientRequest request;
  request.method = "POST";
  request.url = "http://" + server + "/execute";
  request.body = wire::EncodeCommand(command);
  request.deadline = cluster_.world.clock().Now() + kOrderPatience;
  const std::string key = History::KeyOf(request.body);
  const std::uint64_t age = cluster_.history.age();
  sender_.Send(std::move(request), [=, this](Result<http::ClientResponse> response) {
    if (response && age == cluster_.history.age()) Judge(key, *response);
  });
}

void SimProbe::Judge(const std::string& key, const http::ClientResponse& response) {
  if (response.status == 200) {
    const auto answer = wire::DecodeResponse(response.body);
    if (answer && answer->index) {
      ++cluster_.world.coverage()["command without an id"];
      return cluster_.history.OnAcknowledged(key, *answer->index);
    }
    return cluster_.history.OnRejected(key, answer && answer->error ? *answer->error : "no answer");
  }
  // Contracts 30: what may happen yet is called so.
  const bool is_unknown = client::ErrorTextOf(response).starts_with("outcome unknown");
  const bool is_refusal = response.status == 503 || response.status == 307;
  if (is_refusal && !is_unknown) cluster_.history.OnDenied(key);
}

}  // namespace almanac::testing::sim
