// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/http_load.h"

#include <algorithm>
#include <array>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <sys/epoll.h>

#include "base/limits.h"
#include "bench/raw_connection.h"

namespace almanac::bench {
namespace {

constexpr std::chrono::seconds kConnectTimeout{5};
constexpr std::chrono::seconds kDrainTimeout{60};

double Millis(Duration d) { return std::chrono::duration<double, std::milli>(d).count(); }

class HttpLoad {
 public:
  HttpLoad(const HttpLoadPlan& plan, const Clock& clock)
      : plan_(plan), clock_(clock), epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}

  Result<HttpLoadResult> Run() {
    begin_ = clock_.Now() + plan_.warm_up;
    end_ = begin_ + plan_.window;
    if (Status opened = Open(); !opened) return std::unexpected(opened.error());
    std::array<epoll_event, 256> events{};
    while (outstanding_ > 0) {
      const int ready = ::epoll_wait(epoll_.get(), events.data(), events.size(), 1000);
      now_ = clock_.Now();
      NoteTime();
      if (now_ > end_ + kDrainTimeout) return Fail(ErrorCode::kTimeout, "answers are missing");
      for (int i = 0; i < ready; ++i) {
        Connection& connection = connections_[events[static_cast<std::size_t>(i)].data.u64];
        if (!OnReadable(connection)) return Fail(ErrorCode::kUnavailable, "a connection broke");
      }
    }
    NoteTime();
    return Finish();
  }

 private:
  struct Connection {
    std::unique_ptr<RawConnection> raw;
    std::string unread;  ///< Of an answer that came in several pieces.
    Instant asked;
    std::uint32_t requests = 0;
  };

  Status Open() {
    for (unsigned i = 0; i < plan_.connections; ++i) {
      auto raw = std::make_unique<RawConnection>(plan_.port, kConnectTimeout);
      if (!raw->is_open()) return Fail(ErrorCode::kUnavailable, "cannot connect");
      epoll_event event{};
      event.events = EPOLLIN;
      event.data.u64 = i;
      ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, raw->fd(), &event);
      connections_.push_back({std::move(raw), {}, {}});
    }
    now_ = clock_.Now();
    for (Connection& connection : connections_) {
      if (!Ask(connection)) return Fail(ErrorCode::kUnavailable, "cannot send");
    }
    return {};
  }

  bool Ask(Connection& connection) {
    const std::string_view request = plan_.request(asked_++, connection.requests++);
    connection.asked = now_;
    ++outstanding_;
    return WriteSome(connection.raw->fd(), std::span(&request, 1)).bytes == request.size();
  }

  void NoteTime() {
    if (!has_begun_ && now_ >= begin_) {
      has_begun_ = true;
      begin_ = now_;
      plan_.on_begin();
    }
    if (!has_ended_ && has_begun_ && now_ >= end_ && plan_.goes_on()) {
      end_ += std::chrono::seconds(1);
    } else if (!has_ended_ && has_begun_ && now_ >= end_) {
      has_ended_ = true;
      end_ = now_;
      plan_.on_end();
    }
  }

  bool OnReadable(Connection& connection) {
    const IoOutcome got = ReadSome(connection.raw->fd(), buffer_);
    if (got.kind == IoOutcome::Kind::kWouldBlock) return true;
    if (got.kind != IoOutcome::Kind::kMoved) return false;
    std::string_view bytes(buffer_.data(), got.bytes);
    if (!connection.unread.empty()) bytes = connection.unread.append(bytes);
    const std::optional<int> status = plan_.status_of(bytes);
    if (!status) {
      if (connection.unread.empty()) connection.unread = bytes;
      return true;
    }
    connection.unread.clear();
    --outstanding_;
    if (*status == 200) {
      ++result_.all;
      if (has_begun_ && !has_ended_) latencies_.push_back(now_ - connection.asked);
    } else {
      ++result_.failures;
    }
    return has_ended_ || Ask(connection);
  }

  HttpLoadResult Finish() {
    std::ranges::sort(latencies_);
    result_.counted = latencies_.size();
    result_.seconds = std::chrono::duration<double>(end_ - begin_).count();
    result_.per_second = static_cast<double>(result_.counted) / result_.seconds;
    if (!latencies_.empty()) {
      result_.p50_ms = Millis(latencies_[latencies_.size() / 2]);
      result_.p99_ms = Millis(latencies_[latencies_.size() * 99 / 100]);
    }
    return result_;
  }

  const HttpLoadPlan& plan_;
  const Clock& clock_;
  const UniqueFd epoll_;
  std::vector<Connection> connections_;
  std::string buffer_ = std::string(64 * limits::kKiB, '\0');
  std::vector<Duration> latencies_;
  std::uint64_t asked_ = 0;
  std::size_t outstanding_ = 0;
  Instant now_;
  Instant begin_;
  Instant end_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  HttpLoadResult result_;
};

}  // namespace

std::optional<int> HttpStatusOf(std::string_view bytes) {
  const auto head = ParseHead(bytes);
  if (!head || bytes.size() < head->head_bytes + head->body_bytes) return std::nullopt;
  return head->status;
}

Result<HttpLoadResult> RunHttpLoad(const HttpLoadPlan& plan, const Clock& clock) {
  return HttpLoad(plan, clock).Run();
}

}  // namespace almanac::bench
