// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// copy-shard, remove-shard and the shard work of remove-data. Each checks the cluster, runs a shard
// job and waits for it. Without force, none deletes a point that exists nowhere else (decision
// 0020).
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "datanode/data_node_rpc.h"
#include "datanode/node_observer.h"
#include "model/node.h"
#include "store/store.h"
#include "supervisor/copies/shard_copies.h"
#include "supervisor/orders/reachability.h"

namespace almanac::model {
struct ShardJob;
}

namespace almanac::supervisor {

class Census;
struct CensusReport;

enum class Force { kNo, kYes };

/// The grace of these commands, unless move-grace is shorter. Their callers wait for the response,
/// and every write that is routed to a departing copy also goes to another owner.
inline constexpr std::chrono::seconds kCommandGrace{2};

/// Borrowed.
struct ShardMovesEnvironment {
  store::Store& store;
  datanode::DataNodeRpc& rpc;
  datanode::NodeObserver& nodes;
  Census& census;
  copies::ShardCopies& copies;
  const Clock& clock;
  std::stop_token stop;
  Duration grace = kCommandGrace;
  std::uint64_t capacity_percent = 100;
  /// How long remove-data waits for hinted handoff before it refuses.
  Duration handoff_patience = std::chrono::seconds(10);
  ConnectionProbe connection_probe = nullptr;
};

struct Completion {
  std::string warning;  ///< What the caller should know although it succeeded; usually empty.
};

/// What a command would find now.
struct Preview {
  std::string refusal;  ///< Empty if it would proceed.
  std::size_t owned = 0;
  std::size_t merged = 0;
  std::vector<ShardId> last_copies;
  std::size_t doubtful = 0;         ///< See Holdings.
  std::string keeps_files_because;  ///< Empty if the files would be deleted.
  std::size_t conflicting = 0;      ///< The node's copies that are in a recorded conflict.
  bool has_delivered = false;       ///< No write that the node has queued would be lost.
};

/// A data node that may be deleted from the metadata.
struct Evacuation {
  std::optional<Error> unreachable;
  std::string keeps_files_because;  ///< Empty if its disk may be wiped.
  ShardId newest_shard;             ///< When the node was last examined.
  bool expects_first_writes = false;
  std::set<ShardId> left_in_place;  ///< Copies that were merged but kept, and strays.
};

/// Thread-safe. Nodes are named by TCP address. Errors of a data node are kRejected with its text;
/// a refusal is kPrecondition, and changes nothing. Previews run on any server, the rest on the
/// leader.
class ShardMoves {
 public:
  explicit ShardMoves(ShardMovesEnvironment environment) : env_(std::move(environment)) {}

  /// Makes `to` an owner with all points of `from`. An owner keeps the points that it has.
  [[nodiscard]] Result<Completion> Copy(const std::string& from, const std::string& to,
                                        ShardId shard, const model::Origin& origin);
  /// Merges the node's copy into the other owners, disowns it and deletes it. With force, and for
  /// `_internal` and expired shards, it only deletes and disowns.
  [[nodiscard]] Result<Completion> Remove(const std::string& from, ShardId shard, Force force,
                                          const model::Origin& origin);
  /// Does the same with every copy on the node, and gives an owner to each group that would end
  /// without the node.
  [[nodiscard]] Result<Evacuation> Evacuate(const model::Node& node, const model::Origin& origin);
  /// Before a forced removal: each shard that only this node owns goes to a running node that still
  /// has a copy from a move, if there is one.
  [[nodiscard]] Result<Completion> AdoptSpareCopies(const model::Node& node,
                                                    const model::Origin& origin);
  /// After the node has left the metadata: fails if it received points since Evacuate(), and
  /// otherwise returns why it must keep its files, if it must.
  [[nodiscard]] Result<std::string> CheckDeparted(const model::Node& node,
                                                  const Evacuation& evacuation);

  /// Names the stray copies of a node that has just been added; empty if it lists none.
  [[nodiscard]] std::string WarnOfStrays(NodeId node, const std::string& address);

  [[nodiscard]] Result<Preview> PreviewCopy(const std::string& from, const std::string& to,
                                            ShardId shard);
  [[nodiscard]] Result<Preview> PreviewRemove(const std::string& from, ShardId shard, Force force);
  [[nodiscard]] Result<Preview> PreviewEvacuation(const std::string& address, Force force);

 private:
  struct CopyPlan;
  struct NodeSurvey;

  // shard_moves.cc
  [[nodiscard]] Result<datanode::HeldShards> ListNow(const std::string& address);
  [[nodiscard]] Result<CopyPlan> PlanCopy(const std::string& from, const std::string& to,
                                          ShardId shard);
  [[nodiscard]] Result<Completion> CopyWithoutJob(const CopyPlan& plan,
                                                  const model::Origin& origin);
  /// Fills a destination that is no owner and has no copy. Without a faithful upload it stays
  /// empty.
  [[nodiscard]] Status UploadWithoutJob(const CopyPlan& plan);
  [[nodiscard]] copies::MergeReport Merge(const copies::Pair& pair, copies::Mode mode);
  /// No task: the copy is deleted without a merge.
  [[nodiscard]] Result<std::optional<model::ShardTask>> PlanRemoval(const model::Node& node,
                                                                    ShardId shard, Force force);
  [[nodiscard]] Status DeleteCopy(const model::Node& node, ShardId shard,
                                  const model::Origin& origin);
  /// Whether a job can merge and delete copies now.
  [[nodiscard]] Status CheckCanRetire(const CensusReport& report) const;

  // awaited_job.cc
  /// Succeeds if the job ended and no task failed or was cancelled.
  [[nodiscard]] Result<model::ShardJob> RunJob(model::StartJob start, const model::Origin& origin);
  /// Why the job cannot advance now; empty if it can.
  [[nodiscard]] std::string WhyStalled(const model::ShardJob& job) const;
  /// False if the server began to stop meanwhile.
  [[nodiscard]] bool Pause(Duration span) const;

  // evacuation.cc
  [[nodiscard]] Result<NodeSurvey> Survey(const model::Node& node);
  /// Fills in `survey->keeps_files_because`.
  [[nodiscard]] Status CheckEvacuation(const model::Node& node, Duration patience,
                                       NodeSurvey* survey);
  /// Fails while writes are queued on `node` or for it. Otherwise returns why that is uncertain.
  [[nodiscard]] Result<std::string> CheckHandoff(const model::Node& node,
                                                 const std::vector<model::Node>& asked);
  [[nodiscard]] Status KeepGroupsAlive(const model::Node& node, const NodeSurvey& survey,
                                       const model::Origin& origin);

  const ShardMovesEnvironment env_;
};

}  // namespace almanac::supervisor
