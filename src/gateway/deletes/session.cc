// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/deletes/session.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "datanode/backup_response.h"
#include "datanode/throttle.h"
#include "gateway/deletes/erasure.h"
#include "gateway/deletes/selection.h"
#include "gateway/deletes/shard_files.h"
#include "gateway/deletes/unsent_writes.h"

namespace almanac::gateway {
namespace {

using Passing = Traffic::Kind;

constexpr std::chrono::milliseconds kBetweenObstacleLooks{5};
/// A client that sends more slowly has no acknowledgement yet, so its write races the statement.
constexpr std::chrono::seconds kSlowWriteMax{1};
/// The time that a node gets, after it has acknowledged a write, to begin sending the other copies.
constexpr std::chrono::milliseconds kSendingDelayMax{300};
/// After this time, a node has delivered or queued a write.
constexpr std::chrono::seconds kWriteInFlightMax{30};
/// A healthy node can refuse to flush a cold shard for 10 s.
constexpr std::chrono::seconds kDeleteFlushPatience{11};
constexpr std::chrono::hours kNodeDeletePatience{24};
constexpr std::string_view kAccessAdvice =
    "; let the gateway use the node's directories (docs/gateway_setup.md)";

Status WithAccessAdvice(Status status) {
  if (!status) {
    status.error().message += status.error().code == ErrorCode::kExhausted
                                  ? "; free some space (docs/deletes.md#a-full-disk)"
                                  : kAccessAdvice;
  }
  return status;
}

/// The writes of continuous queries never pause, and each race costs a comparison of the shard.
Traffic::PointFilter FilterFor(const influxql::Delete& statement) {
  if (!statement.deletes_points()) return nullptr;
  const auto kept = std::make_shared<const influxql::Delete>(statement);
  return std::make_shared<Traffic::PointFilter::element_type>(
      [kept, selection = Selection(*kept)](std::string_view series, std::int64_t time) {
        return kept->first <= time && time <= kept->last && selection.Selects(series);
      });
}

}  // namespace

Session::Session(const SessionEnvironment& env, wire::DeleteOrder opening)
    : env_(env), order_(std::move(opening)), expires_at_(env.clock.Now() + wire::kSessionLease) {
  for (const wire::OrderedShard& shard : order_.shards) {
    shards_.push_back(shard.id);
    if (shard.has_copy) copies_.push_back(shard.id);
  }
  std::ranges::sort(shards_);
  std::ranges::sort(copies_);
}

Session::~Session() { static_cast<void>(env_.traffic.TakeWritten(shards_, /*watches=*/false)); }

void Session::Renew() {
  if (!is_over()) expires_at_ = env_.clock.Now() + wire::kSessionLease;
}

void Session::End() {
  expires_at_ = Instant::min();
  const std::lock_guard lock(mutex_);
  bars_.clear();
}

void Session::Keep(Traffic::Ticket bar) {
  const std::lock_guard lock(mutex_);
  if (!is_over()) bars_.push_back(std::move(bar));
}

std::string Session::obstacle() const {
  const std::lock_guard lock(mutex_);
  return obstacle_;
}

Status Session::Proceed() const {
  return is_over() ? Fail(ErrorCode::kClosed, "the leader has given the statement up") : Status();
}

Status Session::Await(const std::function<Result<std::string>()>& find_obstacle, Instant deadline) {
  for (;;) {
    const Result<std::string> found = Proceed().and_then(find_obstacle);
    const bool is_late = env_.clock.Now() >= deadline;
    {
      const std::lock_guard lock(mutex_);
      obstacle_ = is_late ? "" : found.value_or("");
    }
    if (!found || found->empty()) return found.transform([](const auto&) {});
    if (is_late) return Fail(ErrorCode::kTimeout, *found);
    Status paused =
        datanode::PauseUnlessStopped(env_.clock, kBetweenObstacleLooks, env_.node.stop());
    if (!paused) return paused;
  }
}

wire::DeleteAnswer Session::Run(wire::DeleteStep step) {
  wire::DeleteAnswer answer{.is_done = true};
  const Status done = Proceed().and_then([&] { return RunStep(step, &answer); });
  if (!done) answer.problem = done.error().message;
  answer.is_holding = is_holding();
  return answer;
}

Status Session::RunStep(wire::DeleteStep step, wire::DeleteAnswer* answer) {
  using enum wire::DeleteStep;
  const auto collect = [&] {
    answer->written = env_.traffic.TakeWritten(shards_, /*watches=*/true);
    return FindQueued().transform([&](const auto& queued) {
      for (const auto& [shard, target] : queued) answer->written.push_back(shard);
    });
  };
  switch (step) {
    case kOpen:
      return Open();
    case kHold:
      return Hold();
    case kDrain:
      return Drain();
    case kCheck:
      return AwaitStoredWrites().and_then(collect);
    case kFlush:
      return FlushAll().and_then([this] { return FindMisordered(); });
    case kErase:
      if (statement_.has_time()) return EraseByTombstones(*this, copies_);
      // A flush during the node's statement would hang it, or keep points and hide their series.
      return EraseByTombstones(*this, misordered_)
          .and_then([this] { return is_holding() ? Status() : FlushAll(); })
          .and_then([this] { return RunOnNode(statement_); });
    case kCollect:
      return collect();
    case kReload:
      return PrepareReopening(copies_, /*writes=*/false).and_then([this] {
        return ReloadTombstones(*this);
      });
    case kDrop:
      return Drop();
    case kWait:
    case kClose:
      break;
  }
  return Fail(ErrorCode::kInvalid, "the gateway does not know that step");
}

std::string Session::DirectoryOf(const wire::OrderedShard& shard, bool of_log) const {
  return JoinPath(env_.config.directories.at(of_log ? 1 : 0),
                  order_.database + "/" + shard.policy + "/" + std::to_string(shard.id.value()));
}

Result<bool> Session::HasDirectory(const wire::OrderedShard& shard) const {
  if (!ShardPathOf(order_.database, shard.policy, shard.id)) return false;
  return env_.files.Stat(DirectoryOf(shard)).transform([](const FileStatus& status) {
    return status.kind != FileKind::kNone;
  });
}

Status Session::Open() {
  if (order_.statement.empty()) return {};
  auto parsed = influxql::ParseDelete(order_.statement);
  if (!parsed) return Fail(ErrorCode::kInvalid, parsed.error());
  statement_ = std::move(*parsed);
  if (!statement_.deletes_points()) return {};
  if (!std::ranges::all_of(env_.config.directories,
                           [](auto& path) { return path.starts_with('/'); })) {
    return Fail(ErrorCode::kInvalid,
                "a directory in the node's configuration is relative; make "
                "it absolute, and restart the node and its gateway");
  }
  if (!Selection(statement_).is_valid())
    return Fail(ErrorCode::kInvalid, "a regular expression is too large or unusual; simplify it");
  std::vector<std::string> checked;
  return CheckTags(statement_.tags, &checked).and_then([this] {
    return statement_.has_time() ? PrepareReopening(copies_, /*writes=*/true) : Status();
  });
}

Status Session::PrepareReopening(const std::vector<ShardId>& shards, bool writes) {
  if (shards.empty()) return {};
  for (const wire::OrderedShard& shard : order_.shards) {
    if (!writes || !std::ranges::binary_search(shards, shard.id)) continue;
    const Status tested = HasDirectory(shard).and_then([&](bool has_it) {
      return has_it ? ShardFiles(env_.files, DirectoryOf(shard)).TestWriting() : Status();
    });
    if (!tested) return WithAccessAdvice(tested);
  }
  const Traffic::Scope backups{Passing::kBackup, {}, shards};
  Keep(env_.traffic.Bar(backups));
  const Instant began = env_.clock.Now();
  return Await(
      [&]() -> Result<std::string> {
        if (env_.traffic.HasPassFrom(backups, Instant::max()))
          return "a backup is reading one of the shards; wait until it has ended";
        return FindReader(shards, began);
      },
      began + wire::kDeletePatience);
}

Status Session::FindMisordered() {
  if (statement_.has_time()) return {};
  const Selection selection(statement_);
  misordered_.clear();
  for (const wire::OrderedShard& shard : order_.shards) {
    const auto is_found = HasDirectory(shard).and_then([&](bool has_it) {
      return has_it && shard.has_copy
                 ? ShardFiles(env_.files, DirectoryOf(shard)).HasMisorderedSeries(selection)
                 : false;
    });
    if (!is_found) return std::unexpected(is_found.error());
    if (*is_found) misordered_.push_back(shard.id);
  }
  std::ranges::sort(misordered_);
  return PrepareReopening(misordered_, /*writes=*/true);
}

// The node fails at the first series whose measurement has such a field, after it has deleted
// others.
Status Session::CheckTags(const influxql::TagCondition& condition,
                          std::vector<std::string>* checked) const {
  for (const influxql::TagCondition& part : condition.parts) {
    if (Status tags = CheckTags(part, checked); !tags) return tags;
  }
  if (condition.key.empty() || condition.is_cast || copies_.empty() ||
      std::ranges::contains(*checked, condition.key)) {
    return {};
  }
  checked->push_back(condition.key);
  const std::vector<influxql::DeleteSource> all{{"^", true}};
  for (const auto& [text, is_pattern] : statement_.sources.empty() ? all : statement_.sources) {
    wire::data_node::MapTypeRequest request{copies_, {text}, condition.key};
    if (is_pattern) request.measurement = {"", text};
    const auto type =
        Proceed().and_then([&] { return env_.node.TypeOfField(env_.address, request); });
    if (!type) return std::unexpected(type.error());
    if (*type) {
      return Fail(ErrorCode::kInvalid, "fields not supported in WHERE clause during deletion; " +
                                           condition.key + " is a field");
    }
  }
  return {};
}

Result<std::string> Session::FindReader(const std::vector<ShardId>& shards, Instant latest) const {
  if (env_.traffic.HasPassFrom({Passing::kRead, {order_.database}, shards}, latest))
    return "a query of the database is running; wait for it, or end it with KILL QUERY";
  // The node's own continuous queries pass no gateway.
  return env_.node.IsComputingFrom(env_.address, order_.database).transform([](bool is) {
    return std::string(is ? "a continuous query of the database is running; wait for it" : "");
  });
}

Status Session::Hold() {
  const Instant now = env_.clock.Now();
  const Traffic::Scope writes{Passing::kClientWrite, {order_.database}};
  holds_until_ = now + wire::kDeletePatience;
  Keep(env_.traffic.Bar(writes, holds_until_));
  static_cast<void>(Await(
      [&] {
        return std::string(env_.traffic.HasPassFrom(writes, now) ? "a write is running" : "");
      },
      now + kSlowWriteMax));
  env_.traffic.Watch(shards_, order_.statement.empty() ? nullptr : FilterFor(statement_));
  return {};
}

Status Session::Drain() {
  const Instant written_at = env_.traffic.LastWriteTo(order_.database);
  if (written_at + kWriteInFlightMax < env_.clock.Now()) return {};
  const Duration rest = std::max<Duration>(written_at + kSendingDelayMax - env_.clock.Now(), {});
  // The node's answer shows that it has been running.
  auto sending =
      datanode::PauseUnlessStopped(env_.clock, rest, env_.node.stop())
          .and_then([&] { return env_.node.KnowsDatabase(env_.address, order_.database); })
          .and_then([&](bool) { return FindSendingSockets(order_.ports); });
  if (!sending) return std::unexpected(sending.error());
  return Await([&]() -> Result<std::string> {
    if (sending->empty()) return "";
    return FindSendingSockets(order_.ports).transform([&](const std::set<std::string>& now) {
      std::erase_if(*sending, [&](const std::string& each) { return !now.contains(each); });
      return std::string(sending->empty() ? ""
                                          : "writes are still on their way to another node; "
                                            "check the network, and repeat the statement");
    });
  });
}

Result<std::map<ShardId, std::string>> Session::FindQueued() const {
  auto queued = FindQueuedShards(env_.files, env_.config.directories.at(2), shards_);
  if (queued) return queued;
  if (!env_.config.has_handoff && queued.error().code == ErrorCode::kNotFound) return {};
  return Fail(queued.error().code, queued.error().message + std::string(kAccessAdvice));
}

Status Session::AwaitStoredWrites() {
  const Status delivered = Await([this, began = env_.clock.Now()]() -> Result<std::string> {
    if (env_.traffic.HasPassFrom({Passing::kPeerWrite, {}, shards_}, began))
      return "the node is still storing a write; repeat the statement";
    return FindQueued().transform([](const std::map<ShardId, std::string>& queued) {
      if (queued.empty()) return std::string();
      return "hinted handoff holds points of shard " +
             std::to_string(queued.begin()->first.value()) + " for data node " +
             queued.begin()->second +
             "; wait until `influxd-ctl status` shows that they have arrived";
    });
  });
  if (!delivered || copies_.empty()) return delivered;
  // A delete first waits for the node's running writes. This one names nothing.
  return RunOnNode(
      {.sources = {{"almanac-" + std::to_string(order_.session)}}, .first = 1, .last = 0});
}

Status Session::Flush(const wire::OrderedShard& shard) const {
  const datanode::StreamOptions options{.since = datanode::kSinceNever,
                                        .flush_patience = kDeleteFlushPatience};
  Status flushed = Proceed()
                       .and_then([&] {
                         return RequestBackupAfterFlush(env_.node, env_.address, shard.id, options);
                       })
                       .and_then([](const auto& response) { return response->Discard(); });
  // The node does not sync the removal of its log, so a power cut could bring the points back.
  return flushed.and_then([&] {
    const Status synced = env_.files.SyncDirectory(DirectoryOf(shard, /*of_log=*/true));
    const bool is_needless =
        !statement_.has_time() && !synced && synced.error().code == ErrorCode::kNotFound;
    return is_needless ? Status() : WithAccessAdvice(synced);
  });
}

Status Session::FlushAll() const {
  for (const wire::OrderedShard& shard : order_.shards) {
    if (!shard.has_copy) continue;
    const Result<bool> has_directory = HasDirectory(shard);
    if (!has_directory) return WithAccessAdvice(std::unexpected(has_directory.error()));
    if (!*has_directory) {
      const auto response = datanode::BackupResponse::Request(env_.node, env_.address, shard.id,
                                                              datanode::kSinceNever);
      if (!response) return std::unexpected(response.error());
      if (*response == nullptr) continue;  // It has had no write.
      if (!HasDirectory(shard).value_or(false))
        return WithAccessAdvice(Fail(ErrorCode::kNotFound, "cannot find " + DirectoryOf(shard)));
    }
    if (Status flushed = Flush(shard); !flushed) return flushed;
  }
  return {};
}

Status Session::RunOnNode(const influxql::Delete& statement) {
  // The node first asks the shards of all its databases, and fails at one that it is reopening.
  bool is_repeated = false;
  const auto attempt = [&]() -> Result<std::string> {
    Status ran = Proceed();
    if (ran && std::exchange(is_repeated, true) && !is_holding() && statement.deletes_points() &&
        statement.first <= statement.last) {
      ran = statement.has_time() ? Fail(ErrorCode::kTimeout, "the hold has ended") : FlushAll();
    }
    if (ran)
      ran =
          env_.node.RunDelete(env_.address, order_.database, statement.Text(), kNodeDeletePatience);
    if (ran) return "";
    const std::string& error = ran.error().message;
    if (!error.ends_with("shard is disabled") && !error.ends_with("engine is closed"))
      return std::unexpected(ran.error());
    return "the node is reopening a shard; repeat the statement";
  };
  return Await(attempt, env_.clock.Now() + wire::kDeletePatience);
}

Status Session::Drop() {
  const Traffic::Scope own{Passing::kClientWrite, {order_.database}};
  const Traffic::Scope others{Passing::kPeerWrite, {order_.database}, shards_};
  // The bar outlasts the session, because a frozen node runs the statement when it continues.
  const bool bars_writes = !order_.statement.empty() || holds_until_ == Instant::min();
  const Traffic::Ticket bar =
      bars_writes ? env_.traffic.Bar({Passing::kAnyWrite, {order_.database}}) : Traffic::Ticket();
  const Instant began = env_.clock.Now();
  static_cast<void>(Await(
      [&] {
        // A node that still knows the database would create its shards again.
        const bool is_writing =
            env_.traffic.HasPassFrom(own, began) || env_.traffic.HasPassFrom(others, began) ||
            (!order_.statement.empty() &&
             env_.node.KnowsDatabase(env_.address, order_.database).value_or(false));
        return std::string(is_writing ? "a write is running" : "");
      },
      began + wire::kDeletePatience));
  if (!order_.statement.empty()) return RunOnNode(statement_);
  const auto policies = env_.files.List(JoinPath(env_.config.directories.at(0), order_.database));
  for (const ShardId shard : shards_) {
    // On another disk, the id may name a shard of another database.
    const auto has_shard = [&](const DirectoryEntry& policy) {
      return HasDirectory({shard, policy.name}).value_or(false);
    };
    if (bars_writes && (!policies || std::ranges::none_of(*policies, has_shard))) continue;
    Status removed =
        Proceed().and_then([&] { return env_.node.EnsureRemoved(env_.address, shard); });
    // A copy that a returned node fails to remove becomes a stray, so that its writes go on.
    if (!removed && !(bars_writes && removed.error().code == ErrorCode::kRejected)) return removed;
  }
  return {};
}

}  // namespace almanac::gateway
