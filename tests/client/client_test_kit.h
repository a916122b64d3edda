// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the tests of the client library share.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "almanac/meta_client.h"
#include "base/clock.h"

namespace almanac::testing {

inline Instant TestNow() { return SystemClock().Now(); }

/// For EXPECT_TRUE: says what went wrong.
template <typename T>
::testing::AssertionResult Ok(const Expected<T>& result) {
  if (result) return ::testing::AssertionSuccess();
  return ::testing::AssertionFailure()
         << Name(result.error().code) << ": " << result.error().message;
}

/// "ok", or the name of the error's code.
template <typename T>
std::string CodeOf(const Expected<T>& result) {
  return result ? "ok" : std::string(Name(result.error().code));
}

inline std::unique_ptr<MetaClient> NewClient(std::vector<std::string> servers,
                                             Duration call_timeout = std::chrono::seconds(10)) {
  MetaClientOptions options;
  options.servers = std::move(servers);
  options.call_timeout = call_timeout;
  auto client = MetaClient::Create(std::move(options));
  EXPECT_TRUE(Ok(client));
  return client ? std::move(*client) : nullptr;
}

/// Looks at a client's metadata all the time, and remembers whether they ever went back.
class IndexWatch {
 public:
  explicit IndexWatch(const MetaClient& client)
      : thread_([this, &client] {
          MetaClient::Reader reader = client.NewReader();
          std::uint64_t highest = 0;
          while (!is_ending_.load()) {
            const std::uint64_t index = reader.Get().index();
            if (index < highest) went_back_.store(true);
            highest = std::max(highest, index);
            looks_.fetch_add(1);
            std::this_thread::yield();
          }
        }) {}
  ~IndexWatch() { End(); }
  IndexWatch(const IndexWatch&) = delete;
  IndexWatch& operator=(const IndexWatch&) = delete;

  void End() {
    is_ending_.store(true);
    if (thread_.joinable()) thread_.join();
  }
  [[nodiscard]] bool went_back() const { return went_back_.load(); }
  [[nodiscard]] std::uint64_t looks() const { return looks_.load(); }

 private:
  std::atomic<bool> is_ending_{false};
  std::atomic<bool> went_back_{false};
  std::atomic<std::uint64_t> looks_{0};
  std::thread thread_;
};

}  // namespace almanac::testing
