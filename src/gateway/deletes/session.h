// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One statement's work on this gateway's node, in the steps that the leader orders.
//
// Layer: gateway. Blocking: for worker threads.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "base/os/file_system.h"
#include "config/node_config.h"
#include "datanode/client.h"
#include "gateway/traffic.h"
#include "influxql/deletes.h"
#include "wire/delete_orders.h"

namespace almanac::gateway {

/// The referenced objects must outlive the sessions.
struct SessionEnvironment {
  const Clock& clock;
  FileSystem& files;
  const server::NodeConfig& config;
  Traffic& traffic;
  datanode::Client node;
  std::string address;  ///< At which `node` reaches the node without the gateway.
};

/// Run() and what it calls are for one worker at a time. Renew(), End(), is_over() and
/// obstacle() are thread-safe.
class Session {
 public:
  Session(const SessionEnvironment& env, wire::DeleteOrder opening);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  [[nodiscard]] wire::DeleteAnswer Run(wire::DeleteStep step);

  /// It has no effect on a session that is over.
  void Renew();
  /// Releases the writes and the backups. A step that is running begins nothing new.
  void End();
  [[nodiscard]] bool is_over() const { return env_.clock.Now() >= expires_at_.load(); }
  [[nodiscard]] bool is_holding() const { return !is_over() && env_.clock.Now() < holds_until_; }
  /// What the running step waits for.
  [[nodiscard]] std::string obstacle() const;

  // The rest is for the steps, which are also in erasure.cc.
  [[nodiscard]] const SessionEnvironment& env() const { return env_; }
  [[nodiscard]] const wire::DeleteOrder& order() const { return order_; }
  [[nodiscard]] const influxql::Delete& statement() const { return statement_; }
  [[nodiscard]] Status Proceed() const;
  /// Waits until `find_obstacle` returns an empty text. kTimeout, with that text, at the deadline.
  [[nodiscard]] Status Await(const std::function<Result<std::string>()>& find_obstacle,
                             Instant deadline = Instant::max());
  /// Why the node cannot reopen one of the shards without waiting for a read from before `latest`.
  [[nodiscard]] Result<std::string> FindReader(const std::vector<ShardId>& shards,
                                               Instant latest) const;
  /// Also proves that the copy is open. kNotFound if the node lacks it.
  [[nodiscard]] Status Flush(const wire::OrderedShard& shard) const;
  [[nodiscard]] Status RunOnNode(const influxql::Delete& statement);
  /// In `[data] dir`, or in `wal-dir`.
  [[nodiscard]] std::string DirectoryOf(const wire::OrderedShard& shard, bool of_log = false) const;
  [[nodiscard]] Result<bool> HasDirectory(const wire::OrderedShard& shard) const;

 private:
  [[nodiscard]] Status RunStep(wire::DeleteStep step, wire::DeleteAnswer* answer);
  [[nodiscard]] Status Open();
  [[nodiscard]] Status CheckTags(const influxql::TagCondition& condition,
                                 std::vector<std::string>* checked) const;
  /// Waits for the readers and backups of the sorted shards, and bars new backups.
  [[nodiscard]] Status PrepareReopening(const std::vector<ShardId>& shards, bool writes);
  [[nodiscard]] Status FindMisordered();
  [[nodiscard]] Status Hold();
  [[nodiscard]] Status Drain();
  [[nodiscard]] Status AwaitStoredWrites();
  [[nodiscard]] Result<std::map<ShardId, std::string>> FindQueued() const;
  [[nodiscard]] Status FlushAll() const;
  [[nodiscard]] Status Drop();
  void Keep(Traffic::Ticket bar);

  const SessionEnvironment& env_;
  const wire::DeleteOrder order_;
  influxql::Delete statement_;
  std::vector<ShardId> shards_;  ///< These three are sorted.
  std::vector<ShardId> copies_;
  std::vector<ShardId> misordered_;  ///< See ShardFiles::HasMisorderedSeries().
  std::atomic<Instant> expires_at_;
  Instant holds_until_ = Instant::min();

  mutable std::mutex mutex_;  ///< Guards the next two.
  std::vector<Traffic::Ticket> bars_;
  std::string obstacle_;
};

}  // namespace almanac::gateway
