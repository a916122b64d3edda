// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Placement rules: whether a database is spread over all data nodes, or kept together on an ordered
// list of nodes, its homes.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "model/feature_level.h"

namespace almanac::model {

class Cluster;
struct Database;
struct PrivateState;

/// The database of the data nodes' own statistics. Each node writes only its own statistics, so
/// this database is always spread.
inline constexpr std::string_view kInternalDatabase = "_internal";

/// The numbers are part of the stored format.
enum class PlacementRule : std::uint32_t {
  kUnset = 0,  ///< For a database, the cluster's rule applies. For the cluster, it means kSpread.
  kSpread = 1,
  kTogether = 2,
};

struct DatabaseHomes {
  std::string database{};
  PlacementRule rule = PlacementRule::kUnset;
  /// A retention policy with replication factor N uses the first N homes.
  std::vector<NodeId> homes{};
  bool is_chosen = false;  ///< An operator has named the homes, so balancing leaves them alone.
  friend bool operator==(const DatabaseHomes&, const DatabaseHomes&) = default;
};

struct PlacementRules {
  PlacementRule fallback = PlacementRule::kUnset;  ///< The cluster's rule.
  std::vector<DatabaseHomes> databases{};  ///< Sorted by name; only those with a rule or a home.

  /// Null if the database has no entry.
  [[nodiscard]] const DatabaseHomes* Find(std::string_view database) const;
  [[nodiscard]] bool IsTogether(std::string_view database) const;
  friend bool operator==(const PlacementRules&, const PlacementRules&) = default;
};
[[nodiscard]] Digest StateDigest(const PlacementRules& rules);

/// The reference lives as long as the argument.
[[nodiscard]] const PlacementRules& RulesOf(const PrivateState& state);
[[nodiscard]] const PlacementRules& RulesOf(const Cluster& cluster);

/// Returns whether the live shards of some retention policy have different owners. A query must
/// then combine the responses of several nodes, and can return an incomplete result. This function
/// visits every shard group of the database.
[[nodiscard]] bool IsSplit(const Database& database);

/// "spread" or "together"; "default" for kUnset.
[[nodiscard]] std::string_view Name(PlacementRule rule);

/// Sets the rule of a database, or that of the cluster if `database` is empty.
struct SetPlacementRule {
  static constexpr int kType = 1052;
  static constexpr std::string_view kName = "SetPlacementRule";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  std::string database{};
  PlacementRule rule = PlacementRule::kUnset;
  std::vector<NodeId> homes{};  ///< If it is empty, the cluster chooses the homes.
  /// If true, the command changes nothing once a rule is stored or a user's database exists.
  bool only_if_new = false;
};

/// Replaces the homes of these databases with those that a plan has chosen. It does not change
/// their rules.
struct SetHomes {
  static constexpr int kType = 1053;
  static constexpr std::string_view kName = "SetHomes";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  std::vector<DatabaseHomes> databases{};
};

/// Replaces all rules and homes with those of a backup.
struct RestorePlacement {
  static constexpr int kType = 1054;
  static constexpr std::string_view kName = "RestorePlacement";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  PlacementRules rules{};
};

}  // namespace almanac::model
