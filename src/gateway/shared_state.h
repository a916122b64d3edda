// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What all connections of a gateway share, and its metrics.
//
// Layer: gateway. No I/O.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "gateway/byte_queue.h"
#include "gateway/deletes/awaited_deletes.h"
#include "gateway/fills/delivery_log.h"
#include "gateway/read_gate.h"
#include "gateway/traffic.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {

/// Why the gateway has ended a connection.
enum class Refusal : std::uint8_t {
  kBehind,
  kUnsigned,
  kNodeError,
  kCut,
  kMalformed,
  kTooLarge,
  kOverloaded,
  kDamagedWrite,
  kSilentUpload,
};
[[nodiscard]] std::string_view Name(Refusal refusal);

/// Why the gateway has refused a client's request or connection.
enum class ClientRefusal : std::uint8_t { kDenied, kOwnersDown, kBehind, kMalformed, kOverloaded };

/// Thread-safe.
struct ClientCounters {
  std::atomic<std::size_t> connections{0};
  std::atomic<std::uint64_t> requests{0};
  std::atomic<std::uint64_t> forwarded{0};
  std::atomic<std::uint64_t> forward_failures{0};
  std::array<std::atomic<std::uint64_t>, static_cast<std::size_t>(ClientRefusal::kOverloaded) + 1>
      refusals{};
};

/// With the buffers of TLS, these two keep 1,000 connections below 128 MB.
inline constexpr std::size_t kQueuedBytesMax = std::size_t{12} << 20U;
inline constexpr std::size_t kLargeMessagesBytesMax = std::size_t{8} << 20U;

/// It runs once for each call of a PieceReader, later and on the loop. The last piece is empty.
using PieceTaker = std::function<void(Result<std::string>)>;
using PieceReader = std::function<void(const PieceTaker&)>;

/// Confined to the gateway's loop.
struct SharedState {
  const Clock& clock;
  ReadGate gate;
  AwaitedDeletes awaited{0};  ///< The threads of the client port use these two as well.
  Traffic traffic{clock};
  /// Takes the message of a wire::DeleteOrder, and a function for the record that answers it.
  std::function<void(std::string_view, std::function<void(std::string)>)> take_order = nullptr;
  /// As ExcerptDesk::Open().
  std::function<PieceReader(const wire::data_node::BackupShardRequest&)> open_excerpt = nullptr;
  DeliveryLog deliveries{};  ///< To the node's present process.
  Budget queues{kQueuedBytesMax};
  Budget large_messages{kLargeMessagesBytesMax};

  /// Counts the node's TLS handshakes and the ends of its held streams. The gateway reads both
  /// without delay, so each shows that the node is running. Other bytes can wait in a socket.
  std::uint64_t signs_of_life = 0;
  std::string leader_hint{};  ///< From wire::kLeaderHintHeader, until the gateway has acted on it.
  std::uint64_t stall_probes = 0;  ///< See upload_watch.h.
  std::string disk_headers{};      ///< Whole lines; see wire::kDiskHeaderPrefix.
  Instant disks_known_until = Instant::min();
  /// The shards of the damaged writes that the leader has yet to record.
  std::set<ShardId> damaged_shards{};
  /// The same for the databases of the deletes that other nodes have sent. The empty name is any.
  std::set<std::string> unordered_deletes{};

  std::size_t connections = 0;
  std::size_t opening = 0;  ///< Those of them whose handshakes have not ended.
  std::uint64_t reads = 0;
  std::uint64_t mended = 0;
  std::uint64_t released_early = 0;
  std::array<std::uint64_t, static_cast<std::size_t>(Refusal::kSilentUpload) + 1> refusals{};

  std::uint64_t probes = 0;
  std::uint64_t address_refusals = 0;
  std::set<std::string> refused_addresses{};  ///< Numeric. The node cannot connect to them now.

  wire::ClientPort client_port = wire::ClientPort::kBare;
  ClientCounters clients{};  ///< The threads of the client port use these.

  void Count(Refusal refusal) { ++refusals.at(static_cast<std::size_t>(refusal)); }
  /// In the text format of Prometheus.
  [[nodiscard]] std::string Metrics() const;
};

inline constexpr std::string_view kMetricsContentType = "text/plain; version=0.0.4";

}  // namespace almanac::gateway
