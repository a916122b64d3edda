// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/cluster/free_port.h"

#include <sys/socket.h>

#include "base/check.h"
#include "base/os/socket.h"
#include "base/random.h"

namespace almanac::testing {
namespace {

/// Whoever holds the UDP port, which no server of ours uses, may use the TCP port of that number.
/// Held until the process ends, however it ends.
bool Claim(std::uint16_t port) {
  UniqueFd claim(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  CHECK(claim.valid(), "no descriptor for a port's claim");
  const auto address = ParseNumeric({"127.0.0.1", port});
  if (::bind(claim.get(), address->get(), address->length()) != 0) return false;
  static_cast<void>(claim.Release());
  return true;
}

}  // namespace

std::uint16_t FreePort() {
  SystemRandom random;
  for (;;) {
    const auto port = static_cast<std::uint16_t>(10'000 + random.Below(20'000));
    if (ListenTcp({"127.0.0.1", port}) && ListenTcp({"127.0.0.2", port}) && Claim(port)) {
      return port;
    }
  }
}

}  // namespace almanac::testing
