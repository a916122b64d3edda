// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The statistics of a data node, with its hinted handoff queues, from /debug/vars on its HTTP port.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "datanode/query_response.h"
#include "http/client/client.h"

namespace almanac::datanode {

/// A queue's attempts to deliver, since it was opened.
struct Deliveries {
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
  std::uint64_t dropped = 0;  ///< Writes that it refused, because it was full or overloaded.
  /// bytes_read can exceed bytes_written, because it includes what the queue held when opened.
  std::uint64_t bytes_written = 0;
  std::uint64_t bytes_read = 0;
  std::uint64_t disk_bytes = 0;  ///< Includes delivered points, until their segment is deleted.
  /// The queue is still unused long after the node's start, so it is probably empty. Its read
  /// position would prove that, but the node shows the position only to an admin.
  bool is_position_hidden = false;
  std::uint64_t writes = 0;  ///< Like the bytes and the points written, they include lost ones.
  std::uint64_t points_written = 0;
  std::uint64_t points_read = 0;

  /// False if a counter has fallen, so the node has purged that queue and opened this one.
  [[nodiscard]] bool Continues(const Deliveries& earlier) const {
    return succeeded >= earlier.succeeded && failed >= earlier.failed &&
           bytes_written >= earlier.bytes_written;
  }
  [[nodiscard]] bool is_unused() const { return succeeded + failed + bytes_written == 0; }
};

/// By (target node, shard).
using QueueList = std::map<std::pair<NodeId, ShardId>, Deliveries>;
using QueueSizes = std::map<std::pair<NodeId, ShardId>, std::uint64_t>;

/// After a success or a restart, a queue that holds points tries again within this time.
inline constexpr std::chrono::seconds kNextAttemptWithin{15};
/// The size of the length before each write in a queue's file, and also of the file's footer.
inline constexpr std::uint64_t kQueueFrameBytes = 8;

/// The hinted handoff queues on one data node. An empty queue remains listed until the node purges
/// it (`purge-interval`). A node never purges one that was already empty when it started, so
/// HandoffProbe omits such a queue if it can prove that.
struct HandoffQueues {
  enum class State : std::uint8_t {
    kListed,       ///< `queues` is complete.
    kUnreachable,  ///< The node did not respond. Retry.
    kHidden,       ///< The node responded without the list, for example 401. Retrying cannot help.
  };
  State state = State::kUnreachable;
  QueueList queues;
  /// Why the state is not kListed.
  std::string reason;
  bool is_too_large = false;  ///< kHidden: the statistics exceed a limit, and no setting helps.

  /// Whether the node may hold points for that copy. A listed queue may always hold some.
  [[nodiscard]] bool HasQueueFor(NodeId target, ShardId shard) const {
    return queues.contains({target, shard});
  }
};

/// The statistics of one copy. Unless noted otherwise, they count from when the node opened it.
struct ShardCounters {
  std::uint64_t requests = 0;
  std::uint64_t stored = 0;         ///< Requests that succeeded, even if they dropped bad points.
  std::uint64_t engine_errors = 0;  ///< Include the next two, and some type conflicts.
  std::uint64_t log_errors = 0;
  std::uint64_t cache_errors = 0;  ///< Requests beyond cache-max-memory-size.
  std::uint64_t fields_created = 0;
  std::uint64_t points = 0;       ///< Stored.
  std::uint64_t cache_bytes = 0;  ///< Not flushed yet.
  std::uint64_t file_bytes = 0;   ///< Of its TSM files.
  bool is_internal = false;       ///< It belongs to `_internal`, or is a marker.
  std::uint64_t files = 0;        ///< The number of its TSM files.
  std::uint64_t log_writes = 0;   ///< Like `stored`, but since the copy was last reopened.
  std::optional<std::uint64_t> indexed_series{};  ///< The series that its index has now.
  bool is_index_shared = false;                   ///< It has the inmem index of its database.
  /// Since the copy was last opened, including the entries that it then read from its log.
  std::uint64_t cache_writes = 0;
  std::uint64_t log_bytes = 0;
  std::string database{};
  std::string policy{};
  /// Part of `log_bytes`: the log that it found when it opened, or the last segment that it closed.
  std::uint64_t old_log_bytes = 0;
  std::uint64_t rejected = 0;  ///< Points that had a field of another type, or exceeded a limit.
};

/// The counters start when the node starts, or leaves a cluster.
struct NodeStatistics {
  HandoffQueues handoff{};  ///< The other fields are set only if its state is kListed.
  std::map<ShardId, ShardCounters> shards{};
  std::optional<WallTime> clock{};
  std::optional<WallTime> started{};
  std::uint64_t series = 0;          ///< Without `_internal`.
  std::uint64_t points_offered = 0;  ///< For this node's copies, by clients and by other nodes.
  std::uint64_t write_errors = 0;    ///< Of any cause, the clients' own included.
  std::uint64_t write_timeouts = 0;
  std::uint64_t points_undelivered = 0;  ///< That another owner did not take at once.
  std::uint64_t handoff_writes = 0;      ///< Stays 0 if hinted handoff is disabled.
  std::uint64_t queries = 0;             ///< Finished.
  std::uint64_t query_nanos = 0;
  std::map<std::string, std::uint64_t> database_series{};  ///< With `_internal`.
  /// Of the HTTP port. It is also set if the node hides its statistics.
  std::optional<WallTime> certificate_expiry{};
  std::uint64_t failed_runs = 0;  ///< Of continuous queries.
  QueueSizes empty_queues{};      ///< Those that `handoff.queues` omits.

  [[nodiscard]] bool is_listed() const { return handoff.state == HandoffQueues::State::kListed; }
  /// Null if the node has no such copy.
  [[nodiscard]] const ShardCounters* Find(ShardId shard) const {
    const auto found = shards.find(shard);
    return found == shards.end() ? nullptr : &found->second;
  }
  /// The series in the copy's index; 0 if that is unknown.
  [[nodiscard]] std::uint64_t SeriesOf(ShardId shard) const {
    const ShardCounters* counters = Find(shard);
    return counters == nullptr ? 0 : counters->indexed_series.value_or(0);
  }
};

/// When the node's process started, in Unix nanoseconds by its clock; 0 if that is unknown.
[[nodiscard]] inline std::int64_t StartOf(const NodeStatistics& statistics) {
  return statistics.started.value_or(WallTime()).unix_nanos;
}

inline constexpr std::chrono::seconds kStatisticsPatience{10};

struct HandoffAccess {
  bool use_tls = false;  ///< Of the TCP port.
  /// An admin, for nodes that require one. Empty: none.
  std::string user{};
  std::string password{};
};

/// Thread-safe.
class HandoffProbe {
 public:
  /// `clock` and `sender` outlive it.
  HandoffProbe(const Clock& clock, http::Sender& sender, HandoffAccess access)
      : clock_(clock), sender_(sender), access_(std::move(access)) {}

  /// The HTTP port has TLS settings of its own, so this tries the scheme of the TCP port and then
  /// the other. If the TCP port uses TLS, the password is never sent without it.
  [[nodiscard]] NodeStatistics ReadStatistics(const std::string& http_address,
                                              const std::stop_token& stop,
                                              Duration patience = kStatisticsPatience) const;

  /// Runs one statement as the same user. kDenied: the node wants other credentials.
  /// ParseRowTimes() has the other errors.
  [[nodiscard]] Result<RowTimes> RunStatement(const std::string& http_address,
                                              const std::string& database,
                                              const std::string& statement,
                                              const std::stop_token& stop) const;

 private:
  struct Page;

  /// The queues that one process of a node has shown to be empty. That holds while they are unused.
  struct EmptyQueues {
    std::int64_t started = 0;
    QueueSizes sizes{};
  };

  [[nodiscard]] Page GetDebugVars(const std::string& address, bool use_tls, Duration patience,
                                  const std::stop_token& stop) const;
  /// Repeats the request with the password if the node asks for one. While the node accepts it,
  /// later requests for that URL carry it at once, which saves a connection.
  [[nodiscard]] Result<http::ClientResponse> Get(http::ClientRequest request, bool use_tls,
                                                 const std::stop_token& stop) const;
  [[nodiscard]] NodeStatistics WithoutEmptyQueues(NodeStatistics statistics,
                                                  const std::string& address, bool use_tls,
                                                  const std::stop_token& stop) const;

  const Clock& clock_;
  http::Sender& sender_;
  const HandoffAccess access_;

  mutable std::mutex mutex_;
  mutable std::map<std::string, EmptyQueues> empty_;  ///< By HTTP address. Guarded by mutex_.
  mutable std::set<std::string> guarded_urls_;        ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
