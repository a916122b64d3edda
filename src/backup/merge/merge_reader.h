// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the archives that a merge needs, and reads the selected values from them.
//
// Layer: backup. Blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backup/merge/rejections.h"
#include "backup/restore/saved_backup.h"
#include "datanode/point_encoder.h"
#include "model/cluster.h"

namespace almanac::backup {

struct MergeSelection {
  Selection saved;          ///< By the names in the backup. It names a database.
  std::string measurement;  ///< Not escaped; empty for all.
  std::string database;     ///< The live one that gets the values.
  std::string policy;       ///< The same; empty if each policy keeps its name.
};

/// A shard of the backup.
struct MergeSource {
  ShardId shard;
  const ShardArchives* archives = nullptr;  ///< Null if the backup has none.
  std::string policy;                       ///< The live one that gets the values.
};

/// The shards that can hold selected values, by rising id. They point into `saved`.
[[nodiscard]] std::vector<MergeSource> SelectMergeSources(const SavedBackup& saved,
                                                          const MergeSelection& selection);

/// Null if the database or the policy does not exist.
[[nodiscard]] const model::RetentionPolicy* FindLivePolicy(const model::PublicState& live,
                                                           std::string_view database,
                                                           std::string_view policy);

/// The shard of `group` to which a data node sends the points of the escaped `series`.
[[nodiscard]] const model::Shard& ShardOfSeries(const model::ShardGroup& group,
                                                std::string_view series);

/// Values of one field of one series, by rising time. Valid during the visit.
struct SelectedValues {
  std::string_view series;  ///< Escaped.
  const std::string& measurement;
  std::string_view field;
  const tsm::Column& column;  ///< Not empty.
  datanode::PointEncoder& encoder;
};

/// Thread-compatible.
class MergeReader {
 public:
  using Visitor = std::function<Status(const SelectedValues&)>;

  /// The references outlive it. The durations of the policies in `live` count from `now`.
  MergeReader(const SavedBackup& saved, const MergeSelection& selection,
              const ShardFileOptions& options, const model::PublicState& live, WallTime now)
      : saved_(saved), selection_(selection), options_(options), live_(live), now_(now) {}

  /// Visits the source's selected values as ReadShardValues does, once its archives have been
  /// checked, and adds to `*rejections` those that no node would store.
  [[nodiscard]] Status Read(const MergeSource& source, Rejections* rejections,
                            const Visitor& visit);

  /// Some of the measurements that it has seen, including those that resemble the selected one.
  [[nodiscard]] const std::set<std::string>& measurements() const { return measurements_; }

 private:
  /// Receives selected values of a key, whose measurement is in `measurement_`.
  using ColumnVisitor = std::function<Status(std::string_view key, tsm::Column& column)>;

  [[nodiscard]] Status ReadColumns(const ShardArchives& archives, const ColumnVisitor& visit);
  [[nodiscard]] Status CountSetAside(const MergeSource& source, Rejections* rejections);
  void EnterKey(std::string_view key);

  const SavedBackup& saved_;
  const MergeSelection& selection_;
  const ShardFileOptions& options_;
  const model::PublicState& live_;
  const WallTime now_;
  std::set<std::string> measurements_;
  std::string measurement_;
};

}  // namespace almanac::backup
