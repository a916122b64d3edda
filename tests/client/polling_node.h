// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A data node as far as its metadata go, as unmodified ones are: poll and commands begin at one
// server, commands follow its redirect, and are done when the poll has brought their index.
#pragma once

#include <atomic>
#include <charconv>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "base/clock.h"
#include "base/os/await.h"
#include "http/client/client.h"
#include "wire/command_codec.h"
#include "wire/response_codec.h"

namespace almanac::testing {

class PollingNode {
 public:
  /// `server` is host:port.
  explicit PollingNode(std::string server)
      : server_(std::move(server)),
        client_(http::Client::Create(clock_).value()),
        thread_([this] { Poll(); }) {}
  ~PollingNode() {
    is_ending_.store(true);
    client_->Stop();
    thread_.join();
  }
  PollingNode(const PollingNode&) = delete;
  PollingNode& operator=(const PollingNode&) = delete;

  /// Sends a command, and waits until the poll shows it; false if that fails.
  [[nodiscard]] bool Run(const model::Command& command) {
    http::ClientRequest request;
    request.method = "POST";
    request.url = "http://" + server_ + "/execute";
    request.headers.Add("Content-Type", "application/octet-stream");
    request.body = wire::EncodeCommand(command);
    request.deadline = clock_.Now() + kPatience;
    request.follow_redirects = true;
    const auto answer = http::Fetch(*client_, std::move(request));
    if (!answer || answer->status != 200) return false;
    const auto response = wire::DecodeResponse(answer->body);
    return response && response->index && AwaitIndex(response->index->value());
  }

  [[nodiscard]] bool AwaitIndex(std::uint64_t index) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, kPatience, [&] { return index_ >= index; });
  }

 private:
  static constexpr std::chrono::seconds kPatience{30};

  void Poll() {
    while (!is_ending_.load()) {
      http::ClientRequest request;
      request.url = "http://" + server_ + "/?index=" + std::to_string(index_);
      request.deadline = clock_.Now() + 2 * kPatience;
      const auto answer = http::Fetch(*client_, std::move(request));
      if (!answer || answer->status != 200) continue;
      const std::string text(answer->headers.Get("Influxdb-Metaindex").value_or(""));
      std::uint64_t index = 0;
      std::from_chars(text.data(), text.data() + text.size(), index);
      const std::lock_guard lock(mutex_);
      index_ = std::max(index_, index);
      changed_.notify_all();
    }
  }

  const SystemClock clock_;
  const std::string server_;
  const std::unique_ptr<http::Client> client_;
  std::atomic<bool> is_ending_{false};
  std::mutex mutex_;
  std::condition_variable changed_;
  std::uint64_t index_ = 0;  ///< Written by the thread, under mutex_.
  std::thread thread_;
};

}  // namespace almanac::testing
