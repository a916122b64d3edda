// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passes over one copy of a shard: each flushes the copy and streams its files.
//
// Layer: server/shards. Blocking: for worker threads. A large copy is not streamed again while its
// listing is unchanged, and a short pass leaves out the old files that it does not need.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "server/shards/copies/file_walk.h"
#include "server/shards/copies/operation.h"

namespace almanac::server::copies {

enum class Evidence : std::uint8_t {
  kAny,    ///< A short pass will do. It can miss that a small old file has gone.
  kWhole,  ///< All files were streamed, now or since the copy last changed.
  kFresh,  ///< All files are streamed now, which also reveals damage on the node's disk.
};

struct PassPlan {
  /// Called before the first block, and again if the pass has to start over. Optional.
  std::function<void()> on_start = nullptr;
  BlockVisitor visitor = nullptr;
  KnownFiles unvisited{};  ///< Files whose blocks are not needed.
};

/// Errors are those of FileWalk. Thread-compatible.
class CopyReader {
 public:
  CopyReader(const Operation& operation, std::string node)
      : operation_(operation), key_(std::move(node), operation.shard.id) {}

  /// The files that hold all that the node had accepted before the call.
  [[nodiscard]] Result<KnownFiles> Scan(Evidence evidence);
  /// The same, and visits their blocks in order.
  [[nodiscard]] Result<KnownFiles> Visit(const PassPlan& plan);

  /// Says where a file's bytes go. With a null sink, the file is left out.
  using Relay = std::function<Result<tsm::Sink>(const datanode::ShardFile&)>;
  /// One whole pass, which is not repeated. It visits each file right after relaying it.
  [[nodiscard]] Result<KnownFiles> Stream(const Relay& relay, const BlockVisitor& visitor);

  /// Visits the files that flushes have written since `mark`, and returns the next mark.
  [[nodiscard]] Result<TailMark> VisitFlushes(TailMark mark, const BlockVisitor& visitor);
  /// The mark that follows `files`.
  [[nodiscard]] TailMark MarkAfter(const KnownFiles& files) const;

  /// The size of the copy's first file, which is normally its largest. 0 if it has none.
  [[nodiscard]] Result<std::uint64_t> Peek();

  /// Saves the first pass over a large copy that is listed with the size of the `uploaded` files.
  /// A proof still reads them.
  void Assume(KnownFiles uploaded) const;

  [[nodiscard]] const CopyKey& key() const { return key_; }
  [[nodiscard]] const std::string& node() const { return key_.first; }

 private:
  /// Nothing for a small copy, and if the node does not respond quickly.
  [[nodiscard]] std::optional<HeldShard> Listing(const LastPass& last) const;
  [[nodiscard]] Omission Omittable(const LastPass& last, const PassPlan& plan) const;
  [[nodiscard]] Result<KnownFiles> Run(const PassPlan& plan, Evidence evidence);
  /// Nothing if the pass must be repeated.
  [[nodiscard]] Result<std::optional<KnownFiles>> Walk(const PassPlan& plan, const Relay& relay,
                                                       const Omission& omission);
  void Remember(const KnownFiles& files, bool is_whole, std::optional<HeldShard> listing) const;
  [[nodiscard]] tl::unexpected<Error> KeepsChanging() const;

  const Operation& operation_;
  const CopyKey key_;
};

}  // namespace almanac::server::copies
