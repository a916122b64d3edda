// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/server/server_loop.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <boost/asio/post.hpp>

#include "base/check.h"
#include "http/server/answer_head.h"
#include "http/server/connection.h"

namespace almanac::http {
namespace {

constexpr Duration kTickMin = std::chrono::milliseconds(5);
constexpr Duration kTickMax = std::chrono::milliseconds(500);
/// Ticks in the shortest timeout: how exact timeouts are.
constexpr int kTicksPerTimeout = 4;
constexpr int kPatiencesPerHandshake = 5;
constexpr std::size_t kReadBufferBytes = 64 * std::size_t{1024};

Duration ChooseTick(const ServerOptions& options) {
  const Duration shortest =
      std::min({options.header_timeout, options.body_timeout, options.idle_timeout,
                options.write_timeout, options.handshake_timeout});
  return std::clamp(shortest / kTicksPerTimeout, kTickMin, kTickMax);
}

ReaderLimits ReaderLimitsOf(const ServerOptions& options) {
  if (options.body_bytes_max) return {options.header_bytes_max, options.body_bytes_max};
  return {options.header_bytes_max, [](std::string_view) { return limits::kBodyBytesMax; }};
}

}  // namespace

ServerCore::ServerCore(const ServerOptions& server_options, const Clock& server_clock,
                       Handler server_handler)
    : options(server_options),
      reader_limits(ReaderLimitsOf(server_options)),
      clock(server_clock),
      tick(ChooseTick(server_options)),
      handler(std::move(server_handler)) {}

void ServerCore::ConnectionClosed() {
  if (open_connections.fetch_sub(1) > 1) return;
  const std::lock_guard lock(mutex_);
  none_open_.notify_all();
}

bool ServerCore::AwaitNoConnection(Deadline deadline) {
  std::unique_lock lock(mutex_);
  for (;;) {
    if (open_connections.load() == 0) return true;
    const Instant now = clock.Now();
    if (now >= deadline) return false;
    // In slices: the deadline is one of `clock`, the wait one of the machine's.
    none_open_.wait_for(lock, std::min<Duration>(deadline - now, kTickMax));
  }
}

ServerLoop::ServerLoop(std::shared_ptr<ServerCore> core)
    : core_(std::move(core)),
      context_(1),
      work_(context_.get_executor()),
      tick_timer_(context_),
      handshakes_(std::max<std::size_t>(core_->options.handshakes_max / core_->options.threads, 1),
                  core_->options.handshake_timeout / kPatiencesPerHandshake),
      read_buffer_(kReadBufferBytes) {}

ServerLoop::~ServerLoop() { CHECK(connections_.empty() && delayed_.empty()); }

void ServerLoop::Post(Task task) {
  {
    const std::lock_guard lock(mutex_);
    if (has_ended_) return;  // The caller's copy of the task is destroyed by the caller.
    posted_.push_back(std::move(task));
    if (std::exchange(wake_posted_, true)) return;
  }
  boost::asio::post(context_, [this] { RunPosted(); });
}

void ServerLoop::RunPosted() {
  CHECK(running_.empty());
  {
    const std::lock_guard lock(mutex_);
    wake_posted_ = false;
    running_.swap(posted_);
  }
  for (Task& task : running_) {
    task();
    task = nullptr;  // What it holds goes now, not at the end of a long batch.
  }
  running_.clear();
}

void ServerLoop::PostAfter(Duration delay, Task task) {
  if (IsCurrent()) {
    Delay(delay, std::move(task));
  } else {
    Post([this, delay, task = std::move(task)]() mutable { Delay(delay, std::move(task)); });
  }
}

void ServerLoop::Delay(Duration delay, Task task) {
  if (is_ending_) return;
  delayed_.push_front({boost::asio::steady_timer(context_, delay), std::move(task)});
  const auto entry = delayed_.begin();
  entry->timer.async_wait([this, entry](boost::system::error_code cancelled) {
    const Task due = std::move(entry->task);
    delayed_.erase(entry);
    if (!cancelled) due();
  });
}

bool ServerLoop::IsCurrent() const {
  return thread_.load(std::memory_order_relaxed) == std::this_thread::get_id();
}

void ServerLoop::Run() {
  thread_.store(std::this_thread::get_id());
  context_.run();
  std::vector<Task> unrun;
  {
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
    unrun.swap(posted_);
  }
  unrun.clear();
  thread_.store(std::thread::id());  // The system may give the id to another thread.
}

void ServerLoop::End() {
  is_ending_ = true;
  tick_timer_.cancel();
  for (Delayed& each : delayed_) each.timer.cancel();
  work_.reset();
}

void ServerLoop::ArmTick() {
  if (is_ending_) return;
  tick_timer_.expires_after(core_->tick);
  tick_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled) Tick();
  });
}

void ServerLoop::ReadClock() {
  coarse_now_ = core_->clock.Now();
  date_ = FormatDate(core_->clock.WallNow());
}

void ServerLoop::Tick() {
  ReadClock();
  while (Connection* const late = handshakes_.Overdue(coarse_now_)) late->Cut();
  for (auto it = connections_.begin(); it != connections_.end();) {
    const auto each = it++;  // It may close, and be gone from the list.
    (*each)->Tick(coarse_now_);
  }
  is_ticking_ = !connections_.empty();
  if (is_ticking_) ArmTick();
}

void ServerLoop::BeginStop() {
  for (auto it = connections_.begin(); it != connections_.end();) (*it++)->BeginStop();
}

void ServerLoop::CutConnections() {
  // Handlers hear of it and may drop or answer other exchanges, so that any connection may leave
  // the list.
  while (!connections_.empty()) connections_.front()->Cut();
}

ServerLoop::Connections::iterator ServerLoop::Add(std::shared_ptr<Connection> connection) {
  if (!std::exchange(is_ticking_, true)) {
    ReadClock();
    ArmTick();
  }
  return connections_.insert(connections_.end(), std::move(connection));
}

void ServerLoop::LeaveHandshake(HandshakeGate::Place place) {
  Connection* const next = handshakes_.Leave(place, coarse_now_ + core_->tick);
  if (next == nullptr) return;
  // Not inside whatever makes the other one leave.
  Post([connection = next->shared_from_this()] { connection->ContinueHandshake(); });
}

void ServerLoop::Remove(Connections::iterator connection) { connections_.erase(connection); }

}  // namespace almanac::http
