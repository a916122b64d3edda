// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Our message connection to one peer: kept open, opened again with a growing pause, its queue
// bounded.
//
// Layer: consensus/raft/transport.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/raft/transport/dial.h"
#include "consensus/raft/transport/link.h"

namespace almanac::consensus::raft {

/// Confined to the raft loop.
class PeerSender {
 public:
  struct Callbacks {
    /// The hello of the next connection, with a fresh epoch.
    std::function<Hello()> next_hello;
    /// Messages were lost. May run inside Send() and Flush(): note it, no more.
    std::function<void()> on_unreachable;
    std::function<void(const Refusal&)> on_refused;
  };

  /// Starts to connect at once.
  PeerSender(const DialEnvironment& environment, std::string address, std::size_t queue_bytes_max,
             Callbacks callbacks);
  ~PeerSender();
  PeerSender(const PeerSender&) = delete;
  PeerSender& operator=(const PeerSender&) = delete;

  [[nodiscard]] const std::string& address() const { return address_; }
  /// Queues while connected or connecting; otherwise, and over the limit, drops and reports.
  /// `owner` as in FrameQueue::Append.
  void Send(std::string_view message, const std::shared_ptr<void>& owner);
  void Flush();
  /// The peer has shown a sign of life: don't wait for the pause to end.
  void ConnectNow();
  /// Whether every attempt to connect has failed for some seconds since that sign of life.
  [[nodiscard]] bool is_cut_off() const { return is_cut_off_; }
  /// True once after a connection has closed, if the latest attempt found the port closed.
  [[nodiscard]] bool TakeSignOfExit();

 private:
  void Connect();
  void OnDialled(DialOutcome outcome);
  void OnOpen(std::unique_ptr<ByteStream> stream);
  void ScheduleConnect(bool was_refused);

  const DialEnvironment environment_;
  const std::string address_;
  const std::size_t queue_bytes_max_;
  const Callbacks callbacks_;
  std::shared_ptr<Dial> dial_;               ///< While connecting.
  FrameQueue waiting_;                       ///< What was sent while connecting.
  std::shared_ptr<Link> link_;               ///< While connected.
  std::optional<EventLoop::TimerId> pause_;  ///< While neither.
  Duration next_pause_;
  std::optional<Instant> failing_since_;
  bool is_cut_off_ = false;
  bool has_lost_link_ = false;
  bool is_port_closed_ = false;
  std::string last_denial_;  ///< Logged once, not with every attempt.
};

}  // namespace almanac::consensus::raft
