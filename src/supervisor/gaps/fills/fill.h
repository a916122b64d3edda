// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One fill from one owner of a shard to another.
//
// Layer: supervisor/gaps/fills. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <tuple>

#include "supervisor/gaps/environment.h"

namespace almanac::supervisor::gaps {

enum class FillEnd : std::uint8_t {
  kDone,
  kWaits,  ///< It could not begin.
  kFailed,
};

/// A fill whose cause is no recorded gap. It has a gap only while it writes.
struct FillOrder {
  ShardId shard{};
  NodeId source{};
  NodeId target{};
  UnixNanos first = 0;
  UnixNanos last = 0;  ///< Inclusive.
  /// If set, the fill takes exactly the points that this delete may have named.
  const model::RecordedDelete* statement = nullptr;
  /// As in copies::FillRange.
  std::function<bool(std::uint64_t point, std::uint64_t value)> replaces = nullptr;
};

/// No two fills of one shard may run at once. The first takes the gap as it is recorded now.
[[nodiscard]] FillEnd RunFill(const GapEnvironment& env, store::LeaderTerm& term,
                              const model::CopyGap& like);
[[nodiscard]] FillEnd RunFill(const GapEnvironment& env, store::LeaderTerm& term,
                              const FillOrder& order);

/// What the running fills have done. Each term of leadership has its own. Thread-safe.
class FillMeters {
 public:
  struct Reading {
    std::uint64_t bytes_read = 0;
    std::uint64_t values_written = 0;
  };
  using Key = std::tuple<ShardId, NodeId, NodeId>;  ///< With the source and the target.
  using Readings = std::map<Key, Reading>;

  /// `progress` must live until it is replaced by null.
  void Set(Key key, const copies::Progress* progress);
  [[nodiscard]] Readings Read() const;

 private:
  mutable std::mutex mutex_;
  std::map<Key, const copies::Progress*> running_;
};

}  // namespace almanac::supervisor::gaps
