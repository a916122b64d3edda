// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/apply.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/planted.h"
#include "model/apply/apply_to.h"
#include "model/apply/draft.h"
#include "model/apply/evidence_rules.h"
#include "model/apply/exactly_once.h"
#include "model/apply/rejections.h"
#include "model/cluster.h"
#include "model/events/record.h"

namespace almanac::model {
namespace {

/// What one entry makes of the cluster, command or not: cluster time moves on, and the command is
/// executed at most once.
class Entry {
 public:
  Entry(const Cluster& previous, const EntryContext& context)
      : previous_(previous),
        context_(context),
        cluster_time_(std::max(previous.private_state().cluster_time, context.cluster_time)),
        sessions_(previous.private_state().sessions) {
    ExpireSessions(sessions_, cluster_time_);
  }

  /// Executes by execute(draft) -> outcome, unless the outcome is known already. Of a rejected
  /// command nothing stays. The draft's advances_index says whether the Index moves. `command`,
  /// null if it was unreadable, is for the events.
  template <typename Execute>
  Applied Once(const Command* command, Execute&& execute) && {
    const std::optional<CommandId>& id = context_.command_id;
    if (id) {
      if (auto known = Recall(sessions_, *id, cluster_time_, previous_.index())) {
        Draft draft(previous_);
        if (PLANTED(RepeatMovesIndex)) draft.state.index = previous_.index().Next();
        return Close(std::move(draft), std::move(known->outcome), known->index);
      }
    }
    Draft draft(previous_);
    Outcome outcome = execute(draft);
    const bool advances_index = draft.advances_index;
    if (!outcome.ok()) draft = Draft(previous_);
    if (advances_index) {
      draft.state.index = previous_.index().Next();
      draft.state.term = context_.term;
    }
    if (outcome.ok() && command != nullptr) RecordEvents(previous_, draft, *command, context_);
    const MetaIndex index = draft.state.index;
    if (id) Remember(sessions_, *id, cluster_time_, index, outcome);
    return Close(std::move(draft), std::move(outcome), index);
  }

 private:
  Applied Close(Draft&& draft, Outcome outcome, MetaIndex index) {
    draft.internal.cluster_time = cluster_time_;
    draft.internal.sessions = std::move(sessions_);
    return Applied{
        std::make_shared<const Cluster>(std::move(draft.state), std::move(draft.internal),
                                        std::move(draft.shard_index)),
        std::move(outcome), index};
  }

  const Cluster& previous_;
  const EntryContext& context_;
  std::int64_t cluster_time_;
  ClientSessions sessions_;
};

}  // namespace

Applied Apply(const std::shared_ptr<const Cluster>& cluster, const Command& command,
              const EntryContext& entry) {
  return Entry(*cluster, entry).Once(&command, [&](Draft& draft) {
    if (RequiredLevel(command) > cluster->feature_level()) return Rejected(text::kLevelTooLow);
    if (Outcome current = CheckEvidence(*cluster, command); !current.ok()) return current;
    Outcome outcome = std::visit([&](const auto& c) { return ApplyTo(draft, c, entry); }, command);
    if (outcome.ok()) MarkUnsafeRunners(*cluster, draft, command, entry);
    if (outcome.ok()) NoteGapsOfCommand(*cluster, draft, command, entry);
    const bool is_ours = TypeNumber(command) >= kFirstOwnType;
    draft.advances_index = !is_ours || (outcome.ok() && draft.advances_index);
    return outcome;
  });
}

Applied ApplyUnknown(const std::shared_ptr<const Cluster>& cluster, std::string error,
                     const EntryContext& entry) {
  return Entry(*cluster, entry).Once(nullptr, [&](Draft& draft) {
    draft.advances_index = true;
    return Rejected(std::move(error));
  });
}

}  // namespace almanac::model
