// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A data node that says which version it runs, another one each time, and looks what the servers
// make of it.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/os/thread.h"
#include "sim_server.h"

namespace almanac::testing::sim {

/// No server goes back to an older version than it has heard of, whoever tells it and whatever
/// their clocks say. Confined to the world's thread.
class SimAnnouncer {
 public:
  /// `tcp_address`: of a data node on record. `servers` outlive it.
  SimAnnouncer(ClusterWorld& cluster, std::string tcp_address, Endpoint endpoint,
               const std::vector<std::unique_ptr<SimServer>>& servers);

  /// Comes to its end.
  void Close() { is_closing_ = true; }

 private:
  /// One process of a server: what it has heard dies with it.
  using Life = std::pair<Endpoint, std::uint64_t>;
  static Life LifeOf(const SimServer& server) { return {server.endpoint(), server.lives()}; }
  /// Else another server may have its address, and have answered.
  static bool IsAlive(const Life& life, const SimServer& server) {
    return server.is_up() && life == LifeOf(server);
  }

  void Main();
  /// A version is the time at which it began.
  void Announce(const SimServer& server);
  void Look(const SimServer& server);
  [[nodiscard]] std::optional<std::string> Ask(const SimServer& server, const std::string& method,
                                               const std::string& path, const std::string& body);

  ClusterWorld& cluster_;
  const std::string tcp_address_;
  const std::vector<std::unique_ptr<SimServer>>& servers_;
  SimSender sender_;
  std::map<Life, std::int64_t> newest_;  ///< That it is known to have heard.
  bool is_closing_ = false;
  Thread thread_;  ///< Last: it uses all of the above.
};

}  // namespace almanac::testing::sim
