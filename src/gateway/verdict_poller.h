// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps one request for the node's verdict open at the leader of the meta servers.
//
// Layer: gateway.
#pragma once

#include <boost/json/fwd.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "config/node_config.h"
#include "gateway/read_gate.h"
#include "gateway/route_board.h"
#include "http/client/client.h"

namespace almanac::gateway {

/// The referenced objects must outlive the poller, and the sender must stop before it is destroyed.
struct PollerEnvironment {
  const Clock& clock;
  /// Runs a task on the loop, at that time or later. Thread-safe.
  std::function<void(Instant, Task)> run_at;
  http::Sender& sender;
  FileSystem& files;
  const server::NodeConfig& config;
  ReadGate& gate;
  Task on_change;  ///< Runs after a verdict, and at the end of a wait for one.
  std::vector<std::string> default_servers{};  ///< They are asked while the node names none.
  /// Runs with each of the leader's lists. Optional.
  std::function<void(const wire::DownMembers&)> on_down_members = nullptr;
  /// The poller takes these, and reports them to the leader. Optional.
  std::set<ShardId>* damaged_shards = nullptr;
  std::set<std::string>* unordered_deletes = nullptr;  ///< The same.
  RouteBoard* routes = nullptr;                        ///< Null unless the gateway takes clients.
  /// Runs with each verdict's databases of which the node still has dropped shards. Optional.
  std::function<void(std::vector<std::string>)> on_dropped = nullptr;
};

/// Confined to the loop.
class VerdictPoller {
 public:
  explicit VerdictPoller(PollerEnvironment env) : env_(std::move(env)) {}

  /// Call it when the gate may have changed. It asks at once for a new start, or if reads wait.
  void Update();
  /// Asks `leader` at once, instead of waiting for a leader whose host may be off. Any caller can
  /// send a hint, so it ignores a server that the node does not list, and hints that come too
  /// often.
  void FollowHint(const std::string& leader);

  /// Call it when a delete may have begun or ended. It then ends a request that the leader holds.
  void ReportDeletes();

 private:
  /// Reads the node's list of meta servers, and then asks them in turn.
  void BeginRound();
  [[nodiscard]] http::ClientRequest RequestTo(const std::string& server,
                                              const std::string& query) const;
  void Ask();
  /// A new leader can take many seconds to judge the node, but knows at once which servers are
  /// down. This repeats itself until that server fails, or a verdict arrives.
  void AskForDownMembers(const std::string& server);
  void Receive(const Result<http::ClientResponse>& response, Instant asked_at);
  void TakeReceipts(const boost::json::object& verdict);
  void PublishServers();
  void PauseRound(const std::string& why);
  /// Returns a task that does nothing if another attempt has begun meanwhile.
  [[nodiscard]] Task UnlessSuperseded(Task task);

  const PollerEnvironment env_;
  std::vector<std::string> servers_;  ///< Those that this round has yet to try. The last is next.
  std::string leader_;                ///< The server of the last verdict.
  std::string lost_leader_;           ///< The last leader that has failed a request.
  std::vector<std::string> listed_;   ///< All servers of this round.
  std::string hinted_;                ///< The server of the last hint, until the next verdict.
  Instant next_hint_at_ = Instant::min();
  std::string start_;
  std::string verdict_id_;
  std::set<ShardId> unheard_;  ///< The damaged shards, until the leader has recorded them.
  std::set<std::string> unheard_deletes_;  ///< The same. The last request has named them.
  bool is_held_ = false;                   ///< The leader may be holding that request.
  std::string failure_;                    ///< The most telling one of this round.
  std::string logged_failure_;
  std::optional<Instant> wait_end_;
  bool has_compared_lists_ = false;
  bool is_hurried_ = false;  ///< Reads may be waiting for this round.
  std::uint64_t attempt_ = 0;
  std::uint64_t down_responses_ = 0;    ///< Only the newest one leads to another request.
  WorkerPool reader_{"servers", 1, 4};  ///< The node's disk must not be able to stall the loop.
};

}  // namespace almanac::gateway
