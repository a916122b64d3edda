// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The requests of `restore -merge` to the meta servers.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "ctl/connection/leader_client.h"
#include "ctl/errors.h"
#include "model/cluster.h"

namespace almanac::ctl {

/// What the events of a merge record.
struct MergeRecord {
  std::string database;
  std::string backup;
  std::string selection;
  bool is_finished = false;
  std::uint64_t values = 0;
  std::uint64_t rejected = 0;
};

/// Each request is repeated at the other servers while there is no leader. Thread-compatible.
class MergeClient {
 public:
  template <typename T>
  using Reply = tl::expected<T, CommandError>;

  explicit MergeClient(Invocation& invocation);

  /// Fails unless the caller has the rights of a restore.
  [[nodiscard]] CommandResult CheckRights();
  [[nodiscard]] Reply<model::PublicState> ReadMetadata();
  /// For each of `shards` that a job has yet to copy, repair or remove, the id of that job.
  [[nodiscard]] Reply<std::map<ShardId, std::uint64_t>> FindJobs(const std::set<ShardId>& shards);
  /// Succeeds also if a group covers `time` already.
  [[nodiscard]] CommandResult CreateGroup(const std::string& database, const std::string& policy,
                                          model::UnixNanos time);
  [[nodiscard]] CommandResult Record(const MergeRecord& record);

 private:
  [[nodiscard]] Reply<std::string> Ask(const Question& question);

  Invocation& invocation_;
  LeaderClient leader_;
  bool has_reached_server_ = false;
};

}  // namespace almanac::ctl
