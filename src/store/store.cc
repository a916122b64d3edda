// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/store.h"

#include <utility>
#include <variant>

#include "base/check.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/planted.h"
#include "model/apply/apply.h"
#include "model/events/event.h"
#include "model/events/record.h"
#include "store/apply_cost.h"
#include "store/event_log.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"
#include "wire/snapshot_codec.h"

namespace almanac::store {
namespace {

/// A captured state: only a pointer, since the cluster is immutable.
class ClusterCapture final : public consensus::StateCapture {
 public:
  explicit ClusterCapture(std::shared_ptr<const model::Cluster> cluster)
      : cluster_(std::move(cluster)) {}
  [[nodiscard]] Status WriteTo(const consensus::ByteSink& sink) const override {
    return wire::EncodeSnapshot(*cluster_, sink);
  }

 private:
  std::shared_ptr<const model::Cluster> cluster_;
};

std::shared_ptr<const View> EmptyView() {
  return std::make_shared<const View>(View{model::EmptyCluster(), LogIndex(), Term()});
}

Counter& CounterFor(const Result<Executed>& executed, Measurements* measurements) {
  if (executed) {
    return executed->outcome.ok() ? measurements->proposals_applied
                                  : measurements->proposals_rejected;
  }
  switch (executed.error().code) {
    case ErrorCode::kNotLeader:
      return measurements->proposals_not_leader;
    case ErrorCode::kUnknownOutcome:
      return measurements->proposals_unknown;
    default:
      return measurements->proposals_unavailable;
  }
}

[[noreturn]] void NeedsUpgrade(LogIndex index, const Error& why) {
  PANIC("log entry " + std::to_string(index.value()) + ": " + why.message + "; upgrade this node");
}

/// Bytes that nobody can read are a recorded error, the same on every replica. What only this
/// replica can't read, because a newer version wrote it, must not be: it would go on with another
/// state than the others.
Result<wire::DecodedEntry> ReadEntry(const consensus::CommittedEntry& committed) {
  auto entry = wire::DecodeEntry(committed.payload);
  if (!entry && entry.error().code == ErrorCode::kPrecondition) {
    NeedsUpgrade(committed.index, entry.error());
  }
  return entry;
}

Result<std::shared_ptr<const model::Cluster>> ReadSnapshot(LogIndex index,
                                                           const consensus::ByteSource& source) {
  auto cluster = wire::DecodeSnapshot(source);
  if (cluster) return cluster;
  return Annotate(cluster.error(),
                  "restore the state at log index " + std::to_string(index.value()));
}

/// One entry onto a cluster, `entry` being what was read of it.
model::Applied ApplyEntry(const std::shared_ptr<const model::Cluster>& cluster,
                          const consensus::CommittedEntry& committed,
                          Result<wire::DecodedEntry> entry) {
  model::EntryContext context;
  if (entry) context = std::move(entry->context);
  context.log_index = committed.index;
  context.term = committed.term;
  if (!entry) return model::ApplyUnknown(cluster, entry.error().message, context);
  const auto command = wire::DecodeCommand(entry->command, wire::Source::kLog);
  if (!command && command.error().code == ErrorCode::kPrecondition) {
    NeedsUpgrade(committed.index, command.error());
  }
  if (!command) return model::ApplyUnknown(cluster, command.error().message, context);
  const auto* raise = std::get_if<model::RaiseFeatureLevel>(&*command);
  if (raise != nullptr && raise->level > model::kSupportedLevel) {
    NeedsUpgrade(committed.index, Error{ErrorCode::kPrecondition,
                                        "the cluster is at feature level " +
                                            std::to_string(model::LevelNumber(raise->level)) +
                                            ", which only a newer version supports"});
  }
  return model::Apply(cluster, *command, context);
}

}  // namespace

Store::Store(ProposerSettings settings, const Clock& clock, Random& random, WorkerPool* workers)
    : settings_(std::move(settings)),
      clock_(clock),
      random_(random),
      reclaimer_(workers),
      view_(EmptyView()),
      applied_cluster_(view_.Load()->cluster) {}

void Store::AddObserver(StoreObserver* observer) { observers_.push_back(observer); }

void Store::Attach(std::shared_ptr<consensus::Consensus> consensus) {
  const std::lock_guard lock(mutex_);
  consensus_ = std::move(consensus);
}

std::shared_ptr<consensus::Consensus> Store::Detach() {
  const std::lock_guard lock(mutex_);
  return std::exchange(consensus_, nullptr);
}

void Store::Clear() {
  CHECK(consensus() == nullptr);
  {
    const std::lock_guard lock(mutex_);
    leader_since_.reset();
  }
  reclaimer_.RetireTracked();
  view_.Publish(EmptyView());
  applied_cluster_ = view_.Load()->cluster;
}

void Store::LeaveGroup() {
  Clear();
  for (StoreObserver* observer : observers_) observer->OnLeftGroup();
}

std::unique_ptr<consensus::StateCapture> Store::Capture(
    std::shared_ptr<const model::Cluster> cluster) const {
  return std::make_unique<ClusterCapture>(std::move(cluster));
}

std::shared_ptr<consensus::Consensus> Store::consensus() const {
  const std::lock_guard lock(mutex_);
  return consensus_;
}

std::vector<NodeId> Store::SilentDataNodes() const {
  if (!settings_.silent_data_nodes) return {};
  return settings_.silent_data_nodes(*view_.Load()->cluster);
}

void Store::Execute(std::string_view command, const model::Origin& origin, ExecuteDone done) {
  // Decoded here only to refuse what must not reach the log (contracts 25); the log carries the
  // bytes as they came.
  const auto decoded = wire::DecodeCommand(command, wire::Source::kClient);
  if (!decoded) {
    done(std::unexpected(decoded.error()));
    return;
  }
  const auto id = wire::DecodeCommandId(command);
  if (!id) {
    done(std::unexpected(id.error()));
    return;
  }
  model::EntryContext context;
  context.command_id = *id;
  context.origin = CarriedOrigin(*decoded, origin);
  // Contracts 6: the commands that depend on who votes, and on who is heard from, carry it; the
  // others needn't.
  if (std::holds_alternative<model::CreateNode>(*decoded)) context.voter_addresses = Voters();
  if (std::holds_alternative<model::CreateShardGroup>(*decoded)) {
    context.silent_data_nodes = SilentDataNodes();
  }
  Propose(command, std::move(context), std::move(done));
}

void Store::ExecuteOwn(const model::Command& command, const model::Origin& origin,
                       ExecuteDone done) {
  if (const Status open = CheckFeature(model::RequiredLevel(command)); !open) {
    done(std::unexpected(open.error()));
    return;
  }
  model::EntryContext context;
  context.origin = CarriedOrigin(command, origin);
  Propose(wire::EncodeCommand(command), std::move(context), std::move(done));
}

std::optional<model::Origin> Store::CarriedOrigin(const model::Command& command,
                                                  const model::Origin& origin) const {
  if (!model::CanCauseEvents(command) ||
      view()->cluster->feature_level() < model::FeatureLevel::kEvents) {
    return std::nullopt;
  }
  return model::Origin{origin.kind, origin.name.substr(0, model::kOriginTextBytesMax),
                       origin.address.substr(0, model::kOriginTextBytesMax)};
}

bool Store::is_below_floor() const {
  const auto cluster = view()->cluster;
  return cluster->feature_level() < model::kFloorLevel && cluster->group_id() != model::GroupId{};
}

Status Store::CheckFeature(model::FeatureLevel level) const {
  const model::FeatureLevel current = view()->cluster->feature_level();
  if (level <= current) return {};
  const auto consensus = this->consensus();
  if (consensus == nullptr || !consensus->leadership().is_serving) {
    return Fail(ErrorCode::kNotLeader, "this server is not the leader");
  }
  const std::string blockers = settings_.upgrade_blockers ? settings_.upgrade_blockers() : "";
  return Fail(ErrorCode::kPrecondition,
              "this operation needs feature level " + std::to_string(model::LevelNumber(level)) +
                  ", and the cluster is at level " + std::to_string(model::LevelNumber(current)) +
                  ": " +
                  (blockers.empty() ? "the leader is checking the members; retry"
                                    : blockers + "; upgrade and start that member, or remove it"));
}

std::vector<std::string> Store::Voters() const {
  std::vector<std::string> addresses;
  const auto consensus = this->consensus();
  if (consensus == nullptr) return addresses;
  const consensus::Configuration configuration = consensus->status().configuration;
  const auto view = view_.Load();
  for (const model::Member& member : view->cluster->private_state().members->members) {
    if (configuration.HasVoter(member.raft_id)) addresses.push_back(member.raft_address);
  }
  return addresses;
}

void Store::Propose(std::string_view command, model::EntryContext context, ExecuteDone done) {
  context.cluster_time = ClusterTimeNow();
  context.wall_now = clock_.WallNow();
  context.retention_autocreate = settings_.retention_autocreate;
  context.random = random_.Next();
  done = Measured(std::move(done));
  const auto consensus = this->consensus();
  if (consensus == nullptr) {
    done(Fail(ErrorCode::kUnavailable, "no leader"));
    return;
  }
  auto waiter = pending_.Add(clock_.Now() + limits::kProposalTimeout, std::move(done));
  consensus->Propose(wire::EncodeEntry(command, context), [this, waiter = std::move(waiter)](
                                                              Result<consensus::Ordered> ordered) {
    if (!ordered) {
      waiter->Complete(std::unexpected(ordered.error()));
      return;
    }
    CHECK(ordered->index >= batch_first_);
    const auto at = ordered->index.value() - batch_first_.value();
    CHECK(at < batch_outcomes_.size(), "a proposer was completed after another batch");
    waiter->Complete(batch_outcomes_[PLANTED(BatchAnsweredAsOne) ? 0 : at]);
  });
}

ExecuteDone Store::Measured(ExecuteDone done) {
  return [this, began = clock_.Now(), done = std::move(done)](Result<Executed> executed) {
    measurements_.proposal.Add(clock_.Now() - began);
    CounterFor(executed, &measurements_).Add();
    done(std::move(executed));
  };
}

void Store::ReadBarrier(consensus::StatusDone done) {
  const auto consensus = this->consensus();
  if (consensus == nullptr) {
    done(Fail(ErrorCode::kUnavailable, "no leader"));
    return;
  }
  if (PLANTED(LeaderBelievesItself) && consensus->leadership().role == consensus::Role::kLeader) {
    done({});
    return;
  }
  // As long as a command: a disk that hangs takes the raft loop with it, and its answers.
  const auto waiter =
      pending_.Add(clock_.Now() + limits::kProposalTimeout,
                   [done = std::move(done)](const Result<Executed>& passed) {
                     if (passed) return done({});
                     const bool is_late = passed.error().code == ErrorCode::kUnknownOutcome;
                     done(is_late ? Fail(ErrorCode::kUnavailable,
                                         "a majority did not confirm the leader within 10 s")
                                  : std::unexpected(passed.error()));
                   });
  consensus->ReadBarrier([waiter](const Status& passed) {
    waiter->Complete(passed ? Result<Executed>(Executed{}) : std::unexpected(passed.error()));
  });
}

std::int64_t Store::ClusterTimeNow() const {
  {
    const std::lock_guard lock(mutex_);
    if (leader_since_ && PLANTED(ClusterTimeFromWallClock)) return clock_.WallNow().unix_nanos;
    if (leader_since_) {
      const auto elapsed =
          std::chrono::duration_cast<std::chrono::nanoseconds>(clock_.Now() - *leader_since_);
      return leader_time_base_ + elapsed.count();
    }
  }
  // A leader that has not applied all of the past yet: Apply() takes the later of this and what the
  // past has come to.
  return view_.Load()->cluster->private_state().cluster_time;
}

struct Store::AppliedBatch {
  std::vector<std::shared_ptr<const model::Cluster>> states;  ///< After each entry.
  std::vector<Executed> outcomes;  ///< By index, from the first entry on.
  Duration took{};
  bool was_long = false;  ///< Any of the entries may have replaced most of the state.
};

Store::AppliedBatch Store::Compute(const std::shared_ptr<const model::Cluster>& base,
                                   std::span<const consensus::CommittedEntry> batch) const {
  const Instant began = clock_.Now();
  AppliedBatch result;
  result.states.reserve(batch.size());
  result.outcomes.reserve(batch.size());
  for (const consensus::CommittedEntry& entry : batch) {
    // Entries that are not ours (a new leader's empty one, configurations) leave gaps; keep the
    // table dense.
    result.outcomes.resize(entry.index.value() - batch.front().index.value());
    auto read = ReadEntry(entry);
    if (read && PLANTED(TimeOfWhoApplies)) read->context.wall_now = clock_.WallNow();
    if (read && PLANTED(SettingsOfWhoApplies)) {
      read->context.retention_autocreate = settings_.retention_autocreate;
    }
    model::Applied applied =
        ApplyEntry(result.states.empty() ? base : result.states.back(), entry, std::move(read));
    result.states.push_back(std::move(applied.next));
    result.outcomes.push_back(Executed{applied.index, std::move(applied.outcome)});
  }
  result.took = clock_.Now() - began;
  return result;
}

void Store::Commit(AppliedBatch applied, std::span<const consensus::CommittedEntry> batch) {
  batch_first_ = batch.front().index;
  batch_outcomes_ = std::move(applied.outcomes);
  LogNewEvents(*applied_cluster_, batch, applied.states);
  for (std::size_t i = 0; i < batch.size(); ++i) {
    if (applied.was_long) reclaimer_.RetireTracked();
    applied_cluster_ = reclaimer_.Track(std::move(applied.states[i]));
    for (StoreObserver* observer : observers_) observer->OnApplied(applied_cluster_);
  }
  PublishView(
      std::make_shared<const View>(View{applied_cluster_, batch.back().index, batch.back().term}));
  measurements_.apply.Add(applied.took);
  measurements_.entries_applied.Add(batch.size());
}

void Store::OnCommitted(std::span<const consensus::CommittedEntry> batch) {
  if (!batch.empty()) Commit(Compute(applied_cluster_, batch), batch);
}

std::optional<consensus::DeferredChange> Store::DeferBatch(
    std::span<const consensus::CommittedEntry> batch) {
  if (!MayTakeLong(*applied_cluster_, batch)) return std::nullopt;
  const auto applied = std::make_shared<AppliedBatch>();
  return consensus::DeferredChange{
      .compute = [this, applied, base = applied_cluster_, batch]() -> Status {
        *applied = Compute(base, batch);
        applied->was_long = true;
        return {};
      },
      .commit = [this, applied, batch] { Commit(std::move(*applied), batch); }};
}

void Store::PublishView(std::shared_ptr<const View> view) {
  // Publish before the proposers are answered: whoever reads right after its own write must find
  // it.
  view_.Publish(view);
  for (StoreObserver* observer : observers_) observer->OnView(view);
}

std::unique_ptr<consensus::StateCapture> Store::TakeSnapshot() { return Capture(applied_cluster_); }

Status Store::RestoreSnapshot(LogIndex index, Term term, const consensus::ByteSource& source) {
  auto cluster = ReadSnapshot(index, source);
  if (!cluster) return std::unexpected(cluster.error());
  CommitRestored(*std::move(cluster), index, term);
  return {};
}

std::optional<consensus::DeferredChange> Store::DeferRestore(LogIndex index, Term term,
                                                             const consensus::ByteSource& source) {
  const auto restored = std::make_shared<std::shared_ptr<const model::Cluster>>();
  return consensus::DeferredChange{
      .compute = [restored, index, source]() -> Status {
        auto cluster = ReadSnapshot(index, source);
        if (!cluster) return std::unexpected(cluster.error());
        *restored = *std::move(cluster);
        return {};
      },
      .commit = [this, restored, index,
                 term] { CommitRestored(std::move(*restored), index, term); }};
}

void Store::CommitRestored(std::shared_ptr<const model::Cluster> cluster, LogIndex index,
                           Term term) {
  reclaimer_.RetireTracked();
  if (!PLANTED(SnapshotNotTakenOver)) applied_cluster_ = reclaimer_.Track(std::move(cluster));
  log::Info("Restored a snapshot",
            {{"log_index", index.value()}, {"index", applied_cluster_->index().value()}});
  auto view = std::make_shared<const View>(View{applied_cluster_, index, term});
  if (PLANTED(PollSleepsThroughSnapshot)) return view_.Publish(std::move(view));
  PublishView(std::move(view));
}

void Store::OnLeadership(const consensus::Leadership& leadership) {
  {
    const std::lock_guard lock(mutex_);
    if (!leadership.is_serving) {
      leader_since_.reset();
    } else if (!leader_since_) {
      // Contracts 6: from the last committed cluster time on, by the monotonic clock.
      leader_time_base_ = applied_cluster_->private_state().cluster_time;
      leader_since_ = clock_.Now();
    }
  }
  for (StoreObserver* observer : observers_) observer->OnLeadership(leadership);
}

void Store::OnConfiguration(const consensus::Configuration& configuration, LogIndex) {
  for (StoreObserver* observer : observers_) observer->OnConfiguration(configuration);
}

}  // namespace almanac::store
