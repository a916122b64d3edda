// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/refusal_link.h"

#include <array>
#include <cerrno>
#include <chrono>
#include <system_error>

#include <sys/un.h>

#include "base/log.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::seconds kBetweenRenewals{1};
/// The kernel ends a refusal this long after the script has last renewed it.
constexpr std::chrono::seconds kRefusalLife{4};
constexpr std::chrono::seconds kScriptTimeout{15};

}  // namespace

bool RefusalLink::Open() {
  if (is_open() && is_idle()) Request({});  // Notices that the script has ended meanwhile.
  if (is_open() || path_.empty()) return is_open();
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path_.copy(address.sun_path, sizeof address.sun_path - 1) < path_.size()) {
    Abandon("the path is too long");
    return false;
  }
  socket_ = UniqueFd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (is_open() &&
      ::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
    return true;
  }
  if (errno != ENOENT) Abandon(std::generic_category().message(errno));
  socket_.Close();
  return false;
}

void RefusalLink::Request(const std::set<MemberAddress>& wanted) {
  if (!is_open()) return;
  std::array<char, 1> reply{};
  const IoOutcome::Kind got = ReadSome(socket_.get(), reply).kind;
  const Duration age = shared_.clock.Now() - requested_at_;
  if (got == IoOutcome::Kind::kMoved) {
    awaits_reply_ = false;
    logged_failure_.clear();
    Record(reply[0] == '+' ? requested_ : std::set<MemberAddress>());
  } else if (got != IoOutcome::Kind::kWouldBlock) {
    return is_idle() ? socket_.Close() : Abandon("the script has ended");
  }
  if (awaits_reply_) {
    if (age >= kRefusalLife - kBetweenRenewals) Record({});
    if (age >= kScriptTimeout) Abandon("the script does not respond");
  } else if (wanted != requested_ || (!wanted.empty() && age >= kBetweenRenewals)) {
    Send(wanted);
  }
}

void RefusalLink::Send(const std::set<MemberAddress>& wanted) {
  std::string servers;
  std::string nodes;
  for (const auto& [kind, address] : wanted) {
    std::string& list = kind == MemberKind::kServer ? servers : nodes;
    list += (list.empty() ? "" : " ") + address;
  }
  const std::string line = servers + ";" + nodes + "\n";
  if (WriteSome(socket_.get(), std::array{std::string_view(line)}).bytes != line.size()) {
    return Abandon("the script takes no request");
  }
  requested_ = wanted;
  requested_at_ = shared_.clock.Now();
  awaits_reply_ = true;
}

void RefusalLink::Record(const std::set<MemberAddress>& in_force) {
  std::set<std::string> ended = std::exchange(shared_.refused_addresses, {});
  for (const auto& [kind, address] : in_force) {
    if (!shared_.refused_addresses.insert(address).second || ended.erase(address) > 0) continue;
    ++shared_.address_refusals;
    log::Warn("Refusing the node's connections to a member that does not answer",
              {{"address", address}});
  }
  for (const std::string& address : ended) {
    log::Info("No longer refusing the node's connections", {{"address", address}});
  }
}

void RefusalLink::Abandon(const std::string& why) {
  if (std::exchange(logged_failure_, why) != why) {
    log::Warn("Cannot refuse connections; see journalctl -u 'influxd-gateway-refusal*'",
              {{"socket", path_}, {"error", why}});
  }
  socket_.Close();
  requested_.clear();
  awaits_reply_ = false;
  Record({});
}

}  // namespace almanac::gateway
