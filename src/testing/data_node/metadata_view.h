// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The metadata as a fake data node knows them: the newest snapshot that a poll brought, and what it
// reads out of it.
//
// Layer: testing.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"
#include "base/os/thread.h"
#include "base/strong_id.h"
#include "model/cluster.h"
#include "model/lookups.h"

namespace almanac::testing {

/// Takes what comes, newer or not, as real ones do. Thread-compatible.
class MetadataView {
 public:
  /// `own`: the TCP address by which the node finds itself.
  explicit MetadataView(std::string own) : own_(std::move(own)) {}

  /// kCorrupt where a strict reader refuses it; then nothing changes.
  [[nodiscard]] Status Take(std::string_view data);
  /// Runs the tasks of WhenReached() whose index the view now has.
  void WakeWaiters();
  /// As a node that starts again.
  void Forget() { cluster_.reset(); }

  /// Runs `task` once the index is that high: at once if it is.
  void WhenReached(MetaIndex index, Task task);

  /// Empty before the first snapshot. Valid until the next Take(), as is FindDatabase()'s result.
  [[nodiscard]] const model::PublicState& state() const;
  [[nodiscard]] const model::Database* FindDatabase(std::string_view name) const {
    return state().databases.Find(name);
  }
  /// 0 before the first snapshot.
  [[nodiscard]] MetaIndex index() const;
  /// 0: no data node has its address.
  [[nodiscard]] NodeId own_id() const;
  [[nodiscard]] bool has_snapshot() const { return cluster_ != nullptr; }
  [[nodiscard]] bool has_continuous_query() const;
  [[nodiscard]] std::vector<std::string> MetaServers() const;
  /// The TCP addresses of all data nodes.
  [[nodiscard]] std::vector<std::string> DataAddresses() const;
  /// Empty: there is no such node.
  [[nodiscard]] std::string TcpAddressOf(NodeId node) const;
  /// The live group that a point of that time goes into; null: none. Valid until the next Take().
  [[nodiscard]] const model::ShardGroup* FindGroup(std::string_view database,
                                                   std::string_view policy,
                                                   model::UnixNanos time) const;
  /// Valid until the next Take().
  [[nodiscard]] model::ShardView FindShard(ShardId shard) const {
    return cluster_ ? model::FindShard(*cluster_, shard) : model::ShardView{};
  }
  /// The policy's name, where "" means the default; empty: there is none.
  [[nodiscard]] std::string ResolvePolicy(std::string_view database, std::string_view policy) const;

 private:
  const std::string own_;
  std::shared_ptr<const model::Cluster> cluster_;
  std::vector<std::pair<MetaIndex, Task>> waiting_;
};

}  // namespace almanac::testing
