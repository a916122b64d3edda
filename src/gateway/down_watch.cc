// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/down_watch.h"

#include <set>

namespace almanac::gateway {
namespace {

/// These bound the probes' packets and descriptors, and the length of a request to the script.
constexpr std::size_t kSuspectsMax = 32;
constexpr std::size_t kAddressesPerSuspectMax = 4;

}  // namespace

void DownWatch::Note(const wire::DownMembers& down) {
  const auto previous = std::exchange(suspects_, {});
  if ((down.servers.empty() && down.data_nodes.empty()) || !link_.Open()) return;
  named_until_ = loop_.clock().Now() + kVerdictOverdue;
  const auto add = [&](const MemberAddress& member) {
    const Result<HostPort> name = ParseHostPort(member.second);
    if (!name || suspects_.size() >= kSuspectsMax) return;
    const auto known = previous.find(member);
    suspects_[member] = known == previous.end() ? std::make_shared<Suspect>() : known->second;
    LookUp(*name, suspects_[member]);
  };
  for (const std::string& address : down.servers) add({MemberKind::kServer, address});
  for (const std::string& address : down.data_nodes) add({MemberKind::kDataNode, address});
  if (!is_stepping_) Step();
}

void DownWatch::LookUp(const HostPort& name, const std::shared_ptr<Suspect>& suspect) {
  if (suspect->is_resolving) return;
  suspect->is_resolving = resolver_.Submit([&loop = loop_, name, weak = std::weak_ptr(suspect)] {
    if (weak.expired()) return;
    loop.Post([weak, found = Resolve(name)] {
      if (const auto named = weak.lock()) named->TakeAddresses(found);
    });
  });
}

void DownWatch::Suspect::TakeAddresses(const Result<std::vector<SocketAddress>>& found) {
  is_resolving = false;
  if (!found) return;
  auto previous = std::exchange(probes, {});
  for (const SocketAddress& address : *found) {
    if (probes.size() == kAddressesPerSuspectMax) break;
    probes.insert(previous.extract(address.ToString()));
    probes.try_emplace(address.ToString(), address);
  }
}

void DownWatch::Step() {
  const Instant now = loop_.clock().Now();
  if (now >= named_until_ || !link_.is_open()) suspects_.clear();
  std::set<MemberAddress> silent;
  for (const auto& [member, suspect] : suspects_) {
    for (auto& [address, probe] : suspect->probes) {
      if (probe.Step()) ++shared_.probes;
      if (probe.is_silent()) silent.emplace(member.first, address);
    }
  }
  link_.Request(silent);
  is_stepping_ = !suspects_.empty() || !link_.is_idle();
  if (is_stepping_) loop_.RunAt(now + kBetweenProbeSteps, [this] { Step(); });
}

}  // namespace almanac::gateway
