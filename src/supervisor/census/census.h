// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Makes every periodic call to the data nodes, in parallel and on its own threads, and keeps a
// CensusReport current. Every server pings the nodes and lists their shards; the leader also reads
// their statistics.
//
// Layer: supervisor/census.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <tuple>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/periodic_task.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "datanode/data_node_status.h"
#include "datanode/node_observer.h"
#include "store/leader_term.h"
#include "store/store.h"
#include "supervisor/census/activity_watch.h"
#include "supervisor/census/announced.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// Whether a node's statistics may be read again at once. kSparing skips a node until the pause
/// after its last read has ended (datanode::NodeObserver::PauseBefore).
enum class Urgency : std::uint8_t { kSparing, kAtOnce };

/// As IsDnsFailing() in base/os/dns_check.h. Blocks for a second at most.
using DnsCheck =
    std::function<bool(const std::string& address, const std::vector<std::string>& others)>;

/// Draws the conclusions that a report carries beside its facts.
class Inference {
 public:
  virtual ~Inference() = default;
  /// `responses` are the statistics that have arrived since the last call. `term` is null on a
  /// follower. No two calls overlap.
  virtual void Complete(CensusReport* draft, std::vector<NodeResponse> responses,
                        store::LeaderTerm* term) = 0;
};

/// The referenced objects must outlive the census. The functions with a default may be empty.
struct CensusEnvironment {
  store::Store& store;
  FindAnnounced announced;
  datanode::NodeObserver& nodes;
  /// Whether a data node responds at this TCP address. Blocks for a few seconds at most.
  std::function<datanode::PingResult(const std::string&)> ping;
  const Clock& clock;
  /// Classifies the shards of `next`, which follows the report `last`.
  std::shared_ptr<const ShardTally> (*tally)(const CensusReport& last, const CensusReport& next);
  /// Called with the report of each round, on the round's thread. Must not block.
  std::function<void(const CensusReport&)> on_round = nullptr;
  /// Returns the value of UnownedCopy::is_refused for a copy. It must not block.
  std::function<bool(ShardId, NodeId)> is_copy_refused = nullptr;
  /// Whether the server has a leader, and has caught up. Must not block.
  std::function<bool()> is_current = nullptr;
  /// As store::TermWatch::current(). Without it, the server never leads.
  std::function<std::shared_ptr<store::LeaderTerm>()> term = nullptr;
  /// Whether a job of this server is uploading to the node. Must not block.
  std::function<bool(NodeId)> is_uploading = nullptr;
  bool watches_activity = false;  ///< The leader reads the statistics periodically.
  /// Returns each DataNodeReport::clock_error that is not zero. Blocks for a few seconds at most.
  std::function<std::map<NodeId, Duration>()> find_wrong_clocks = nullptr;
  DnsCheck is_dns_failing = nullptr;
  Inference* inference = nullptr;
};

/// What a gateway says of its node in a request for a verdict.
struct GatewayReport {
  std::uint64_t start = 0;                      ///< See wire::kGatewayHeader.
  bool has_node_ended = false;                  ///< See wire::kNodeEndedHeader.
  bool has_long_pool = false;                   ///< See wire::kLongPoolHeader.
  std::vector<std::uint64_t> damaged_writes{};  ///< See wire::kDamagedWritesHeader.
};

/// Thread-safe. Any user can register any address, so background rounds contact only nodes that
/// an operator has added, or that have responded or announced themselves, even with a refused
/// token. A call that outlasts its round counts in a later one, and no node gets a second call of
/// its kind meanwhile.
class Census {
 public:
  using ReportResult = Result<std::shared_ptr<const CensusReport>>;

  explicit Census(CensusEnvironment environment);
  ~Census() { Stop(); }
  Census(const Census&) = delete;
  Census& operator=(const Census&) = delete;

  /// The result of the last round. Never blocks, and is never null.
  [[nodiscard]] std::shared_ptr<const CensusReport> report() const;
  [[nodiscard]] bool watches_activity() const { return env_.watches_activity; }

  /// Whether the node has been away since the listing in `node`. It looks at the link now, so it
  /// also knows what no report has yet. Never blocks.
  [[nodiscard]] Certainty AbsenceSince(const DataNodeReport& node) const;
  /// When this server last had a leader, and had caught up with it. Never blocks.
  [[nodiscard]] Instant last_current_at() const { return last_current_at_; }
  /// Whether a data node has shown itself at the node's address. Any user can register any address.
  [[nodiscard]] bool IsKnown(const model::Node& node) const;
  /// After a power cut, a gateway can report a new start before any connection has broken.
  void NoteGatewayRequest(NodeId id, const GatewayReport& said);
  /// Links to a node that an operator has added, and checks it, without a wait for its first
  /// announcement. Blocks for less than a second.
  void Meet(NodeId id);

  // These three block, so call them on a worker. Simultaneous callers share their calls to the
  // nodes. kClosed after Stop().

  /// Lists every data node now. Takes a few seconds if one is slow.
  [[nodiscard]] ReportResult Refresh();
  /// As Refresh(), but returns within 2.3 s even if nodes hang. It also reads the statistics if the
  /// report shows a fault, or says that every replicated shard is verified.
  [[nodiscard]] ReportResult RefreshForStatus();
  /// On the leader: reads the statistics of each node whose last read began before `not_before`,
  /// even if the periodic reads are off. Takes 10 s at most, and longer only for very large nodes.
  [[nodiscard]] ReportResult RefreshActivity(Instant not_before, Urgency urgency);

  /// Makes a new report from what is known, and calls no node. Call it on a worker.
  void Publish();

  /// Makes the next background round list the shards of every node that it contacts.
  void Hurry() { is_hurried_ = true; }

  /// Starts a background round if one is due. Cheap; call it a few times a second.
  void Tick();
  /// Returns when no call is running. Stop `ping` first.
  void Stop();

 private:
  /// The state and the results of this server's calls to one data node.
  struct Contact {
    model::Node node;
    std::atomic<bool> is_added{false};  ///< Meet() was called for it.
    bool is_pinging = false;
    std::optional<Instant> listing_since;  ///< Set while ListShards is outstanding.
    std::optional<Instant> reading_since;  ///< The same for the statistics.
    Instant pinged_at = Instant::min();    ///< When the last finished ping began.
    Instant listed_at = Instant::min();    ///< The same for ListShards, even if it failed.
    Instant read_at = Instant::min();      ///< The same for the statistics.
    std::optional<bool> has_responded;     ///< To the last ping; nothing before the first.
    bool has_ping_timed_out = false;
    /// Since then the node has responded to pings, but to no ListShards.
    std::optional<Instant> blocked_since;
    Instant read_until = Instant::min();  ///< When the last read of the statistics ended.
    Duration read_took{};
    bool is_unreadable = false;  ///< That read got no response.
    bool needs_listing = false;
    bool is_detached = false;
    bool is_unresolved = false;
    Duration clock_offset{};  ///< From this server's clock, at the last ping.
    Duration clock_error{};
    wire::NodeDisks disks{};
    std::set<ShardId> damaged_writes;  ///< Those that no report has taken yet.
    PresenceTracker tracker;
    /// Hashes of the shards that the node owns now, and that it owned at its last listing.
    std::uint64_t ownership = 0;
    std::uint64_t listed_ownership = 0;
    std::string ping_problem;
    std::string listing_problem;
    std::optional<WallTime> last_contact;
    std::optional<Instant> down_since;
    std::optional<Instant> uploaded_at;
    std::shared_ptr<const ShardListing> listing;
    /// Statistics that no report has taken yet.
    std::vector<NodeResponse> responses;

    [[nodiscard]] const Presence& presence() const { return tracker.presence(); }
  };
  using ContactPtr = std::shared_ptr<Contact>;
  /// What the census keeps for one term.
  struct TermState {
    explicit TermState(Instant began_at) : leads_since(began_at) {}

    const Instant leads_since;
    /// Since then, the leader has expected a request of the node's gateway, and has got none.
    /// Guarded by mutex_.
    std::map<NodeId, Instant> gateway_silent_since;
    std::map<NodeId, bool> has_long_pool;  ///< Guarded by mutex_.
    bool has_report = false;               ///< Guarded by publishing_.
  };
  /// A change of these starts a round at once: whether the server is current, the start of its
  /// term, the number of data nodes, and their last id.
  using Circumstances = std::tuple<bool, std::optional<Instant>, std::size_t, NodeId>;

  // census.cc
  [[nodiscard]] bool IsCurrent() const { return !env_.is_current || env_.is_current(); }
  /// Null unless this server leads.
  [[nodiscard]] std::shared_ptr<TermState> CurrentTerm() const;
  void BackgroundRound();
  /// Lists the shards of every node. If a listing may predate a shard's first write, it waits for
  /// kFirstWriteSpread and lists them once more, provided that the deadline allows it.
  void ListEverything(Duration patience, Deadline deadline);
  [[nodiscard]] ReportResult Outcome() const;
  /// Sets what follows from the listings and the metadata, and has the report completed.
  void ClassifyShards(CensusReport* draft, std::vector<NodeResponse> responses,
                      store::LeaderTerm* term);
  /// Whether a node has left or gone down since the last report.
  [[nodiscard]] bool HasNewAbsence();
  void NoteMembers(const std::vector<model::Node>& nodes);
  /// These two need mutex_. The first returns the tracker after a look at the link.
  [[nodiscard]] PresenceTracker TrackerNow(const Contact& contact) const;
  [[nodiscard]] DataNodeReport Describe(const model::Node& node, bool is_receiving,
                                        TermState* term);

  // census_calls.cc
  void UpdateContacts();
  /// Whether the address is known to belong to a data node, so that background rounds may contact
  /// it. The caller must hold mutex_.
  [[nodiscard]] bool IsKnown(const Contact& contact) const;
  /// Pings the nodes, lists those with a listing from before `stale_before`, and waits for both.
  void AskNodes(const std::function<bool(const Contact&)>& is_asked, Instant stale_before,
                Deadline deadline);
  /// Reads the statistics that are due, or were asked for before `not_before`, and waits for them.
  /// Returns whether it had any to wait for. `only` selects a single node.
  bool AskActivity(Instant not_before, Urgency urgency, Deadline deadline, NodeId only = {});
  /// These two need mutex_.
  [[nodiscard]] bool IsActivityDue(const Contact& contact, Instant now) const;
  /// Whether a node has returned since the contact's last read, which may have queued writes for
  /// it.
  [[nodiscard]] bool HasAnyReturnedSinceRead(const Contact& contact) const;
  /// Reads the clocks of all hosts, but only if the pings show that one may be wrong.
  void CompareClocks();
  [[nodiscard]] bool IsDnsFailing(const Contact& contact) const;
  /// On threads of calls_ and reads_.
  void Ask(const ContactPtr& contact, Instant stale_before);
  void Read(const ContactPtr& contact, Instant not_before);
  /// Notes that the node's TCP port has refused a connection at `time`. It may call the node.
  void NoteRefusal(Contact& contact, Instant time);
  /// Returns the node's incarnation; 0 if it is not known to be a data node.
  [[nodiscard]] datanode::Incarnation Link(const Contact& contact);
  /// Releases `lock` during the call.
  void List(Contact& contact, std::shared_ptr<ShardListing> listing,
            std::unique_lock<std::mutex>& lock);

  const CensusEnvironment env_;
  std::atomic<bool> is_stopped_{false};
  std::stop_source stop_;
  std::atomic<bool> is_hurried_{false};
  std::atomic<Instant> last_current_at_{Instant::min()};
  Circumstances circumstances_{};  ///< Of the last background round. Confined to Tick().

  Instant incarnation_check_due_ = Instant::min();  ///< Confined to Tick().

  WaitableMutex publishing_;  ///< Guards the next one. Never held while waiting for a node.
  Digest contacts_digest_{};  ///< Of the metadata that `contacts_` were made from.
  std::atomic<Duration> tally_took_{};

  mutable std::mutex mutex_;  ///< Guards the next three, and the fields of each Contact but `node`.
  std::map<NodeId, ContactPtr> contacts_;
  std::map<NodeId, Instant> members_since_;  ///< When this server first had each in its metadata.
  std::shared_ptr<const CensusReport> report_;
  Condition answered_;

  WorkerPool rounds_;
  PeriodicTask round_{rounds_, env_.clock};
  WorkerPool calls_;
  WorkerPool reads_;  ///< Separate from calls_, so that hung HTTP ports delay no ping.
};

}  // namespace almanac::supervisor
