// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The verdicts that shard jobs use and produce (decision 0051). A task has just read the copies of
// its shard, so it can verify them with little further reading. A heal or a refill has not read its
// new copy, though. It defers that, so that the job's other shards get their replicas first.
//
// Layer: supervisor/jobs/driver. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>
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
  /// `verified` is the result of VerifiedCopiesOf().
  void Verify(const TaskInCluster& at, std::vector<model::VerifiedCopy> verified,
              copies::Progress& progress, const std::stop_token& stop);
  /// Keeps what the task has read for a Verify() after its end.
  void Defer(const TaskInCluster& at, copies::Progress& progress, const std::stop_token& stop);
  /// Verifies one deferred shard whose job has no upload left. Returns false if there is none. One
  /// thread at a time may call it.
  bool VerifyNextDeferred(copies::Progress& progress, const std::stop_token& stop);
  /// Never blocks.
  [[nodiscard]] std::set<ShardId> DeferredShards() const;
  [[nodiscard]] bool has_deferred() const;
  /// Commits the kept verdicts whose tasks have ended, if the compared nodes are now the owners.
  void Record();

 private:
  struct Pending {
    model::JobId job;
    std::size_t position = 0;
    model::ShardVerdict verdict;
  };

  struct Deferred {
    model::JobId job;
    std::size_t position = 0;
    CheckedOwner source;
    /// The hash of the source's listing. A later one shows whether the shard is still at rest.
    std::uint64_t listing = 0;
    std::vector<model::VerifiedCopy> verified{};  ///< The task's end drops the shard's verdict.
    std::shared_ptr<copies::TaskMemory> memory{};
  };

  [[nodiscard]] std::optional<std::pair<ShardId, Deferred>> FindDue(const model::Cluster& cluster);
  /// Lists the owners now. Returns nothing unless each has the shard, on its recorded disk.
  [[nodiscard]] std::optional<std::uint64_t> HashListings(const ReplicaCheck& check,
                                                          const std::stop_token& stop) const;

  const JobEnvironment env_;
  mutable std::mutex mutex_;  ///< Guards the next two.
  std::map<ShardId, Pending> pending_;
  std::map<ShardId, Deferred> deferred_;
};

}  // namespace almanac::supervisor
