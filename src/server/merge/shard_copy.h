// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads, checks and writes one data node's copy of a shard.
//
// Layer: server/merge. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "datanode/throttle.h"
#include "server/merge/data_path.h"
#include "server/merge/node_link.h"
#include "wire/value_stream.h"

namespace almanac::server {

/// Counts how often in a row a node died while a shard was read from it. A block that the node
/// cannot decode crashes it at every read. Thread-safe.
class ReadCrashes {
 public:
  void Count(ShardId shard, const std::string& address);
  void Forget(ShardId shard, const std::string& address);
  void Forget(ShardId shard);
  [[nodiscard]] bool IsFatal(ShardId shard, const std::string& address) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<ShardId, std::string>, int> counts_;  ///< Guarded by mutex_.
};

/// What one pass works with. Everything outlives the pass.
struct MergeEnvironment {
  const Clock& clock;
  NodeDialer& dialer;
  datanode::Throttle& read_bytes;
  datanode::Throttle& written_values;
  ReadCrashes& crashes;
  MergeProgress& progress;
  std::stop_token stop;
};

/// Thread-compatible. Errors name the node. kPrecondition and kCorrupt need an operator.
class ShardCopy {
 public:
  /// The arguments outlive it. `address` is one of the two in `copies`.
  ShardCopy(const MergeEnvironment& environment, const CopyPair& copies, const std::string& address)
      : environment_(environment), copies_(copies), address_(address) {}

  /// Sends the request without waiting for the response, so that two nodes can read at once.
  [[nodiscard]] Status BeginRead(wire::data_node::TimeSpan span);
  /// As ValueStream::Next(). A copy that the node does not list has no values.
  [[nodiscard]] Result<const wire::data_node::ValueChunk*> Next();
  /// False if the last read found that the node does not list the shard.
  [[nodiscard]] bool is_listed() const { return is_listed_; }

  /// Fails if the copy has a name under which reads do not show what queries show.
  [[nodiscard]] Status CheckNames() const;

  /// Writes encoded points. Creates the shard if the node lacks it.
  [[nodiscard]] Status Write(std::vector<std::string> points) const;

 private:
  [[nodiscard]] Status AwaitAcceptance();
  [[nodiscard]] Result<std::size_t> ReadBytes(std::span<char> into);
  /// Finds out why the stream ended without its trailer. Succeeds if the node lacks the shard.
  [[nodiscard]] Status ExplainCut(const Error& cut, bool has_begun);
  [[nodiscard]] Result<bool> AskIfListed() const;
  [[nodiscard]] Result<std::string> Ask(const std::string& record) const;
  [[nodiscard]] tl::unexpected<Error> Failed(Error error) const;

  const MergeEnvironment& environment_;
  const CopyPair& copies_;
  const std::string& address_;
  std::unique_ptr<NodeResponse> response_;
  std::unique_ptr<wire::data_node::ValueStream> stream_;  ///< Null until the node has accepted.
  bool is_whole_read_ = false;
  bool is_listed_ = true;
};

}  // namespace almanac::server
