// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A metadata server without what connects it to a machine: sockets, threads, disks and clocks are
// given to it. The process's, or a simulated world's.
//
// Layer: apps.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/disk_space.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "config/config.h"
#include "consensus/measurements.h"
#include "daemon/replicas.h"
#include "daemon/worker_pools.h"
#include "http/client/client.h"
#include "http/server/exchange.h"
#include "server/auth/authenticator.h"
#include "server/membership/join/admission.h"
#include "server/watch/departed_hosts.h"
#include "store/meta_directory.h"
#include "store/node_file.h"
#include "supervisor/census/census.h"

namespace almanac::apps {

/// What whoever comes too early is told: a 503 from which clients see that nothing was done.
[[nodiscard]] http::Response NotOpenYet(const http::Request& request);

struct MetaNodeOptions {
  std::string http_address;  ///< As others reach this node.
  std::string raft_address;
  bool single_server = false;
  std::string scheme = "http";
  std::string version;
};

/// Everything around it; outlives it.
struct MetaNodeEnvironment {
  const Clock& clock;
  Random& random;
  store::MetaDirectory& directory;
  store::NodeFile& node_file;
  WorkerPools& pools;
  Replicas& replicas;
  http::Sender& peers;           ///< To other meta nodes.
  http::Sender& data_nodes;      ///< To data nodes.
  std::vector<Executor*> loops;  ///< All that exchanges come on.
  std::function<std::size_t()> open_connections;
  consensus::Measurements& measurements;
  /// Whether `directory` was taken away, from whoever looks at the disk; never blocks.
  std::function<bool()> is_directory_gone = [] { return false; };
  /// Its disk, from the same source.
  std::function<std::optional<DiskSpace>()> disk = [] { return std::optional<DiskSpace>(); };
  server::ResolveHost resolve;
  server::ProbeHost probe;
  std::function<server::DepartedHosts::Addresses(const std::string&)> look_up;
  /// Of the certificate in use; empty without TLS. Never blocks.
  std::function<std::optional<std::chrono::sys_seconds>()> certificate_expiry = [] {
    return std::optional<std::chrono::sys_seconds>();
  };
  supervisor::DnsCheck is_dns_failing = nullptr;  ///< For the census. Optional.
};

/// Thread-safe. Stopped before it is destroyed, and its pools after that.
class MetaNode {
 public:
  MetaNode(const server::Config& config, MetaNodeOptions options,
           const MetaNodeEnvironment& environment);
  ~MetaNode();
  MetaNode(const MetaNode&) = delete;
  MetaNode& operator=(const MetaNode&) = delete;

  /// Reads what this node is: before anybody may ask.
  [[nodiscard]] Status Load();
  /// Begins to be that, on a worker; Tick() tells how it ended.
  void Resume();
  /// Does what is due, and returns the pause until the next call: a part of a second. An error: it
  /// can't go on. Confined to one thread.
  [[nodiscard]] Result<Duration> Tick();
  /// 503 until it lets anybody in; a new single server holds requests during its bootstrap delay.
  void Handle(std::shared_ptr<http::Exchange> exchange);
  [[nodiscard]] bool is_open() const;
  /// Nothing while others can be served; else why not.
  [[nodiscard]] std::optional<std::string> WhyNotUp() const;
  [[nodiscard]] server::Authenticator& auth();
  [[nodiscard]] server::Member& member();
  [[nodiscard]] store::Store& store();

  /// Leadership is handed over, then nobody is let in any more: whoever waits is told so.
  void BeginStop();
  /// After the senders have stopped: ends what waits for data nodes.
  void EndCalls();

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace almanac::apps
