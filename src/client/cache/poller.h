// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the metadata fresh: one long poll at a time, at one server, until it fails.
//
// Layer: client.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/os/thread.h"
#include "client/cache/delta_sync.h"
#include "client/cache/snapshot_cell.h"
#include "client/close_signal.h"
#include "client/rpc/router.h"
#include "client/rpc/server_list.h"
#include "wire/data_reader.h"

namespace almanac::client {

/// The close signal and the transport end it.
class Poller {
 public:
  /// All outlive the poller.
  Poller(const Clock& clock, Router& router, const ServerList& servers, SnapshotCell& cell,
         CloseSignal& closing, DeltaSync& deltas)
      : clock_(clock),
        router_(router),
        servers_(servers),
        cell_(cell),
        closing_(closing),
        deltas_(deltas) {}

  /// Once. Where it throws std::system_error there is no thread, and it may be tried again.
  void Start();
  /// Waits for the end, if it was started. By the thread that started it, or after it.
  void Join();

  /// Of the last attempt; empty after a success. Thread-safe.
  [[nodiscard]] std::string last_error() const;
  [[nodiscard]] bool is_marked_stale() const { return is_marked_stale_.load(); }
  /// Notes what another request has learned. Thread-safe.
  void MarkStale(bool is_stale) { is_marked_stale_.store(is_stale); }

 private:
  enum class Step { kGood, kBad };

  void Run();
  /// One poll at `server_`, answered or not.
  [[nodiscard]] Step Poll();
  /// The time for a poll that the server may hold for ever, or whose response may be large.
  [[nodiscard]] Duration LongPatience(bool is_bounded);
  [[nodiscard]] Step TakeAnswer(const http::ClientResponse& response, const DeltaOffer& offer);
  /// The server has ended a bounded poll without a change.
  [[nodiscard]] Step TakeUnchanged(const http::ClientResponse& response);
  /// Is the server alive, of our group, and are we where it is? Asked of each new one, since a poll
  /// at one of another group may be held for long, and of one that has said nothing for long.
  [[nodiscard]] Step CheckServer();
  /// Sends `server_` a consistent read. Only the leader serves it, so a follower that lags is never
  /// taken for a rollback. `reported` is the Index of its last ping.
  void LookForRollback(MetaIndex reported);
  /// Moves on to the next server that has responded since `since`.
  void NextServer(Instant since = Instant::min());
  /// The first of `in_turn` that responds, or else another address of our cluster that does.
  [[nodiscard]] std::optional<std::string> FindResponding(const std::vector<std::string>& in_turn,
                                                          Instant since);
  /// A server with a leader is level with the cache.
  void Confirm();
  void Failed(std::string error);

  const Clock& clock_;
  Router& router_;
  const ServerList& servers_;
  SnapshotCell& cell_;
  CloseSignal& closing_;
  DeltaSync& deltas_;
  std::atomic<bool> is_marked_stale_{false};

  mutable std::mutex mutex_;
  std::string last_error_;  ///< Guarded by mutex_.

  // Confined to the thread.
  std::optional<wire::DataReader> reader_;  ///< Only while responses are full states.
  std::string server_;
  bool is_checked_ = false;    ///< server_ was, since it became that.
  bool asks_for_all_ = false;  ///< The server is of another group: index 0 tells its state at once.
  int failures_ = 0;           ///< In a row.
  bool is_behind_ = false;     ///< The server that was checked last has more.
  bool is_ahead_ = false;      ///< It has less, and has sent nothing since.
  int unfinished_ = 0;         ///< Answers in a row that were not through in time.
  /// A bounded poll was overdue, and none has ended in time since: the servers may be older ones,
  /// or the response a large one.
  bool is_patient_ = false;
  int quiet_polls_ = 0;  ///< Bounded polls in a row at server_ that brought no change.
  Instant next_complaint_ = Instant::min();

  std::unique_ptr<Thread> thread_;  ///< Last: it uses all of the above. Confined to Start and Join.
};

}  // namespace almanac::client
