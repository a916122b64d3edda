// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One attempt to reach a member: look-up, connect, TLS where members speak it, handshake.
//
// Layer: consensus/raft/transport.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/os/event_loop.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "consensus/raft/transport/byte_stream.h"
#include "consensus/raft/transport/handshake_io.h"

namespace almanac::consensus::raft {

/// What all connections of one member have in common. Everything borrowed outlives them.
struct DialEnvironment {
  std::shared_ptr<EventLoop> loop;
  const PeerSecret& secret;
  Random& random;
  /// Names are looked up here, since that blocks.
  WorkerPool& names;
  /// Null: plain TCP.
  std::shared_ptr<const tls::ClientContext> tls = nullptr;
  /// Blocks; runs on `names`.
  std::function<Result<std::vector<SocketAddress>>(const HostPort&)> look_up = Resolve;
  /// Bounds both the wait for a TCP connection and the pause between attempts, so that a peer that
  /// restarts, even at a new IP address, is called within twice this time.
  Duration redial_time = limits::kHandshakeTimeout;
};

/// How an attempt ended: a stream, or why there is none; `refusal` is set where the member itself
/// refused. kDenied: the member was reached, and one side would not have the other.
struct DialOutcome {
  Result<std::unique_ptr<ByteStream>> stream;
  std::optional<Refusal> refusal;
  bool is_port_closed = false;  ///< Every address that could be tried gave ECONNREFUSED.
};

/// Shared, because a look-up may come back after everybody lost interest. Confined to the raft
/// loop.
class Dial : public std::enable_shared_from_this<Dial> {
 public:
  using Done = std::function<void(DialOutcome)>;

  /// `done` runs exactly once, on the loop, never inside this call; not at all after Abandon(). A
  /// name may take limits::kLookUpTimeout, all of its addresses together limits::kHandshakeTimeout,
  /// or a second each.
  [[nodiscard]] static std::shared_ptr<Dial> Start(const DialEnvironment& environment,
                                                   const std::string& address, const Hello& hello,
                                                   Done done);
  ~Dial();
  Dial(const Dial&) = delete;
  Dial& operator=(const Dial&) = delete;
  void Abandon();
  /// Asked for a connection, and nobody has answered yet.
  [[nodiscard]] bool is_knocking() const { return connecting_.valid(); }

 private:
  Dial(const DialEnvironment& environment, const Hello& hello, Done done);
  /// From now on; then `late` runs.
  void Allow(Duration span, void (Dial::*late)());
  void OnLateLookUp();
  void OnLateAddress();
  [[nodiscard]] Duration AddressTime() const;
  void LookUp(const std::string& address);
  void OnAddresses(Result<std::vector<SocketAddress>> addresses);
  void TryNext(Error why_not_the_last);
  void OnReady();
  void OnConnected();
  void OnTlsReady();
  void BeginHandshake();
  void OnHandshakeReady();
  void CloseStream();
  void Finish(DialOutcome outcome);

  const DialEnvironment environment_;
  const Hello hello_;
  Done done_;         ///< Empty once it has run or nobody wants it.
  std::string host_;  ///< Whose certificate it must be.
  std::vector<SocketAddress> addresses_;
  std::size_t next_address_ = 0;
  std::size_t tried_addresses_ = 0;  ///< Without those that failed at once, for lack of a route.
  std::size_t closed_ports_ = 0;
  UniqueFd connecting_;
  std::unique_ptr<ByteStream> stream_;  ///< Once connected.
  TlsStream* tls_stream_ = nullptr;     ///< The same, while TLS is being agreed upon.
  std::optional<CallerHandshake> handshake_;
  HandshakeIo io_;
  std::optional<EventLoop::TimerId> timeout_;
};

}  // namespace almanac::consensus::raft
