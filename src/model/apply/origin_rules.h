// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where an entry's origin changes the effect of a command of the protocol, which names no caller.
//
// Layer: model.
#pragma once

#include <string_view>

#include "model/apply/draft.h"
#include "model/entry_context.h"

namespace almanac::model {

/// False below the feature level that introduced these rules, so older entries replay unchanged.
[[nodiscard]] inline bool IsSentBy(const Draft& draft, const EntryContext& entry, OriginKind kind) {
  return draft.internal.feature_level >= FeatureLevel::kShardFiles && entry.origin &&
         entry.origin->kind == kind;
}

/// Whether a user sent the entry and lacks the permission. The route has checked the command's
/// effect too, but against a state that another command may have changed since.
[[nodiscard]] inline bool SenderLacks(const Draft& draft, const EntryContext& entry,
                                      Permission permission, std::string_view database) {
  if (!entry.origin || !IsSentBy(draft, entry, OriginKind::kUser)) return false;
  const User* user = draft.state.users.Find(entry.origin->name);
  return user != nullptr &&
         (HeldOn(draft.internal.access, *user, database) & BitOf(permission)) == 0;
}

}  // namespace almanac::model
