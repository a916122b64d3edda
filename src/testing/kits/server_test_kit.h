// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// For tests of the server: one on a port of its own, with a handler by path.
//
// Layer: http/server, tests only.
#pragma once

#include <condition_variable>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/clock.h"
#include "http/server/server.h"
#include "testing/kits/certificate_test_kit.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::http {

/// Exchanges handed from the loops to the test.
class HeldExchanges {
 public:
  void Hold(std::shared_ptr<Exchange> exchange);
  /// The oldest, waiting for it. None after kTestTimeout.
  [[nodiscard]] std::shared_ptr<Exchange> Take();
  [[nodiscard]] std::size_t size();

 private:
  std::mutex mutex_;
  std::vector<std::shared_ptr<Exchange>> exchanges_;
};

[[nodiscard]] Response Text(std::string text);

/// A server, with TLS if the tests speak it or `options` say so, whose handler answers:
///   /hold   goes to `held`
///   /big    8 MiB, in shared buffers of 64 KiB
///   /echo   method, path and body
///   /drop   drops the exchange
///   /throw  throws
///   /close  answers with Connection: close
///   else    "hello" and the loop it ran on
class TestServer {
 public:
  explicit TestServer(ServerOptions options = {});

  [[nodiscard]] std::uint16_t port() const { return server_->local_port(); }
  [[nodiscard]] Server& server() { return *server_; }
  [[nodiscard]] const Clock& clock() const { return clock_; }
  [[nodiscard]] HeldExchanges& held() { return held_; }
  /// Stops with a deadline far away; false if it took that long.
  [[nodiscard]] bool StopsInTime();

 private:
  void Handle(const std::shared_ptr<Exchange>& exchange);

  /// A context with a certificate for localhost and 127.0.0.1 that nobody trusts.
  [[nodiscard]] static std::shared_ptr<const tls::ServerContext> SomeTls();

  SystemClock clock_;
  HeldExchanges held_;
  Body big_;
  std::unique_ptr<Server> server_;
};

/// Keeps a loop from doing anything else until Release().
class BusyLoop {
 public:
  explicit BusyLoop(Loop& loop) {
    std::promise<void> entered;
    loop.Post([&entered, released = released_.get_future().share()] {
      entered.set_value();
      released.wait();
    });
    entered.get_future().wait();
  }
  void Release() { released_.set_value(); }

 private:
  std::promise<void> released_;
};

[[nodiscard]] std::string Get(std::string_view path);
[[nodiscard]] std::string Post(std::string_view path, std::string_view body);

constexpr std::size_t kBigBytes = 8 * std::size_t{1024} * 1024;

}  // namespace almanac::http
