// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// PlainFanOutMillis of pollers.h: the floor of watchers.
//
// Layer: bench.
#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <vector>

#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/os/thread.h"
#include "bench/pollers.h"

namespace almanac::bench {
namespace {

constexpr std::chrono::seconds kPatience{60};

struct Ends {
  std::vector<UniqueFd> writers;
  std::vector<std::unique_ptr<RawConnection>> readers;
};

Result<Ends> ConnectAll(unsigned count) {
  auto listener = ListenTcp({"127.0.0.1", 0});
  if (!listener) return std::unexpected(listener.error());
  const auto local = LocalAddress(listener->get());
  if (!local) return std::unexpected(local.error());
  Ends ends;
  for (unsigned i = 0; i < count; ++i) {
    ends.readers.push_back(std::make_unique<RawConnection>(local->port(), kPatience));
    pollfd waiting{listener->get(), POLLIN, 0};
    ::poll(&waiting, 1, 1000);
    auto accepted = AcceptTcp(listener->get());
    if (!accepted || !accepted->has_value() || !ends.readers.back()->is_open()) {
      return Fail(ErrorCode::kUnavailable, "cannot connect to myself");
    }
    ends.writers.push_back(std::move(**accepted));
  }
  return ends;
}

/// Writes `bytes` to each socket, as they take it.
void WriteAll(const std::vector<UniqueFd>& sockets, const std::string& bytes) {
  const UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  std::vector<std::string_view> left(sockets.size(), bytes);
  std::size_t open = sockets.size();
  const auto put_some = [&](std::size_t i) {
    while (!left[i].empty()) {
      const IoOutcome put = WriteSome(sockets[i].get(), std::span(&left[i], 1));
      if (put.kind != IoOutcome::Kind::kMoved) return;
      left[i].remove_prefix(put.bytes);
    }
    --open;
  };
  for (std::size_t i = 0; i < sockets.size(); ++i) {
    put_some(i);
    if (left[i].empty()) continue;
    epoll_event event{};
    event.events = EPOLLOUT;
    event.data.u64 = i;
    ::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, sockets[i].get(), &event);
  }
  std::array<epoll_event, 256> events{};
  while (open > 0) {
    const int ready = ::epoll_wait(epoll.get(), events.data(), events.size(), 1000);
    for (int e = 0; e < ready; ++e) {
      const std::size_t i = events[static_cast<std::size_t>(e)].data.u64;
      if (left[i].empty()) continue;
      put_some(i);
      if (left[i].empty()) {
        ::epoll_ctl(epoll.get(), EPOLL_CTL_DEL, sockets[i].get(), nullptr);
      }
    }
  }
}

void DropAll(const std::vector<std::unique_ptr<RawConnection>>& readers, std::size_t bytes) {
  const UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  for (std::size_t i = 0; i < readers.size(); ++i) {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.u64 = i;
    ::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, readers[i]->fd(), &event);
  }
  std::array<epoll_event, 256> events{};
  for (std::size_t left = bytes * readers.size(); left > 0;) {
    const int ready = ::epoll_wait(epoll.get(), events.data(), events.size(), 1000);
    for (int e = 0; e < ready; ++e) {
      const auto i = events[static_cast<std::size_t>(e)].data.u64;
      const ssize_t got =
          ::recv(readers[i]->fd(), nullptr, std::size_t{1} << 22, MSG_TRUNC | MSG_DONTWAIT);
      if (got > 0) left -= std::min(left, static_cast<std::size_t>(got));
    }
  }
}

}  // namespace

Result<double> PlainFanOutMillis(std::size_t bytes, unsigned count, int rounds,
                                 const Clock& clock) {
  const auto ends = ConnectAll(count);
  if (!ends) return std::unexpected(ends.error());
  const std::string text(bytes, 'x');
  std::vector<double> millis;
  for (int round = 0; round < rounds; ++round) {
    const Instant began = clock.Now();
    {
      const Thread writer("plain-writer", [&] { WriteAll(ends->writers, text); });
      DropAll(ends->readers, bytes);
    }
    millis.push_back(std::chrono::duration<double, std::milli>(clock.Now() - began).count());
  }
  std::ranges::sort(millis);
  return millis[millis.size() / 2];
}

}  // namespace almanac::bench
