// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One connection to the TCP port of a fake data node, bytes in and segments out: the cluster's RPC
// behind a first byte of 2, the snapshotter behind 3, and HTTP behind any other.
//
// Layer: testing.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "testing/data_node/data_node.h"

namespace almanac::testing {

/// Where the session's words go. Confined to the node's loop.
class SessionOutput {
 public:
  virtual ~SessionOutput() = default;
  /// Goes out as a segment of its own.
  virtual void Send(std::string segment) = 0;
  /// Hangs up once everything is sent, then runs `after`, which may be empty.
  virtual void End(Task after) = 0;
};

/// Reads bytes in whatever pieces; answers in several small segments, as real nodes do. While the
/// node doesn't serve, all is read and nothing answered. Confined to the node's loop.
class RpcSession : public std::enable_shared_from_this<RpcSession> {
 public:
  /// Both outlive it, or the session is closed before.
  RpcSession(DataNode& node, SessionOutput& output) : node_(node), output_(output) {}

  void OnBytes(std::string_view bytes);
  /// The peer has closed its side. An upload ends with what has arrived.
  void OnEnd();
  /// The connection is gone: nothing more is sent.
  void Close() { is_closed_ = true; }

 private:
  void Advance();
  /// False: more bytes are needed, or an answer is under way.
  [[nodiscard]] bool Step();
  [[nodiscard]] bool StepHttp();
  [[nodiscard]] bool StepRecord();
  [[nodiscard]] bool StepSnapshotter();
  void AnswerDatabaseRequest();
  void BeginUpload(ShardId shard);
  void EndUpload();
  void Run(DataNodeRequest request);
  void Answer(DataNodeAnswer answer, bool is_last = true);
  void HangUp();

  DataNode& node_;
  SessionOutput& output_;
  std::string buffer_;
  std::optional<ShardId> upload_;  ///< The shard that this session has locked.
  bool is_answering_ = false;
  bool is_closed_ = false;
};

}  // namespace almanac::testing
