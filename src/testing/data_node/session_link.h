// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The socket under one session of a fake data node, with TLS or without.
//
// Layer: testing.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "base/os/event_loop.h"
#include "testing/data_node/rpc_session.h"
#include "tls/context.h"

namespace almanac::testing {

/// Confined to `loop`.
class SessionLink final : public SessionOutput {
 public:
  /// `loop` and `node` outlive it. `tls` may be null. `gone` runs once, when nothing is left to do
  /// here; the link may be destroyed after that call has returned.
  SessionLink(EventLoop& loop, DataNode& node, UniqueFd socket, const tls::ServerContext* tls,
              Task gone);
  ~SessionLink() override;
  SessionLink(const SessionLink&) = delete;
  SessionLink& operator=(const SessionLink&) = delete;

  [[nodiscard]] bool Start();
  void Send(std::string segment) override;
  void End(Task after) override;

 private:
  void OnReady();
  /// False: the handshake isn't done yet, or failed.
  [[nodiscard]] bool ShakeHands();
  void ReadAll();
  void WriteAll();
  void UpdateInterest();
  void Finish();

  EventLoop& loop_;
  UniqueFd socket_;
  std::unique_ptr<tls::Session> tls_;
  bool is_open_ = false;  ///< The handshake is done, where there is one.
  std::shared_ptr<RpcSession> session_;
  std::deque<std::string> outgoing_;
  bool is_ending_ = false;
  bool is_finished_ = false;
  Task after_;
  Task gone_;
};

}  // namespace almanac::testing
