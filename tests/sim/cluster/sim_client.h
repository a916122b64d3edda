// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Users of a simulated cluster, on threads of their own, with the real client library.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "almanac/meta_client.h"
#include "base/os/thread.h"
#include "sim_server.h"

namespace almanac::testing::sim {

/// The client library in a process of its own.
[[nodiscard]] std::unique_ptr<MetaClient> MakeSimClient(ClusterWorld& cluster, Endpoint endpoint,
                                                        MetaClientOptions options);

/// Who orders commands, reads and watches, and tells the history what it was told. Confined to the
/// world's thread.
class SimClient {
 public:
  struct Options {
    std::uint64_t number = 1;
    std::vector<std::string> servers;
    Duration pause_max = std::chrono::milliseconds(60);
    /// A data node leases as well.
    bool is_data_node = false;
    /// How long a lease lasts at least, on the server that gives the shortest.
    Duration lease_duration = std::chrono::seconds(10);
  };
  /// Clients with odd numbers use deltas, the others full snapshots. In the database "shared" there
  /// is a policy "p".
  SimClient(ClusterWorld& cluster, Options options);

  /// After what is under way, one consistent read and one command, then the end.
  void Finish() { is_finishing_ = true; }
  [[nodiscard]] bool is_finished() const { return is_finished_; }
  /// Closes, and comes to its end.
  void Close();
  [[nodiscard]] bool is_closed() const { return is_closed_; }

  [[nodiscard]] const std::string& name() const { return name_; }
  /// As a data node.
  [[nodiscard]] std::string tcp_address() const { return host() + ":8088"; }
  [[nodiscard]] MetaIndex index() const { return MetaIndex(client_->metadata().index()); }
  [[nodiscard]] std::uint64_t operations() const { return operations_; }
  [[nodiscard]] Freshness freshness() const { return client_->freshness(); }

 private:
  void Main();
  void Open();
  void Step();
  void Create();
  void Drop();
  void Update();
  void Query();
  void Read();
  void Watch();
  void LeaseStep();
  [[nodiscard]] std::string host() const { return "10.0.2." + std::to_string(options_.number); }
  void BecomeDataNode();
  void Judge(const std::string& key, const Expected<void>& result);
  [[nodiscard]] Random& random() { return cluster_.world.random(); }
  [[nodiscard]] bool is_over() const { return is_finishing_ || is_closing_; }

  ClusterWorld& cluster_;
  const Options options_;
  const std::string name_;
  std::unique_ptr<MetaClient> client_;
  std::vector<std::string> created_;
  std::uint64_t age_ = 0;  ///< Of the history, when the present step began.
  std::uint64_t next_ = 1;
  std::uint64_t operations_ = 0;
  bool is_finishing_ = false;
  bool is_finished_ = false;
  bool is_closing_ = false;
  bool is_closed_ = false;
  Thread thread_;  ///< Last: it uses all of the above.
};

}  // namespace almanac::testing::sim
