// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The process: every part of the server, built in the order of its dependencies and stopped in
// reverse.
//
// Layer: apps.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "config/config.h"

namespace almanac::apps {

class MetaServer {
 public:
  /// Takes the directory, listens, serves HTTP, and resumes membership in the background.
  [[nodiscard]] static Result<std::unique_ptr<MetaServer>> Open(const server::Config& config,
                                                                bool single_server,
                                                                std::string version);
  ~MetaServer();
  MetaServer(const MetaServer&) = delete;
  MetaServer& operator=(const MetaServer&) = delete;

  /// From the main thread; returns the pause until the next call, a part of a second. An error ends
  /// the process: membership could not be resumed.
  [[nodiscard]] Result<Duration> Tick();
  /// Reads certificate and key again, for connections from now on; after a failure, which is
  /// logged, the old ones stay. From the main thread.
  void ReloadCertificates();
  /// Nothing: it serves, or waits for being added to a cluster, which takes a running server. Else
  /// what it waits for. Thread-safe.
  [[nodiscard]] std::optional<std::string> WhyNotUp() const;
  /// Whether the Raft loop has stopped making progress. Thread-safe.
  [[nodiscard]] bool IsStalled() const;
  /// Contracts 35: hands leadership over, answers what is held, ends everything. Within 5 s.
  void Stop();

 private:
  struct Parts;
  explicit MetaServer(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace almanac::apps
