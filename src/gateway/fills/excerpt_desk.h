// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Streams excerpts (tsm/excerpt.h) of a shard's files, in the form in which a node streams them.
//
// Layer: gateway.
#pragma once

#include <string>
#include <utility>

#include "base/os/event_loop.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "gateway/shared_state.h"

namespace almanac::gateway {

/// Confined to the loop. It must outlive its streams.
class ExcerptDesk {
 public:
  /// `directory` is the node's `[data] dir`. The referenced objects must outlive the desk.
  ExcerptDesk(EventLoop& loop, FileSystem& files, std::string directory)
      : loop_(loop), files_(files), directory_(std::move(directory)) {}

  /// The first piece is a tar entry that is no file of the shard, or an error if the gateway cannot
  /// read the shard's directory. The files are opened for the second piece.
  [[nodiscard]] PieceReader Open(const wire::data_node::BackupShardRequest& request);

 private:
  EventLoop& loop_;
  FileSystem& files_;
  const std::string directory_;
  WorkerPool workers_{"excerpt", 4, 4096};
};

}  // namespace almanac::gateway
