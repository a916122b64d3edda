// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Real influxd-meta processes on loopback, for tests of what users see: one server, and a group of
// them.
//
// Layer: testing.
#pragma once

#include <csignal>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "http/client/client.h"
#include "testing/cluster/process.h"
#include "testing/patience.h"
#include "testing/temporary_directory.h"

namespace almanac::testing {

/// Waits until `holds`, asking again and again; false after `patience`.
[[nodiscard]] bool Eventually(const std::function<bool()>& holds,
                              Duration patience = Patiently(std::chrono::seconds(20)));

/// Lines of the section [meta], as TOML: {"election-timeout", "\"300ms\""}.
using MetaSettings = std::map<std::string, std::string>;

/// One server, with TLS where the settings say https-enabled: its directory, its addresses, and its
/// process while it runs. Thread-compatible.
class MetaServerProcess {
 public:
  /// `program` is the path of influxd-meta; `directory` exists.
  MetaServerProcess(std::string program, std::string directory, MetaSettings settings);

  [[nodiscard]] const std::string& http() const { return http_; }
  [[nodiscard]] const std::string& raft() const { return raft_; }
  [[nodiscard]] std::uint16_t http_port() const { return http_port_; }

  void Start();
  /// One line of the configuration, from the next Start on.
  void Set(const std::string& key, const std::string& value) { settings_[key] = value; }
  /// SIGKILL.
  void Kill();
  /// SIGTERM; false if it doesn't end by itself in time.
  [[nodiscard]] bool Stop();
  void Pause() const { process_->Signal(SIGSTOP); }
  void Resume() const { process_->Signal(SIGCONT); }
  /// Once started.
  [[nodiscard]] pid_t pid() const { return process_->pid(); }
  [[nodiscard]] bool IsRunning() const { return process_ != nullptr && process_->IsRunning(); }

  /// Nothing where it doesn't answer within a second or two.
  [[nodiscard]] std::optional<http::ClientResponse> Get(const std::string& target) const;
  [[nodiscard]] std::optional<http::ClientResponse> Post(const std::string& target) const;
  /// The Raft address of the leader that it names; empty if it names none, or doesn't answer.
  [[nodiscard]] std::string LeaderItNames() const;
  /// The number of members that it names.
  [[nodiscard]] std::size_t PeerCount() const;
  /// The end of its log, for failures.
  [[nodiscard]] std::string LogTail() const;

 private:
  [[nodiscard]] std::optional<http::ClientResponse> Ask(const std::string& method,
                                                        const std::string& target,
                                                        Duration patience) const;
  void WriteConfiguration() const;

  const std::string program_;
  const std::string directory_;
  MetaSettings settings_;
  const std::uint16_t http_port_;
  const std::string http_;
  const std::string raft_;
  const std::string scheme_;
  const SystemClock clock_;
  const std::unique_ptr<http::Client> client_;
  std::unique_ptr<Process> process_;
};

/// Servers in one group. The destructor kills them; a test that failed prints the ends of their
/// logs. Thread-compatible.
class MetaGroup {
 public:
  MetaGroup(const std::string& program, int size, const MetaSettings& settings = QuickElections());
  ~MetaGroup();
  MetaGroup(const MetaGroup&) = delete;
  MetaGroup& operator=(const MetaGroup&) = delete;

  /// For tests that wait for many elections.
  [[nodiscard]] static MetaSettings QuickElections();

  /// Starts all, and joins them, the first founding the group. False: not in time.
  [[nodiscard]] bool Form();
  [[nodiscard]] std::size_t size() const { return servers_.size(); }
  [[nodiscard]] MetaServerProcess& server(std::size_t at) { return *servers_[at]; }
  /// One more, neither started nor joined.
  MetaServerProcess& Add();
  /// Of all, host:port.
  [[nodiscard]] std::vector<std::string> HttpAddresses() const;
  /// The number of the server that all running servers name as their leader; nothing if they don't
  /// agree in time.
  [[nodiscard]] std::optional<std::size_t> Leader(
      Duration patience = Patiently(std::chrono::seconds(20)));

 private:
  [[nodiscard]] std::optional<std::size_t> AgreedLeader() const;

  const std::string program_;
  const MetaSettings settings_;
  const TemporaryDirectory directory_;
  std::vector<std::unique_ptr<MetaServerProcess>> servers_;
};

}  // namespace almanac::testing
