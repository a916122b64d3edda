// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Stores on a simulated group, and clients that send each command under one id until it is
// answered: in copies, to any member, late, across crashes and snapshots (contracts 10).
//
// Layer: tests/sim. The checker compares the full digests of all members at every index.
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/cluster.h"
#include "store/store.h"
#include "testing/sim/group.h"
#include "testing/sim/world.h"
#include "wire/command_codec.h"

namespace almanac::testing::sim {
namespace {

using consensus::CommittedEntry;
using consensus::ProposeDone;
using consensus::StatusDone;
using consensus::raft::RaftCore;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// Between a store and its member's core. The simulator applies entries one by one and has the core
/// complete the proposers after the batch; a store's are completed right after their entry.
class Proposals final : public consensus::Consensus {
 public:
  explicit Proposals(std::function<RaftCore*()> core) : core_(std::move(core)) {}

  void Propose(std::string payload, ProposeDone done) override {
    RaftCore* core = core_();
    if (core == nullptr) {
      done(Fail(ErrorCode::kClosed, "the member is down"));
      return;
    }
    waiting_.emplace(payload, std::move(done));
    core->Propose(payload, [this, payload](const Result<consensus::Ordered>& result) {
      if (!result) Complete(payload, result);
    });
  }
  void OnApplied(const CommittedEntry& entry) {
    Complete(std::string(entry.payload), consensus::Ordered{entry.index, entry.term});
  }

  // What stores don't ask for here.
  void ReadBarrier(StatusDone done) override { Refuse(done); }
  void AddLearner(RaftId, StatusDone done) override { Refuse(done); }
  void Promote(RaftId, StatusDone done) override { Refuse(done); }
  void RemoveMember(RaftId, StatusDone done) override { Refuse(done); }
  void TransferLeadership(RaftId, StatusDone done) override { Refuse(done); }
  void SetPeerAddresses(std::map<RaftId, std::string>) override {}
  [[nodiscard]] consensus::Leadership leadership() const override { return {}; }
  [[nodiscard]] consensus::MemberStatus status() const override { return {}; }

 private:
  static void Refuse(const StatusDone& done) {
    done(Fail(ErrorCode::kUnavailable, "not in this simulation"));
  }
  void Complete(const std::string& payload, const Result<consensus::Ordered>& result) {
    const auto found = waiting_.extract(payload);
    if (found) found.mapped()(result);
  }

  const std::function<RaftCore*()> core_;
  std::map<std::string, ProposeDone> waiting_;  ///< An entry's random number tells it apart.
};

/// A store as what a member replicates.
class StoreMachine final : public ComparableMachine {
 public:
  StoreMachine(SimWorld& world, std::function<RaftCore*()> core)
      : store_(store::ProposerSettings{}, world.clock(), world.random()),
        proposals_(std::make_shared<Proposals>(std::move(core))) {
    store_.Attach(proposals_);
  }

  void OnCommitted(std::span<const CommittedEntry> batch) override {
    store_.OnCommitted(batch);
    is_new_ = false;
    for (const CommittedEntry& entry : batch) proposals_->OnApplied(entry);
  }
  [[nodiscard]] std::unique_ptr<consensus::StateCapture> TakeSnapshot() override {
    return store_.TakeSnapshot();
  }
  /// What a bootstrapped member begins with isn't a store's: the state of a new cluster is put in
  /// its place.
  [[nodiscard]] Status RestoreSnapshot(LogIndex index, Term term,
                                       const consensus::ByteSource& source) override {
    is_new_ = index == LogIndex(1);
    if (!is_new_) return store_.RestoreSnapshot(index, term, source);
    std::string bytes;
    const auto first = model::BootstrapCluster(model::GroupId{1}, "h:8091", "h:8089");
    if (Status written = store_.Capture(first)->WriteTo([&](std::string_view chunk) -> Status {
          bytes += chunk;
          return {};
        });
        !written) {
      return written;
    }
    return store_.RestoreSnapshot(
        index, term, [&, given = false]() mutable -> Result<std::string_view> {
          return std::exchange(given, true) ? std::string_view() : std::string_view(bytes);
        });
  }
  void OnLeadership(const consensus::Leadership& leadership) override {
    store_.OnLeadership(leadership);
  }
  void OnConfiguration(const consensus::Configuration& configuration, LogIndex index) override {
    store_.OnConfiguration(configuration, index);
  }
  /// Zero before the first command, as the checker has it.
  [[nodiscard]] Digest digest() const override {
    return is_new_ ? Digest() : store_.view()->cluster->full_digest();
  }

  [[nodiscard]] store::Store& store() { return store_; }

 private:
  store::Store store_;
  std::shared_ptr<Proposals> proposals_;
  bool is_new_ = true;
};

/// A client with one command at a time. Its names are its own, so that "user already exists" means
/// that a command was executed twice.
struct SimClient {
  model::ClientId id{};
  std::uint64_t sequence = 0;
  std::string command;
  bool is_waiting = false;
  std::map<std::uint64_t, MetaIndex> answers;  ///< The first of each sequence.
};

class ExactlyOnceWorld {
 public:
  explicit ExactlyOnceWorld(std::uint64_t seed) : world_(seed), group_(world_, Options()) {
    NetworkFaults& network = world_.network().faults();
    network.loss = static_cast<double>(random().Below(3)) * 0.04;
    network.duplication = static_cast<double>(random().Below(3)) * 0.03;
    network.delay_max = milliseconds(2 + random().Below(20));
    clients_.resize(kClients);
    for (std::size_t i = 0; i < kClients; ++i) {
      clients_[i].id[0] = static_cast<std::uint8_t>(i + 1);
    }
    group_.Bootstrap({RaftId(1), RaftId(2), RaftId(3)});
  }

  void Run() {
    while (world_.queue().elapsed() < seconds(20)) {
      world_.RunFor(milliseconds(5 + random().Below(20)));
      for (SimClient& client : clients_) Step(client);
      FaultStep();
    }
    is_ending_ = true;
    world_.network().faults() = NetworkFaults{.delay_max = milliseconds(5)};
    world_.network().HealAll();
    // The crashed ones come back by themselves.
    const auto is_done = [&] {
      world_.RunFor(milliseconds(10));
      bool is_waiting = false;
      for (SimClient& client : clients_) {
        Step(client);
        is_waiting = is_waiting || client.is_waiting;
      }
      return !is_waiting && group_.ids_up().size() == 3;
    };
    const Instant end = world_.queue().now() + seconds(30);
    while (!is_done()) {
      if (world_.queue().now() < end) continue;
      world_.Violation("a client was never answered");
      return;
    }
    if (!group_.WaitFor([&] { return HaveAll(); }, seconds(20))) {
      world_.Violation("a member has not executed each command once");
    }
  }

  [[nodiscard]] const std::vector<std::string>& violations() const { return world_.violations(); }
  [[nodiscard]] std::uint64_t commands() const {
    std::uint64_t sum = 0;
    for (const SimClient& client : clients_) sum += client.answers.size();
    return sum;
  }
  [[nodiscard]] std::uint64_t attempts() const { return attempts_; }
  void AddCoverageTo(Coverage& sum) {
    for (const auto& [kind, count] : world_.coverage()) sum[kind] += count;
    sum["command"] += commands();
    sum["election"] += group_.checker().elections();
    sum["received snapshot"] += group_.snapshots_received();
  }

 private:
  static constexpr std::size_t kClients = 5;

  MemberOptions Options() {
    MemberOptions options;
    options.snapshot_log_bytes = 4000;
    options.trailing_entries = 5;
    // Members start first by ascending ids, then as StartAgain() says.
    options.make_machine = [this] {
      const RaftId id = starting_ == RaftId() ? RaftId(machines_.size() + 1) : starting_;
      auto machine = std::make_unique<StoreMachine>(world_, [this, id]() -> RaftCore* {
        return group_.member(id).is_up() ? &group_.member(id).core() : nullptr;
      });
      machines_[id] = machine.get();
      return machine;
    };
    return options;
  }

  Random& random() { return world_.random(); }
  void Count(const char* kind) { ++world_.coverage()[kind]; }
  Duration UpTo(std::uint64_t millis) { return milliseconds(random().Below(millis + 1)); }

  void Step(SimClient& client) {
    if (!client.is_waiting) {
      if (is_ending_ || !random().Chance(0.5)) return;
      ++client.sequence;
      client.is_waiting = true;
      client.command = wire::EncodeCommand(
          model::CreateUser{std::to_string(client.id[0]) + "-" + std::to_string(client.sequence),
                            "hash", false},
          model::CommandId{client.id, client.sequence, client.sequence});
    } else if (!random().Chance(0.15)) {
      return;
    }
    const std::uint64_t copies = random().Chance(0.3) ? 3 : 1;
    for (std::uint64_t i = 0; i < copies; ++i) Send(client, RaftId(1 + random().Below(3)));
  }

  /// Some arrive long after the client has forgotten about them.
  void Send(SimClient& client, RaftId to) {
    ++attempts_;
    const Duration delay = random().Chance(0.05) ? UpTo(3000) : UpTo(20);
    world_.queue().After(
        delay, [this, &client, to, sequence = client.sequence, command = client.command] {
          if (!group_.member(to).is_up()) return;
          machines_.at(to)->store().Execute(
              command, [this, &client, sequence](const Result<store::Executed>& result) {
                if (!result) return;
                if (random().Chance(0.3)) return Count("lost answer");
                world_.queue().After(UpTo(20), [this, &client, sequence, executed = *result] {
                  OnAnswer(client, sequence, executed);
                });
              });
          if (group_.member(to).is_up()) group_.member(to).core().Pump();
        });
  }

  void OnAnswer(SimClient& client, std::uint64_t sequence, const store::Executed& executed) {
    const std::string name = std::to_string(client.id[0]) + "-" + std::to_string(sequence);
    const auto known = client.answers.find(sequence);
    if (!executed.outcome.ok()) {
      // Only a late copy may hear this: of what the client has acknowledged.
      const bool is_late = known != client.answers.end() && sequence < client.sequence;
      if (executed.outcome.error != "session expired" || !is_late) {
        world_.Violation(name + ": " + executed.outcome.error);
      }
      return Count("refused late copy");
    }
    if (known != client.answers.end()) {
      if (known->second != executed.index) world_.Violation(name + " has two answers");
      return Count("repeated answer");
    }
    client.answers[sequence] = executed.index;
    if (sequence == client.sequence) client.is_waiting = false;
    if (!indexes_.insert(executed.index).second) {
      world_.Violation(name + " has the index of another command");
    }
  }

  void FaultStep() {
    if (random().Chance(0.02)) StartAgain(RaftId(1 + random().Below(3)), UpTo(500));
    if (random().Chance(0.01)) {
      group_.Isolate(RaftId(1 + random().Below(3)), true);
      world_.queue().After(UpTo(1000), [this] { world_.network().HealAll(); });
    }
  }

  void StartAgain(RaftId id, Duration later) {
    if (!group_.member(id).is_up()) return;
    Count(id == group_.Leader() ? "crash of a leader" : "crash of another member");
    group_.Crash(id);
    world_.queue().After(later, [this, id] {
      starting_ = id;
      group_.Start(id);
    });
  }

  /// Each execution adds 1 to the Index, and a new cluster begins with 2.
  [[nodiscard]] bool HaveAll() {
    for (const auto& [id, machine] : machines_) {
      const model::Cluster& cluster = *machine->store().view()->cluster;
      if (cluster.index() != MetaIndex(2 + commands())) return false;
      if (cluster.public_state().users.size() != commands()) return false;
    }
    return true;
  }

  SimWorld world_;
  std::map<RaftId, StoreMachine*> machines_;  ///< Of the members' present lives.
  RaftId starting_;
  SimGroup group_;
  std::vector<SimClient> clients_;
  std::set<MetaIndex> indexes_;
  std::uint64_t attempts_ = 0;
  bool is_ending_ = false;
};

TEST(ExactlyOnceSeeds, EveryCommandIsExecutedOnceAndAnsweredTheSame) {
  Coverage coverage;
  std::uint64_t attempts = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ExactlyOnceWorld world(seed);
    world.Run();
    ASSERT_EQ(world.violations(), std::vector<std::string>());
    attempts += world.attempts();
    world.AddCoverageTo(coverage);
  }
  EXPECT_EQ(ReportUnreached(coverage, {"lost packet", "duplicated packet", "reordered packet",
                                       "partition", "crash of a leader", "crash of another member",
                                       "lost write", "lost answer", "repeated answer",
                                       "refused late copy", "received snapshot"}),
            "");
  EXPECT_GT(coverage["command"], 40U * 100U);
  EXPECT_GT(attempts, 2 * coverage["command"]);
  EXPECT_GT(coverage["election"], 80U);
}

}  // namespace
}  // namespace almanac::testing::sim
