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

/// Borrowed. The callbacks run on any thread, one at a time.
struct TransferEnvironment {
  Nodes& nodes;
  Repository& repository;
  ShardFileOptions file_options;
  std::stop_source& stop;  ///< Of the nodes' client.
  std::uint64_t bytes_per_second = 0;
  std::function<void(const ShardWork&, const std::vector<std::string>& sources, Duration)> on_saved;
  std::function<void(const TransferProgress&)> on_progress;
};

/// Thread-compatible.
class Transfers {
 public:
  explicit Transfers(const TransferEnvironment& environment);

  /// Gives each shard a new archive, or a doubt. Fails only if the directory cannot be written.
  [[nodiscard]] Status Run(const std::vector<ShardWork*>& shards);
  [[nodiscard]] std::uint64_t bytes_read() const { return progress_.bytes_read; }

 private:
  /// Why an archive could not be written.
  struct Fault {
    Error error;
    NodeId node;  ///< 0: the fault is on this machine.
  };

  /// `copies` ends with the preferred one.
  void Save(ShardWork& shard, std::vector<NodeId> copies);
  [[nodiscard]] tl::expected<ArchiveEntry, Fault> WriteArchive(const ShardWork& shard,
                                                               const std::vector<NodeId>& sources,
                                                               std::vector<std::string>* doubts);
  /// Sets `*local` if the error is not the node's.
  [[nodiscard]] Status AddFiles(datanode::ShardStream& stream, std::uint64_t* generation,
                                ArchiveWriter& writer, Status* local);
  [[nodiscard]] Status Count(std::uint64_t bytes);

  const TransferEnvironment env_;
  const Clock& clock_;
  datanode::Throttle throttle_;
  Instant began_;
  std::mutex mutex_;  ///< Guards the callbacks and the members below.
  Status failure_;
  TransferProgress progress_;
};

}  // namespace almanac::backup
