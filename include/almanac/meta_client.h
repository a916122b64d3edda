// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The metadata client: the cluster's metadata in memory, kept fresh, and every command that changes
// them.
//
// Layer: include/almanac, the public interface. docs/client.md has an example.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "almanac/error.h"
#include "almanac/metadata.h"
#include "almanac/options.h"

namespace almanac {

namespace client {
class Core;
}  // namespace client

/// How a retention policy shall be. What is unset takes the default. An existing policy is as
/// wanted only if it has all of these values.
struct RetentionPolicySpec {
  std::string name;                                              ///< "" is "autogen".
  std::optional<std::chrono::nanoseconds> duration;              ///< 0 keeps for ever; else >= 1 h.
  std::optional<std::chrono::nanoseconds> shard_group_duration;  ///< 0: derived from duration.
  std::optional<std::uint32_t> replica_n;  ///< The default is 1, however many data nodes exist.
};

/// A change of a policy; what is unset stays.
struct RetentionPolicyUpdate {
  std::optional<std::string> name;
  std::optional<std::chrono::nanoseconds> duration;
  std::optional<std::chrono::nanoseconds> shard_group_duration;
  std::optional<std::uint32_t> replica_n;
};

struct SubscriptionSpec {
  std::string name;
  std::string database;
  std::string retention_policy;
  std::string mode;                       ///< "ALL" or "ANY"
  std::vector<std::string> destinations;  ///< URLs: http, https or udp, with a port.
};

/// What AcquireLease() answers: who has the lease, the caller or somebody else.
struct Lease {
  bool granted = false;
  std::string name;
  std::uint64_t owner = 0;  ///< A data node's id.
  std::string expiration;   ///< RFC 3339, by the server's wall clock; for people.
  /// Rises with every new holder, stays in renewals (servers of ours; else 0).
  std::uint64_t fencing_token = 0;
};

/// A removal that succeeded.
struct RemovedMetaNode {
  /// What the operator should know nevertheless: that the node didn't answer, say.
  std::string warning;
};

struct MetaServerStatus {
  std::string node_type;     ///< "meta"
  std::string leader;        ///< Raft's host:port; empty where none is known.
  std::string http_address;  ///< host:port
  std::string raft_address;
  std::vector<std::string> peers;  ///< Raft addresses of the members.
};

/// How current the copy in memory is.
struct Freshness {
  bool is_open = false;
  /// What is in memory comes from disk: no server has answered since Open().
  bool is_from_disk = false;
  /// The server that answered last said itself that it had no leader.
  bool is_marked_stale = false;
  /// Since a server last confirmed or changed the copy; from disk: since it was saved, by the wall
  /// clock. A held poll confirms when it ends, so that up to about a minute is normal. Time in
  /// which the machine was suspended isn't counted.
  std::chrono::nanoseconds age{};
  /// How often the history changed under us (another cluster, a recovery or a rollback).
  std::uint64_t resets = 0;
  std::string last_error;    ///< Of the last attempt to reach a server; empty after a success.
  std::uint64_t deltas = 0;  ///< Deltas that were applied and verified.
  /// Full snapshots that came in place of a delta.
  std::uint64_t delta_fallbacks = 0;
};

/// Thread-safe. Reads are answered from memory, from whatever version is there, and never wait for
/// the network or for writers. Every other call takes a Timeout, tries every server it knows, and
/// ends at the deadline at the latest.
///
/// Commands: applied once, however often the answer is lost on the way (with servers of ours), or
/// kUnknownOutcome. When a command has succeeded, metadata() of this client shows it. At most 64
/// are under way at once; more wait.
///
/// What metadata() returns never goes back: a lower index comes only with another group, which
/// Freshness::resets counts. If the servers lose changes that this client has seen, its calls fail
/// with kInternal and the cause; Open() drops such changes from the saved metadata.
///
/// In a child after fork(), every call of an inherited client that can fail returns kClosed.
class MetaClient {
 public:
  /// Checks the options; no input or output yet. kInvalid names what is wrong.
  [[nodiscard]] static Expected<std::unique_ptr<MetaClient>> Create(MetaClientOptions options);
  explicit MetaClient(std::unique_ptr<client::Core> core);  ///< For this library's own use.
  /// Closes. No call may be running.
  ~MetaClient();
  MetaClient(const MetaClient&) = delete;
  MetaClient& operator=(const MetaClient&) = delete;

  /// Reads what was saved, takes a first snapshot from a server, and starts following the changes.
  /// Where no server answers but something was saved, that is what metadata() shows, and the
  /// servers are asked on and on; freshness() tells. Without servers it returns at once and waits
  /// for SetMetaServers().
  ///
  /// kUnavailable: no server gave its metadata and nothing was saved, or the machine has no thread
  /// left for the client. kTimeout: instead of that if all servers were silent, or another Open()
  /// is still running. kUnauthorized: those that answered don't accept us. kInternal: the directory
  /// can't be used. kRejected: open already. It may be tried again, except after kClosed.
  [[nodiscard]] Expected<void> Open(Timeout timeout = {});

  /// Ends all calls under way with kClosed (kUnknownOutcome where a command may have been applied,
  /// kNotYetVisible where it was) and stops following; when it returns, nothing of this client
  /// runs. Idempotent. Reads still answer from the last version. Not from on_change. In a child
  /// after fork() it does nothing, as the destructor.
  void Close();

  // Reading.

  /// The current version.
  [[nodiscard]] Metadata metadata() const;

  /// For a thread that looks very often: one load and no shared write where nothing changed.
  /// Thread-compatible: one for each thread. The client outlives it.
  class Reader {
   public:
    /// Good until the next Get().
    [[nodiscard]] const Metadata& Get();

   private:
    friend class MetaClient;
    explicit Reader(const client::Core& core) : core_(core) {}
    const client::Core& core_;
    std::uint64_t version_ = 0;
    Metadata metadata_;
  };
  [[nodiscard]] Reader NewReader() const { return Reader(*core_); }

  /// A version that has every command that was acknowledged to anybody before this call
  /// (linearizable). Costs a round trip to the leader.
  [[nodiscard]] Expected<Metadata> ReadConsistent(Timeout timeout = {});
  /// The same, for the index alone: afterwards metadata() is at least that far.
  [[nodiscard]] Expected<std::uint64_t> Barrier(Timeout timeout = {});

  /// The first version seen here whose index is `index` or more. kTimeout.
  [[nodiscard]] Expected<Metadata> WaitForIndex(std::uint64_t index, Timeout timeout = {});
  /// The first version after `seen`: a higher index, or another history. kTimeout.
  [[nodiscard]] Expected<Metadata> WaitForChange(const Metadata& seen, Timeout timeout = {});
  /// The same waits, which `stop` can cancel. Once a stop is requested they return kClosed, even if
  /// the version has arrived, so a loop also ends on a busy cluster. The client stays open.
  [[nodiscard]] Expected<Metadata> WaitForIndexOrStop(std::uint64_t index,
                                                      const std::stop_token& stop,
                                                      Timeout timeout = {});
  [[nodiscard]] Expected<Metadata> WaitForChangeOrStop(const Metadata& seen,
                                                       const std::stop_token& stop,
                                                       Timeout timeout = {});

  [[nodiscard]] Freshness freshness() const;

  // Who we are, whom we know.

  /// The id of the data node whose TCP address is ours, in the current version; 0 if there is none.
  [[nodiscard]] std::uint64_t node_id() const;
  [[nodiscard]] std::string own_tcp_address() const;
  void SetOwnTcpAddress(std::string address);
  /// Members first, then those that we were told of and that are no members.
  [[nodiscard]] std::vector<std::string> meta_servers() const;
  /// Replaces what Options::servers said; members that were learned stay.
  void SetMetaServers(std::vector<std::string> servers);

  // Servers.

  /// Whether a server answers; with `all`, whether every meta node does and agrees on the leader.
  [[nodiscard]] Expected<void> Ping(bool all, Timeout timeout = {});
  /// Of the first server that answers.
  [[nodiscard]] Expected<MetaServerStatus> Status(Timeout timeout = {});
  /// The JSON of GET /show-cluster, as it came.
  [[nodiscard]] Expected<std::string> ShowCluster(Timeout timeout = {});
  /// Takes or renews a lease for node_id(). That somebody else has it is no error: see granted.
  /// After kUnknownOutcome this node may have it; asking again is safe. Each grant lasts at least
  /// the servers' lease-duration (a minute by default) from the start of its call, and can last
  /// longer after an election. The holder renews it after a third of that, and stops working when
  /// that time is over since the last granted call began. The exception is "continuous_querier":
  /// a grant of it permits one run of the continuous queries.
  [[nodiscard]] Expected<Lease> AcquireLease(std::string_view name, Timeout timeout = {});

  // Nodes.

  [[nodiscard]] Expected<Held<NodeView>> CreateDataNode(std::string http_address,
                                                        std::string tcp_address,
                                                        Timeout timeout = {});
  [[nodiscard]] Expected<void> UpdateDataNode(std::uint64_t id, std::string http_address,
                                              std::string tcp_address, Timeout timeout = {});
  [[nodiscard]] Expected<void> DeleteDataNode(std::uint64_t id, Timeout timeout = {});

  /// Brings the server at `http_address` into the Raft group and into the metadata. kRejected also
  /// if the cluster cannot connect to it; unlike other rejections, that one ends when it runs.
  [[nodiscard]] Expected<Held<NodeView>> JoinMetaNode(const std::string& http_address,
                                                      Timeout timeout = {});
  /// Takes the member with this HTTP address out of the Raft group and out of the metadata.
  /// `force`: although it doesn't answer. kRejected says why it may not go; after kUnknownOutcome
  /// the removal may go on by itself, and asking again is safe. It also works before Open().
  [[nodiscard]] Expected<RemovedMetaNode> RemoveMetaNode(const std::string& http_address,
                                                         bool force = false, Timeout timeout = {});
  /// The same by the node's id; a meta node that is no Raft member is only taken out of the
  /// metadata. kNotFound: "node not found".
  [[nodiscard]] Expected<void> DeleteMetaNode(std::uint64_t id, Timeout timeout = {});
  /// Metadata only: no Raft member comes or goes.
  [[nodiscard]] Expected<Held<NodeView>> CreateMetaNode(std::string http_address,
                                                        std::string tcp_address,
                                                        Timeout timeout = {});
  [[nodiscard]] Expected<Held<NodeView>> SetMetaNode(std::string http_address,
                                                     std::string tcp_address, Timeout timeout = {});

  // Legacy commands, for completeness: the first makes a meta and a data node of one host, the rest
  // change nothing but the index. RemovePeer() is kInvalid where the servers are of another make:
  // it would hang their leader.
  [[nodiscard]] Expected<void> CreateNode(std::string host, Timeout timeout = {});
  [[nodiscard]] Expected<void> DeleteNode(std::uint64_t id, bool force, Timeout timeout = {});
  [[nodiscard]] Expected<void> UpdateNode(std::uint64_t id, std::string host, Timeout timeout = {});
  [[nodiscard]] Expected<void> RemovePeer(std::optional<std::uint64_t> id, std::string address,
                                          Timeout timeout = {});

  // Databases and retention policies. "database not found: db" and the like are kNotFound. A create
  // also returns that if another client has dropped its result at once.

  /// If the copy here has the database, the leader confirms that, and no command is sent. Without a
  /// confirmation after two seconds, or half of the timeout if that is less, the call succeeds from
  /// the copy, which may be out of date. From feature level 12 on, an existing database never
  /// changes.
  [[nodiscard]] Expected<Held<DatabaseView>> CreateDatabase(std::string name, Timeout timeout = {});
  /// With this policy as the default. kRejected: "retention policy conflicts with an existing
  /// policy"; kUnavailable if no leader confirms that. It may not notice the policy of a concurrent
  /// create, and then replaces that one as the default.
  [[nodiscard]] Expected<Held<DatabaseView>> CreateDatabaseWithRetentionPolicy(
      std::string name, const RetentionPolicySpec& spec, Timeout timeout = {});
  /// Of an unknown one: success.
  [[nodiscard]] Expected<void> DropDatabase(std::string name, Timeout timeout = {});

  [[nodiscard]] Expected<Held<RetentionPolicyView>> CreateRetentionPolicy(
      std::string database, const RetentionPolicySpec& spec, bool make_default,
      Timeout timeout = {});
  [[nodiscard]] Expected<void> UpdateRetentionPolicy(std::string database, std::string name,
                                                     const RetentionPolicyUpdate& update,
                                                     bool make_default, Timeout timeout = {});
  [[nodiscard]] Expected<void> SetDefaultRetentionPolicy(std::string database, std::string name,
                                                         Timeout timeout = {});
  /// Of an unknown policy or database: success.
  [[nodiscard]] Expected<void> DropRetentionPolicy(std::string database, std::string name,
                                                   Timeout timeout = {});

  // Shard groups and shards.

  /// The group that covers `time`: one that is there (no command is sent) or a new one. A false
  /// view, and no error, where there are no data nodes to hold it. kInvalid: the largest number,
  /// which no point has for its time. An empty `policy` is the default one, as the cache has it.
  [[nodiscard]] Expected<Held<ShardGroupView>> CreateShardGroup(std::string database,
                                                                std::string policy, UnixNanos time,
                                                                Timeout timeout = {});
  [[nodiscard]] Expected<void> DeleteShardGroup(std::string database, std::string policy,
                                                std::uint64_t shard_group_id, Timeout timeout = {});
  /// For every policy whose last group ends after `from` and before `to`: the group behind it. How
  /// many were made; of several failures the first, after all were tried. Of thousands some may be
  /// left at the deadline: the next call goes on.
  [[nodiscard]] Expected<std::uint64_t> PrecreateShardGroups(UnixNanos from, UnixNanos to,
                                                             Timeout timeout = {});
  [[nodiscard]] Expected<void> TruncateShardGroups(UnixNanos time, Timeout timeout = {});
  /// Forgets groups that were deleted two weeks ago or earlier.
  [[nodiscard]] Expected<void> PruneShardGroups(Timeout timeout = {});
  [[nodiscard]] Expected<void> DropShard(std::uint64_t shard_id, Timeout timeout = {});
  /// Notes that the node has a copy; neither that one nor the shard is looked for.
  [[nodiscard]] Expected<void> CopyShardOwner(std::uint64_t shard_id, std::uint64_t node_id,
                                              Timeout timeout = {});
  [[nodiscard]] Expected<void> RemoveShardOwner(std::uint64_t shard_id, std::uint64_t node_id,
                                                Timeout timeout = {});

  // Continuous queries and subscriptions.

  [[nodiscard]] Expected<void> CreateContinuousQuery(std::string database, std::string name,
                                                     std::string query, Timeout timeout = {});
  /// Of an unknown query or database: success.
  [[nodiscard]] Expected<void> DropContinuousQuery(std::string database, std::string name,
                                                   Timeout timeout = {});
  [[nodiscard]] Expected<void> CreateSubscription(SubscriptionSpec spec, Timeout timeout = {});
  [[nodiscard]] Expected<void> DropSubscription(std::string database, std::string retention_policy,
                                                std::string name, Timeout timeout = {});

  // Users. Passwords never leave this process; what is sent is their bcrypt hash.

  /// An identical user (same password, same `admin`) is returned as it is, else kExists. kInvalid:
  /// longer than 72 bytes. Takes tens of milliseconds, for the hash. A client that is a user itself
  /// sees no hashes, and gets kExists for an identical user, too. The leader confirms an existing
  /// user as in CreateDatabase(); without that, a success stays one, and kExists is kUnavailable.
  [[nodiscard]] Expected<Held<UserView>> CreateUser(std::string name, std::string_view password,
                                                    bool admin, Timeout timeout = {});
  [[nodiscard]] Expected<void> UpdateUser(std::string name, std::string_view password,
                                          Timeout timeout = {});
  [[nodiscard]] Expected<void> DropUser(std::string name, Timeout timeout = {});
  /// Replaces the user's own privilege on this database. What a role or a cluster-wide permission
  /// grants stays; kRejected if the call could only take that away.
  [[nodiscard]] Expected<void> SetPrivilege(std::string username, std::string database,
                                            Privilege privilege, Timeout timeout = {});
  [[nodiscard]] Expected<void> SetAdminPrivilege(std::string username, bool admin,
                                                 Timeout timeout = {});
  /// By the current version; a known password costs a SHA-256, a new one a bcrypt. kNotFound: "user
  /// not found"; kUnauthorized: "authentication failed".
  [[nodiscard]] Expected<Held<UserView>> Authenticate(std::string_view username,
                                                      std::string_view password);

  /// Replaces all metadata by an encoded Data message (Metadata::Encode()). kInvalid: it is none.
  /// A user in both versions whose account was changed through /user or /role, as influxd-ctl
  /// does, keeps its current password, admin flag and privileges.
  [[nodiscard]] Expected<void> SetData(std::string_view encoded, Timeout timeout = {});

 private:
  std::unique_ptr<client::Core> core_;  ///< Never replaced.
};

}  // namespace almanac
