// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the archives that `restore -merge` needs, and reads the selected values from them.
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
  Selection saved;  ///< What to read, by the names in the backup. It must name a database.
  std::set<std::string> measurements;  ///< Not escaped; empty for all.
  std::string database;                ///< The live database that receives the values.
  std::string policy;                  ///< The live policy; empty if each policy keeps its name.
};

/// A shard of the backup.
struct MergeSource {
  ShardId shard;
  const ShardArchives* archives = nullptr;  ///< Null if the shard has no archive.
  std::string policy;                       ///< The live policy that receives the values.
};

/// Returns the backup's shards that can hold selected values, in ascending order of id. The results
/// point into `saved`.
[[nodiscard]] std::vector<MergeSource> SelectMergeSources(const SavedBackup& saved,
                                                          const MergeSelection& selection);

/// Null if the database or the policy does not exist.
[[nodiscard]] const model::RetentionPolicy* FindLivePolicy(const model::PublicState& live,
                                                           std::string_view database,
                                                           std::string_view policy);

/// The shard of `group` to which a data node sends the points of the escaped `series`.
[[nodiscard]] const model::Shard& ShardOfSeries(const model::ShardGroup& group,
                                                std::string_view series);

/// Values of one field of one series, in time order. The references are valid only during the call
/// to the visitor.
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

  /// The referenced arguments must outlive the reader. The reader rejects a value whose age at
  /// `now` exceeds the duration of its retention policy in `live`.
  MergeReader(const SavedBackup& saved, const MergeSelection& selection,
              const ShardFileOptions& options, const model::PublicState& live, WallTime now)
      : saved_(saved), selection_(selection), options_(options), live_(live), now_(now) {}

  /// Checks the source's archives, and then visits its selected values as ReadShardValues does.
  /// Values that no data node would store are added to `*rejections` instead.
  [[nodiscard]] Status Read(const MergeSource& source, Rejections* rejections,
                            const Visitor& visit);

  /// Returns a bounded sample of the measurements read so far, for suggestions after a typing
  /// error. The sample favors names that resemble a selected one.
  [[nodiscard]] const std::set<std::string>& measurements() const { return measurements_; }
  /// Returns the measurements that the selection names, but for which no selected value has been
  /// read. A rejected value counts as read.
  [[nodiscard]] std::set<std::string> UnmatchedMeasurements() const;
  [[nodiscard]] const MergeSelection& selection() const { return selection_; }

 private:
  /// Receives the selected values of a key. During the call, `current_measurement_` is the key's
  /// measurement.
  using ColumnVisitor = std::function<Status(std::string_view key, tsm::Column& column)>;

  [[nodiscard]] Status ReadColumns(const ShardArchives& archives, const ColumnVisitor& visit);
  [[nodiscard]] Status RejectSetAsideValues(const MergeSource& source, Rejections* rejections);
  void TrackMeasurementOfKey(std::string_view key);

  const SavedBackup& saved_;
  const MergeSelection& selection_;
  const ShardFileOptions& options_;
  const model::PublicState& live_;
  const WallTime now_;
  std::set<std::string> measurements_;
  std::set<std::string> matched_measurements_;
  std::string current_measurement_;
};

}  // namespace almanac::backup
