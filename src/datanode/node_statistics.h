// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses the statistics of a data node as they arrive. The document has about 3 KB for each shard,
// of which the parser keeps about 200 bytes.
//
// Layer: datanode. Pure.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/error.h"
#include "datanode/handoff.h"

namespace almanac::datanode {

/// The limits of one document: its size, and its shards, handoff queues and databases together.
inline constexpr std::uint64_t kStatisticsBytesMax = std::uint64_t{1} << 30U;
inline constexpr std::size_t kStatisticsObjectsMax = 300'000;

/// Takes the body of /debug/vars. Thread-compatible, but any thread may call is_too_large().
class StatisticsParser {
 public:
  /// Returns false once the document exceeds a limit.
  bool Add(std::string_view piece);

  /// Call it once. A counter that is missing counts as 0. kCorrupt for another document or an
  /// incomplete one, and kExhausted beyond a limit.
  [[nodiscard]] Result<NodeStatistics> Finish();

  [[nodiscard]] bool is_too_large() const { return is_too_large_; }

 private:
  /// Takes the text from the start of one entry to that of the next.
  void Take(std::string_view text);

  NodeStatistics statistics_{{HandoffQueues::State::kListed, {}, ""}};
  std::string pending_;  ///< The text that Take() has not got yet.
  std::uint64_t bytes_ = 0;
  bool is_object_ = false;
  bool is_data_node_ = false;
  bool are_queues_named_ = true;
  std::atomic<bool> is_too_large_ = false;
};

/// The same for a whole body.
[[nodiscard]] Result<NodeStatistics> ParseNodeStatistics(std::string_view debug_vars);

}  // namespace almanac::datanode
