// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Takes the leader's orders, and runs their steps on workers. A database has one session at a time.
//
// Layer: gateway.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/os/event_loop.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "config/node_config.h"
#include "gateway/channel.h"
#include "gateway/shared_state.h"
#include "wire/delete_orders.h"

namespace almanac::datanode {
class TcpDialer;
}

namespace almanac::gateway {

class Session;
struct SessionEnvironment;

/// Confined to the loop. Stop the loop before you destroy it.
class OrderDesk {
 public:
  using Reply = std::function<void(const wire::DeleteAnswer&)>;

  /// The referenced objects must outlive the desk.
  OrderDesk(EventLoop& loop, SharedState& shared, FileSystem& files,
            const server::NodeConfig& config, const NodeEndpoint& node);
  ~OrderDesk();
  OrderDesk(const OrderDesk&) = delete;
  OrderDesk& operator=(const OrderDesk&) = delete;

  /// Accepts any bytes. `reply` runs once, within wire::kOrderHold, and possibly inside this call.
  void Take(std::string_view message, Reply reply);

 private:
  struct Slot {
    std::shared_ptr<Session> session{};
    bool is_working = false;
    wire::DeleteAnswer answer{};  ///< Of the last step.
    Reply reply = nullptr;
    std::uint64_t replies = 0;
  };

  /// Returns why it cannot.
  [[nodiscard]] std::string Open(wire::DeleteOrder order);
  void Start(std::uint64_t id, wire::DeleteStep step);
  void Answer(std::uint64_t id);
  /// Forgets the session once it is over, and no step runs.
  void Expire(std::uint64_t id, bool looks_again);

  EventLoop& loop_;
  SharedState& shared_;
  std::stop_source stop_;
  const std::unique_ptr<datanode::TcpDialer> dialer_;
  const std::unique_ptr<const SessionEnvironment> env_;
  std::map<std::uint64_t, Slot> slots_;
  WorkerPool workers_;
};

}  // namespace almanac::gateway
