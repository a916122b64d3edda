// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on subscriptions.
//
// Layer: model.
#include <utility>

#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"
#include "model/apply/subscription_url.h"

namespace almanac::model {

// The destinations come before everything else, also before the database; the mode isn't looked at.
Outcome ApplyTo(Draft& draft, const CreateSubscription& command, const EntryContext&) {
  for (const std::string& destination : command.destinations) {
    if (!IsSubscriptionUrl(destination)) return InvalidSubscriptionUrl(destination);
  }
  const auto place = draft.FindPolicy(command.database, command.retention_policy);
  if (!place) return place.error();
  if (place->value->subscriptions.Find(command.name) != nullptr) {
    return Rejected(text::kSubscriptionExists);
  }
  RetentionPolicy policy = *place->value;
  policy.subscriptions.Append(Subscription{command.name, command.mode, command.destinations, {}});
  draft.ReplacePolicy(*place, std::move(policy));
  return {};
}

Outcome ApplyTo(Draft& draft, const DropSubscription& command, const EntryContext&) {
  const auto place = draft.FindPolicy(command.database, command.retention_policy);
  if (!place) return place.error();
  const std::optional<Ordinal> subscription = place->value->subscriptions.OrdinalOf(command.name);
  if (!subscription) return Rejected(text::kSubscriptionNotFound);
  RetentionPolicy policy = *place->value;
  policy.subscriptions.Erase(*subscription);
  draft.ReplacePolicy(*place, std::move(policy));
  return {};
}

}  // namespace almanac::model
