// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Counts the data nodes that poll this server, by the Index that each is known to have.
//
// Layer: server/watch. A poll names no node. But a node has one poll at a time, and sends it only
// after it has adopted the last response. So each open poll is one node, and a poll with the Index
// of an earlier response continues the poll that got that response.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::server {

/// Numbers of data nodes, by Index.
using PollCounts = std::map<MetaIndex, std::size_t>;

/// The number of nodes that have `index` or a later one.
[[nodiscard]] std::size_t CountFrom(const PollCounts& counts, MetaIndex index);
/// "18:2,17:1". It omits all but the highest few indexes, so it can only understate.
[[nodiscard]] std::string FormatPollCounts(const PollCounts& counts);
[[nodiscard]] std::optional<PollCounts> ParsePollCounts(std::string_view text);

class OpenPoll;

/// Thread-safe. Create it with std::make_shared, because its polls can outlive its owner.
class NodePolls : public std::enable_shared_from_this<NodePolls> {
 public:
  /// A node still counts for this long after a response. Otherwise a stream of changes, which lets
  /// no poll stay open, would hide the nodes.
  static constexpr std::chrono::seconds kReturnTime{1};

  /// A node has polled with `seen`. It counts while the result lives.
  [[nodiscard]] std::shared_ptr<OpenPoll> Open(MetaIndex seen, Instant now);
  [[nodiscard]] PollCounts counts() const;

 private:
  friend class OpenPoll;
  void Close(MetaIndex seen, std::optional<MetaIndex> sent, Instant now);
  void UncountLocked(MetaIndex seen);

  mutable std::mutex mutex_;  ///< Leaf; guards the fields below.
  PollCounts counts_;
  /// When each poll was answered whose node has not returned, by the Index sent and the one seen.
  std::multimap<std::pair<MetaIndex, MetaIndex>, Instant> answered_;
  Instant next_sweep_ = Instant::min();
};

/// Thread-compatible. If it is destroyed unanswered, its node no longer counts.
class OpenPoll {
 public:
  OpenPoll(std::shared_ptr<NodePolls> polls, MetaIndex seen)
      : polls_(std::move(polls)), seen_(seen) {}
  ~OpenPoll();
  OpenPoll(const OpenPoll&) = delete;
  OpenPoll& operator=(const OpenPoll&) = delete;

  /// Call it before the metadata with the Index `sent` is written to the node.
  void NoteAnswer(MetaIndex sent, Instant now);

 private:
  std::shared_ptr<NodePolls> polls_;  ///< Null after the answer.
  const MetaIndex seen_;
};

}  // namespace almanac::server
