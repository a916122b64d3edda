// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The verdicts that shard jobs use and produce (decision 0051). A task has just read the copies of
// its shard, so it can verify them with little further reading.
//
// Layer: supervisor/jobs/driver. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

#include "supervisor/jobs/driver/node_probes.h"
#include "supervisor/jobs/replica_check.h"

namespace almanac::supervisor {

/// The files that the task need not compare. Empty if comparing is the purpose of the task.
[[nodiscard]] std::vector<model::VerifiedCopy> VerifiedCopiesOf(const TaskInCluster& at);

/// The value of UploadOptions::checked_digest for an upload from `donor`.
[[nodiscard]] std::optional<std::uint64_t> CheckedDigestOf(const TaskInCluster& at,
                                                           const CensusReport& census,
                                                           NodeId donor);

/// Thread-safe. One object serves one term.
class JobVerdicts {
 public:
  explicit JobVerdicts(const JobEnvironment& environment) : env_(environment) {}

  /// Compares the owners that the task leaves behind, and keeps the verdict if it is clean and the
  /// shard is at rest. Any other result is dropped, because verification will find and report it.
  void Verify(const TaskInCluster& at, copies::Progress& progress, const std::stop_token& stop);
  /// Commits the kept verdicts whose tasks have ended, if the compared nodes are now the owners.
  void Record();

 private:
  struct Pending {
    model::JobId job;
    std::size_t position = 0;
    model::ShardVerdict verdict;
  };

  /// Lists the owners now. Returns nothing unless each has the shard, on its recorded disk.
  [[nodiscard]] std::optional<std::uint64_t> HashListings(const ReplicaCheck& check,
                                                          const std::stop_token& stop) const;

  const JobEnvironment env_;
  std::mutex mutex_;
  std::map<ShardId, Pending> pending_;  ///< Guarded by mutex_.
};

}  // namespace almanac::supervisor
