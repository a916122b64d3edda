// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A world for one fake data node in which nothing happens by itself: the test turns the clock and
// gives the answers.
//
// Layer: testing, tests only.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/cluster.h"
#include "testing/data_node/data_node.h"
#include "testing/data_node/rpc_session.h"
#include "testing/faulty_file_system.h"
#include "testing/manual_clock.h"

namespace almanac::testing {

/// A request to a metadata server that waits for its answer.
struct HeldCall {
  http::ClientRequest request;
  DataNodeEffects::Answered done;
};

/// Thread-compatible.
class StillWorld final : public DataNodeEffects {
 public:
  void Call(http::ClientRequest request, Answered done) override {
    log_.push_back(request.method + " " + request.url);
    calls_.push_back({std::move(request), std::move(done)});
  }
  void Dial(const std::string& address, std::string bytes, Heard done) override {
    log_.push_back("dial " + address);
    dials_.emplace_back(std::move(bytes), std::move(done));
  }
  void RunAfter(Duration delay, Task task) override {
    timers_.emplace(std::pair(clock_.Now() + delay, next_timer_++), std::move(task));
  }
  [[nodiscard]] const Clock& clock() const override { return clock_; }
  [[nodiscard]] FileSystem& files() override { return files_; }

  /// Turns the clock, timer by timer.
  void Advance(Duration by);

  /// Takes the oldest request whose URL contains `part`; fails the test where there is none.
  [[nodiscard]] HeldCall Take(const std::string& part);
  /// The next request whose URL contains `part`, once the clock has been turned far enough, up to
  /// `patience`.
  [[nodiscard]] HeldCall Await(const std::string& part, Duration patience);
  [[nodiscard]] bool Holds(const std::string& part) const;
  /// All that was asked so far: "GET http://m1:8091/status".
  [[nodiscard]] const std::vector<std::string>& log() const { return log_; }
  [[nodiscard]] std::size_t Count(const std::string& part) const;
  [[nodiscard]] std::pair<std::string, Heard> TakeDial();

  FaultyFileSystem& disk() { return files_; }

 private:
  ManualClock clock_;
  FaultyFileSystem files_;
  std::multimap<std::pair<Instant, std::uint64_t>, Task> timers_;
  std::uint64_t next_timer_ = 0;
  std::deque<HeldCall> calls_;
  std::deque<std::pair<std::string, Heard>> dials_;
  std::vector<std::string> log_;
};

[[nodiscard]] http::ClientResponse Answer(int status, std::string body = "");
/// 307 to that URL.
[[nodiscard]] http::ClientResponse RedirectTo(const std::string& url);
/// What /execute answers to a command that was ordered.
[[nodiscard]] http::ClientResponse Ordered(MetaIndex index);
[[nodiscard]] http::ClientResponse Refused(const std::string& text);

/// What GET / answers: the metadata with these nodes; data nodes get the ids from 4 on.
struct Snapshot {
  MetaIndex index{3};
  std::vector<std::string> meta_nodes{"m1:8091", "m2:8091"};
  std::vector<std::string> data_nodes{};  ///< TCP addresses.
  bool has_continuous_query = false;
  [[nodiscard]] http::ClientResponse Respond() const;
};

/// A node at d1:8088 in a still world, and what its TCP port says.
class DataNodeTest : public ::testing::Test {
 protected:
  class Port;
  DataNodeTest();
  ~DataNodeTest() override;

  /// Starts one that kept this list.
  void StartWithServers(const std::vector<std::string>& servers);
  void Start();
  /// Joined, with its second poll held.
  void StartJoined();
  /// Opens a connection to its TCP port.
  [[nodiscard]] Port& Connect();
  [[nodiscard]] Port& Send(const std::string& bytes);
  /// {"MetaServers":..} as it stands on its disk.
  [[nodiscard]] std::string ClientJson();

  StillWorld world_;
  DataNodeSettings settings_;
  std::unique_ptr<DataNode> node_;
  std::vector<std::unique_ptr<Port>> ports_;
};

/// One connection. What came is in `segments`.
class DataNodeTest::Port final : public SessionOutput {
 public:
  explicit Port(DataNode& node) : session(std::make_shared<RpcSession>(node, *this)) {}
  void Send(std::string segment) override { segments.push_back(std::move(segment)); }
  void End(Task after) override {
    is_ended = true;
    if (after) after();
  }
  [[nodiscard]] std::string All() const {
    std::string all;
    for (const std::string& segment : segments) all += segment;
    return all;
  }
  std::vector<std::string> segments;
  bool is_ended = false;
  std::shared_ptr<RpcSession> session;
};

}  // namespace almanac::testing
