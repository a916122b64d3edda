// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands that restore databases from a backup of points, and that record such a backup. Part
// of commands.h.
//
// Layer: model.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "model/access/permissions.h"
#include "model/conditions/observation_commands.h"
#include "model/feature_level.h"

namespace almanac::model {

struct RestoredShard {
  ShardId source{};              ///< Its id in the backup.
  ShardId id{};                  ///< Assigned by BeginRestore.
  std::vector<NodeId> owners{};  ///< Assigned by BeginRestore.
};

struct RestoredGroup {
  ShardGroupId id{};  ///< Assigned by BeginRestore.
  std::int64_t start_time = 0;
  std::int64_t end_time = 0;
  std::optional<std::int64_t> truncated_at{};
  /// In the backup's order, because a series' hash selects a shard by position.
  std::vector<RestoredShard> shards{};
};

struct RestoredPolicy {
  std::string name{};
  std::int64_t duration = 0;
  std::int64_t shard_group_duration = 0;
  std::uint32_t replica_n = 0;
  std::vector<RestoredGroup> groups{};
};

struct RestoredQuery {
  std::string name{};
  std::string query{};
};

struct RestoredDatabase {
  std::string name{};
  std::string default_policy{};
  std::vector<RestoredPolicy> policies{};
  std::vector<RestoredQuery> queries{};
};

struct RestoredUser {
  std::string name{};
  std::string hash{};  ///< Never logged.
  bool admin = false;
  Permissions grants{};  ///< Ignored if the user has an account.
};

/// Outcome::value of a rejected restore command.
enum class RestoreRejection : std::uint8_t { kInvalid, kConflict, kHeld, kNotFound };

/// Reserves the names of databases, assigns ids and owners, and gives `runner` the hold. The
/// outcome's value is the restore's id. If a restore of `source` is open, its plan stays, except
/// that owners which are gone, draining or absent are replaced.
struct BeginRestore {
  static constexpr int kType = 1070;
  static constexpr std::string_view kName = "BeginRestore";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::string source{};      ///< A digest of the backup and the options.
  std::string backup{};      ///< The backup's name, for operators.
  std::uint64_t runner = 0;  ///< A random number of the process that loads the shards; not 0.
  std::int64_t hold = 0;     ///< Nanoseconds.
  std::vector<RestoredDatabase> databases{};
  std::vector<NodeId> absent{};  ///< Avoided as owners if the other nodes suffice.
  /// The restored shards, and all later ones, get higher ids than this. It is ignored below
  /// FeatureLevel::kEvidence, and if the restore is already open.
  ShardId ids_above{};
};

/// Takes, renews or (with a `hold` of 0) releases the exclusive right to change the copies of a
/// restore. Rejected while another runner's hold lasts.
struct HoldRestore {
  static constexpr int kType = 1071;
  static constexpr std::string_view kName = "HoldRestore";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::uint64_t id = 0;
  std::uint64_t runner = 0;
  std::int64_t hold = 0;    ///< Nanoseconds.
  bool is_renewal = false;  ///< Rejected if another runner has had the hold since.
};

/// Adds the databases of a restore, and the users and roles that the cluster lacks.
struct FinishRestore {
  static constexpr int kType = 1072;
  static constexpr std::string_view kName = "FinishRestore";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::uint64_t id = 0;
  std::uint64_t runner = 0;
  std::vector<RestoredUser> users{};
  std::vector<Grantee> accounts{};
  std::vector<Grantee> roles{};
  std::vector<ShardNote> loaded{};  ///< The shards that have points. From level kDoubts on.
};

/// Ends a restore without its databases. The runner has removed the copies, except on `unreached`.
struct AbortRestore {
  static constexpr int kType = 1073;
  static constexpr std::string_view kName = "AbortRestore";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::uint64_t id = 0;
  std::uint64_t runner = 0;
  std::vector<NodeId> unreached{};
};

/// Records a finished backup. It is complete if it has neither doubts nor a selection.
struct RecordBackup {
  static constexpr int kType = 1074;
  static constexpr std::string_view kName = "RecordBackup";
  static constexpr FeatureLevel kLevel = FeatureLevel::kShardFiles;
  std::string name{};
  std::string selection{};  ///< Empty for the whole cluster.
  std::uint64_t shards = 0;
  std::uint64_t bytes = 0;
  std::uint64_t doubts = 0;
};

/// Records that a tool begins or has finished writing a backup's points into an existing database.
/// Its only effect is an event.
struct RecordMerge {
  static constexpr int kType = 1075;
  static constexpr std::string_view kName = "RecordMerge";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDiskEpochs;
  std::string database{};
  std::string backup{};
  std::string selection{};  ///< Empty for the whole database.
  bool is_finished = false;
  std::uint64_t values = 0;    ///< Written.
  std::uint64_t rejected = 0;  ///< Values that could not be stored.
};

}  // namespace almanac::model
