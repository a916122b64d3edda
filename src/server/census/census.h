// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps a CensusReport current: pings the data nodes, lists their shards and classifies every
// shard, on its own threads. Every server runs one.
//
// Layer: server/census.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "datanode/data_node_rpc.h"
#include "server/announcements/announcement_table.h"
#include "server/census/census_report.h"
#include "store/store.h"

namespace almanac::server {

/// Borrowed for the life of the census.
struct CensusEnvironment {
  store::Store& store;
  const AnnouncementTable& announcements;
  datanode::DataNodeRpc& rpc;
  /// Whether a data node responds at this TCP address. Blocks for a few seconds at most.
  std::function<Status(const std::string&)> ping;
  const Clock& clock;
  /// Called with the report of each round, on the round's thread. Must not block. May be empty.
  std::function<void(const CensusReport&)> on_round = nullptr;
  /// For UnownedCopy::is_refused. Must not block. May be empty.
  std::function<bool(ShardId, NodeId)> is_copy_refused = nullptr;
};

/// Thread-safe. Background rounds contact only nodes that have announced themselves, even
/// in vain, or have responded before, because any user can register any address.
class Census {
 public:
  explicit Census(CensusEnvironment environment);
  ~Census() { Stop(); }
  Census(const Census&) = delete;
  Census& operator=(const Census&) = delete;

  /// The result of the last round. Never blocks, and is never null.
  [[nodiscard]] std::shared_ptr<const CensusReport> report() const;
  /// Asks every data node now. Blocks for a few seconds if one is slow, so call it on a worker.
  /// Simultaneous callers share a round. kClosed after Stop().
  [[nodiscard]] Result<std::shared_ptr<const CensusReport>> Refresh();

  /// Makes the next background round list the shards of every node that it contacts.
  void Hurry() { is_hurried_ = true; }

  /// Starts a background round if one is due. Cheap; call it a few times a second.
  void Tick();
  /// Returns when no call is running. Stop `rpc` and `ping` first.
  void Stop();

 private:
  enum class Scope { kDue, kEverything };

  struct Contact {
    NodeId id;
    std::string address;
    bool is_pinging = false;
    std::optional<Instant> listing_since;  ///< Set while ListShards is outstanding.
    std::optional<bool> has_responded;     ///< To the last ping; nothing before the first.
    bool has_hung = false;                 ///< The last ping timed out.
    std::string problem;
    std::optional<WallTime> last_contact;
    std::optional<Instant> down_since;
    std::optional<Instant> returned_at;
    std::shared_ptr<const ShardListing> listing;
  };
  using ContactPtr = std::shared_ptr<Contact>;

  /// These three need turn_.
  void Round(Scope scope);
  void AskNodes(Scope scope);
  void Publish();
  /// On a thread of calls_. Lists the shards if the last listing began before `stale_before`.
  void Ask(const ContactPtr& contact, Instant stale_before);
  /// Needs mutex_.
  [[nodiscard]] DataNodeReport Describe(const model::Node& node);

  const CensusEnvironment env_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<bool> is_hurried_{false};
  /// Instant::max() while a background round is queued or running.
  std::atomic<Instant> next_round_{Instant::min()};

  WaitableMutex turn_;                         ///< Held for a whole round. Guards the next two.
  Instant full_round_began_ = Instant::min();  ///< The last round with Scope::kEverything.
  Duration tally_took_{};

  mutable std::mutex mutex_;  ///< Guards the next two, and the fields of each Contact.
  std::map<NodeId, ContactPtr> contacts_;
  std::shared_ptr<const CensusReport> report_;
  Condition answered_;

  WorkerPool rounds_;
  WorkerPool calls_;
};

}  // namespace almanac::server
