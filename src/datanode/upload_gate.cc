// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/upload_gate.h"

#include <chrono>

#include "datanode/throttle.h"

namespace almanac::datanode {
namespace {

constexpr std::chrono::milliseconds kLeasePollInterval{10};

}  // namespace

Status UploadGate::Await(const Client& client, const std::function<bool()>& is_ready) {
  for (;;) {
    if (const std::lock_guard lock(mutex_); is_ready()) return {};
    Status paused = PauseUnlessStopped(client.clock(), kLeasePollInterval, client.stop());
    if (!paused) return paused;
  }
}

UploadGate::Lease UploadGate::LeaseOn(const std::string& address, unsigned Node::* counter) {
  return {this, [this, address, counter](void*) {
            const std::lock_guard lock(mutex_);
            --(nodes_[address].*counter);
          }};
}

Result<UploadGate::Lease> UploadGate::BlockUploads(const Client& client,
                                                   const std::string& address) {
  {
    const std::lock_guard lock(mutex_);
    ++nodes_[address].holds;
  }
  Lease lease = LeaseOn(address, &Node::holds);
  return Await(client, [&] { return nodes_[address].uploads == 0; }).transform([&] {
    return lease;
  });
}

Result<UploadGate::Lease> UploadGate::BeginUpload(const Client& client,
                                                  const std::string& address) {
  const auto begin = [&] {
    Node& node = nodes_[address];
    if (node.holds > 0) return false;
    ++node.uploads;
    return true;
  };
  return Await(client, begin).transform([&] { return LeaseOn(address, &Node::uploads); });
}

}  // namespace almanac::datanode
