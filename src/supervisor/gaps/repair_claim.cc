// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/repair_claim.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

namespace almanac::supervisor::gaps {

namespace {

constexpr std::string_view kMetDelete = "a DELETE or DROP is running, or has just run";

}  // namespace

RepairClaim::RepairClaim(const GapEnvironment& env, store::LeaderTerm& term,
                         const model::Cluster& cluster, DeleteDesk::Work work)
    : env_(env),
      earlier_(model::GapsOf(cluster)),
      desk_(term.Keep<DeleteDesk>()),
      claim_(desk_->TryClaim(std::move(work))),
      at_delete_(claim_ ? claim_->stop.get_token() : std::stop_token(),
                 [this] { stop_.request_stop(); }),
      at_end_of_term_(term.stop(), [this] { stop_.request_stop(); }) {
  // A whole delete can fit between the repair's plan and its claim.
  const auto now = env_.store.cluster();
  const auto deletes_in = [&](const model::Gaps& record, const std::string& database) {
    return record.deletes |
           std::views::filter([&](auto& each) { return each.database == database; }) |
           std::ranges::to<std::vector>();
  };
  const auto has_met_delete = [&](const std::string& database) {
    return earlier_.FindUnfinished(database) != nullptr ||
           deletes_in(earlier_, database) != deletes_in(model::GapsOf(*now), database);
  };
  if (!claim_ || std::ranges::any_of(claim_->databases, has_met_delete))
    why_not_begin_ = kMetDelete;
}

// An unordered delete leaves the desk only after its commit, so the desk is asked first.
std::string RepairClaim::WhyStop() const {
  if (!why_not_begin_.empty()) return why_not_begin_;
  if (claim_->stop.stop_requested()) return std::string(kMetDelete);
  if (stop_.stop_requested()) return "this server no longer leads";
  const DeleteDesk::Unordered unordered = desk_->unordered();
  const auto cluster = env_.store.cluster();
  for (const std::string& database : claim_->databases) {
    if (unordered.contains(database) || unordered.contains("") ||
        model::GapsOf(*cluster).UndeletedSince(database) != earlier_.UndeletedSince(database)) {
      return std::string(kMetDelete);
    }
  }
  return WhyDeletesAreUnseen(*cluster);
}

}  // namespace almanac::supervisor::gaps
