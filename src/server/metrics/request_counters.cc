// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/metrics/request_counters.h"

#include <algorithm>
#include <utility>

namespace almanac::server {
namespace {

/// Looks at the answer on its way. What goes unanswered, because the client has gone, is not
/// counted.
class CountedExchange final : public http::Exchange {
 public:
  CountedExchange(std::shared_ptr<http::Exchange> exchange, RouteCounters& route,
                  const Clock& clock)
      : exchange_(std::move(exchange)), route_(route), clock_(clock), began_(clock.Now()) {}

  [[nodiscard]] const http::Request& request() const override { return exchange_->request(); }
  void Respond(http::Response response) override {
    route_.Add(response.status, clock_.Now() - began_);
    exchange_->Respond(std::move(response));
  }
  void RespondStreamed(http::Response response, http::BodySource rest) override {
    route_.Add(response.status, clock_.Now() - began_);
    exchange_->RespondStreamed(std::move(response), std::move(rest));
  }
  void OnDisconnect(std::function<void()> gone) override {
    exchange_->OnDisconnect(std::move(gone));
  }
  [[nodiscard]] http::Loop& loop() override { return exchange_->loop(); }

 private:
  const std::shared_ptr<http::Exchange> exchange_;
  RouteCounters& route_;
  const Clock& clock_;
  const Instant began_;
};

}  // namespace

void RouteCounters::Add(int status, Duration took) {
  const auto* const known = std::find(kStatuses.begin(), kStatuses.end() - 1, status);
  answers_[static_cast<std::size_t>(known - kStatuses.begin())].Add();
  time_.Add(took);
}

std::shared_ptr<http::Exchange> RequestCounters::Counted(std::shared_ptr<http::Exchange> exchange,
                                                         RouteCounters& route) const {
  return std::make_shared<CountedExchange>(std::move(exchange), route, clock_);
}

}  // namespace almanac::server
