// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A group of meta servers in memory, and a client of it: the real commands, the real model, and
// faults on the way as a test wants them.
//
// Layer: client, tests only.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "almanac/meta_client.h"
#include "base/random.h"
#include "client/core.h"
#include "model/commands.h"
#include "testing/faulty_file_system.h"

namespace almanac::client {

constexpr std::chrono::seconds kTestTimeout{20};

/// Waits until `holds`, asking every millisecond; false after kTestTimeout.
[[nodiscard]] bool Eventually(const std::function<bool()>& holds);

[[nodiscard]] inline bool IsExecute(const http::ClientRequest& request) {
  return request.url.ends_with("/execute");
}

/// What happens to one request.
enum class Fault {
  kNone,
  kRefuse,       ///< No connection: certainly not carried out.
  kDropRequest,  ///< Lost on the way there; the caller can't know.
  kDropReply,    ///< Carried out, and the answer lost.
  kHang,         ///< Never answered, nor carried out.
  kHangAfter,    ///< Carried out and never answered.
  kGarbage,      ///< Carried out and answered with nonsense.
};

/// Three servers, m1 to m3, of which the first leads. Thread-safe.
class FakeService {
 public:
  static constexpr int kServers = 3;
  /// As the servers name them in Almanac-Members, whatever the metadata list.
  static constexpr std::string_view kMembers = "m1:8091,m2:8091,m3:8091";
  static std::string AddressOf(int server) { return "m" + std::to_string(server) + ":8091"; }

  explicit FakeService(std::uint8_t group = 7);

  /// Asked for each request; called with the lock of the service held.
  using Hook = std::function<Fault(const std::string& server, const http::ClientRequest& request)>;
  void SetHook(Hook hook);
  /// Answers in place of the service where it returns something.
  using Override = std::function<std::optional<http::ClientResponse>(
      const std::string& server, const http::ClientRequest& request)>;
  void SetOverride(Override override);

  void SetDown(const std::string& server, bool is_down);
  void SetAllDown();
  void SetLeader(int server);
  /// The server is reached by this address, too.
  void SetAlias(const std::string& alias, const std::string& server);
  /// Without ids, without Almanac headers: a group of another make.
  void SetForeign(bool is_foreign);
  /// Another history, as `recover` or a new cluster makes it.
  void ReplaceHistory(std::uint8_t group, std::uint64_t index);
  /// Followers relay on request. Without this they always redirect, as those of 0.8.0 do.
  void EnableRelay();
  /// A held poll gets status 204 when its `wait` has passed. Without this, `wait` is ignored.
  void EnableBoundedPolls();
  /// Replaces the state with an earlier cluster(). Polls that are held notice nothing.
  void StartFrom(std::shared_ptr<const model::Cluster> copy);
  /// Every session of a client is forgotten.
  void ForgetSessions();

  /// As another client would do it.
  model::Applied Apply(const model::Command& command);
  [[nodiscard]] std::shared_ptr<const model::Cluster> cluster() const;
  /// Commands that were executed, duplicates aside.
  [[nodiscard]] int executed() const;
  [[nodiscard]] int requests(std::string_view path) const;
  /// Of any path.
  [[nodiscard]] int requests_to(const std::string& server) const;
  /// The Authorization values that each server was sent.
  [[nodiscard]] std::set<std::string> authorizations(const std::string& server) const;

 private:
  friend class FakeTransport;
  using Done = http::Client::Done;
  struct Held {
    MetaIndex seen;
    std::string server;
    Done done;
  };

  /// Answers, or nothing where the request is held.
  [[nodiscard]] std::optional<http::ClientResponse> HandleLocked(const std::string& server,
                                                                 const http::ClientRequest& request,
                                                                 std::uint64_t ticket,
                                                                 const Done& done);
  [[nodiscard]] http::ClientResponse ExecuteLocked(const std::string& body);
  [[nodiscard]] model::Applied ApplyLocked(const model::Command& command,
                                           const std::optional<model::CommandId>& id);
  [[nodiscard]] http::ClientResponse SnapshotLocked() const;
  [[nodiscard]] http::ClientResponse PlainLocked(int status, std::string body) const;
  [[nodiscard]] std::vector<std::pair<Done, http::ClientResponse>> TakeWokenLocked();
  static void Complete(std::vector<std::pair<Done, http::ClientResponse>> woken);

  mutable std::mutex mutex_;
  std::shared_ptr<const model::Cluster> cluster_;
  Hook hook_;
  Override override_;
  std::set<std::string> down_;
  std::map<std::string, std::string> aliases_;
  std::string leader_ = AddressOf(1);
  bool is_foreign_ = false;
  bool has_relay_ = false;
  bool has_bounded_polls_ = false;
  int executed_ = 0;
  std::uint64_t entries_ = 10;
  std::uint64_t next_ticket_ = 1;
  std::map<std::uint64_t, Held> held_;
  std::map<std::string, int, std::less<>> requests_;
  std::map<std::string, int> requests_to_;
  std::map<std::string, std::set<std::string>> authorizations_;
};

/// Brings requests to a FakeService, and ends those that it holds at their deadlines.
class FakeTransport final : public Transport {
 public:
  explicit FakeTransport(FakeService& service);
  ~FakeTransport() override;
  void Send(http::ClientRequest request, http::Client::Done done) override;
  void Stop() override;

 private:
  struct Pending {
    Deadline deadline;
    http::Client::Done done;
    /// Send() has left it without an answer: only then is it the timers'.
    bool is_left = false;
    /// The result at the deadline.
    Result<http::ClientResponse> late;
  };
  /// Shared with requests that the service holds, which may outlive the transport.
  struct Shared {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<std::uint64_t, Pending> pending;  ///< Guarded by mutex, as is_stopped.
    bool is_stopped = false;
    /// Once only for each ticket; later calls do nothing.
    void Finish(std::uint64_t ticket, Result<http::ClientResponse> result);
    void Leave(std::uint64_t ticket);
    /// Answers with `response` after `wait`, unless the request ends earlier.
    void AnswerAfter(std::uint64_t ticket, Duration wait, http::ClientResponse response);
    void RunTimers();
  };

  FakeService& service_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  std::thread timers_;
};

/// The kernel's generator is thread-safe; this one is so, too, and repeatable.
class LockedRandom final : public Random {
 public:
  explicit LockedRandom(std::uint64_t seed) : random_(seed) {}
  [[nodiscard]] std::uint64_t Next() override {
    const std::lock_guard lock(mutex_);
    return random_.Next();
  }

 private:
  std::mutex mutex_;
  SeededRandom random_;
};

/// The machine's, until it is suspended: only the wall clock goes on then.
class SuspendableClock final : public Clock {
 public:
  [[nodiscard]] Instant Now() const override { return clock_.Now(); }
  [[nodiscard]] WallTime WallNow() const override {
    return {clock_.WallNow().unix_nanos + suspended_nanos_.load()};
  }
  void Suspend(Duration span) { suspended_nanos_.fetch_add(span.count()); }

 private:
  SystemClock clock_;
  std::atomic<std::int64_t> suspended_nanos_{0};
};

/// A client of the service that knows all its servers and answers within 2 s.
[[nodiscard]] MetaClientOptions TestOptions();
/// The same, with a directory to save in.
[[nodiscard]] MetaClientOptions SavingOptions();
[[nodiscard]] std::unique_ptr<MetaClient> MakeClient(FakeService& service,
                                                     MetaClientOptions options = TestOptions(),
                                                     std::shared_ptr<FileSystem> files = nullptr,
                                                     std::shared_ptr<const Clock> clock = nullptr);

/// A client that is open, and its service.
class OpenClientTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(client_->Open()); }
  FakeService service_;
  std::unique_ptr<MetaClient> client_ = MakeClient(service_);
};

}  // namespace almanac::client
