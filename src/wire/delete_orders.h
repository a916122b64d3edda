// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the leader and the gateways say to each other about a delete (docs/internals/deletes.md).
//
// Layer: wire. An order is a record on a node's TCP port, which the gateway answers itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/strong_id.h"

namespace almanac::wire {

/// A gateway begins nothing new in a session that has had no order for this long.
inline constexpr std::chrono::seconds kSessionLease{10};
/// The leader sends each session an order at least this often, unless a call hangs.
inline constexpr std::chrono::seconds kSessionRenewal{2};
/// A gateway answers an order within this time, even if the step goes on.
inline constexpr std::chrono::seconds kOrderHold{1};
/// How long a statement waits for an obstacle to end, and a gateway holds writes for it.
inline constexpr std::chrono::seconds kDeletePatience{5};

/// The starts of the errors that a client gets.
inline constexpr std::string_view kRefusedDeleteText = "nothing was deleted: ";
inline constexpr std::string_view kCutDeleteText =
    "the statement was interrupted, and may have deleted a part of its points; repeat it: ";

enum class DeleteStep : std::uint32_t {
  kWait = 0,  ///< Renews the session, and asks for the result of its last step.
  kOpen,      ///< Checks the statement, and waits for older readers and backups.
  kHold,      ///< Holds the database's writes, and waits for those of the node's own clients.
  kDrain,     ///< Waits until the node has sent those writes to the other owners.
  kCheck,     ///< Waits for the writes that the node is storing or has queued. Then as kCollect.
  kFlush,
  kErase,
  kCollect,  ///< Returns the shards that have had writes since the last such step.
  kReload,   ///< Has the tombstones of a cut statement loaded.
  kDrop,     ///< Drops the database by name if there is a statement, and otherwise the shards.
  kClose,
};

struct OrderedShard {
  ShardId id{};
  std::string policy{};
  bool has_copy = false;  ///< The node owns it, or has a copy that a job will merge.
};

/// The members after `step` are only set for kOpen.
struct DeleteOrder {
  std::uint64_t session = 0;
  DeleteStep step = DeleteStep::kWait;
  /// For the client's own gateway, the id of its request. It refuses one that it has given up.
  std::uint64_t request = 0;
  std::string database{};
  std::string statement{};
  std::vector<OrderedShard> shards{};
  std::vector<std::uint32_t> ports{};  ///< The TCP ports of the data nodes.
};

struct DeleteAnswer {
  bool is_done = false;
  /// Why the step has failed, or while it is not done, what it waits for.
  std::string problem{};
  std::vector<ShardId> written{};
  bool is_holding = false;  ///< The writes have been held since kHold.
};

/// These two return whole records.
[[nodiscard]] std::string EncodeOrder(const DeleteOrder& order);
[[nodiscard]] std::string EncodeAnswer(const DeleteAnswer& answer);
[[nodiscard]] Result<DeleteOrder> DecodeOrder(std::string_view message);
[[nodiscard]] Result<DeleteAnswer> DecodeAnswer(std::string_view message);

}  // namespace almanac::wire
