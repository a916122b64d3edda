// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the components that record and close gaps work with.
//
// Layer: supervisor/gaps. Blocking: for worker threads.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "datanode/query_response.h"
#include "model/conditions/gaps.h"
#include "store/leader_term.h"
#include "supervisor/census/census.h"
#include "supervisor/copies/shard_copies.h"
#include "supervisor/gaps/times.h"
#include "supervisor/jobs/job_store.h"

namespace almanac::supervisor::gaps {

/// As datanode::HandoffProbe::RunStatement().
using StatementRunner =
    std::function<Result<datanode::RowTimes>(const model::Node&, const std::string& database,
                                             const std::string& statement, const std::stop_token&)>;

/// As datanode::Client::OrderGateway().
using GatewayAsker =
    std::function<Result<std::string>(const std::string& address, std::string_view record,
                                      Duration patience, const std::stop_token&)>;

/// The referenced objects must outlive the components.
struct GapEnvironment {
  JobStore& store;
  const Clock& clock;
  Random& random;
  copies::ShardCopies& copies;
  /// These two are the census's functions of the same names.
  std::function<std::shared_ptr<const CensusReport>()> report;
  std::function<Certainty(const DataNodeReport&)> absence_since;
  StatementRunner run_statement;
  bool fills = true;
  bool recomputes = true;
  GatewayAsker ask_gateway = nullptr;
  Duration grace{};  ///< `move-grace`.

  [[nodiscard]] UnixNanos now() const { return clock.WallNow().unix_nanos; }
  /// Null unless the report is from that term, and current.
  [[nodiscard]] std::shared_ptr<const CensusReport> ReportOf(const store::LeaderTerm& term) const;
  /// Returns whether the changes are committed. Large ones take several entries.
  [[nodiscard]] bool Commit(model::NoteGaps changes) const;
};

/// Splits a large command. What ends or moves a record comes after what takes its place.
[[nodiscard]] std::vector<model::NoteGaps> InEntries(model::NoteGaps changes);

}  // namespace almanac::supervisor::gaps
