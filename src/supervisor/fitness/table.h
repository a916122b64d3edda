// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The table of conditions: what can be wrong with a data node or with its copy of a shard, and for
// which purposes each condition makes it unfit. docs/internals/conditions.md prints it. judge.h
// derives the conditions.
//
// Layer: supervisor/fitness. Pure.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"

namespace almanac::supervisor::fitness {

enum class Purpose : std::uint8_t {
  kReplica,      ///< The copy counts towards the replication factor.
  kStandIn,      ///< It may be the only copy while another owner stops, or is removed unmerged.
  kHeir,         ///< Other copies may be merged into it, in a repair or before their deletion.
  kSource,       ///< A job may fill another node from it.
  kChange,       ///< A new job may work on the shard that the copy belongs to.
  kDestination,  ///< The node may receive shards that it does not own.
  kClients,      ///< The node gets clients.
  kRead,         ///< Other nodes may read the copy through its gateway.
  kStop,         ///< The node may stop for maintenance.
  kGiveUp,       ///< The node may be treated as lost, while it is down.

  // Each of these differs from one of the above in a few conditions (see Variant).
  kSoleReplica,       ///< kReplica, for a shard's only owner, which cannot lag behind another.
  kRemovalHeir,       ///< kHeir in a removal, whose merge fills an emptied copy.
  kAutoRepair,        ///< kHeir in a repair that no operator has asked for.
  kRepairSource,      ///< kSource in a repair or a comparison that an operator has asked for.
  kRefillSource,      ///< kSource in a refill that an operator has asked for.
  kAutoRefillSource,  ///< kSource in an automatic refill.
  kMarker,      ///< kDestination, for a new disk marker, which an operator's marks do not prevent.
  kService,     ///< kClients, apart from marks, and faults that outlast a restart.
  kOwnStop,     ///< kStop, apart from the conditions that keep every node from stopping.
  kAutoHeal,    ///< kGiveUp, where `heal-after` says how long a restart may take.
  kSoleBackup,  ///< kStandIn, for a backup that reads one replica and compares none.
  kFillSource,  ///< kSource in the fill of a gap, which needs a copy that has all its handoff.
  kFillTarget,  ///< kHeir in the fill of a gap.
  kRecompute,   ///< kReplica, for a copy from which stored results are computed.
  kDelete,      ///< kSource, for a copy that is open, so that a delete reaches all its points.
};

/// The conditions of a node come first, and also hold for each of its copies. A condition *bars* a
/// purpose if it makes the node or copy unfit for it. Those that bar kClients are ordered by the
/// harm to clients, the worst first. The last three apply only if other nodes can take the clients.
enum class Condition : std::uint8_t {
  kDown,
  kDetached,
  kHung,
  kRefilling,
  kWritesFailing,
  kMaintenance,
  kStarting,
  kCatchingUp,
  kDraining,
  kWrongClock,
  kDamaged,
  kLagging,
  kJustDown,
  kUnresolved,
  kRefused,
  kOverdue,
  kWritesBlocked,
  kFull,
  kUnlisted,
  kDiskUnknown,
  kQueuesUnknown,
  kQueuesHidden,
  // The conditions of one copy.
  kUnreadable,
  kDisplaced,
  kOldDisk,
  kMissing,
  kOtherDisk,
  kPointsLost,
  kFilling,
  kIncomplete,
  kBehind,
  kJoining,
  kUnindexed,
  kQueued,
  kHandoffDropped,
  kWritesMissed,
  kLogLost,
  kUnloaded,
  kUnconfirmed,
  kIncomparable,
  kConflicting,
  kClaimed,
};
inline constexpr Condition kFirstCopyCondition = Condition::kUnreadable;

/// A set of at most 64 enumerators.
template <typename Enum>
class EnumSet {
 public:
  constexpr EnumSet() = default;
  constexpr EnumSet(std::initializer_list<Enum> members) {
    for (const Enum member : members) Set(member);
  }

  constexpr void Set(Enum member, bool is_in = true) {
    bits_ = is_in ? bits_ | BitOf(member) : bits_ & ~BitOf(member);
  }
  [[nodiscard]] constexpr bool Has(Enum member) const { return (bits_ & BitOf(member)) != 0; }
  [[nodiscard]] constexpr bool HasAny(EnumSet others) const { return (bits_ & others.bits_) != 0; }
  [[nodiscard]] constexpr EnumSet With(EnumSet others) const { return Of(bits_ | others.bits_); }
  [[nodiscard]] constexpr EnumSet Among(EnumSet others) const { return Of(bits_ & others.bits_); }
  [[nodiscard]] constexpr EnumSet Without(EnumSet others) const {
    return Of(bits_ & ~others.bits_);
  }
  friend bool operator==(const EnumSet&, const EnumSet&) = default;

 private:
  static constexpr std::uint64_t BitOf(Enum member) {
    return std::uint64_t{1} << static_cast<unsigned>(member);
  }
  static constexpr EnumSet Of(std::uint64_t bits) {
    EnumSet set;
    set.bits_ = bits;
    return set;
  }

  std::uint64_t bits_ = 0;
};
using Conditions = EnumSet<Condition>;

/// While a node has one of these, it is unknown what its disk holds. The leader clears these
/// conditions without an operator's help.
inline constexpr Conditions kDiskContentsUnknown = {Condition::kStarting, Condition::kDiskUnknown};
/// A copy with one of these may lack points, until a repair or a comparison shows otherwise.
inline constexpr Conditions kMayLackPoints = {Condition::kPointsLost, Condition::kHandoffDropped,
                                              Condition::kWritesMissed, Condition::kLogLost};

struct Row {
  Condition condition;
  std::string_view name;    ///< As the API and the manual spell it.
  std::string_view phrase;  ///< Follows the node's address in a message.
  /// What ends the condition. NODE and SHARD stand for the address and the shard's id.
  std::string_view remedy;
  EnumSet<Purpose> bars;
};

/// A purpose that is defined by its difference from another one.
struct Variant {
  Purpose purpose;
  Purpose base;
  Conditions allows;
  Conditions also_bars;
};

[[nodiscard]] std::span<const Variant> Variants();
/// One row for each condition, in their order.
[[nodiscard]] std::span<const Row> Table();
[[nodiscard]] std::string_view Name(Condition condition);
[[nodiscard]] std::string_view Name(Purpose purpose);
/// The names of the conditions, in the order of the table.
[[nodiscard]] std::vector<std::string> NamesOf(Conditions conditions);

[[nodiscard]] bool IsFit(Conditions conditions, Purpose purpose);
/// Whether `condition` bars the purpose, and no other one of the conditions does.
[[nodiscard]] bool IsBarredOnlyBy(Conditions conditions, Purpose purpose, Condition condition);
/// Returns the first of the conditions that bars the purpose, if any does.
[[nodiscard]] std::optional<Condition> FindBarringCondition(Conditions conditions, Purpose purpose);

/// As in "data2:8088 is down". The text always contains the condition's name.
[[nodiscard]] std::string Describe(Condition condition, std::string_view address);
/// Returns the advice that ends the condition, such as "start it". No advice causes data loss.
[[nodiscard]] std::string Remedy(Condition condition, std::string_view address, ShardId shard);
/// Joins Describe() and Remedy() for the first condition that bars the purpose. Empty if none does.
[[nodiscard]] std::string WhyUnfit(Conditions conditions, Purpose purpose, std::string_view address,
                                   ShardId shard = {});

}  // namespace almanac::supervisor::fitness
