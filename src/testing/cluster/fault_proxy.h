// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A bad network, and worse: a proxy before one HTTP server that delays, loses, breaks and forges
// answers, as a seed says.
//
// Layer: testing.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "base/os/socket.h"
#include "base/random.h"
#include "testing/cluster/meta_server_process.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::testing {

/// What happens to one request.
enum class Fault {
  kNone,
  kDelay,        ///< The answer comes, after up to half a second.
  kDropReply,    ///< Carried out by the server; the connection ends without the answer.
  kReset,        ///< The connection is reset, and the server never sees the request.
  kHalfOpen,     ///< Nothing comes, ever, and the connection stays.
  kGarbage,      ///< Bytes that are no HTTP.
  kForgedBody,   ///< Carried out; status 200 with a body of random bytes.
  kTruncate,     ///< Carried out; the connection ends in the middle of the answer.
  kLongLength,   ///< Carried out; Content-Length promises more than there is, and then: nothing.
  kShortLength,  ///< Carried out; Content-Length tells less than there is.
  kCircle,       ///< Redirected to the next proxy, which does the same.
  kStranger,     ///< Redirected to somebody who is no member.
  kDrip,         ///< Carried out; the answer comes a few bytes at a time.
  kReplay,       ///< The first whole state that this server ever gave, whatever is asked for.
  kServerError,  ///< 500 with a text, although nothing was carried out.
  kCounted,      ///< Nothing; but counted apart.
};
constexpr std::size_t kFaultCount = 16;
[[nodiscard]] std::string_view Name(Fault fault);

/// With which chance each fault meets a request; what is left is kNone.
struct FaultPlan {
  std::map<Fault, double> chances;
  /// Only requests whose target begins so.
  std::string target_prefix = "/";
};

/// Thread-safe. Each request's fault follows from the seed, the number of its connection and its
/// place on it.
class FaultProxy {
 public:
  struct Setup {
    std::string listen;             ///< host:port
    std::uint16_t server_port = 0;  ///< On 127.0.0.1.
    std::uint64_t seed = 0;
    /// What the server calls itself and its peers, and what callers shall find instead: of equal
    /// length, so that it can be replaced within any message.
    std::vector<std::pair<std::string, std::string>> renames;
    std::string circle_to;  ///< host:port
    std::string stranger;   ///< host:port
  };
  explicit FaultProxy(Setup setup);
  /// Ends all connections.
  ~FaultProxy();
  FaultProxy(const FaultProxy&) = delete;
  FaultProxy& operator=(const FaultProxy&) = delete;

  [[nodiscard]] const std::string& address() const { return setup_.listen; }
  void SetPlan(FaultPlan plan);
  [[nodiscard]] std::uint64_t count(Fault fault) const {
    return counts_[static_cast<std::size_t>(fault)].load();
  }
  /// Requests that carried credentials: what a test of their absence elsewhere needs.
  [[nodiscard]] std::uint64_t requests_with_credentials() const { return with_credentials_.load(); }

 private:
  struct Worker {
    std::atomic<bool> is_done{false};
    std::thread thread;
  };
  struct Exchange;

  void Accept();
  void Serve(http::RawConnection& client, std::uint64_t number);
  [[nodiscard]] Fault Choose(std::string_view target, Random& random) const;
  /// False: the connection is over.
  [[nodiscard]] bool Handle(Exchange& exchange, Fault fault);
  [[nodiscard]] bool Answer(Exchange& exchange, Fault fault);
  [[nodiscard]] bool Forward(Exchange& exchange);
  [[nodiscard]] bool Redirect(Exchange& exchange, const std::string& to);
  void Remember(const Exchange& exchange);
  [[nodiscard]] bool Replay(Exchange& exchange);
  /// Waits; false if the proxy ends, or the client goes, before.
  [[nodiscard]] bool Hold(http::RawConnection& client, Duration span) const;

  const Setup setup_;
  UniqueFd listener_;
  std::atomic<bool> is_stopping_{false};
  std::array<std::atomic<std::uint64_t>, kFaultCount> counts_{};
  std::atomic<std::uint64_t> with_credentials_{0};
  mutable std::mutex mutex_;
  FaultPlan plan_;             ///< Guarded by mutex_.
  std::string first_state_;    ///< Guarded by mutex_: an answer to GET /, ready to be sent.
  std::list<Worker> workers_;  ///< Of the accepting thread until it has ended.
  std::thread accepting_;
};

/// One proxy before each server of a group, at 127.0.0.2 and the server's port; whoever begins
/// there never learns another address. Thread-safe.
class FaultProxies {
 public:
  FaultProxies(MetaGroup& group, std::uint64_t seed);

  [[nodiscard]] std::vector<std::string> Addresses() const;
  [[nodiscard]] FaultProxy& proxy(std::size_t at) { return *proxies_[at]; }
  [[nodiscard]] std::size_t size() const { return proxies_.size(); }
  void SetPlan(const FaultPlan& plan);
  void Heal() { SetPlan({}); }
  [[nodiscard]] std::uint64_t count(Fault fault) const;
  [[nodiscard]] std::uint64_t requests_with_credentials() const;

  /// What reached the address that kStranger redirects to.
  [[nodiscard]] int stranger_connections() const { return stranger_->accepted(); }
  [[nodiscard]] int stranger_credentials() const { return stranger_credentials_.load(); }
  [[nodiscard]] std::string stranger_address() const;

 private:
  std::atomic<int> stranger_credentials_{0};
  std::unique_ptr<http::RawServer> stranger_;
  std::vector<std::unique_ptr<FaultProxy>> proxies_;
};

}  // namespace almanac::testing
