// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Gives a shard of which no owner has a copy to the nodes that hold its files. Such shards come
// from outdated metadata, as after an import, and from `influxd restore -portable`.
//
// Layer: supervisor/orders.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>
#include <vector>

#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "store/store.h"
#include "supervisor/census/census_report.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor {

/// The referenced objects must outlive the adopter.
struct AdopterEnvironment {
  store::Store& store;
  copies::ShardCopies& copies;
  datanode::NodeObserver& nodes;
  const Clock& clock;
  std::stop_token stop;
};

/// Thread-safe. Every server observes, so that a new leader knows the outdated copies; only the
/// leader reads copies and changes owners, on a thread of its own.
///
/// A copy must pass the identity check. If the shard has owners, adoption must also not undo a
/// delete. It then needs every data node's listing, and skips a copy that a job has recorded, that
/// was unowned while an owner had the shard, or that has values which another copy lacks.
/// If the shard has had points, its loss is recorded first, and ends only by NoteOfAdoption().
class Adopter {
 public:
  explicit Adopter(AdopterEnvironment environment);
  ~Adopter() { Stop(); }
  Adopter(const Adopter&) = delete;
  Adopter& operator=(const Adopter&) = delete;

  /// For the report of each census round. Never waits for a data node or for the log.
  void Observe(const CensusReport& report);
  /// Whether the identity check has found that the copy is damaged or another shard's.
  [[nodiscard]] bool IsRefused(ShardId shard, NodeId node) const;
  /// Returns when no call is running. Trigger `stop` first.
  void Stop() { pool_.Stop(); }

 private:
  using Nodes = std::vector<NodeId>;

  /// What this server remembers of an unowned copy while its node lists it.
  struct CopyNote {
    copies::ShardIdentity shard;
    Instant unowned_at;  ///< A time at which it was listed without being owned.
    /// An owner has listed the shard since then, so this copy may have missed deletes.
    bool is_outdated = false;
    bool is_refused = false;
    ListedCopy first_listed{};  ///< A check flushes the copy, which changes its size and its age.
  };
  /// One version of the metadata, and the listings that were requested after it.
  struct Survey {
    std::shared_ptr<const model::Cluster> cluster;
    std::set<ShardId> busy{};
    std::map<NodeId, std::map<ShardId, copies::HeldShard>> listings{};
  };
  /// A shard that can be adopted.
  struct Orphan {
    Nodes owners{};   ///< Registered data nodes, none of which lists the shard.
    Nodes holders{};  ///< By rising id; not empty.
    friend bool operator==(const Orphan&, const Orphan&) = default;
  };
  struct Decision {
    copies::ShardIdentity shard;
    Orphan orphan;
    Nodes adopted;
    std::uint64_t bytes = 0;  ///< Of the first adopted copy, before its check.
  };

  /// These two need mutex_.
  void UpdateNotes(const CensusReport& report);
  [[nodiscard]] bool IsOutdated(ShardId shard, NodeId node) const;

  /// The rest runs on pool_.
  void Run(const std::vector<ShardId>& shards, const std::vector<model::Node>& running);
  [[nodiscard]] Survey TakeSurvey(const std::vector<model::Node>& running) const;
  [[nodiscard]] std::optional<Orphan> FindOrphan(ShardId shard, const Survey& survey) const;
  [[nodiscard]] std::optional<Decision> Decide(ShardId shard, const Survey& survey);
  /// The holders whose values every other holder has too. Nothing: a comparison failed.
  [[nodiscard]] std::optional<Nodes> FindCommonCopies(const copies::ShardIdentity& shard,
                                                      const Nodes& holders,
                                                      const model::Cluster& cluster) const;
  /// kDone if the copy passes the identity check. Remembers a refusal.
  [[nodiscard]] copies::Outcome Check(const copies::ShardIdentity& shard, NodeId node,
                                      const model::Cluster& cluster);
  [[nodiscard]] copies::MergeReport Compare(const copies::ShardIdentity& shard, NodeId from,
                                            NodeId to, const model::Cluster& cluster) const;
  /// The adopted copy as this server first saw it.
  [[nodiscard]] ListedCopy FirstListed(const Decision& decision) const;
  /// Does nothing unless `survey`, and the metadata since, still support the decision.
  void Commit(Decision decision, const Survey& survey);

  const AdopterEnvironment env_;
  mutable std::mutex mutex_;  ///< Guards the next three.
  std::map<std::pair<ShardId, NodeId>, CopyNote> notes_;
  std::map<ShardId, Instant> postponed_;  ///< Until the next attempt.
  /// Shards whose copies each have values that another lacks, with the nodes that hold them. They
  /// are not compared again until those nodes change.
  std::map<ShardId, Nodes> diverged_;
  WorkerPool pool_;
  PeriodicTask run_{pool_, env_.clock};
};

}  // namespace almanac::supervisor
