// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the metadata for `influxd-meta import -from` from a server of the old cluster.
//
// Layer: offline. It sends only GET requests that both Almanac and the reference serve.
#pragma once

#include <cstddef>

#include <string>
#include <utility>

#include "base/clock.h"
#include "base/error.h"
#include "http/client/client.h"
#include "model/cluster.h"

namespace almanac::apps {

struct SourceOptions {
  std::string address;  ///< host:port of the HTTP API.
  bool uses_tls = false;
  std::string authorization;  ///< The value of the Authorization header; empty for none.
};

/// One server of the old cluster. Thread-compatible; borrows the sender and the clock.
class ImportSource {
 public:
  ImportSource(SourceOptions options, http::Sender& sender, const Clock& clock)
      : options_(std::move(options)), sender_(sender), clock_(clock) {}

  /// The metadata that the server holds now, checked like a backup file.
  [[nodiscard]] Result<model::PublicState> Read();

  /// The HTTP address of the leader among `servers`, or its Raft address if it is not listed.
  /// Empty if the server knows no leader.
  [[nodiscard]] Result<std::string> Leader(const model::NodeList& servers);

  /// The metadata after the old cluster has lost its quorum. kPrecondition if the cluster can still
  /// accept writes, or if another of its servers has newer metadata.
  [[nodiscard]] Result<model::PublicState> ReadFinal();

 private:
  struct Survey {
    std::size_t running = 0;
    MetaIndex newest_index;
    std::string newest_server;
  };
  [[nodiscard]] Survey Probe(const model::NodeList& servers);
  [[nodiscard]] Result<http::ClientResponse> Send(const std::string& address,
                                                  const std::string& path, Duration timeout);
  /// The body of the source's 200 response.
  [[nodiscard]] Result<std::string> Get(const std::string& path);

  const SourceOptions options_;
  http::Sender& sender_;
  const Clock& clock_;
};

}  // namespace almanac::apps
