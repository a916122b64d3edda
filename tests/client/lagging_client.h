// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A client of real servers whose cache lags on demand.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "almanac/meta_client.h"
#include "base/check.h"
#include "client/core.h"

namespace almanac::testing {

/// After Lag(), the responses to its polls are held back until it sends a command. Thread-safe.
class LaggingClient {
 public:
  explicit LaggingClient(std::vector<std::string> servers) {
    MetaClientOptions options;
    options.servers = std::move(servers);
    auto effects = client::MachineEffects(options);
    CHECK(effects.has_value());
    effects->transport = std::make_unique<Transport>(std::move(effects->transport), *this);
    client_ = std::make_unique<MetaClient>(
        std::make_unique<client::Core>(std::move(options), std::move(*effects)));
  }

  MetaClient* operator->() const { return client_.get(); }

  void Lag() {
    const std::lock_guard lock(mutex_);
    is_lagging_ = true;
  }
  void CatchUp() {
    std::unique_lock lock(mutex_);
    is_lagging_ = false;
    const auto held = std::exchange(held_, {});
    lock.unlock();
    for (const auto& deliver : held) deliver();
  }

 private:
  class Transport final : public client::Transport {
   public:
    Transport(std::unique_ptr<client::Transport> real, LaggingClient& owner)
        : real_(std::move(real)), owner_(owner) {}

    void Send(http::ClientRequest request, http::Client::Done done) override {
      if (request.url.ends_with("/execute")) owner_.CatchUp();
      if (!request.url.contains("&wait=")) {
        return real_->Send(std::move(request), std::move(done));
      }
      real_->Send(std::move(request), [this, done](const Result<http::ClientResponse>& response) {
        owner_.Deliver([done, response] { done(response); });
      });
    }
    void Stop() override {
      owner_.CatchUp();
      real_->Stop();
    }

   private:
    const std::unique_ptr<client::Transport> real_;
    LaggingClient& owner_;
  };

  void Deliver(std::function<void()> deliver) {
    std::unique_lock lock(mutex_);
    if (is_lagging_) return held_.push_back(std::move(deliver));
    lock.unlock();
    deliver();
  }

  std::mutex mutex_;
  bool is_lagging_ = false;                  ///< Guarded by mutex_.
  std::vector<std::function<void()>> held_;  ///< Guarded by mutex_.
  std::unique_ptr<MetaClient> client_;       ///< Last: its threads use the others.
};

}  // namespace almanac::testing
