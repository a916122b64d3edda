// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The only source of what the data nodes report about themselves: each node's *incarnation* (one
// lifetime of its process), its *listing* of shards, and its statistics with its handoff queues.
// The cost of a listing or of statistics grows with the node's shards. A caller therefore asks for
// a report that is newer than a given time, and callers share the calls to a node.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/os/waiting.h"
#include "datanode/client.h"
#include "datanode/handoff.h"
#include "datanode/http_address.h"

namespace almanac::datanode {

/// Returns the cluster's present data nodes. Thread-safe.
using NodeDirectory = std::function<std::vector<NodeAddresses>()>;

using HeldShards = std::map<ShardId, HeldShard>;

/// A number that changes with each start of a node, or 0 while it is unknown. The observer keeps an
/// idle connection to the node, and takes a new number for each such connection. A fault of the
/// network can therefore change the number too.
using Incarnation = StrongId<struct IncarnationTag>;

/// The network calls that NodeObserver makes. Thread-safe.
class NodeCalls {
 public:
  virtual ~NodeCalls() = default;

  [[nodiscard]] virtual Result<HeldShards> List(const std::string& tcp_address, Duration patience,
                                                const std::stop_token& stop) = 0;
  [[nodiscard]] virtual NodeStatistics Read(const std::string& http_address, Duration patience,
                                            const std::stop_token& stop) = 0;
  /// Returns a connection that stays open until the node's process ends, or null.
  [[nodiscard]] virtual std::unique_ptr<Connection> Connect(const std::string& /*tcp_address*/) {
    return nullptr;
  }
  /// As IsOnThisHost().
  [[nodiscard]] virtual bool IsLocal(const std::string& /*tcp_address*/) { return false; }
};

class NetworkNodeCalls final : public NodeCalls {
 public:
  /// `probe` must outlive this object.
  NetworkNodeCalls(Client client, const HandoffProbe& probe)
      : client_(std::move(client)), probe_(probe) {}

  [[nodiscard]] Result<HeldShards> List(const std::string& tcp_address, Duration patience,
                                        const std::stop_token& stop) override {
    return client_.With(stop).ListShards(tcp_address, patience);
  }
  [[nodiscard]] NodeStatistics Read(const std::string& http_address, Duration patience,
                                    const std::stop_token& stop) override {
    return probe_.ReadStatistics(http_address, stop, patience);
  }
  [[nodiscard]] std::unique_ptr<Connection> Connect(const std::string& tcp_address) override;
  [[nodiscard]] bool IsLocal(const std::string& tcp_address) override {
    return IsOnThisHost(tcp_address);
  }

 private:
  const Client client_;
  const HandoffProbe& probe_;
};

/// A value for `since` that accepts only a report that is fetched after the caller's request.
inline constexpr Instant kNow = Instant::max();
/// A value for `since` that accepts any report of the node's present incarnation.
inline constexpr Instant kThisIncarnation = Instant::min();

template <typename T>
struct Observed {
  std::shared_ptr<const T> value{};
  Instant asked_at = Instant::min();
  WallTime asked{};
  WallTime received{};
  Incarnation incarnation{};
  Duration took{};
};

/// Nodes are named by their TCP addresses. No report from an earlier incarnation is returned.
/// Thread-safe.
class NodeObserver {
 public:
  enum class Report : std::uint8_t { kListing, kStatistics };

  /// `clock` and `calls` must outlive this object.
  NodeObserver(const Clock& clock, NodeCalls& calls, NodeDirectory directory)
      : clock_(clock), calls_(calls), directory_(std::move(directory)) {}

  /// Returns a listing that was requested after `since`. Errors are those of Client::ListShards().
  [[nodiscard]] Result<Observed<HeldShards>> List(const std::string& address, Instant since,
                                                  const std::stop_token& stop,
                                                  Duration patience = kSilenceMax);

  /// Returns statistics that were requested after `since`. Their `handoff.state` says whether the
  /// node sent them. The only error is kClosed.
  [[nodiscard]] Result<Observed<NodeStatistics>> Read(const std::string& address, Instant since,
                                                      const std::stop_token& stop);

  /// The same for a node that may have left the directory.
  [[nodiscard]] Result<Observed<NodeStatistics>> Read(const NodeAddresses& addresses, Instant since,
                                                      const std::stop_token& stop);

  /// Where to try the node's HTTP port, in order. A recorded loopback address is included only if
  /// the node is on this host, or if its TCP address is a loopback address too.
  [[nodiscard]] std::vector<std::string> HttpAddressesOf(const NodeAddresses& addresses) const;

  /// Returns the node's incarnation. If the incarnation is unknown, it first connects to the node.
  Incarnation Link(const std::string& address);

  // The methods below never block.

  /// Whether List() or Read() would return a cached result, without calling the node.
  [[nodiscard]] bool Knows(Report report, const std::string& address, Instant since);

  /// Returns how long a caller that is not urgent should wait before it calls List() or Read(). If
  /// all such callers wait, the node spends at most a tenth of its time on that report. Returns
  /// zero if Knows() is true.
  [[nodiscard]] Duration PauseBefore(Report report, const std::string& address, Instant since);

  /// The newest statistics that the node has sent. The value is null if there are none.
  [[nodiscard]] Observed<NodeStatistics> LastStatistics(const std::string& address);

  /// Returns the node's incarnation, or 0 if its idle connection is missing or closed. It does not
  /// connect.
  [[nodiscard]] Incarnation IncarnationOf(const std::string& address);

  /// Closes the idle connection, which makes the node's incarnation unknown. Call it after an
  /// outage, because a host that crashes closes no connection.
  void Unlink(const std::string& address);

  /// Returns the expiry of the certificates that the node has presented in this incarnation. A node
  /// loads its certificates only when it starts.
  [[nodiscard]] std::optional<WallTime> CertificateExpiry(const std::string& address);

  /// Drops the cached data of addresses that are no longer in the directory.
  void ForgetDeparted();

  [[nodiscard]] std::vector<NodeAddresses> nodes() const { return directory_(); }

 private:
  /// The timing of the calls that fetch one kind of report from one node.
  struct ReportTiming {
    std::uint64_t running = 0;  ///< The number of the newest call while it runs, otherwise 0.
    Instant began{};            ///< When the newest call began.
    Instant pause_until = Instant::min();
    Duration took{};  ///< The duration of the last successful call.
  };
  template <typename T>
  struct Slot : ReportTiming {
    Observed<T> last{};  ///< The newest success.
    /// The newest failure. For statistics, `failed.value` describes it; for a listing, `error`
    /// does.
    Observed<T> failed{};
    Error error{};
    Instant failed_until = Instant::min();  ///< Requests get `failed` until this time.
  };
  struct Node {
    std::unique_ptr<Connection> link;  ///< Null while `incarnation` is 0.
    Incarnation incarnation;
    std::optional<WallTime> certificate_expiry;
    Slot<HeldShards> listing;
    Slot<NodeStatistics> statistics;
  };
  using NodePtr = std::shared_ptr<Node>;

  // The caller of the next three functions must hold mutex_.
  [[nodiscard]] NodePtr NodeAt(const std::string& address);
  [[nodiscard]] static Incarnation CheckLink(Node& node);
  /// Returns the cached result, or null if none is newer than `since`.
  template <typename T>
  [[nodiscard]] const Observed<T>* Find(Node& node, const Slot<T>& slot, Instant since) const;

  /// Returns a cached result, or waits for that of a running call, or else runs `call`.
  template <typename T, typename Call>
  [[nodiscard]] Result<Observed<T>> Get(const NodePtr& node, Slot<T> Node::* which, Instant since,
                                        const std::stop_token& stop, const Call& call);

  const Clock& clock_;
  NodeCalls& calls_;
  const NodeDirectory directory_;

  std::mutex mutex_;  ///< Guards the rest.
  Condition ended_;
  std::map<std::string, NodePtr> nodes_;
  Incarnation last_incarnation_;
  std::uint64_t last_call_ = 0;
};

}  // namespace almanac::datanode
