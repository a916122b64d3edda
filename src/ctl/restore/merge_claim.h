// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The claim of `restore -merge` on its database. While it lasts, no owner of the database's shards
// may stop for maintenance or be removed, and no shard job begins on those shards.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// A thread renews the claim, because one write of the merge can take longer than the claim lasts.
/// The destructor ends the claim. If the process is killed, the claim expires.
class MergeClaim {
 public:
  MergeClaim(Invocation& invocation, std::string database);
  ~MergeClaim();
  MergeClaim(const MergeClaim&) = delete;
  MergeClaim& operator=(const MergeClaim&) = delete;

  /// Requests the claim, and starts to renew it. A failure only prints a warning, because `restore
  /// -merge` is correct without the claim.
  void Take();

 private:
  [[nodiscard]] Question Request(Duration hold) const;
  void RenewUntilEnded();

  Invocation& invocation_;
  Invocation renewer_invocation_;  ///< For the thread, because an Invocation is not thread-safe.
  const std::string database_;
  const std::uint64_t runner_;

  std::mutex mutex_;
  Condition ended_;
  bool has_ended_ = false;  ///< Guarded by mutex_.
  std::optional<Thread> renewer_;
};

}  // namespace almanac::ctl
