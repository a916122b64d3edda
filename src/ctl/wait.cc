// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/wait.h"

#include <algorithm>
#include <map>
#include <optional>
#include <ostream>

#include "base/go/go_duration.h"
#include "base/os/await.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::milliseconds kInterval{100};

/// After a read barrier, so that the change is in it.
std::optional<ShownState> AskHowFar(Invocation& invocation,
                                    const std::vector<std::string>& witnesses, Deadline deadline) {
  std::optional<ShownState> state;
  static_cast<void>(PollUntil(invocation.environment().clock, deadline, kInterval, [&] {
    return std::ranges::any_of(witnesses, [&](const std::string& address) {
      auto asked = AskState(invocation, address, "?consistent=true");
      if (!asked || asked->members.empty()) return false;
      state = std::move(*asked);
      return true;
    });
  }));
  return state;
}

/// How far each member is that hasn't the whole yet; nothing: it does not answer.
using Missing = std::map<std::string, std::optional<std::uint64_t>>;

void AskAgain(Invocation& invocation, std::uint64_t applied, Missing* missing) {
  for (auto at = missing->begin(); at != missing->end();) {
    const auto state = AskState(invocation, at->first);
    if (state && state->applied >= applied) {
      at = missing->erase(at);
      continue;
    }
    at->second = state ? std::optional(state->applied) : std::nullopt;
    ++at;
  }
}

bool HasAnybodyWhoAnswers(const Missing& missing) {
  return std::ranges::any_of(missing, [](const auto& entry) { return entry.second.has_value(); });
}

}  // namespace

std::vector<std::string> FindWitnesses(Invocation& invocation, const std::string& address) {
  const auto state = AskState(invocation, address);
  std::vector<std::string> out = {invocation.ServerAt(address)};
  if (!state) return out;
  for (const ShownMember& member : state->members) {
    if (member.http_address != out.front()) out.push_back(member.http_address);
  }
  return out;
}

CommandResult AwaitEverywhere(Invocation& invocation, const std::vector<std::string>& witnesses,
                              Duration patience) {
  const Clock& clock = invocation.environment().clock;
  const Deadline deadline = clock.Now() + patience;
  const auto state = AskHowFar(invocation, witnesses, deadline);
  if (!state) {
    return NewError(
        CommandError{false,
                     "the change was applied, but within " + FormatGoDuration(patience) +
                         " no server reported its log index",
                     "to see why, run: " + invocation.Run(witnesses.front(), "health")});
  }
  Missing missing;
  for (const ShownMember& member : state->members) missing.emplace(member.http_address, 0);
  const std::size_t all = missing.size();
  static_cast<void>(PollUntil(clock, deadline, kInterval, [&] {
    AskAgain(invocation, state->applied, &missing);
    return !HasAnybodyWhoAnswers(missing);
  }));
  std::string late;
  std::vector<std::string> names;
  for (const auto& [address, applied] : missing) {
    names.push_back(address);
    if (!applied) {
      invocation.Warn(address + " is unreachable; it applies the change when it returns");
      continue;
    }
    late += (late.empty() ? "" : ", ") + address + " (at entry " + std::to_string(*applied) +
            " of " + std::to_string(state->applied) + ")";
  }
  invocation.Extend(JsonObject().Number("index", state->index).Texts("not_applied_by", names));
  if (late.empty()) {
    invocation.out() << "Applied by " << all - missing.size() << " of " << Count(all, "meta node")
                     << ", Index " << state->index << "\n";
    return {};
  }
  return NewError(
      CommandError{false,
                   "the change was applied, but after " + FormatGoDuration(patience) +
                       " it has not reached " + late,
                   "to see their progress, run: " + invocation.Run(witnesses.front(), "raft")});
}

}  // namespace almanac::ctl
