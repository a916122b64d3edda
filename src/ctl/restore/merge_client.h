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

#include "ctl/errors.h"
#include "ctl/invocation.h"
#include "model/cluster.h"

namespace almanac::ctl {

/// The details that the cluster's event history records when `restore -merge` begins and ends.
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
  using Reply = std::expected<T, CommandError>;

  explicit MergeClient(Invocation& invocation);

  /// Fails unless the caller has the permissions that a restore requires.
  [[nodiscard]] CommandResult CheckRights();
  [[nodiscard]] Reply<model::PublicState> ReadMetadata();
  /// Creates the shard group for `time`. It also succeeds if a group already covers that time.
  [[nodiscard]] CommandResult CreateGroup(const std::string& database, const std::string& policy,
                                          model::UnixNanos time);
  [[nodiscard]] CommandResult Record(const MergeRecord& record);

 private:
  [[nodiscard]] Reply<std::string> Ask(const Question& question);

  Invocation& invocation_;
};

}  // namespace almanac::ctl
