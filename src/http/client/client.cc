// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/client.h"

#include <algorithm>
#include <mutex>
#include <stop_token>
#include <system_error>
#include <unordered_map>
#include <utility>
#include <vector>

#include <curl/curl.h>

#include "base/check.h"
#include "base/os/await.h"
#include "base/os/thread.h"
#include "http/client/tls.h"
#include "http/client/transfer.h"

namespace almanac::http {
namespace {

/// libcurl says itself when it wants to be called earlier; a new request or the end wakes it.
constexpr int kPollMillis = 1000;
/// Without a request under way there is nothing else to wake for.
constexpr int kIdlePollMillis = 60'000;
/// How late an outcome may come on a busy machine.
constexpr std::chrono::seconds kOutcomeDelayMax{5};

struct FreeMulti {
  void operator()(CURLM* multi) const { curl_multi_cleanup(multi); }
};
using MultiHandle = std::unique_ptr<CURLM, FreeMulti>;

struct WakeMulti {
  CURLM* multi;
  void operator()() const { curl_multi_wakeup(multi); }
};

}  // namespace

/// Transfers, and the thread that moves them on. What isn't marked otherwise is confined to that
/// thread.
struct Client::State {
  State(const Clock& client_clock, ClientOptions client_options, MultiHandle client_multi)
      : clock(client_clock), options(std::move(client_options)), multi(std::move(client_multi)) {}

  const Clock& clock;
  const ClientOptions options;
  OpenSockets sockets;
  const MultiHandle multi;
  std::unordered_map<CURL*, std::unique_ptr<Transfer>> active;
  /// The active transfers that their callers can stop.
  std::unordered_map<CURL*, std::stop_callback<WakeMulti>> stoppable;

  std::mutex mutex;
  std::vector<std::unique_ptr<Transfer>> arrived;  ///< Guarded by mutex.
  bool is_stopping = false;                        ///< Guarded by mutex.

  std::unique_ptr<Thread> thread;  ///< Confined to Create and Stop.

  void Run();
  void Start(std::unique_ptr<Transfer> transfer);
  void Finish(CURL* easy, CURLcode code);
  void FinishStopped();
  void FinishAll(std::vector<std::unique_ptr<Transfer>> unsent);
};

void Client::State::Run() {
  for (;;) {
    std::vector<std::unique_ptr<Transfer>> fresh;
    bool stop = false;
    {
      const std::lock_guard lock(mutex);
      fresh.swap(arrived);
      stop = is_stopping;
    }
    if (stop) {
      FinishAll(std::move(fresh));
      return;
    }
    for (auto& transfer : fresh) Start(std::move(transfer));
    FinishStopped();
    int running = 0;
    curl_multi_perform(multi.get(), &running);
    int left = 0;
    while (const CURLMsg* message = curl_multi_info_read(multi.get(), &left)) {
      if (message->msg == CURLMSG_DONE) Finish(message->easy_handle, message->data.result);
    }
    curl_multi_poll(multi.get(), nullptr, 0, active.empty() ? kIdlePollMillis : kPollMillis,
                    nullptr);
  }
}

void Client::State::Start(std::unique_ptr<Transfer> transfer) {
  const ClientRequest& request = transfer->request();
  const Instant now = clock.Now();
  if (request.deadline <= now) {
    transfer->Complete(
        Fail(ErrorCode::kTimeout, DescribeFailure(request, "the deadline has passed")));
    return;
  }
  if (const Status prepared = transfer->Prepare(options, request.deadline - now, sockets);
      !prepared) {
    transfer->Complete(std::unexpected(prepared.error()));
    return;
  }
  CURL* easy = transfer->easy();
  if (curl_multi_add_handle(multi.get(), easy) != CURLM_OK) {
    transfer->Complete(
        Fail(ErrorCode::kInternal, DescribeFailure(request, "libcurl rejected the request")));
    return;
  }
  if (request.stop.stop_possible())
    stoppable.try_emplace(easy, request.stop, WakeMulti{multi.get()});
  active.emplace(easy, std::move(transfer));
}

void Client::State::Finish(CURL* easy, CURLcode code) {
  const auto it = active.find(easy);
  CHECK(it != active.end());
  std::unique_ptr<Transfer> transfer = std::move(it->second);
  active.erase(it);
  stoppable.erase(easy);
  if (transfer->is_to_start_anew()) {
    curl_multi_remove_handle(multi.get(), easy);
    return Start(std::move(transfer));
  }
  Result<ClientResponse> outcome = transfer->Outcome(code);
  curl_multi_remove_handle(multi.get(), easy);
  transfer->Complete(std::move(outcome));
}

void Client::State::FinishStopped() {
  std::vector<CURL*> stopped;
  for (const auto& [easy, wake] : stoppable) {
    if (active.at(easy)->request().stop.stop_requested()) stopped.push_back(easy);
  }
  for (CURL* easy : stopped) Finish(easy, CURLE_ABORTED_BY_CALLBACK);
}

void Client::State::FinishAll(std::vector<std::unique_ptr<Transfer>> unsent) {
  stoppable.clear();
  for (auto& [easy, transfer] : active) {
    curl_multi_remove_handle(multi.get(), easy);
    unsent.push_back(std::move(transfer));
  }
  active.clear();
  for (const auto& transfer : unsent) {
    transfer->Complete(
        Fail(ErrorCode::kClosed, DescribeFailure(transfer->request(), "the client was stopped")));
  }
}

Result<std::unique_ptr<Client>> Client::Create(const Clock& clock, ClientOptions options) {
  if (const Status usable = CheckTls(options.tls); !usable) return std::unexpected(usable.error());
  MultiHandle multi(InitializeLibrary() ? curl_multi_init() : nullptr);
  if (multi == nullptr) return Fail(ErrorCode::kInternal, "cannot initialize libcurl");
  // It starts without the sockets by which it is woken, too, and would then sleep through requests.
  if (curl_multi_wakeup(multi.get()) != CURLM_OK) {
    return Fail(ErrorCode::kExhausted,
                "cannot open a socket; raise the limit of open files (ulimit -n)");
  }
  curl_multi_setopt(multi.get(), CURLMOPT_MAXCONNECTS,
                    static_cast<long>(options.connections_kept_max));
  const std::string name = options.name;
  auto state = std::make_unique<State>(clock, std::move(options), std::move(multi));
  try {
    state->thread = std::make_unique<Thread>(name, [raw = state.get()] { raw->Run(); });
  } catch (const std::system_error& error) {
    return Fail(ErrorCode::kExhausted, std::string("no thread can be started: ") + error.what());
  }
  return std::unique_ptr<Client>(new Client(std::move(state)));
}

Client::Client(std::unique_ptr<State> state) : state_(std::move(state)) {}

Client::~Client() { Stop(); }

void Client::Send(ClientRequest request, Done done) {
  Status refused = CheckRequest(request);
  auto transfer = std::make_unique<Transfer>(std::move(request), std::move(done));
  if (refused) {
    const std::lock_guard lock(state_->mutex);
    if (!state_->is_stopping) {
      state_->arrived.push_back(std::move(transfer));
      curl_multi_wakeup(state_->multi.get());
      return;
    }
    refused =
        Fail(ErrorCode::kClosed, DescribeFailure(transfer->request(), "the client was stopped"));
  }
  transfer->Complete(std::unexpected(refused.error()));
}

void Client::Stop() {
  {
    const std::lock_guard lock(state_->mutex);
    state_->is_stopping = true;
  }
  curl_multi_wakeup(state_->multi.get());
  CHECK(!state_->thread->IsCurrent());
  state_->thread->Join();
}

Deadline OutcomeBy(Deadline deadline) {
  return std::min<Deadline>(deadline, Deadline::max() - kOutcomeDelayMax) + kOutcomeDelayMax;
}

Result<ClientResponse> Fetch(Sender& sender, ClientRequest request) {
  const Deadline until = OutcomeBy(request.deadline);
  return Await<ClientResponse>(
      [&](Sender::Done done) { sender.Send(std::move(request), std::move(done)); }, until,
      "HTTP request");
}

}  // namespace almanac::http
