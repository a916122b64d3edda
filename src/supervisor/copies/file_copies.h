// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The operations on copies, carried out on data nodes.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <utility>

#include "datanode/client.h"
#include "supervisor/copies/operation.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor::copies {

/// Nine concurrent calls take about 250 MB at most, whatever the sizes of the shards, and no disk.
class FileCopies final : public ShardCopies {
 public:
  /// `witness` outlives it. Each call obeys its own stop token instead of the client's.
  FileCopies(datanode::Client client, datanode::Witness& witness, Rates rates,
             const Tuning& tuning = {})
      : client_(std::move(client)), shared_(client_.clock(), witness, rates, tuning) {}

  [[nodiscard]] Result<bool> KnowsDatabase(const std::string& node, const std::string& database,
                                           std::stop_token stop) override;
  [[nodiscard]] MergeReport Merge(const Pair& pair, const MergeOptions& options, Progress& progress,
                                  std::stop_token stop) override;
  [[nodiscard]] UploadReport Upload(const Pair& pair, const UploadOptions& options,
                                    Progress& progress, std::stop_token stop) override;
  [[nodiscard]] Result<bool> IsUnchanged(const std::string& node, const ShardIdentity& shard,
                                         const std::string& version, std::stop_token stop) override;
  [[nodiscard]] IndexReport CheckIndex(const std::string& node, const ShardIdentity& shard,
                                       IndexMode mode, Progress& progress,
                                       std::stop_token stop) override;
  [[nodiscard]] Status BeginProbe(const std::string& node, const ShardIdentity& shard,
                                  std::stop_token stop) override;
  [[nodiscard]] Status EndProbe(const std::string& node, ShardId shard,
                                const datanode::HeldShard* listed) override;
  [[nodiscard]] Status Remove(const std::string& node, ShardId shard,
                              std::stop_token stop) override;

 private:
  /// Creates each only once, because every attempt is a write to that shard.
  [[nodiscard]] Attempt<> CreateUpcoming(const datanode::Client& client, const Pair& pair,
                                         const std::vector<ShardIdentity>& upcoming);

  const datanode::Client client_;
  SharedState shared_;
  std::mutex mutex_;
  std::map<std::string, std::set<ShardId>> created_;  ///< By node. Guarded by mutex_.
};

}  // namespace almanac::supervisor::copies
