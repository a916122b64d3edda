// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The reading half of snapshot_codec.h.
//
// Layer: wire.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "model/events/event_history.h"
#include "model/jobs/copy_records.h"
#include "wire/schema/data_conversions.h"
#include "wire/schema/snapshot_layouts.h"
#include "wire/snapshot_codec.h"

namespace almanac::wire {
namespace {

std::unexpected<Error> Damaged(const std::string& why) {
  return Fail(ErrorCode::kCorrupt, "snapshot: " + why);
}

/// Builds the state from records in their order.
class StateBuilder {
 public:
  [[nodiscard]] bool is_complete() const { return end_.has_value(); }

  /// `field` is the one field of a SnapshotRecord.
  [[nodiscard]] Status Take(const Field& field) {
    if (is_complete()) return Damaged("continues after its end");
    switch (static_cast<RecordKind>(field.number)) {
      case RecordKind::kData:
        return TakeData(field.bytes);
      case RecordKind::kDatabase:
        return TakeDatabase(field.bytes);
      case RecordKind::kRetentionPolicy:
        return TakeRetentionPolicy(field.bytes);
      case RecordKind::kShardGroup:
        return TakeShardGroup(field.bytes);
      case RecordKind::kUser:
        return TakeUser(field.bytes);
      case RecordKind::kAccount:
        return Decode(field.bytes, &accounts_.emplace_back());
      case RecordKind::kRole:
        return Decode(field.bytes, &roles_.emplace_back());
      case RecordKind::kPrivateState:
        return TakePrivateState(field.bytes);
      case RecordKind::kClientSession:
        return TakeClientSession(field.bytes);
      case RecordKind::kEvent:
        return TakeEvent(field.bytes);
      case RecordKind::kPlacement:
        return Decode(field.bytes, &placement_.emplace());
      case RecordKind::kDisks:
        return TakePart(field.bytes, &model::PrivateState::disks);
      case RecordKind::kPlacementRules:
        return TakePart(field.bytes, &model::PrivateState::rules);
      case RecordKind::kMaintenance:
        return TakePart(field.bytes, &model::PrivateState::maintenance);
      case RecordKind::kGaps:
        return TakePart(field.bytes, &model::PrivateState::gaps);
      case RecordKind::kShardJobs:
        return Decode(field.bytes, &shard_jobs_.emplace());
      case RecordKind::kShardJob:
        CloseShardJob();
        return Decode(field.bytes, &shard_job_.emplace());
      case RecordKind::kShardTask:
        return TakeShardTask(field.bytes);
      case RecordKind::kCopyRecord:
        return TakeCopyRecord(field.bytes);
      case RecordKind::kRestores:
        return Decode(field.bytes, &restores_.emplace());
      case RecordKind::kOpenRestore:
        if (!restores_) return Damaged("open restore before the restores");
        return Decode(field.bytes, &restores_->open.emplace_back());
      case RecordKind::kRestorePlan:
        return TakeRestorePlan(field.bytes);
      case RecordKind::kObservations:
        return Decode(field.bytes, &observations_.emplace());
      case RecordKind::kShardVerdict:
        return TakeShardVerdict(field.bytes);
      case RecordKind::kShardNote:
        return TakeShardNote(field.bytes);
      case RecordKind::kCopyState:
        return TakeCopyState(field.bytes);
      case RecordKind::kLease:
        return TakeLease(field.bytes);
      case RecordKind::kRemovalJob:
        return TakeRemovalJob(field.bytes);
      case RecordKind::kEnd:
        return Decode(field.bytes, &end_.emplace());
    }
    return Damaged("record of unknown kind " + std::to_string(field.number));
  }

  /// Once complete.
  [[nodiscard]] Result<std::shared_ptr<const model::Cluster>> Finish(model::FeatureLevel level) {
    if (!state_ || !private_state_) return Damaged("a record is missing");
    if (end_->records != records_) return Damaged("does not hold as many records as were written");
    CloseDatabase();
    if (Status status = CloseSessions(); !status) return std::unexpected<Error>(status.error());
    if (events_.size() > 0) {
      private_state_->events = std::make_shared<const model::EventHistory>(std::move(events_));
    }
    CloseShardJob();
    if (placement_) private_state_->placement = std::make_shared<model::Placement>(*placement_);
    if (shard_jobs_) private_state_->shard_jobs = std::make_shared<model::ShardJobs>(*shard_jobs_);
    if (!copy_records_.by_copy.empty()) {
      private_state_->copy_records = std::make_shared<model::CopyRecords>(copy_records_);
    }
    if (restores_) private_state_->restores = std::make_shared<model::Restores>(*restores_);
    if (observations_) {
      private_state_->observations = std::make_shared<model::Observations>(*observations_);
    }
    private_state_->feature_level = level;
    private_state_->removals = model::Ref(std::move(removals_));
    private_state_->leases = model::Ref(std::move(leases_));
    state_->databases = model::NamedList<model::Database>::FromVector(std::move(databases_));
    state_->users = model::Users::FromVector(std::move(users_));
    private_state_->access = {model::Grantees::FromVector(std::move(accounts_)),
                              model::Grantees::FromVector(std::move(roles_))};
    const auto cluster =
        std::make_shared<const model::Cluster>(std::move(*state_), std::move(*private_state_));
    if (cluster->full_digest() != end_->full_digest) {
      return Damaged("its content has another digest than was written");
    }
    return cluster;
  }

 private:
  template <typename T>
  [[nodiscard]] Status Decode(std::string_view bytes, T* out) {
    DecodeScope scope;
    scope.takes_own_fields = true;
    // What a server holds in memory, others can hold: a limit here would make a state that was
    // accepted one that nobody can restore. Its bytes come from a disk or a member, with checksums.
    scope.bytes_left = std::numeric_limits<std::size_t>::max();
    if (!DecodeMessage(bytes, scope, out)) {
      return Damaged("record " + std::to_string(records_ + 1) + ": " + scope.path + scope.error);
    }
    if (!end_) ++records_;
    return {};
  }

  template <typename T>
  [[nodiscard]] Status TakePart(std::string_view bytes,
                                std::shared_ptr<const T> model::PrivateState::* part) {
    if (!private_state_) return Damaged("a part of the private state comes before it");
    const auto decoded = std::make_shared<T>();
    (*private_state_).*part = decoded;
    return Decode(bytes, decoded.get());
  }

  [[nodiscard]] Status TakeData(std::string_view bytes) {
    if (state_) return Damaged("more than one head");
    DataMessage message;
    if (Status status = Decode(bytes, &message); !status) return status;
    state_ = ToModel(std::move(message));
    return {};
  }

  [[nodiscard]] Status TakeDatabase(std::string_view bytes) {
    DatabaseMessage message;
    if (Status status = Decode(bytes, &message); !status) return status;
    CloseDatabase();
    database_ = ToModel(std::move(message));
    return {};
  }

  [[nodiscard]] Status TakeRetentionPolicy(std::string_view bytes) {
    if (!database_) return Damaged("retention policy outside a database");
    RetentionPolicyMessage message;
    if (Status status = Decode(bytes, &message); !status) return status;
    CloseRetentionPolicy();
    policy_ = ToModel(std::move(message));
    return {};
  }

  [[nodiscard]] Status TakeShardGroup(std::string_view bytes) {
    if (!policy_) return Damaged("shard group outside a retention policy");
    ShardGroupMessage message;
    if (Status status = Decode(bytes, &message); !status) return status;
    groups_.push_back(ToModel(std::move(message)));
    return {};
  }

  [[nodiscard]] Status TakeUser(std::string_view bytes) {
    UserMessage message;
    if (Status status = Decode(bytes, &message); !status) return status;
    users_.push_back(ToModel(std::move(message)));
    return {};
  }

  [[nodiscard]] Status TakePrivateState(std::string_view bytes) {
    PrivateStateMessage message;
    if (Status status = Decode(bytes, &message); !status) return status;
    private_state_.emplace();
    private_state_->group_id = message.group_id;
    private_state_->cluster_time = message.cluster_time;
    private_state_->next_raft_id = message.next_raft_id;
    private_state_->members = model::Ref(model::MemberList{std::move(message.members)});
    private_state_->meta_node_order = std::move(message.meta_node_order);
    return {};
  }

  [[nodiscard]] Status TakeClientSession(std::string_view bytes) {
    if (!private_state_) return Damaged("client session before the private state");
    model::ClientSession session;
    if (Status status = Decode(bytes, &session); !status) return status;
    const bool is_valid = IsInOrder(session) && session.last_used <= private_state_->cluster_time &&
                          (sessions_.empty() || sessions_.back().last_used <= session.last_used);
    if (!is_valid) return Damaged("client session out of order");
    outcomes_ += session.outcomes.size();
    sessions_.push_back(std::move(session));
    return {};
  }

  /// What Apply() would have left of this client alone.
  static bool IsInOrder(const model::ClientSession& session) {
    const auto& outcomes = session.outcomes;
    return !outcomes.empty() && outcomes.size() <= limits::kOutcomesPerClientMax &&
           outcomes.front().sequence >= session.forgotten_below &&
           std::ranges::adjacent_find(outcomes, std::ranges::greater_equal(),
                                      &model::RecordedOutcome::sequence) == outcomes.end();
  }

  [[nodiscard]] Status CloseSessions() {
    if (sessions_.size() > limits::kClientsMax || outcomes_ > limits::kOutcomesMax) {
      return Damaged("too many client sessions");
    }
    std::vector<model::ClientId> clients;
    clients.reserve(sessions_.size());
    for (const model::ClientSession& session : sessions_) clients.push_back(session.client);
    std::ranges::sort(clients);
    if (std::ranges::adjacent_find(clients) != clients.end()) {
      return Damaged("two sessions of one client");
    }
    private_state_->sessions = model::ClientSessions::FromOldest(std::move(sessions_));
    return {};
  }

  [[nodiscard]] Status TakeEvent(std::string_view bytes) {
    model::Event event;
    if (Status status = Decode(bytes, &event); !status) return status;
    if (event.id <= events_.last_id()) return Damaged("event out of order");
    if (events_.size() >= model::kEventsMax) return Damaged("too many events");
    events_.Append(std::move(event));
    return {};
  }

  [[nodiscard]] Status TakeShardTask(std::string_view bytes) {
    if (!shard_jobs_ || !shard_job_) return Damaged("task outside a job");
    model::ShardTask task;
    if (Status status = Decode(bytes, &task); !status) return status;
    task.kind = model::KindOf(task);
    shard_job_->tasks.Append(model::Ref(std::move(task)));
    return {};
  }

  [[nodiscard]] Status TakeCopyRecord(std::string_view bytes) {
    model::CopyRecord record;
    if (Status status = Decode(bytes, &record); !status) return status;
    copy_records_.Set(record);
    return {};
  }

  [[nodiscard]] Status TakeRestorePlan(std::string_view bytes) {
    if (!restores_ || restores_->open.empty()) return Damaged("plan outside a restore");
    model::RestorePlan plan;
    if (Status status = Decode(bytes, &plan); !status) return status;
    restores_->open.back().plan = model::Ref(std::move(plan));
    return {};
  }

  [[nodiscard]] Status TakeShardNote(std::string_view bytes) {
    if (!observations_) return Damaged("note on a shard before the observations");
    model::ShardNote note;
    if (Status status = Decode(bytes, &note); !status) return status;
    observations_->notes.Set(note.shard, note);
    return {};
  }

  [[nodiscard]] Status TakeCopyState(std::string_view bytes) {
    if (!observations_) return Damaged("state of a copy before the observations");
    model::CopyState state;
    if (Status status = Decode(bytes, &state); !status) return status;
    observations_->copies.Set({state.shard, state.node}, state);
    return {};
  }

  [[nodiscard]] Status TakeShardVerdict(std::string_view bytes) {
    if (!observations_) return Damaged("verdict before the observations");
    model::ShardVerdict verdict;
    if (Status status = Decode(bytes, &verdict); !status) return status;
    observations_->verdicts.Set(verdict.shard, verdict);
    return {};
  }

  void CloseShardJob() {
    if (shard_jobs_ && shard_job_) shard_jobs_->jobs.emplace_back(std::move(*shard_job_));
    shard_job_.reset();
  }

  [[nodiscard]] Status TakeLease(std::string_view bytes) {
    if (!private_state_) return Damaged("lease before the private state");
    model::Lease lease;
    if (Status status = Decode(bytes, &lease); !status) return status;
    auto& leases = leases_.leases;
    if (!leases.empty() && leases.back().name >= lease.name) return Damaged("lease out of order");
    if (leases.size() >= limits::kLeasesMax) return Damaged("too many leases");
    leases.push_back(std::move(lease));
    return {};
  }

  [[nodiscard]] Status TakeRemovalJob(std::string_view bytes) {
    if (!private_state_) return Damaged("removal before the private state");
    model::RemovalJob job;
    if (Status status = Decode(bytes, &job); !status) return status;
    removals_.jobs.push_back(std::move(job));
    return {};
  }

  void CloseRetentionPolicy() {
    if (!policy_) return;
    policy_->shard_groups = model::MakeShardGroups(std::move(groups_));
    groups_.clear();
    policies_.push_back(std::move(*policy_));
    policy_.reset();
  }

  void CloseDatabase() {
    if (!database_) return;
    CloseRetentionPolicy();
    database_->retention_policies =
        model::NamedList<model::RetentionPolicy>::FromVector(std::move(policies_));
    policies_.clear();
    databases_.push_back(std::move(*database_));
    database_.reset();
  }

  std::optional<model::PublicState> state_;
  std::optional<model::PrivateState> private_state_;
  std::optional<SnapshotEndMessage> end_;
  std::uint64_t records_ = 0;  ///< Taken so far.
  std::vector<model::Database> databases_;
  std::vector<model::User> users_;
  std::vector<model::Grantee> accounts_;
  std::vector<model::Grantee> roles_;
  // The database, and in it the policy, that the next records belong to, with what they have so
  // far.
  std::optional<model::Database> database_;
  std::vector<model::RetentionPolicy> policies_;
  std::optional<model::RetentionPolicy> policy_;
  std::vector<model::ShardGroup> groups_;
  model::EventHistory events_;
  model::CopyRecords copy_records_;
  std::optional<model::Restores> restores_;
  std::optional<model::Observations> observations_;
  std::optional<model::Placement> placement_;
  std::optional<model::ShardJobs> shard_jobs_;
  std::optional<model::ShardJob> shard_job_;  ///< The job that the next tasks belong to.
  model::RemovalJobs removals_;
  model::Leases leases_;
  std::vector<model::ClientSession> sessions_;
  std::size_t outcomes_ = 0;  ///< Of all of them.
};

/// Finds the fields of the Snapshot message in chunks that end anywhere, and gives its records to
/// the builder.
class StreamReader {
 public:
  /// Takes all fields that are there as a whole, and keeps the rest for the next chunk.
  [[nodiscard]] Status Take(std::string_view chunk) {
    std::string_view rest = chunk;
    const bool is_joined = !cut_off_.empty();
    if (is_joined) rest = cut_off_.append(chunk);
    while (!rest.empty()) {
      const Result<bool> taken = TakeField(&rest);
      if (!taken) return std::unexpected<Error>(taken.error());
      if (!*taken) break;
    }
    // A large record comes in thousands of chunks, and is not to be copied for each.
    if (is_joined && rest.size() == cut_off_.size()) return {};
    std::string kept(rest);  // In between, because `rest` may point into cut_off_.
    cut_off_ = std::move(kept);
    return {};
  }

  [[nodiscard]] Result<std::shared_ptr<const model::Cluster>> Finish() {
    if (!cut_off_.empty() || !builder_.is_complete()) return Damaged("cut off");
    return builder_.Finish(level_);
  }

 private:
  static constexpr std::uint64_t Tag(std::uint32_t number, WireType type) {
    return std::uint64_t{number} << 3 | static_cast<std::uint64_t>(type);
  }

  /// Takes the first field off the front of `bytes`; false, and nothing taken, if there is more of
  /// it to come.
  [[nodiscard]] Result<bool> TakeField(std::string_view* bytes) {
    constexpr std::size_t kTwoVarintsMax = 20;
    std::string_view rest = *bytes;
    std::uint64_t tag = 0;
    std::uint64_t number = 0;  // The version, or a record's length: both fields begin alike.
    if (!ReadVarint(&rest, &tag) || !ReadVarint(&rest, &number)) {
      if (bytes->size() >= kTwoVarintsMax) return Damaged("unreadable");
      return false;
    }
    if (!has_version_) {
      if (Status status = TakeVersion(tag, number); !status) {
        return std::unexpected<Error>(status.error());
      }
    } else {
      if (tag != Tag(kSnapshotRecordField, WireType::kBytes)) return Damaged("not a record");
      if (number > rest.size()) return false;
      const auto length = static_cast<std::size_t>(number);
      if (Status status = TakeRecord(rest.substr(0, length)); !status) {
        return std::unexpected<Error>(status.error());
      }
      rest.remove_prefix(length);
    }
    *bytes = rest;
    return true;
  }

  [[nodiscard]] Status TakeVersion(std::uint64_t tag, std::uint64_t version) {
    if (tag != Tag(kSnapshotVersionField, WireType::kVarint) || version == 0) {
      return Damaged("does not begin with its version");
    }
    if (version > kSnapshotVersion) {
      return Fail(ErrorCode::kPrecondition,
                  "snapshot has format version " + std::to_string(version) +
                      ", this server reads versions up to " + std::to_string(kSnapshotVersion) +
                      "; run a newer one");
    }
    has_version_ = true;
    level_ = static_cast<model::FeatureLevel>(version - 1);
    return {};
  }

  [[nodiscard]] Status TakeRecord(std::string_view record) {
    FieldReader reader(record);
    Field field;
    Field more;
    if (!reader.Next(&field) || field.type != WireType::kBytes || reader.Next(&more)) {
      return Damaged("a record does not hold exactly one message");
    }
    return builder_.Take(field);
  }

  bool has_version_ = false;
  model::FeatureLevel level_ = model::FeatureLevel::kInitial;
  std::string cut_off_;
  StateBuilder builder_;
};

}  // namespace

Result<std::shared_ptr<const model::Cluster>> DecodeSnapshot(const SnapshotSource& source) {
  StreamReader reader;
  while (true) {
    const Result<std::string_view> chunk = source();
    if (!chunk) return std::unexpected<Error>(chunk.error());
    if (chunk->empty()) return reader.Finish();
    if (Status status = reader.Take(*chunk); !status) return std::unexpected<Error>(status.error());
  }
}

Result<std::shared_ptr<const model::Cluster>> DecodeSnapshot(std::string_view bytes) {
  StreamReader reader;
  if (Status status = reader.Take(bytes); !status) return std::unexpected<Error>(status.error());
  return reader.Finish();
}

}  // namespace almanac::wire
