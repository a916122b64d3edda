// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/table.h"

#include <array>
#include <cstddef>
#include <utility>

namespace almanac::supervisor::fitness {
namespace {

using enum Condition;
using enum Purpose;

constexpr std::string_view kWaitBriefly = "wait a few seconds";
constexpr std::string_view kFollowStatus = "follow the advice of `status`";
constexpr std::string_view kWaitForJob = "wait until its job has caught up";
constexpr std::string_view kRunHeal = "run `heal`";
constexpr std::string_view kRunRepair = "run `influxd-ctl entropy repair SHARD`";

// clang-format off
constexpr auto kRows = std::to_array<Row>({
    {kDown, "down", "is down", "start it",
     {kReplica, kStandIn, kHeir, kSource, kDestination, kClients, kRead}},
    {kDetached, "detached", "has lost its list of meta servers", "run `add-data NODE`",
     {kReplica, kStandIn, kDestination, kClients, kRead}},
    {kHung, "hung", "is hung", "restart it",
     {kStandIn, kHeir, kSource, kDestination, kClients, kRead}},
    {kRefilling, "refilling", "lacks shards until it is refilled", kFollowStatus,
     {kClients}},
    {kWritesFailing, "writes-failing", "fails writes", kFollowStatus,
     {kStandIn, kDestination, kClients}},
    {kMaintenance, "maintenance", "is in maintenance", "wait until that has ended",
     {kStandIn, kHeir, kDestination, kClients, kGiveUp}},
    {kStarting, "starting", "is starting", kWaitBriefly,
     {kReplica, kStandIn, kHeir, kSource, kChange, kDestination, kClients, kRead, kStop}},
    {kCatchingUp, "catching-up", "is catching up",
     "wait until its handoff has arrived; `status` names any sender that is away",
     {kStandIn, kClients, kRead, kStop}},
    {kDraining, "draining", "is draining", "to undo that, run `drain NODE -cancel`",
     {kDestination, kClients}},
    {kWrongClock, "wrong-clock", "has a clock that is off by an hour or more", "correct its clock",
     {kClients}},
    {kDamaged, "damaged", "cannot read a shard that another owner has", kFollowStatus,
     {kClients}},
    {kLagging, "lagging", "has a new copy that lacks the newest points", kWaitForJob,
     {kClients}},
    {kJustDown, "just-down", "may only be restarting", "start it",
     {kGiveUp}},
    {kUnresolved, "unresolved", "may be running, but DNS fails", "repair the name server",
     {kGiveUp}},
    {kRefused, "refused", "has a cluster token that is refused", "correct its token",
     {kDestination, kGiveUp}},
    {kOverdue, "overdue", "is catching up for too long", kFollowStatus,
     {kStandIn, kStop}},
    {kWritesBlocked, "writes-blocked", "fails writes to other owners", kFollowStatus,
     {kStandIn}},
    {kFull, "full", "has run out of disk space, or fails to write files",
     "remove the cause, restart it, and run `clear-full NODE`",
     {kDestination}},
    {kUnlisted, "unlisted", "has not listed its shards", "if this lasts, check its log",
     {kStandIn, kDestination}},
    {kDiskUnknown, "disk-unknown", "runs on a disk that the leader has not identified yet",
     "if this lasts, check its log and its free space",
     {kStandIn, kHeir, kSource, kChange, kDestination}},
    {kQueuesUnknown, "queues-unknown", "has not shown its handoff queues",
     "if this lasts, check its HTTP port",
     {kStop}},
    {kQueuesHidden, "queues-hidden", "hides its handoff queues",
     "on the meta servers, correct [shards] debug-user and debug-password, or [meta] "
     "https-ca-certificate; or enable HTTPS on the node",
     {kStop}},

    {kUnreadable, "unreadable", "cannot read its copy", "check its log, and restart it",
     {kReplica, kStandIn, kSource, kRead}},
    {kDisplaced, "displaced", "runs on a new or old disk",
     "start each owner that is down, and run `heal`",
     {kReplica, kStandIn, kHeir, kSource, kRead}},
    {kOldDisk, "old-disk", "runs on an old disk, which may hold deleted points",
     "start it on its newest disk, or follow the advice of `status`",
     {kHeir, kSource}},
    {kMissing, "missing", "has no copy", kRunHeal,
     {kReplica, kStandIn, kSource, kRead}},
    {kOtherDisk, "other-disk", "runs on a new or old disk, and no owner has the earlier points",
     kFollowStatus,
     {}},
    {kPointsLost, "points-lost", "has lost the earlier points of its copy", kRunHeal,
     {kReplica, kStandIn, kRead}},
    {kFilling, "filling", "is getting points that it has missed", "wait until they have arrived",
     {kReplica, kStandIn, kRead}},
    {kIncomplete, "incomplete", "lacks points", kRunHeal,
     {kReplica, kStandIn}},
    {kBehind, "behind", "lacks the newest points", "wait until they have arrived",
     {kReplica, kStandIn, kRead}},
    {kJoining, "joining", "has a new copy that lacks the newest points", kWaitForJob,
     {kStandIn, kRead}},
    {kUnindexed, "unindexed", "has an index that lacks series", kRunHeal,
     {kReplica, kStandIn, kHeir}},
    {kQueued, "queued", "has not received its queued points", "wait until they have arrived",
     {kStandIn}},
    {kHandoffDropped, "handoff-dropped", "may lack writes that a handoff queue has dropped",
     kRunRepair,
     {kStandIn}},
    {kWritesMissed, "writes-missed", "may lack writes that it has missed or lost", kRunRepair,
     {kStandIn}},
    {kLogLost, "log-lost", "may lack writes that it had not flushed", kRunRepair,
     {kStandIn}},
    {kUnloaded, "unloaded", "may have opened its copy without its files", "restart it",
     {kStandIn}},
    {kUnconfirmed, "unconfirmed", "has an unconfirmed copy", kWaitBriefly,
     {kStandIn}},
    {kIncomparable, "incomparable", "has a replica that cannot be compared", kFollowStatus,
     {kStandIn}},
    {kConflicting, "conflicting", "and another replica have conflicting values",
     "write those points again, or remove the wrong replica with `remove-shard`; then run "
     "`influxd-ctl entropy repair SHARD`",
     {kHeir}},
    {kClaimed, "claimed", "takes the points of a running `restore -merge`",
     "wait until that has ended",
     {kChange, kStop}},
});

constexpr auto kVariants = std::to_array<Variant>({
    {kSoleReplica, kReplica, {kDetached, kStarting}, {}},
    {kRemovalHeir, kHeir, {kDisplaced, kConflicting}, {}},
    {kAutoRepair, kHeir, {kUnindexed, kConflicting}, {kFull, kOtherDisk, kClaimed}},
    {kRepairSource, kSource, {kOldDisk}, {}},
    {kRefillSource, kSource, {}, {kOtherDisk}},
    {kAutoRefillSource, kSource, {}, {kOtherDisk, kIncomplete, kIncomparable}},
    {kMarker, kDestination, {kMaintenance, kDraining}, {}},
    {kService, kClients, {kMaintenance, kDraining, kWrongClock, kDamaged, kLagging}, {}},
    {kOwnStop, kStop, {kQueuesUnknown, kQueuesHidden}, {}},
    {kAutoHeal, kGiveUp, {kJustDown}, {}},
    // Only a node's statistics show that its copy has failed to store a write.
    {kSoleBackup, kStandIn, {}, {kQueuesUnknown, kQueuesHidden, kOldDisk, kOtherDisk, kClaimed}},
    {kFillSource, kSource, {},
     {kDetached, kCatchingUp, kQueuesHidden, kOtherDisk, kBehind, kJoining, kQueued, kUnloaded,
      kClaimed}},
    {kFillTarget, kHeir, {kUnindexed, kConflicting},
     {kDetached, kWritesFailing, kCatchingUp, kFull, kUnreadable, kOtherDisk, kJoining, kQueued,
      kUnloaded, kClaimed}},
    {kRecompute, kReplica, {},
     {kHung, kOtherDisk, kJoining, kQueued, kHandoffDropped, kWritesMissed, kLogLost, kUnloaded,
      kClaimed}},
    {kDelete, kSource, {}, {kDetached, kUnloaded, kClaimed}},
});
// clang-format on

constexpr auto kPurposeNames = std::to_array<std::string_view>(
    {"replica",     "stand-in",      "heir",          "source",
     "change",      "destination",   "clients",       "read",
     "stop",        "give-up",       "sole-replica",  "removal-heir",
     "auto-repair", "repair-source", "refill-source", "auto-refill-source",
     "marker",      "service",       "own-stop",      "auto-heal",
     "sole-backup", "fill-source",   "fill-target",   "recompute",
     "delete"});

/// For each purpose, the conditions that make a node or a copy unfit for it.
constexpr auto kBarsOfPurposes = [] {
  std::array<Conditions, kPurposeNames.size()> bars;
  for (std::size_t purpose = 0; purpose < bars.size(); ++purpose) {
    for (const Row& row : kRows) {
      bars[purpose].Set(row.condition, row.bars.Has(static_cast<Purpose>(purpose)));
    }
  }
  for (const Variant& variant : kVariants) {
    bars[static_cast<std::size_t>(variant.purpose)] = bars[static_cast<std::size_t>(variant.base)]
                                                          .Without(variant.allows)
                                                          .With(variant.also_bars);
  }
  return bars;
}();

const Row& RowOf(Condition condition) { return kRows.at(static_cast<std::size_t>(condition)); }

}  // namespace

std::span<const Variant> Variants() { return kVariants; }

std::span<const Row> Table() { return kRows; }

std::string_view Name(Condition condition) { return RowOf(condition).name; }

std::string_view Name(Purpose purpose) {
  return kPurposeNames.at(static_cast<std::size_t>(purpose));
}

std::vector<std::string> NamesOf(Conditions conditions) {
  std::vector<std::string> names;
  for (const Row& row : kRows) {
    if (conditions.Has(row.condition)) names.emplace_back(row.name);
  }
  return names;
}

bool IsFit(Conditions conditions, Purpose purpose) {
  return !conditions.HasAny(kBarsOfPurposes.at(static_cast<std::size_t>(purpose)));
}

bool IsBarredOnlyBy(Conditions conditions, Purpose purpose, Condition condition) {
  return !IsFit(conditions, purpose) && IsFit(conditions.Without({condition}), purpose);
}

std::optional<Condition> FindBarringCondition(Conditions conditions, Purpose purpose) {
  if (IsFit(conditions, purpose)) return std::nullopt;
  for (const Row& row : kRows) {
    if (conditions.Has(row.condition) && !IsFit({row.condition}, purpose)) return row.condition;
  }
  return std::nullopt;
}

std::string Describe(Condition condition, std::string_view address) {
  const Row& row = RowOf(condition);
  std::string text = std::string(address) + " " + std::string(row.phrase);
  if (!row.phrase.contains(row.name)) {
    text += " (" + std::string(row.name) + ")";
  }
  return text;
}

std::string Remedy(Condition condition, std::string_view address, ShardId shard) {
  std::string text(RowOf(condition).remedy);
  // The address comes last, because it could contain the other placeholder.
  for (const auto& [word, value] :
       {std::pair(std::string_view("SHARD"), std::to_string(shard.value())),
        std::pair(std::string_view("NODE"), std::string(address))}) {
    const std::size_t at = text.find(word);
    if (at != std::string::npos) text.replace(at, word.size(), value);
  }
  return text;
}

std::string WhyUnfit(Conditions conditions, Purpose purpose, std::string_view address,
                     ShardId shard) {
  const std::optional<Condition> bar = FindBarringCondition(conditions, purpose);
  return bar ? Describe(*bar, address) + "; " + Remedy(*bar, address, shard) : "";
}

}  // namespace almanac::supervisor::fitness
