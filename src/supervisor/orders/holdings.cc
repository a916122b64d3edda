// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/holdings.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/text/lists.h"
#include "datanode/marker.h"
#include "model/conditions/disks.h"
#include "model/jobs/copy_records.h"
#include "model/lookups.h"
#include "supervisor/fitness/standing.h"

namespace almanac::supervisor {
namespace {

bool HasNoOwnerBut(const CensusReport& report, NodeId node, const model::Shard& shard) {
  for (const model::ShardOwner& owner : shard.owners) {
    if (owner.node_id != node && report.Find(owner.node_id) != nullptr) return false;
  }
  return true;
}

class Surveyor {
 public:
  Surveyor(const fitness::Judge& judge, const model::Node& node, const HeldShards* listed)
      : judge_(judge), node_(node), listed_(listed), dependent_shards_(judge) {}

  void Add(const model::Shard& shard) {
    const bool is_owner = shard.owners.Contains(node_.id);
    const bool is_listed = listed_ != nullptr && listed_->contains(shard.id);
    if (is_owner) ++out_.owned;
    if (listed_ != nullptr && !is_listed &&
        (is_owner || HasNoOwnerBut(judge_.census(), node_.id, shard))) {
      out_.unknown.push_back(shard.id);
    }
    // A heal replaces the node's replica, but not the writes that it has queued for the others.
    if (listed_ == nullptr && !is_owner && DoesOwnerAwaitNode(shard)) {
      undelivered_.push_back(shard.id);
      return out_.doubtful.push_back(shard.id);
    }
    if (!is_listed && (!is_owner || listed_ != nullptr)) return;
    fitness::JudgedShard judged = judge_.OfShard(shard);
    for (const fitness::JudgedCopy& copy : judged.copies) {
      if (held_.empty())
        held_ = WhyUnfit(copy.conditions, fitness::Purpose::kChange, copy.address());
    }
    judged.RemoveCopiesOn(node_);
    if (judged.copies.empty()) unshared_.push_back(shard.id);
    if (listed_ == nullptr && DoesStandInAwaitNode(judged)) {
      undelivered_.push_back(shard.id);
      return out_.doubtful.push_back(shard.id);
    }
    // The copy of a running node is merged into the others, so they need not be complete.
    const bool is_covered = dependent_shards_.Check(
        judged, is_listed ? fitness::Purpose::kRemovalHeir : fitness::Purpose::kStandIn);
    if (std::ranges::all_of(judged.copies, [&](const fitness::JudgedCopy& copy) {
          using enum fitness::Condition;
          const fitness::Conditions is = copy.conditions;
          return is.Has(kDown) || (is.Has(kDisplaced) && (!is_listed || is.Has(kOldDisk)));
        })) {
      out_.last_copies.push_back(shard.id);
    } else if (is_listed) {
      AddTask(shard.id, is_owner);
    } else if (!is_covered || !HasPoints(judged)) {
      out_.doubtful.push_back(shard.id);
    }
  }

  [[nodiscard]] Holdings Finish() && {
    for (auto* shards :
         {&unshared_, &undelivered_, &out_.last_copies, &out_.doubtful, &out_.strays}) {
      std::ranges::sort(*shards);
    }
    out_.refusal = listed_ != nullptr ? RefusalIfRunning() : RefusalIfDown();
    if (out_.refusal.empty()) out_.refusal = held_;
    return std::move(out_);
  }

 private:
  [[nodiscard]] bool HasPoints(const fitness::JudgedShard& shard) const {
    return std::ranges::any_of(shard.copies, [&](const fitness::JudgedCopy& copy) {
      return IsFit(copy.conditions, fitness::Purpose::kSource) &&
             judge_.census().BytesOf(copy.id(), shard.id) > 0U;
    });
  }

  /// Whether no other owner can stand in, but one could if the node delivered its handoff. The
  /// table's advice, to wait for that, would never end.
  [[nodiscard]] bool DoesStandInAwaitNode(const fitness::JudgedShard& shard) const {
    using enum fitness::Condition;
    bool is_awaited = false;
    for (const fitness::JudgedCopy& copy : shard.copies) {
      if (IsFit(copy.conditions, fitness::Purpose::kStandIn)) return false;
      const auto others = copy.conditions.Without({kCatchingUp, kOverdue, kBehind, kQueued});
      const bool is_owed = std::ranges::contains(copy.node->silent_senders, node_.tcp_address);
      is_awaited = is_awaited || (is_owed && IsFit(others, fitness::Purpose::kStandIn));
    }
    return is_awaited && HasPoints(shard);
  }

  [[nodiscard]] bool DoesOwnerAwaitNode(const model::Shard& shard) const {
    return std::ranges::any_of(shard.owners.list(), [&](const model::ShardOwner& owner) {
      const DataNodeReport* node = judge_.census().Find(owner.node_id);
      return node != nullptr && node->behind.contains(shard.id) &&
             std::ranges::contains(node->silent_senders, node_.tcp_address);
    });
  }

  void AddTask(ShardId shard, bool is_owner) {
    const model::CopyRecord* record = model::CopyRecordsOf(judge_.cluster()).Find(shard, node_.id);
    if (!is_owner && (record == nullptr || record->origin == model::CopyOrigin::kSurplus)) {
      return out_.strays.push_back(shard);
    }
    out_.tasks.push_back(RemovalTask(node_, shard, is_owner, *listed_));
    if (!is_owner && record->origin == model::CopyOrigin::kUnfinished) {
      out_.tasks.back().kind = model::TaskKind::kErase;
    }
  }

  [[nodiscard]] std::string RefusalIfRunning() const {
    const std::string& address = node_.tcp_address;
    if (unshared_.empty()) {
      return FormatList(
          dependent_shards_.Explain(address + " holds the last copy of ", " that is fit for use"),
          "; ");
    }
    return address + " holds the only copy of " + NameShards(unshared_) +
           ", which would be lost; move the points first, with move-shard or influxd-ctl drain " +
           address + ", or discard them with -force";
  }

  [[nodiscard]] std::string RefusalIfDown() const {
    const std::string subject = node_.tcp_address + " does not respond, and ";
    std::string text =
        FormatList(dependent_shards_.Explain(subject + "may hold the only copy of ", ""), "; ");
    if (!unshared_.empty()) {
      text = subject + "holds the only copy of " + NameShards(unshared_) +
             ", which would be lost; start it, and run influxd-ctl drain " + node_.tcp_address;
    } else if (text.empty() && !undelivered_.empty() &&
               undelivered_.size() == out_.doubtful.size()) {
      return RefusalOfSender(subject);
    } else if (text.empty() && !out_.doubtful.empty()) {
      std::vector<ShardId> empty;
      std::ranges::set_difference(out_.doubtful, undelivered_, std::back_inserter(empty));
      text =
          subject + "may hold the only copy of " + NameShards(empty) +
          ", of which the other owners have no points; start it, or replace its replicas with heal";
    }
    const bool may_be_lost = IsFit(judge_.OfNode(node_.id), fitness::Purpose::kGiveUp);
    return text +
           (text.empty() || !may_be_lost ? "" : "; if it is lost, -force gives up its points");
  }

  /// No other command ends the wait of the other owners, so this one is named even if the node may
  /// only be restarting.
  [[nodiscard]] std::string RefusalOfSender(const std::string& subject) const {
    const auto is = judge_.OfNode(node_.id).Without({fitness::Condition::kJustDown});
    std::string text = subject + "may hold the only copy of the newest writes to " +
                       NameShards(undelivered_) +
                       ", because it may have run while the other owners were away; start it";
    if (IsFit(is, fitness::Purpose::kGiveUp)) {
      text +=
          "; only if it is lost, -force gives up those writes, and the other owners keep the "
          "points that they have";
    }
    return text;
  }

  const fitness::Judge& judge_;
  const model::Node& node_;
  const HeldShards* const listed_;
  fitness::DependentShards dependent_shards_;
  std::vector<ShardId> unshared_;     ///< The shards without another owner.
  std::vector<ShardId> undelivered_;  ///< Those whose other owners wait for the node's handoff.
  std::string held_;                  ///< Why one of the shards must not change now.
  Holdings out_;
};

}  // namespace

Holdings SurveyHoldings(const fitness::Judge& judge, const model::Node& node,
                        const HeldShards* listed, std::optional<ShardId> only) {
  Surveyor surveyor(judge, node, listed);
  if (only) {
    if (const model::ShardView shard = model::FindShard(judge.cluster(), *only)) {
      surveyor.Add(*std::ranges::find(shard.group->shards, *only, &model::Shard::id));
    }
    return std::move(surveyor).Finish();
  }
  std::vector<ShardId> in_ending_groups;
  const auto is_orphaned = [&](const model::Shard& shard) {
    return HasNoOwnerBut(judge.census(), node.id, shard);
  };
  ForEachKeptGroup(judge.cluster(), [&](const model::Database&, const model::RetentionPolicy&,
                                        const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) surveyor.Add(shard);
    if (!group.shards.empty() && std::ranges::all_of(group.shards, is_orphaned)) {
      in_ending_groups.push_back(group.shards.front().id);
    }
  });
  Holdings out = std::move(surveyor).Finish();
  out.in_ending_groups = std::move(in_ending_groups);
  if (listed != nullptr) {
    for (const auto& [shard, held] : *listed) {
      if (datanode::IsMarker(shard) || model::FindShard(judge.cluster(), shard)) continue;
      out.unknown.push_back(shard);
    }
  }
  std::ranges::sort(out.unknown);
  return out;
}

std::map<ShardId, NodeId> FindSpareCopies(const CensusReport& report, const model::Node& node) {
  const std::vector<NodeId> absent = fitness::Judge(report).AbsentNodes();
  std::map<ShardId, NodeId> holders;
  ForEachKeptShard(*report.cluster, [&](const model::Database&, const model::RetentionPolicy&,
                                        const model::Shard& shard) {
    if (!HasNoOwnerBut(report, node.id, shard)) return;
    std::optional<std::uint64_t> largest;
    for (const DataNodeReport& other : report.nodes) {
      if (std::ranges::binary_search(absent, other.node.id) ||
          other.node.tcp_address == node.tcp_address) {
        continue;
      }
      if (const auto bytes = report.BytesOf(other.node.id, shard.id); bytes > largest) {
        largest = bytes;
        holders[shard.id] = other.node.id;
      }
    }
  });
  return holders;
}

model::ShardTask RemovalTask(const model::Node& node, ShardId shard, bool is_owner,
                             const HeldShards& listed) {
  const auto held = listed.find(shard);
  return {.shard = shard,
          .kind = is_owner ? model::TaskKind::kDrop : model::TaskKind::kRetire,
          .source = node.id,
          .bytes = held == listed.end() ? 0 : held->second.size_bytes};
}

}  // namespace almanac::supervisor
