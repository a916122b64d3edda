// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The continuous query service of a fake data node: it requests the lease and counts the queries
// that it would run. It computes no results.
//
// Layer: testing.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "testing/data_node/meta_caller.h"
#include "testing/data_node/metadata_view.h"

namespace almanac::testing {

/// What /lease answered.
struct LeaseAnswer {
  int status = 0;
  std::string body;
};

/// Follows the real service. Every request goes to the first meta server, without a timeout, and
/// with node id 0 if the metadata does not list the node. After status 503 it sleeps for 10^n ms
/// (n = 1..10) and tries again; any other failure ends the round. Confined to the node's loop.
class ContinuousQuerier {
 public:
  /// The arguments outlive the querier; `servers` is the node's list, which changes.
  ContinuousQuerier(const DataNodeSettings& settings, const std::vector<std::string>& servers,
                    const MetadataView& view, MetaCaller& caller, DataNodeEffects& effects)
      : settings_(settings), servers_(servers), view_(view), caller_(caller), effects_(effects) {}

  void Start() { ScheduleRound(); }

  [[nodiscard]] const std::vector<LeaseAnswer>& leases() const { return leases_; }
  /// The real node's statistic cq.queryOk.
  [[nodiscard]] std::uint64_t runs() const { return runs_; }

 private:
  void ScheduleRound();
  /// `backoff` is the sleep that follows if the service is unavailable.
  void RequestLease(Duration backoff);
  void BackOff(Duration backoff);
  void RunDueQueries();

  const DataNodeSettings& settings_;
  const std::vector<std::string>& servers_;
  const MetadataView& view_;
  MetaCaller& caller_;
  DataNodeEffects& effects_;
  std::vector<LeaseAnswer> leases_;
  /// By database and query name: the number of the GROUP BY interval in which it was last seen.
  std::map<std::pair<std::string, std::string>, std::int64_t> last_interval_;
  std::uint64_t runs_ = 0;
};

}  // namespace almanac::testing
