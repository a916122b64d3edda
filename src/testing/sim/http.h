// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// HTTP in a simulated world: requests and answers as objects, carried by the simulated network to
// the loop of whoever listens at an address.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "http/client/client.h"
#include "http/server/exchange.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// The loop of one simulated HTTP thread. It ends with its process.
class SimLoop final : public http::Loop {
 public:
  explicit SimLoop(EventQueue& queue) : queue_(queue) {}
  void Post(Task task) override { PostAfter(Duration(0), std::move(task)); }
  void PostAfter(Duration delay, Task task) override;
  [[nodiscard]] bool IsCurrent() const override { return is_current_; }
  /// Now, as what arrives on a connection does.
  void Run(const Task& task);
  void End() { has_ended_ = true; }

 private:
  EventQueue& queue_;
  std::shared_ptr<SimLoop*> self_ = std::make_shared<SimLoop*>(this);
  bool is_current_ = false;
  bool has_ended_ = false;
};

/// All servers and everything in flight. Confined to the world's thread.
class SimHttp {
 public:
  struct Listener {
    Endpoint endpoint = 0;
    std::shared_ptr<SimLoop> loop;
    http::Handler handler;
    /// What the server holds when a request comes; for whoever looks at those that wait.
    std::function<std::uint64_t()> version;
  };
  /// A request that has come and is not answered yet.
  struct Waiting {
    std::uint64_t number = 0;  ///< Of no other one.
    std::string target;
    std::uint64_t version = 0;  ///< As the server had it when it came.
  };

  explicit SimHttp(SimWorld& world) : world_(world) {}

  /// The machine at `address`, up or not.
  void Place(const std::string& address, Endpoint endpoint) { machines_[address] = endpoint; }
  void Listen(const std::string& address, Listener listener);
  /// The process at `address` is gone. What waits there is told so, or is not, as connections die.
  void Close(const std::string& address);
  [[nodiscard]] std::vector<Waiting> WaitingAt(const std::string& address) const;

 private:
  friend class SimSender;
  class ServerExchange;
  /// A request that is not answered yet, as its sender and the network know it.
  struct Flight {
    Endpoint from = 0;
    std::string address;
    http::Request request;
    http::Sender::Done done;  ///< Empty: it is over for the sender.
    bool is_read_only = false;
    bool was_sent = false;  ///< It may have been carried out.
    bool has_arrived = false;
    std::size_t response_bytes_max = 0;
    std::uint64_t version = 0;
    std::function<void()> gone;
    std::weak_ptr<Listener> at;
  };
  using FlightPtr = std::shared_ptr<Flight>;

  void Launch(const FlightPtr& flight);
  void Arrive(const FlightPtr& flight);
  void Answer(const FlightPtr& flight, http::Response response);
  /// The connection ended; the sender hears of it after a while, or never.
  void Break(const FlightPtr& flight, const std::string& cause);
  void HangUp(const FlightPtr& flight);
  static void Finish(const FlightPtr& flight, Result<http::ClientResponse> result);
  [[nodiscard]] static Error ErrorOf(const Flight& flight, const std::string& cause);
  [[nodiscard]] Endpoint MachineOf(const std::string& address) const;

  SimWorld& world_;
  std::map<std::string, Endpoint> machines_;
  std::map<std::string, std::shared_ptr<Listener>> listeners_;
  std::map<std::string, std::map<std::uint64_t, std::weak_ptr<Flight>>> at_;  ///< By address.
  std::uint64_t arrivals_ = 0;
};

/// Requests of one simulated process.
class SimSender final : public http::Sender {
 public:
  SimSender(SimHttp& http, Endpoint self) : http_(http), self_(self) {}
  ~SimSender() override { Stop(); }
  void Send(http::ClientRequest request, Done done) override;
  void Stop() override;

 private:
  SimHttp& http_;
  const Endpoint self_;
  bool is_stopped_ = false;
  std::map<std::uint64_t, SimHttp::FlightPtr> flights_;
  std::uint64_t next_ = 1;
};

}  // namespace almanac::testing::sim
