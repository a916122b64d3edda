// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Holds one request of each gateway, and answers it when that node's verdict has changed.
//
// Layer: supervisor/gateways.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "base/os/thread.h"
#include "store/leader_term.h"
#include "store/store.h"
#include "supervisor/census/census.h"
#include "supervisor/gateways/delete_desk.h"
#include "supervisor/gateways/read_verdicts.h"

namespace almanac::supervisor {

struct VerdictRequest {
  NodeId node{};
  GatewayReport report{};
  std::optional<std::uint64_t> known{};  ///< The id of the gateway's present verdict.
  /// Runs once, on any thread. kUnavailable if this server cannot judge the node.
  std::function<void(const Result<ReadVerdict>&)> done = nullptr;
  std::vector<std::string> unordered_deletes{};  ///< See wire::kUnorderedDeletesHeader.
  std::optional<std::uint64_t> known_routes{};   ///< See wire::kRoutesHeader.
};

/// Thread-safe. Without requests, it does no work.
class VerdictDesk {
 public:
  /// The referenced objects must outlive the desk.
  VerdictDesk(const store::Store& store, store::TermWatch& terms, Census& census,
              const Clock& clock)
      : store_(store), terms_(terms), census_(census), clock_(clock) {}

  /// Never blocks. It ends an earlier request for the same node.
  void Hold(VerdictRequest request);
  /// Call it a few times a second.
  void Tick();
  /// Ends all requests.
  void Stop();

 private:
  struct Held {
    VerdictRequest request;
    Instant until;
    std::uint64_t number = 0;  ///< In the order of arrival.
  };
  using Queues = std::set<std::pair<NodeId, ShardId>>;
  /// All that the verdicts depend on: the tally, the metadata, the nodes unfit for any read, the
  /// leader's further facts, the stuck queues, and the pending ones if any is stuck.
  using Inputs = std::tuple<std::shared_ptr<const ShardTally>, MetaIndex,
                            std::shared_ptr<const model::Observations>, std::set<NodeId>, ReadFacts,
                            Queues, Queues>;

  void Answer();
  void UpdateVerdicts(const CensusReport& report);
  [[nodiscard]] bool CanJudge(const CensusReport& report, NodeId id) const;
  void AddReceipts(const VerdictRequest& request, ReadVerdict* verdict) const;
  void EndAll(const std::string& why);

  const store::Store& store_;
  store::TermWatch& terms_;
  Census& census_;
  const Clock& clock_;

  Inputs inputs_;  ///< These four are confined to the worker.
  UnownedWatch unowned_;
  std::map<NodeId, ReadVerdict> verdicts_;
  std::shared_ptr<const wire::QueryRoutes> routes_ = std::make_shared<wire::QueryRoutes>();

  std::mutex mutex_;  ///< Guards the next three.
  std::map<NodeId, Held> held_;
  std::uint64_t last_number_ = 0;
  bool is_stopped_ = false;
  WorkerPool worker_{"verdicts", 1, 1};
};

}  // namespace almanac::supervisor
