// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Placement rules: whether a database is spread over all data nodes, or kept together on an ordered
// list of nodes, its homes; and how many replicas it has at least.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "model/containers/persistent_map.h"
#include "model/feature_level.h"

namespace almanac::model {

class Cluster;
struct Database;
struct PrivateState;
struct PublicState;
struct RetentionPolicy;

/// The database of the data nodes' own statistics. Each node writes only its own statistics, so
/// this database is always spread.
inline constexpr std::string_view kInternalDatabase = "_internal";

/// The numbers are part of the stored format.
enum class PlacementRule : std::uint32_t {
  kUnset = 0,  ///< See PlacementRules::ClusterRule().
  kSpread = 1,
  kTogether = 2,
};

struct DatabaseHomes {
  std::string database{};
  PlacementRule rule = PlacementRule::kUnset;
  /// A retention policy with replication factor N uses the first N homes.
  std::vector<NodeId> homes{};
  bool is_chosen = false;  ///< An operator has named the homes, so balancing leaves them alone.
  std::uint32_t min_replicas = 0;  ///< An exception from the cluster's minimum; 0: none.
  bool is_inherited = false;       ///< No operator has asked for that exception, or accepted it.

  friend bool operator==(const DatabaseHomes&, const DatabaseHomes&) = default;
};

/// Entries in the order of their names. Copies share them, so a change costs the same for any size.
class HomesByDatabase {
 public:
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  [[nodiscard]] bool empty() const { return entries_.empty(); }
  [[nodiscard]] const DatabaseHomes& operator[](std::size_t at) const {
    return *entries_.at(at).value;
  }
  [[nodiscard]] const DatabaseHomes* Find(std::string_view database) const;
  [[nodiscard]] std::size_t CountHomesOn(NodeId node) const;
  void ForEach(const std::function<void(const DatabaseHomes&)>& visit) const;

  /// Replaces any entry of the same database. The name is the one that decoders call.
  void push_back(DatabaseHomes entry);
  void Erase(std::string_view database);

  [[nodiscard]] bool operator==(const HomesByDatabase& other) const;

 private:
  using Entry = std::shared_ptr<const DatabaseHomes>;

  PersistentMap<std::string, Entry, NoSummary<Entry>, std::less<>, 16> entries_;
  std::map<NodeId, std::size_t> counts_;
};

inline constexpr std::uint32_t kDefaultMinReplicas = 2;
inline constexpr std::uint32_t kMinReplicasMax = 16;

struct PlacementRules {
  PlacementRule fallback = PlacementRule::kUnset;  ///< The rule that was stored for the cluster.
  HomesByDatabase databases{};  ///< Only those with a rule, a home or an exception.

  // These are set from level kDefaults on. Earlier log entries replay without them.
  PlacementRule default_rule = PlacementRule::kUnset;
  std::uint32_t min_replicas = 0;
  /// How often shards have come to need more replicas since the last SettleReplicas.
  std::uint64_t unsettled_raises = 0;

  /// Null if the database has no entry.
  [[nodiscard]] const DatabaseHomes* Find(std::string_view database) const {
    return databases.Find(database);
  }
  /// A copy of the database's entry, or an empty one.
  [[nodiscard]] DatabaseHomes EntryOf(std::string_view database) const;
  /// Stores `entry` without the homes of a spread database, or erases it if nothing remains.
  void Put(DatabaseHomes entry);
  /// Puts each entry again, after `edit` has changed it.
  void EditEach(const std::function<void(DatabaseHomes&)>& edit);

  /// For the databases without a rule of their own: `fallback`, `default_rule`, or else kSpread.
  [[nodiscard]] PlacementRule ClusterRule() const;
  [[nodiscard]] bool IsTogether(std::string_view database) const;
  [[nodiscard]] bool has_defaults() const { return min_replicas != 0; }

  /// At least 1.
  [[nodiscard]] std::uint32_t MinReplicasOf(std::string_view database) const;
  /// The *effective* number of replicas of a policy: its `factor`, or the database's minimum as far
  /// as there are `data_nodes`.
  [[nodiscard]] std::uint32_t ReplicasOf(std::string_view database, std::uint32_t factor,
                                         std::size_t data_nodes) const;

  friend bool operator==(const PlacementRules&, const PlacementRules&) = default;
};

/// The rules of a new cluster.
[[nodiscard]] PlacementRules DefaultRules();

/// Gives the defaults to rules that have none, so that the databases of `state` stay as they are:
/// a split database stays spread, and one with a single replica gets an exception. Each
/// shard in `moving` has one owner more than replicas.
[[nodiscard]] PlacementRules WithDefaults(PlacementRules rules, const PublicState& state,
                                          const std::set<ShardId>& moving = {});

/// PlacementRules::ReplicasOf() in this cluster.
[[nodiscard]] std::uint32_t ReplicasOf(const Cluster& cluster, const Database& database,
                                       const RetentionPolicy& policy);

[[nodiscard]] Digest StateDigest(const PlacementRules& rules);

/// The reference lives as long as the argument.
[[nodiscard]] const PlacementRules& RulesOf(const PrivateState& state);
[[nodiscard]] const PlacementRules& RulesOf(const Cluster& cluster);

/// Returns whether the live shards of some retention policy have different owners. A query must
/// then combine the responses of several nodes, and can return an incomplete result. This function
/// visits every shard group of the database.
[[nodiscard]] bool IsSplit(const Database& database);

/// Whether a database exists that is neither `_internal` nor a barrier.
[[nodiscard]] bool HasUserDatabases(const PublicState& state);

/// Whether a live group has several shards. SLIMIT and SOFFSET then apply to each of them.
[[nodiscard]] bool HasDividedGroups(const Database& database);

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

/// Replaces all rules and homes with those of a backup. Rules with defaults need level kDefaults.
struct RestorePlacement {
  static constexpr int kType = 1054;
  static constexpr std::string_view kName = "RestorePlacement";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  PlacementRules rules{};
};

/// Sets the minimum of replicas: the exception of `database`, all inherited exceptions, or else the
/// cluster's. The outcome's value is the number of minimums that it has changed or accepted.
struct SetMinReplicas {
  static constexpr int kType = 1096;
  static constexpr std::string_view kName = "SetMinReplicas";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDefaults;
  std::string database{};
  std::uint32_t replicas = 0;  ///< 0 ends an exception, or restores the cluster's default.
  bool is_for_inherited = false;
};

/// The leader has given the shards their minimum, as of that many PlacementRules::unsettled_raises.
struct SettleReplicas {
  static constexpr int kType = 1097;
  static constexpr std::string_view kName = "SettleReplicas";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDefaults;
  std::uint64_t raises = 0;
};

}  // namespace almanac::model
