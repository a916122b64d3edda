// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Three servers, and clients that the test drives call by call.
//
// Layer: tests/sim.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

#include <gtest/gtest.h>

#include "base/os/thread.h"
#include "listed_servers.h"
#include "sim_client.h"

namespace almanac::testing::sim {

struct ServedClients {
  explicit ServedClients(std::uint64_t seed) : servers(seed, 3) {}

  /// `body` on a thread of its own, to its end.
  void Do(const std::function<void()>& body) {
    bool is_done = false;
    const Thread thread("user", [&] {
      body();
      is_done = true;
    });
    EXPECT_TRUE(servers.RunUntil([&] { return is_done; }, std::chrono::minutes(2)))
        << servers.Describe();
  }
  [[nodiscard]] std::unique_ptr<MetaClient> OpenClient(Endpoint endpoint, const SimServer* but) {
    MetaClientOptions options;
    for (std::size_t i = 0; i < servers.size(); ++i) {
      if (&servers[i] != but) options.servers.push_back(servers[i].http_address());
    }
    auto client = MakeSimClient(servers.cluster(), endpoint, options);
    Do([&] { EXPECT_TRUE(client->Open(std::chrono::seconds(30))); });
    return client;
  }
  /// Where somebody waits for a change.
  [[nodiscard]] SimServer* PolledOne() {
    for (std::size_t i = 0; i < servers.size(); ++i) {
      for (const auto& waiting : servers.cluster().http.WaitingAt(servers[i].http_address())) {
        if (waiting.target.starts_with("/?index=")) return &servers[i];
      }
    }
    return nullptr;
  }

  ListedServers servers;
};

}  // namespace almanac::testing::sim
