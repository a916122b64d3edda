// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/readiness_question.h"

#include "base/os/waiting.h"
#include "datanode/http_address.h"
#include "supervisor/fitness/live_readiness.h"

namespace almanac::supervisor::fitness {
namespace {

constexpr std::chrono::milliseconds kBetweenReadinessQuestions{50};
constexpr std::chrono::seconds kOpeningTime{10};

}  // namespace

bool ReadinessQuestion::HasJustOpened() const {
  return server_.clock.Now() < server_.opened_at + kOpeningTime;
}

bool ReadinessQuestion::NeedsLeader() const {
  return !server_.leads() && (server_.knows_leader() || HasJustOpened());
}

NodeId ReadinessQuestion::FindAsked(const model::Cluster& cluster) const {
  NodeId asked;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    if (node_ == node.tcp_address || node_ == node.http_address ||
        node_ == datanode::RemoteHttpAddress({node.tcp_address, node.http_address}) ||
        node_ == std::to_string(node.id.value())) {
      asked = node.id;
    }
  }
  return asked;
}

Readiness ReadinessQuestion::OwnAnswer() const {
  if (server_.store.is_below_floor()) return {};
  // Read the report before the metadata. Then, if the report no longer shows a displaced copy, the
  // metadata already has its refill.
  const auto report = server_.census.report();
  const auto cluster = server_.store.view()->cluster;
  const NodeId asked = FindAsked(*cluster);
  const Evidence evidence{*report, *cluster, server_.clock.WallNow()};
  const Instant now = server_.clock.Now();
  if (!server_.leads()) {
    return ReadinessWithoutLeader(server_.census, evidence, server_.last_verdicts, asked, now,
                                  server_.is_stopping());
  }
  const Readiness verdict = ReadinessNow(server_.census, evidence, asked);
  server_.last_verdicts.Note(asked, verdict, now);
  return verdict;
}

std::optional<Readiness> ReadinessQuestion::Try() const {
  Readiness answer = server_.ask_leader(node_, deadline_);
  if (answer.kind == Readiness::Kind::kUndecided) {
    answer = OwnAnswer();
  } else {
    server_.last_verdicts.Note(FindAsked(*server_.store.view()->cluster), answer,
                               server_.clock.Now());
  }
  if (answer.kind != Readiness::Kind::kUndecided || !HasJustOpened() ||
      server_.clock.Now() + kBetweenReadinessQuestions >= deadline_) {
    return answer;
  }
  return std::nullopt;
}

Readiness ReadinessQuestion::Await() const {
  while (true) {
    if (const std::optional<Readiness> answer = Try()) return *answer;
    SleepFor(server_.clock, kBetweenReadinessQuestions);
  }
}

}  // namespace almanac::supervisor::fitness
