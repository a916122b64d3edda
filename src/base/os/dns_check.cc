// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/dns_check.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <set>
#include <system_error>
#include <thread>
#include <utility>

#include <netdb.h>
#include <unistd.h>

#include "base/os/socket.h"

namespace almanac {
namespace {

/// The host in HOST:PORT, or an empty text if it is no name.
std::string HostNameIn(const std::string& address) {
  const Result<HostPort> parsed = ParseHostPort(address);
  return !parsed || ParseNumeric(*parsed) ? "" : parsed->host;
}

int LookupCodeOf(const std::string& host) {
  const addrinfo hints{};
  addrinfo* found = nullptr;
  const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &found);
  if (code == 0) ::freeaddrinfo(found);
  return code;
}

std::set<std::string> NamesOfOtherHosts(const std::string& own_address,
                                        const std::vector<std::string>& addresses) {
  std::set<std::string> names;
  for (const std::string& address : addresses) names.insert(HostNameIn(address));
  names.erase("");
  names.erase("localhost");
  names.erase(HostNameIn(own_address));
  std::array<char, 256> own{};
  if (::gethostname(own.data(), own.size() - 1) == 0) names.erase(own.data());
  return names;
}

}  // namespace

bool IsDnsFailing(const std::string& own_address, const std::string& address,
                  const std::vector<std::string>& others) {
  const std::string host = HostNameIn(address);
  if (host.empty()) return false;
  const auto is_over = std::make_shared<std::atomic<bool>>(false);
  std::packaged_task<bool()> lookup(
      [host, is_over, names = NamesOfOtherHosts(own_address, others)] {
        const auto resolves = [&](const std::string& name) {
          return !*is_over && name != host && LookupCodeOf(name) == 0;
        };
        if (LookupCodeOf(host) != EAI_AGAIN) return false;
        return host.contains('.') || std::ranges::none_of(names, resolves);
      });
  std::future<bool> has_failed = lookup.get_future();
  try {
    // A lookup cannot be interrupted. Its thread ends with the resolver's own timeout.
    std::thread(std::move(lookup)).detach();
  } catch (const std::system_error&) {
    return true;  // Without threads, the HTTP client resolves no name either.
  }
  const bool is_late = has_failed.wait_for(std::chrono::seconds(1)) != std::future_status::ready;
  *is_over = true;
  return is_late || has_failed.get();
}

}  // namespace almanac
