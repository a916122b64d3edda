// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A fake data node on real sockets, disks and clocks: a thread of its own in this process.
//
// Layer: testing.
#pragma once

#include <functional>
#include <future>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/os/event_loop.h"
#include "base/os/posix_file_system.h"
#include "http/client/byte_stream.h"
#include "http/client/client.h"
#include "http/server/server.h"
#include "testing/data_node/data_node.h"
#include "testing/data_node/session_link.h"
#include "tls/context.h"

namespace almanac::testing {

struct LiveDataNodeSettings {
  DataNodeSettings node;
  /// Where it listens; empty: at its addresses.
  std::string tcp_bind;
  std::string http_bind;
  /// PEM files of its TCP port; without a certificate it doesn't speak TLS there. Then it expects
  /// TLS of other data nodes too.
  std::string tls_certificate;
  std::string tls_key;
  /// Believes any certificate, of metadata servers and data nodes.
  bool trusts_anybody = false;
  std::string ca_file;
};

/// From Start() to its destruction, which is as abrupt as a process's death. Thread-safe.
class LiveDataNode final {
 public:
  [[nodiscard]] static Result<std::unique_ptr<LiveDataNode>> Start(LiveDataNodeSettings settings);
  ~LiveDataNode();
  LiveDataNode(const LiveDataNode&) = delete;
  LiveDataNode& operator=(const LiveDataNode&) = delete;

  /// What `look` says of the node, asked on its loop. Never called there.
  template <typename Look>
  auto Ask(Look look) {
    using Seen = decltype(look(std::declval<DataNode&>()));
    // Shared: the loop may still be inside set_value() when the caller has its answer.
    const auto answer = std::make_shared<std::promise<Seen>>();
    loop_->Post([this, look = std::move(look), answer]() mutable {
      if constexpr (std::is_void_v<Seen>) {
        look(*node_);
        answer->set_value();
      } else {
        answer->set_value(look(*node_));
      }
    });
    return answer->get_future().get();
  }
  /// Runs `task` on the node's loop, some time.
  void Post(std::function<void(DataNode&)> task) {
    loop_->Post([this, task = std::move(task)] { task(*node_); });
  }

 private:
  class Effects;
  using Links = std::list<std::unique_ptr<SessionLink>>;

  explicit LiveDataNode(LiveDataNodeSettings settings);
  [[nodiscard]] Status Open();
  [[nodiscard]] Status ListenForRecords();
  void OnAcceptable();
  void OpenUsersPort();

  const LiveDataNodeSettings settings_;
  const SystemClock clock_;
  PosixFileSystem files_;
  std::stop_source stop_;
  std::shared_ptr<EventLoop> loop_;
  std::unique_ptr<http::Client> client_;
  std::unique_ptr<WorkerPool> dialers_;
  std::unique_ptr<Effects> effects_;
  std::unique_ptr<DataNode> node_;
  std::shared_ptr<const tls::ServerContext> tls_;
  UniqueFd listener_;
  Links links_;
  std::unique_ptr<http::Server> users_;  ///< From the first time that it serves on.
  std::unique_ptr<Thread> thread_;
};

}  // namespace almanac::testing
