// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Streams shards from data nodes into archives, one at a time for each node.
//
// Layer: backup.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "backup/nodes.h"
#include "backup/plan.h"
#include "backup/repository.h"
#include "datanode/shard_stream.h"
#include "datanode/throttle.h"

namespace almanac::backup {

struct TransferProgress {
  std::uint64_t shards = 0;
  std::uint64_t shards_done = 0;
  std::uint64_t bytes = 0;  ///< An estimate, from the listings.
  std::uint64_t bytes_read = 0;
  Duration elapsed{};
};

/// The referenced objects belong to the caller. The callbacks run on any thread, one at a time.
struct TransferEnvironment {
  Nodes& nodes;
  Repository& repository;
  ShardFileOptions file_options;
  std::stop_source& stop;  ///< The source of the stop token that the nodes' client obeys.
  datanode::Throttle& throttle;
  std::function<void(const ShardWork&, const std::vector<std::string>& sources, Duration)> on_saved;
  std::function<void(const TransferProgress&)> on_progress;
  NodeId preferred_node{};  ///< The node to read if the copies are equal; 0 for no preference.
};

/// Thread-compatible.
class Transfers {
 public:
  explicit Transfers(const TransferEnvironment& environment);

  /// Gives each shard a new archive, or a doubt. Fails only if the store cannot be written. The
  /// exception is a shard that defers its comparison: if its copy is unreadable, raises a doubt or
  /// has another digest, the shard is left as it is, and the caller must have it compared.
  [[nodiscard]] Status Run(const std::vector<ShardWork*>& shards);
  [[nodiscard]] std::uint64_t bytes_read() const { return progress_.bytes_read; }

 private:
  struct Attempt;

  /// Writes the shard's archive, with retries. The preferred node is the last one in `copies`.
  void Save(ShardWork& shard, std::vector<NodeId> copies);
  [[nodiscard]] Status WriteArchive(const ShardWork& shard, Attempt& attempt);
  /// Adds the copy of each of the attempt's sources. The result says that the streams are whole
  /// only if that was confirmed for every source.
  [[nodiscard]] Result<datanode::StreamConfirmation> AddCopies(const ShardWork& shard,
                                                               Attempt& attempt,
                                                               ShardWriter& writer);
  [[nodiscard]] Result<datanode::StreamConfirmation> AddCopy(const ShardWork& shard, NodeId node,
                                                             Attempt& attempt, ShardWriter& writer);
  [[nodiscard]] Status AddFiles(datanode::ShardStream& stream, Attempt& attempt,
                                ShardWriter& writer);
  void Accept(Attempt attempt, ShardWork& shard, Duration elapsed);
  [[nodiscard]] Status Count(std::uint64_t bytes);

  const TransferEnvironment env_;
  const Clock& clock_;
  Instant began_;
  std::mutex mutex_;  ///< Guards the callbacks and the members below.
  Status failure_;
  TransferProgress progress_;
};

}  // namespace almanac::backup
