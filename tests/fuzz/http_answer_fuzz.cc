// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A server answers our HTTP client with anything.
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include <poll.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/socket.h"
#include "base/os/thread.h"
#include "fuzz_target.h"
#include "http/client/client.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::fuzz {
namespace {

/// Answers every request with the input of the moment, and ends the connection. Never ends itself.
class Answerer {
 public:
  Answerer() : thread_("answerer", [this] { Serve(); }) {}
  void Set(std::string_view answer) {
    const std::lock_guard lock(mutex_);
    answer_ = answer;
  }
  [[nodiscard]] std::string Url() const {
    return "http://127.0.0.1:" + std::to_string(LocalAddress(listener_.get())->port()) + "/";
  }

 private:
  [[noreturn]] void Serve() {
    while (true) {
      pollfd waiting{listener_.get(), POLLIN, 0};
      (void)::poll(&waiting, 1, -1);
      auto accepted = AcceptTcp(listener_.get());
      if (!accepted || !*accepted) continue;
      http::RawConnection connection(**std::move(accepted));
      if (!connection.Receive()) continue;
      const std::lock_guard lock(mutex_);
      connection.Send(answer_);
      connection.EndSending();
    }
  }

  const UniqueFd listener_ = ListenTcp({"127.0.0.1", 0}).value();
  std::mutex mutex_;
  std::string answer_;  ///< Guarded by mutex_.
  Thread thread_;
};

}  // namespace

void RunOne(std::string_view input) {
  static const SystemClock clock;
  static Answerer& answerer = *new Answerer;
  static http::Client& client = *http::Client::Create(clock).value().release();
  answerer.Set(input);
  http::ClientRequest request;
  request.url = answerer.Url();
  request.deadline = clock.Now() + std::chrono::seconds(5);
  request.max_response_bytes = 4096;
  const auto answer = http::Fetch(client, std::move(request));
  CHECK(!answer || answer->body.size() <= 4096, "more than was asked for");
}

}  // namespace almanac::fuzz
