// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The client for the TCP port of data nodes (8088). shard_stream.h and upload.h build on it.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "datanode/data_node_rpc.h"
#include "datanode/dialer.h"
#include "datanode/running_deletes.h"
#include "tsm/block.h"

namespace almanac::datanode {

/// How long a node may be silent before a call treats it as frozen.
inline constexpr std::chrono::seconds kSilenceMax{25};
/// Replaces kSilenceMax during a transfer, because a failed transfer must start over.
inline constexpr std::chrono::seconds kPauseMax{60};
/// How long a flush or a write may take while the node responds to other requests.
inline constexpr std::chrono::minutes kSlowWorkMax{2};

/// The time that a node gets for silent work on `series` series, besides the call's fixed timeout.
/// The result is at most a day, whatever number a node has reported.
[[nodiscard]] Duration TimeForSeries(std::uint64_t series, Duration each);

/// Where a node keeps a shard.
struct ShardPath {
  std::string database;
  std::string policy;
  ShardId id;

  /// `<database>/<policy>/<id>/`, as it appears in the node's tar streams.
  [[nodiscard]] std::string Directory() const;
};

class KeptConnections;

/// A cheap, copyable handle that ties a dialer to a stop token. Thread-safe. Every call has a
/// deadline, and returns kClosed soon after the stop. Errors are those of DataNodeRpc.
class Client final : public DataNodeRpc {
 public:
  /// `clock` and `dialer` outlive the client and its copies.
  Client(const Clock& clock, Dialer& dialer, std::stop_token stop = {})
      : clock_(&clock), dialer_(&dialer), stop_(std::move(stop)) {}

  /// A client that obeys `stop` instead of this one's token. It keeps no connections.
  [[nodiscard]] Client With(std::stop_token stop) const {
    return {*clock_, *dialer_, std::move(stop)};
  }
  /// A client whose writes and TypeOfField() reuse their connections, until its last copy ends. A
  /// call that fails closes its connection.
  [[nodiscard]] Client ForOneOperation() const;
  [[nodiscard]] const Clock& clock() const { return *clock_; }
  [[nodiscard]] const std::stop_token& stop() const { return stop_; }

  [[nodiscard]] Result<wire::data_node::NodeInfo> JoinCluster(
      const std::string& address, const wire::data_node::JoinClusterRequest& request) override;
  [[nodiscard]] Status LeaveCluster(const std::string& address) override;
  [[nodiscard]] Status RemoveShard(const std::string& address, ShardId shard) override;
  [[nodiscard]] Result<std::map<ShardId, HeldShard>> ListShards(
      const std::string& address) override {
    return ListShards(address, kSilenceMax);
  }
  [[nodiscard]] Status RemoveHintedHandoff(const std::string& address, NodeId node) override;

  /// Its cost grows with the node's shards. kTimeout while the node receives an upload.
  [[nodiscard]] Result<std::map<ShardId, HeldShard>> ListShards(const std::string& address,
                                                                Duration patience) const;
  /// As RemoveShard, but it also succeeds if the node has no copy. The deadline grows with the
  /// copy's `series`.
  [[nodiscard]] Status EnsureRemoved(const std::string& address, ShardId shard,
                                     std::uint64_t series = 0) const;
  /// An empty write, which creates the shard unless it exists. kInvalid if the copy failed to open.
  /// kPrecondition, here and in WriteShard(): the node's disk is full.
  [[nodiscard]] Status CreateShard(const std::string& address, const ShardPath& shard) const;
  /// Writes points from PointEncoder. It never creates the shard: a node without it drops the
  /// points and reports success. kInvalid: a field has another type there. kExhausted: the node
  /// dropped some points, as at a limit on series or tag values.
  [[nodiscard]] Status WriteShard(const std::string& address, ShardId shard,
                                  std::vector<std::string> points) const;
  /// The barrier probe: whether the node's cached metadata contains `database`.
  [[nodiscard]] Result<bool> KnowsDatabase(const std::string& address,
                                           const std::string& database) const;
  /// The type that the field has in that shard; nothing if the shard has no such field. Both names
  /// are unescaped.
  [[nodiscard]] Result<std::optional<tsm::ValueType>> TypeOfField(const std::string& address,
                                                                  ShardId shard,
                                                                  std::string_view measurement,
                                                                  std::string_view field) const;
  /// The same for several shards and measurements. A node prefers a field to a tag.
  [[nodiscard]] Result<std::optional<tsm::ValueType>> TypeOfField(
      const std::string& address, const wire::data_node::MapTypeRequest& request) const;
  /// Runs a DELETE or DROP on that node alone. It waits even for a frozen node, which would still
  /// run the statement. kRejected: the statement has failed.
  [[nodiscard]] Status RunDelete(const std::string& address, const std::string& database,
                                 const std::string& statement, Duration patience) const;
  /// Sends a record that only the node's gateway knows, and returns the answer's message.
  [[nodiscard]] Result<std::string> OrderGateway(const std::string& address,
                                                 std::string_view record, Duration patience) const {
    return Ask(address, record, patience, Failures::kPlain);
  }
  /// Whether the node runs a SELECT INTO, such as a continuous query, that may read the database.
  [[nodiscard]] Result<bool> IsComputingFrom(const std::string& address,
                                             const std::string& database) const;
  /// How many series the shard's index has; 0 if the node lacks the shard. With the inmem index,
  /// the count covers the whole database. Its cost grows with the series, so its deadline grows
  /// with the `expected` number.
  [[nodiscard]] Result<std::uint64_t> CountIndexedSeries(const std::string& address, ShardId shard,
                                                         std::uint64_t expected = 0) const;
  /// The running DELETE and DROP statements that clients have sent to this node. The other nodes
  /// execute them too, but do not list them.
  [[nodiscard]] Result<std::vector<RunningDelete>> ListDeletes(const std::string& address) const;
  [[nodiscard]] Result<bool> IsRunningDelete(const std::string& address) const;
  /// Sends a request that needs the lock that every write needs. True if it gets no response for
  /// `stall_max` while the node responds to other requests. A pause of the whole node is not a
  /// stall; it becomes an error after kPauseMax.
  [[nodiscard]] Result<bool> AreWritesStalled(const std::string& address, Duration stall_max) const;
  /// Makes the node connect to `peer`, with the settings that its queries and writes use. Returns
  /// the node's error, which is empty if it has connected. Neither node changes. The node takes the
  /// lock for creating a shard, so it must not be receiving an upload.
  [[nodiscard]] Result<std::string> TestConnection(const std::string& address,
                                                   const std::string& peer) const;

  /// Connects, and sends nothing.
  [[nodiscard]] Result<std::unique_ptr<Connection>> Dial(const std::string& address,
                                                         Duration patience) const;
  /// Connects and sends `request`, which begins with the byte that selects the node's service.
  [[nodiscard]] Result<std::unique_ptr<Connection>> Send(const std::string& address,
                                                         std::string_view request,
                                                         Duration patience = kSilenceMax) const;
  /// Waits for a response to slow work: for up to `patience`, but only while the node responds to
  /// other requests within `silence_max`. Returns as Connection::ReadSome does.
  [[nodiscard]] Result<std::size_t> AwaitResponse(const std::string& address,
                                                  Connection& connection, std::span<char> into,
                                                  Duration patience,
                                                  Duration silence_max = kSilenceMax) const;

 private:
  enum class Failures : std::uint8_t { kPlain, kExplained };
  /// Waits for the first bytes of a response.
  using Await = std::function<Result<std::size_t>(Connection&, std::span<char>)>;

  /// Sends one record, and returns the message of the response. With `await`, `patience` applies to
  /// the connection and to the rest of the response.
  [[nodiscard]] Result<std::string> Ask(const std::string& address, std::string_view record,
                                        Duration patience, Failures failures,
                                        const Await& await = nullptr) const;
  [[nodiscard]] Status Command(const std::string& address, std::string_view record,
                               Duration patience, Failures failures,
                               const Await& await = nullptr) const;
  /// The JSON of SHOW QUERIES.
  [[nodiscard]] Result<std::string> ListQueries(const std::string& address) const;
  /// AwaitResponse() for up to `patience`. `address` must outlive the result.
  [[nodiscard]] Await WhileAlive(const std::string& address, Duration patience) const;
  [[nodiscard]] Status Write(const std::string& address,
                             const wire::data_node::WriteShardRequest& request) const;

  const Clock* clock_;
  Dialer* dialer_;
  std::stop_token stop_;
  std::shared_ptr<KeptConnections> kept_;  ///< Null: each call connects.
};

}  // namespace almanac::datanode
