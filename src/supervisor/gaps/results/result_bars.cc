// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/result_bars.h"

#include <algorithm>
#include <utility>

#include "base/numbers.h"
#include "model/expiry.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::supervisor::gaps {

namespace {

/// A shard that expires within this time could be deleted during a run.
constexpr UnixNanos kExpiryMargin = 10 * kMinute;
/// Deletes wait this long for a forced gap, so one that ends in this time began before the order.
constexpr UnixNanos kForcedLead = 10 * kSecond;

bool Names(const model::RecordedDelete& statement, const RerunQuery& query) {
  const auto is_named = [&](const influxql::Measurement& used) {
    return used.database == statement.database &&
           (used.name.empty() || statement.measurements.empty() ||
            std::ranges::contains(statement.measurements, used.name));
  };
  return std::ranges::any_of(query.sources, is_named) ||
         std::ranges::any_of(query.targets, is_named);
}

class BarFinder {
 public:
  BarFinder(const model::Cluster& cluster, const RerunQuery& query, UnixNanos now)
      : cluster_(cluster), query_(query), now_(now) {}

  std::vector<Bar> Find(const model::ResultGap& gap) && {
    using enum Bar::Kind;
    const std::vector<const model::RetentionPolicy*> policies =
        SourcePolicies(cluster_, query_.reach);
    UnixNanos oldest = now_;
    for (const model::RetentionPolicy* policy : policies)
      oldest = std::min(oldest, AddSource(*policy));
    if (policies.size() < query_.reach.sources.size())
      AddAll(kExpired, "a source has been dropped");
    bars_.push_back(
        {kEmpty,
         {model::kMinTime, query_.schedule.FirstWindowWith(std::max<UnixNanos>(oldest, 0))}});
    AddTarget();
    if (!query_.select.refusal.empty()) AddAll(kFinal, query_.select.refusal);
    if (gap.order == 0) AddRunsBefore(kOld, now_ - kDay, "it is more than a day old");
    // An operator learns first that -force cannot help.
    if (!gap.is_forced && (gap.order == 0 || query_.select.refusal.empty())) AddCreation();
    AddDeletes(gap.is_forced ? gap.opened_at : 0);
    std::ranges::stable_sort(bars_, {}, &Bar::kind);
    return std::move(bars_);
  }

 private:
  void AddAll(Bar::Kind kind, std::string why) {
    bars_.push_back({kind, {model::kMinTime, model::kMaxTime}, std::move(why)});
  }

  void AddRunsBefore(Bar::Kind kind, UnixNanos time, std::string why) {
    bars_.push_back({kind, {model::kMinTime, query_.schedule.NextRunFrom(time)}, std::move(why)});
  }

  /// Bars the windows that would read a point of those times.
  void AddPoints(Bar::Kind kind, Range points, std::string why) {
    if (points.until <= 0 || points.from > now_) return;
    const UnixNanos read_until = ClampedSum(points.until, query_.reach.look_back);
    bars_.push_back(
        {kind,
         {points.from <= 0 ? model::kMinTime : query_.schedule.Floor(points.from),
          read_until > now_ ? model::kMaxTime : query_.schedule.WindowFrom(read_until).from},
         std::move(why)});
  }

  /// Returns the start of its oldest group, even a deleted one.
  UnixNanos AddSource(const model::RetentionPolicy& policy) {
    constexpr const char* kGone = "its source has expired or is gone";
    UnixNanos oldest = model::kMaxTime;
    UnixNanos oldest_live = model::kMaxTime;
    policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
      const Range times{group->start_time, group->end_time};
      oldest = std::min(oldest, times.from);
      if (!group->is_live()) {
        if (FindGroupAt(policy.shard_groups, times.from) != nullptr) return;
        return AddPoints(Bar::Kind::kExpired,
                         {times.from, std::min(times.until, *group->deleted_at)}, kGone);
      }
      oldest_live = std::min(oldest_live, times.from);
      const auto is_given_up = [&](const model::Shard& shard) {
        return IsGivenUp(cluster_, shard.id);
      };
      if (model::ExpiryOf(policy, *group) < now_ ||
          std::ranges::any_of(group->shards, is_given_up)) {
        AddPoints(Bar::Kind::kExpired, times, kGone);
      } else if (model::ExpiryOf(policy, *group) < now_ + kExpiryMargin) {
        AddPoints(Bar::Kind::kFinal, times, "its source is about to expire");
      }
    });
    // The metadata forgets a deleted group after two weeks.
    if (policy.duration > 0) {
      AddPoints(Bar::Kind::kExpired, {0, std::min(oldest_live, ClampedSum(now_, -policy.duration))},
                kGone);
    }
    return oldest;
  }

  void AddTarget() {
    const model::Database* database = model::FindDatabase(cluster_, query_.reach.target.first);
    const model::RetentionPolicy* policy =
        database == nullptr ? nullptr
                            : FindRetentionPolicyOrDefault(*database, query_.reach.target.second);
    if (policy == nullptr || policy->duration <= 0 || policy->duration >= now_) return;
    bars_.push_back(
        {Bar::Kind::kExpired,
         {model::kMinTime, query_.schedule.WindowFrom(now_ - policy->duration + kMinute).from},
         "its target keeps no points of that age"});
  }

  void AddCreation() {
    const model::KnownQuery* known =
        model::GapsOf(cluster_).Find(model::KnownQuery{query_.database, query_.name});
    AddRunsBefore(Bar::Kind::kEarly, known == nullptr ? now_ : known->since,
                  "it precedes the query");
  }

  /// An operator has accepted the deletes up to `forced_at`.
  void AddDeletes(UnixNanos forced_at) {
    const auto add = [&](const std::string& database, std::string why) {
      const UnixNanos time = model::GapsOf(cluster_).DeletedAt(database);
      if (time > forced_at) AddPoints(Bar::Kind::kDeleted, {0, time}, std::move(why));
    };
    for (const std::string& database : query_.Databases()) {
      add(database, "it precedes a DELETE or DROP in database " + database);
    }
    add("", "it precedes a time in which the leader could not see a DELETE");
    for (const model::RecordedDelete& each : model::GapsOf(cluster_).deletes) {
      const Range points{each.first, ClampedSum(std::min(each.last, each.at), 1)};
      const bool is_accepted = forced_at != 0 && each.at < forced_at + kForcedLead;
      if (!is_accepted && !points.empty() && Names(each, query_)) {
        AddPoints(Bar::Kind::kDeleted, points,
                  "it precedes a DELETE or DROP in database " + each.database);
      }
    }
  }

  const model::Cluster& cluster_;
  const RerunQuery& query_;
  const UnixNanos now_;
  std::vector<Bar> bars_;
};

}  // namespace

std::vector<Bar> FindBars(const model::Cluster& cluster, const RerunQuery& query,
                          const model::ResultGap& gap, UnixNanos now) {
  return BarFinder(cluster, query, now).Find(gap);
}

bool HoldsDelete(const model::Cluster& cluster, const model::RecordedDelete& statement,
                 UnixNanos now) {
  CatalogCache catalog;
  return std::ranges::any_of(model::GapsOf(cluster).results, [&](const model::ResultGap& gap) {
    if (!gap.is_forced || gap.stage == model::ResultGapStage::kLeftOut || now < gap.opened_at ||
        now >= gap.opened_at + kForcedLead) {
      return false;
    }
    const RerunQuery* query = catalog.Of(cluster).Find(gap.database, gap.query);
    const auto is_named = [&](const RerunQuery* each) { return Names(statement, *each); };
    return query != nullptr &&
           (is_named(query) ||
            std::ranges::any_of(catalog.Of(cluster).FollowersOf(*query), is_named));
  });
}

DividedGap Divide(Range range, const std::vector<Bar>& bars) {
  DividedGap divided;
  if (!range.empty()) divided.open = {range};
  for (const Bar& bar : bars) {
    for (const Range piece : std::exchange(divided.open, {})) {
      const Range hit{std::max(piece.from, bar.results.from),
                      std::min(piece.until, bar.results.until)};
      if (hit.empty()) {
        divided.open.push_back(piece);
        continue;
      }
      divided.barred.push_back({bar.kind, hit, bar.why});
      if (piece.from < hit.from) divided.open.push_back({piece.from, hit.from});
      if (hit.until < piece.until) divided.open.push_back({hit.until, piece.until});
    }
  }
  return divided;
}

}  // namespace almanac::supervisor::gaps
