// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests and answers on their way.
//
// Layer: testing/sim.
#include "testing/sim/http.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "http/url.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::milliseconds;

std::string Key(const http::Request& request) {
  return request.method + " " + request.target + " " + request.body;
}

}  // namespace

void SimLoop::PostAfter(Duration delay, Task task) {
  queue_.After(delay, [self = std::weak_ptr<SimLoop*>(self_), task = std::move(task)] {
    if (const auto alive = self.lock()) (*alive)->Run(task);
  });
}

void SimLoop::Run(const Task& task) {
  if (has_ended_) return;
  const bool was_current = std::exchange(is_current_, true);
  task();
  is_current_ = was_current;
}

/// What the routes see.
class SimHttp::ServerExchange final : public http::Exchange {
 public:
  ServerExchange(SimHttp& http, FlightPtr flight, std::shared_ptr<Listener> listener)
      : http_(http), flight_(std::move(flight)), listener_(std::move(listener)) {}
  ~ServerExchange() override {
    if (is_answered_) return;
    http::Response response;
    response.status = 500;
    http_.Answer(flight_, std::move(response));
  }
  ServerExchange(const ServerExchange&) = delete;
  ServerExchange& operator=(const ServerExchange&) = delete;

  [[nodiscard]] const http::Request& request() const override { return flight_->request; }
  void Respond(http::Response response) override {
    CHECK(!std::exchange(is_answered_, true), "a request was answered twice");
    flight_->gone = nullptr;
    http_.Answer(flight_, std::move(response));
  }
  /// The simulated network carries whole responses.
  void RespondStreamed(http::Response response, http::BodySource rest) override {
    CHECK(!std::exchange(is_answered_, true), "a request was answered twice");
    flight_->gone = nullptr;
    Collect(http_, flight_, std::move(response), rest);
  }
  void OnDisconnect(std::function<void()> gone) override {
    if (!is_answered_) flight_->gone = std::move(gone);
  }
  [[nodiscard]] http::Loop& loop() override { return *listener_->loop; }

 private:
  static void Collect(SimHttp& network, const FlightPtr& flight, http::Response so_far,
                      const http::BodySource& rest) {
    rest([&network, flight, response = std::move(so_far),
          rest](const Result<std::string>& piece) mutable {
      if (!piece) return network.Break(flight, "connection reset by peer");
      if (piece->empty()) return network.Answer(flight, std::move(response));
      response.body = http::Body(response.body.ToString() + *piece);
      Collect(network, flight, std::move(response), rest);
    });
  }

  SimHttp& http_;
  const FlightPtr flight_;
  const std::shared_ptr<Listener> listener_;
  bool is_answered_ = false;
};

void SimHttp::Listen(const std::string& address, Listener listener) {
  listeners_[address] = std::make_shared<Listener>(std::move(listener));
}

void SimHttp::Close(const std::string& address) {
  const auto listener = listeners_.extract(address);
  if (!listener.empty()) listener.mapped()->loop->End();
  for (const auto& [number, weak] : std::exchange(at_[address], {})) {
    const FlightPtr flight = weak.lock();
    if (flight == nullptr) continue;
    flight->gone = nullptr;
    if (flight->done) Break(flight, "connection reset by peer");
  }
}

std::vector<SimHttp::Waiting> SimHttp::WaitingAt(const std::string& address) const {
  std::vector<Waiting> out;
  const auto here = at_.find(address);
  if (here == at_.end()) return out;
  for (const auto& [number, weak] : here->second) {
    const FlightPtr flight = weak.lock();
    if (flight == nullptr || !flight->done) continue;
    out.push_back({number, flight->request.target, flight->version});
  }
  return out;
}

Endpoint SimHttp::MachineOf(const std::string& address) const {
  const auto found = machines_.find(address);
  return found == machines_.end() ? 0 : found->second;
}

Error SimHttp::ErrorOf(const Flight& flight, const std::string& cause) {
  const bool is_unknown = flight.was_sent && !flight.is_read_only;
  return {
      is_unknown ? ErrorCode::kUnknownOutcome : ErrorCode::kUnavailable,
      flight.request.method + " \"http://" + flight.address + flight.request.path + "\": " + cause};
}

void SimHttp::Finish(const FlightPtr& flight, Result<http::ClientResponse> result) {
  if (!flight->done) return;
  const auto done = std::exchange(flight->done, nullptr);
  done(std::move(result));
}

void SimHttp::Break(const FlightPtr& flight, const std::string& cause) {
  if (!world_.random().Chance(0.7)) return;
  const auto delay = milliseconds(1 + world_.random().Below(200));
  world_.queue().After(
      delay, [flight, cause] { Finish(flight, std::unexpected(ErrorOf(*flight, cause))); });
}

void SimHttp::Launch(const FlightPtr& flight) {
  const std::string bytes = Key(flight->request);
  world_.network().Send(
      {flight->from, MachineOf(flight->address), bytes, true}, [this, flight] { Arrive(flight); },
      [this, flight] {
        // A connection that was never there was no request either.
        flight->was_sent = flight->was_sent || world_.random().Chance(0.5);
        Break(flight, "connection timed out");
      });
}

void SimHttp::Arrive(const FlightPtr& flight) {
  // A connection carries a request once, whatever becomes of its packets.
  if (std::exchange(flight->has_arrived, true)) return;
  const auto found = listeners_.find(flight->address);
  if (found == listeners_.end()) {
    Break(flight, "connection refused");
    return;
  }
  if (!flight->done) return;  // The sender has gone.
  flight->was_sent = true;
  const std::shared_ptr<Listener> listener = found->second;
  flight->at = listener;
  if (listener->version) flight->version = listener->version();
  at_[flight->address].emplace(++arrivals_, flight);
  listener->loop->Run(
      [&] { listener->handler(std::make_shared<ServerExchange>(*this, flight, listener)); });
}

void SimHttp::Answer(const FlightPtr& flight, http::Response response) {
  const auto listener = flight->at.lock();
  const auto found = listeners_.find(flight->address);
  // What is left of a dead process answers nobody.
  if (listener == nullptr || found == listeners_.end() || found->second != listener) return;
  std::erase_if(at_[flight->address],
                [&](const auto& each) { return each.second.lock() == flight; });
  if (!flight->done) return;
  http::ClientResponse answer;
  answer.status = response.status;
  answer.headers = std::move(response.headers);
  answer.body = response.body.ToString();
  if (answer.body.size() > flight->response_bytes_max) {
    Finish(flight, Fail(ErrorCode::kExhausted, "the answer is too large"));
    return;
  }
  const std::string bytes = std::to_string(answer.status) + answer.body;
  world_.network().Send(
      {listener->endpoint, flight->from, bytes, true},
      [flight, answer = std::move(answer)] { Finish(flight, answer); },
      [this, flight] { Break(flight, "the connection ended without an answer"); });
}

void SimHttp::HangUp(const FlightPtr& flight) {
  const auto listener = flight->at.lock();
  if (listener == nullptr) return;
  world_.network().Send(
      {flight->from, listener->endpoint, "", false},
      [flight, listener] {
        const auto gone = std::exchange(flight->gone, nullptr);
        if (gone) listener->loop->Run(gone);
      },
      [] {});
}

void SimSender::Send(http::ClientRequest request, Done done) {
  if (is_stopped_) {
    done(Fail(ErrorCode::kClosed, "the client was stopped"));
    return;
  }
  auto target = http::ParseRedirect(request.url, "http");
  if (!target) {
    done(std::unexpected(target.error()));
    return;
  }
  const auto flight = std::make_shared<SimHttp::Flight>();
  const std::uint64_t number = next_++;
  flight->from = self_;
  flight->address = target->address;
  flight->request.method = std::move(request.method);
  flight->request.target = target->target;
  const std::size_t query = target->target.find('?');
  flight->request.path = target->target.substr(0, query);
  if (query != std::string::npos) flight->request.raw_query = target->target.substr(query + 1);
  flight->request.headers = std::move(request.headers);
  flight->request.body = std::move(request.body);
  flight->request.remote_address = "10.0.1." + std::to_string(self_ % 250);
  flight->is_read_only = flight->request.method == "GET" && !request.changes_something;
  flight->response_bytes_max = request.max_response_bytes;
  flight->done = [this, number, done = std::move(done)](Result<http::ClientResponse> result) {
    flights_.erase(number);
    done(std::move(result));
  };
  flights_.emplace(number, flight);
  EventQueue& queue = http_.world_.queue();
  queue.At(std::max(request.deadline, queue.now()), [&http = http_, flight] {
    if (!flight->done) return;
    http.HangUp(flight);
    Error error = SimHttp::ErrorOf(*flight, "no answer in time");
    if (error.code == ErrorCode::kUnavailable) error.code = ErrorCode::kTimeout;
    SimHttp::Finish(flight, std::unexpected(std::move(error)));
  });
  http_.Launch(flight);
}

void SimSender::Stop() {
  is_stopped_ = true;
  for (const auto& [number, flight] : std::map(flights_)) {
    http_.HangUp(flight);
    SimHttp::Finish(flight, Fail(ErrorCode::kClosed, "the client was stopped"));
  }
}

}  // namespace almanac::testing::sim
