// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of a shard from a data node (BackupShard), and proves that its cache is in them.
//
// Layer: datanode. Blocking: for worker threads. Errors, besides those of Client:
//   kNotFound      the node does not list the shard
//   kPrecondition  it lists the shard, but fails to flush or stream it
//   kTimeout       also: it is too slow to prove a flush within kSlowWorkMax
//   kInvalid       it holds another database's or policy's shard under this id
//   kUnavailable   also: the stream was cut, or the shard was removed during it
//   kCorrupt       the bytes are no tar of a shard
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "datanode/client.h"
#include "tsm/stream.h"
#include "tsm/tar.h"

namespace almanac::datanode {

/// A `.tsm` file of a stream.
struct ShardFile {
  tsm::FileName name;
  std::uint64_t size = 0;
  std::int64_t modified_ns = 0;  ///< Rounded to the nearest second.
  std::string tombstones;        ///< The bytes of its tombstone file; empty if it has none.
};

/// The number and the sizes of a copy's files.
struct FileTally {
  std::uint64_t count = 0;  ///< Of the TSM files.
  std::uint64_t tsm_bytes = 0;
  std::uint64_t tombstone_bytes = 0;

  void Add(std::uint64_t tsm_size, std::uint64_t tombstone_size) {
    ++count;
    tsm_bytes += tsm_size;
    tombstone_bytes += tombstone_size;
  }
};

struct StreamOptions {
  /// Only files modified after this time, in Unix nanoseconds by the node's clock, are sent.
  std::int64_t since = std::numeric_limits<std::int64_t>::min();
  /// Whether the files must hold all that the node had accepted before Open(). Every stream makes
  /// the node try a flush, but it silently skips its cache while another flush runs.
  bool proves_flush = true;
  /// With `proves_flush`: one quick flush is enough. It shows that the node can flush the shard,
  /// but may only have finished an earlier attempt, so the files can lack newer points.
  bool accepts_one_flush = false;
  /// How long to repeat a flush that fails. A healthy node can refuse for 10 s.
  Duration flush_patience = std::chrono::seconds(15);
  /// Whether one more request, which flushes, checks at the end that the node still has the shard:
  /// a removal ends a stream early. Turn it off if a Witness confirms the stream.
  bool confirms_end = true;
  /// Gets the name and tombstones of a file that `since` has left out. Its error ends the stream.
  std::function<Status(ShardFile)> on_lone_tombstone = nullptr;
  /// If set, a gateway sends excerpts (tsm/excerpt.h) in place of the files.
  std::optional<wire::data_node::ExcerptRequest> excerpt{};
};

/// As a Source it yields the bytes of the current file. Thread-compatible.
class ShardStream final : public tsm::Source {
 public:
  [[nodiscard]] static Result<std::unique_ptr<ShardStream>> Open(const Client& client,
                                                                 const std::string& address,
                                                                 const ShardPath& shard,
                                                                 const StreamOptions& options = {});
  ~ShardStream() override;
  ShardStream(const ShardStream&) = delete;
  ShardStream& operator=(const ShardStream&) = delete;

  /// Skips the rest of the current file, and returns the next in ascending order, or nothing at the
  /// end. The end does not prove that all files were sent; only a Witness (witness.h) can.
  [[nodiscard]] Result<std::optional<ShardFile>> Next();
  /// Returns 0 at the end of the current file.
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;

  /// Whether a tombstone file came without its TSM file, which `since` had left out.
  [[nodiscard]] bool has_lone_tombstone() const;
  /// Of the files that Next() has returned.
  [[nodiscard]] const FileTally& tally() const;

 private:
  struct State;
  explicit ShardStream(std::unique_ptr<State> state);
  const std::unique_ptr<State> state_;
};

/// Whether the node streams the shard now. False: it has no copy, or cannot flush it.
[[nodiscard]] Result<bool> StreamsShard(const Client& client, const std::string& address,
                                        ShardId shard);

}  // namespace almanac::datanode
