// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The claim of `restore -merge` on its database. While it lasts, no owner is cleared for
// maintenance or removed, and no job begins on the database's shards.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "ctl/connection/leader_client.h"

namespace almanac::ctl {

/// A thread renews the claim, because one write of the merge can take longer than the claim lasts.
/// The destructor ends the claim. That of a killed process expires.
class MergeClaim {
 public:
  MergeClaim(Invocation& invocation, std::string database);
  ~MergeClaim();
  MergeClaim(const MergeClaim&) = delete;
  MergeClaim& operator=(const MergeClaim&) = delete;

  /// Only warns if the claim is not granted, because a merge is correct without it.
  void Take();

 private:
  [[nodiscard]] Question Request(Duration hold) const;
  void Renew();

  Invocation& invocation_;
  Invocation own_invocation_;  ///< For the thread, because an Invocation is not thread-safe.
  LeaderClient leader_;
  const std::string database_;
  const std::uint64_t runner_;

  std::mutex mutex_;
  Condition ended_;
  bool has_ended_ = false;  ///< Guarded by mutex_.
  std::optional<Thread> renewer_;
};

}  // namespace almanac::ctl
