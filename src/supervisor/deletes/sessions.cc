// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/deletes/sessions.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "datanode/fan_out.h"

namespace almanac::supervisor::deletes {
namespace {

/// With the renewal, it stays below the lease of the other members' sessions.
constexpr std::chrono::seconds kOrderPatience{5};
constexpr std::chrono::seconds kClosePatience{2};
constexpr std::size_t kOrdersAtOnce = 64;

}  // namespace

void Sessions::Add(const model::Node& node, wire::DeleteOrder opening) {
  opening.session = id_;
  members_.push_back({node, std::move(opening)});
}

void Sessions::Send(Member& member, wire::DeleteStep step, bool takes_answer) const {
  member.ordered_at = env_.gaps.clock.Now();
  const std::string record =
      EncodeOrder(step == wire::DeleteStep::kOpen ? member.opening : wire::DeleteOrder{id_, step});
  auto answer = env_.gaps.ask_gateway(member.node.tcp_address, record, kOrderPatience, stop_)
                    .and_then(wire::DecodeAnswer);
  member.is_unreached = !answer;
  member.has_answered = member.has_answered || answer;
  if (!answer) {
    member.failure = member.node.tcp_address + " does not answer (" + answer.error().message +
                     "); `influxd-ctl status` shows its state";
  } else if (answer->is_done && !answer->problem.empty()) {
    member.failure = "on " + member.node.tcp_address + ", " + answer->problem;
  } else if (takes_answer) {
    member.answer = std::move(*answer);
  }
}

// A gateway goes on answering while its node is frozen.
void Sessions::CheckPresence(Member& member, Instant deadline) const {
  const auto report = env_.gaps.report();
  const DataNodeReport* node = report->Find(member.node.id);
  const bool is_down = node == nullptr || node->state == DataNodeState::kDown;
  if (!is_down && env_.gaps.clock.Now() < deadline) return;
  member.failure = !is_down && !member.answer.problem.empty()
                       ? "on " + member.node.tcp_address + ", " + member.answer.problem
                       : member.node.tcp_address +
                             " does not answer in time; `influxd-ctl status` shows its state";
}

bool Sessions::Run(wire::DeleteStep step, Instant deadline, NodeId only) {
  const auto is_meant = [only](const Member& each) {
    return only == NodeId() || each.node.id == only;
  };
  for (bool is_first = true; mode_ == Mode::kAny || failed() == nullptr; is_first = false) {
    std::vector<Member*> due;
    bool is_done = true;
    for (Member& member : members_) {
      const bool works = is_meant(member) && (is_first || !member.answer.is_done);
      if (works && !is_first && member.failure.empty()) CheckPresence(member, deadline);
      if (!member.failure.empty()) continue;
      is_done = is_done && !works;
      if (works || env_.gaps.clock.Now() >= member.ordered_at + wire::kSessionRenewal)
        due.push_back(&member);
    }
    if (is_done || (mode_ == Mode::kAll && failed() != nullptr)) break;
    datanode::CallInParallel(due.size(), kOrdersAtOnce, [&](std::size_t at) {
      const bool takes_answer = is_meant(*due[at]);
      Send(*due[at], is_first && takes_answer ? step : wire::DeleteStep::kWait, takes_answer);
    });
  }
  return failed() == nullptr;
}

const Sessions::Member* Sessions::failed() const {
  const auto found =
      std::ranges::find_if(members_, [](auto& each) { return !each.failure.empty(); });
  return found == members_.end() ? nullptr : &*found;
}

std::set<ShardId> Sessions::written() const {
  std::set<ShardId> shards;
  for (const Member& member : members_) shards.insert_range(member.answer.written);
  return shards;
}

bool Sessions::is_holding() const {
  return std::ranges::all_of(members_, [](const Member& each) { return each.answer.is_holding; });
}

Instant Sessions::Close() {
  const std::string record = EncodeOrder(wire::DeleteOrder{id_, wire::DeleteStep::kClose});
  // It is sent even after the end of the term, so that the writes go on at once.
  const std::vector<Instant> ends = datanode::AskEach(
      std::exchange(members_, {}),
      [&](const Member& member) {
        const bool is_closed =
            member.ordered_at == Instant::min() ||
            env_.gaps.ask_gateway(member.node.tcp_address, record, kClosePatience, {});
        return is_closed ? Instant::min() : member.ordered_at + wire::kSessionLease;
      },
      kOrdersAtOnce);
  return ends.empty() ? Instant::min() : std::ranges::max(ends);
}

}  // namespace almanac::supervisor::deletes
