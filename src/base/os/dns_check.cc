// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/dns_check.h"

#include <chrono>
#include <future>
#include <system_error>
#include <thread>
#include <utility>

#include <netdb.h>

#include "base/os/socket.h"

namespace almanac {

bool IsDnsFailing(const std::string& address) {
  const Result<HostPort> parsed = ParseHostPort(address);
  if (!parsed || ParseNumeric(*parsed)) return false;
  std::packaged_task<bool()> lookup([host = parsed->host] {
    const addrinfo hints{};
    addrinfo* found = nullptr;
    const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &found);
    if (code == 0) ::freeaddrinfo(found);
    return code == EAI_AGAIN;
  });
  std::future<bool> has_failed = lookup.get_future();
  try {
    // A lookup cannot be interrupted. Its thread ends with the resolver's own timeout.
    std::thread(std::move(lookup)).detach();
  } catch (const std::system_error&) {
    return true;  // Without threads, the HTTP client resolves no name either.
  }
  return has_failed.wait_for(std::chrono::seconds(1)) != std::future_status::ready ||
         has_failed.get();
}

}  // namespace almanac
