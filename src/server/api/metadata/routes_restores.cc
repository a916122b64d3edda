// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/metadata/routes_restores.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/limits.h"
#include "model/backups/restores.h"
#include "server/api/on_worker.h"
#include "server/api/shards/job_parameters.h"
#include "server/watch/poll_barrier.h"
#include "supervisor/census/census.h"
#include "wire/command_codec.h"

namespace almanac::server::routes {
namespace {

boost::json::object RestoreJson(const model::OpenRestore& restore, std::int64_t cluster_time) {
  boost::json::array databases;
  for (const model::RestoredDatabase& database : restore.plan->databases) {
    databases.emplace_back(database.name);
  }
  return {{"id", restore.id},
          {"backup", restore.backup},
          {"source", restore.source},
          {"databases", std::move(databases)},
          {"begun", FormatGoTime(WallTime{restore.begun_at})},
          {"running", cluster_time < restore.held_until}};
}

boost::json::array RestoredShardsJson(const model::RestorePlan& plan) {
  boost::json::array shards;
  model::ForEachRestoredShard(plan.databases, [&](auto&, auto&, const model::RestoredShard& shard) {
    boost::json::array owners;
    for (const NodeId owner : shard.owners) owners.emplace_back(owner.value());
    shards.push_back(boost::json::object{
        {"id", shard.id.value()}, {"source", shard.source.value()}, {"owners", std::move(owners)}});
  });
  return shards;
}

void AnswerRestores(const CallPtr& call, std::optional<std::uint64_t> id) {
  const auto cluster = call->context().store.view()->cluster;
  const model::Restores& restores = model::RestoresOf(*cluster);
  const std::int64_t now = call->context().store.ClusterTimeNow();
  if (!id) {
    boost::json::array all;
    for (const model::OpenRestore& each : restores.open) all.push_back(RestoreJson(each, now));
    return call->Json(boost::json::serialize(boost::json::object{{"restores", std::move(all)}}));
  }
  const model::OpenRestore* restore = restores.Find(*id);
  if (restore == nullptr) return call->Fail(404, "restore " + std::to_string(*id) + " is not open");
  boost::json::object out = RestoreJson(*restore, now);
  out["shards"] = RestoredShardsJson(*restore->plan);
  call->Json(boost::json::serialize(out));
}

int StatusOfRestoreRejection(const model::Outcome& outcome) {
  switch (static_cast<model::RestoreRejection>(outcome.value)) {
    case model::RestoreRejection::kConflict:
      return 409;
    case model::RestoreRejection::kHeld:
      return 423;
    case model::RestoreRejection::kNotFound:
      return 404;
    case model::RestoreRejection::kInvalid:
      break;
  }
  return 400;
}

/// Responds with the id after BeginRestore, and with 204 after any other command.
void ExecuteRestoreCommand(const CallPtr& call, const model::Command& command) {
  const bool has_id = std::holds_alternative<model::BeginRestore>(command);
  const bool adds_databases = std::holds_alternative<model::FinishRestore>(command);
  call->context().store.ExecuteOwn(
      command, call->origin(), [call, has_id, adds_databases](const Result<store::Executed>& done) {
        if (!done) return FailJobRequest(call, done.error());
        const model::Outcome& outcome = done->outcome;
        if (!outcome.ok()) return call->Fail(StatusOfRestoreRejection(outcome), outcome.error);
        if (adds_databases) {
          return call->context().reads.barrier.Await(done->index, call->exchange().loop(),
                                                     [call] { call->Empty(204); });
        }
        if (!has_id) return call->Empty(204);
        call->Json(boost::json::serialize(boost::json::object{{"id", outcome.value}}));
      });
}

/// Records which shards have points, so that a loss right after the restore is noticed. Blocks.
void FinishWithLoadedShards(const CallPtr& call, model::FinishRestore command) {
  const auto census = call->context().data.census.Refresh();
  if (!census) return call->Fail(census.error());
  const auto note = [&](auto&, auto&, const model::RestoredShard& shard) {
    model::ShardNote loaded{shard.id};
    for (const NodeId owner : shard.owners) {
      const supervisor::DataNodeReport* node = (*census)->Find(owner);
      const supervisor::ListedCopy* copy =
          node != nullptr && node->listing ? node->listing->Find(shard.id) : nullptr;
      if (copy == nullptr || !copy->has_points()) continue;
      loaded.bytes = std::max(loaded.bytes, copy->bytes);
      loaded.modified_at = std::max(loaded.modified_at, copy->modified_at);
    }
    if (loaded.bytes > 0) command.loaded.push_back(loaded);
  };
  command.loaded.clear();
  if (const model::OpenRestore* restore = model::RestoresOf(*(*census)->cluster).Find(command.id)) {
    model::ForEachRestoredShard(restore->plan->databases, note);
  }
  ExecuteRestoreCommand(call, std::move(command));
}

}  // namespace

void ShowRestores(const CallPtr& call) {
  JobParameters parameters(call);
  const auto id = parameters.Has("id") ? std::optional(parameters.Number("id")) : std::nullopt;
  if (!parameters.Accept()) return;
  call->context().store.ReadBarrier([call, id](const Status& is_current) {
    if (!is_current) return call->Fail(is_current.error());
    OnBulkWorker(call, [call, id] { AnswerRestores(call, id); });
  });
}

void ChangeRestore(const CallPtr& call) {
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  const auto type = wire::DecodeCommandType(call->request().body, wire::Source::kLog);
  if (!type || *type < model::BeginRestore::kType || *type > model::AbortRestore::kType) {
    return call->Fail(400, "the body must be a command that begins, holds or ends a restore");
  }
  const auto execute = [call] {
    const auto command = wire::DecodeCommand(call->request().body, wire::Source::kLog);
    if (!command) return call->Fail(400, command.error().message);
    if (const auto* finish = std::get_if<model::FinishRestore>(&*command)) {
      return OnDataWorker(call, [call, own = *finish] { FinishWithLoadedShards(call, own); });
    }
    ExecuteRestoreCommand(call, *command);
  };
  // Small commands skip the worker's queue, in which the renewal of a hold could come too late.
  if (call->request().body.size() <= limits::kKiB) return execute();
  OnBulkWorker(call, execute);
}

void ReportBackup(const CallPtr& call) {
  JobParameters parameters(call);
  const model::RecordBackup command{call->Parameter("name"), call->Parameter("selection"),
                                    parameters.Number("shards"), parameters.Number("bytes"),
                                    parameters.Number("doubts")};
  if (command.name.empty() || command.name.size() > limits::kNameBytesMax ||
      command.selection.size() > 4 * limits::kKiB) {
    parameters.Reject("'name' must have 1 to 255 bytes, and 'selection' at most 4096");
  }
  if (parameters.Accept()) ExecuteRestoreCommand(call, command);
}

void ReportMerge(const CallPtr& call) {
  JobParameters parameters(call);
  const std::string finished = call->Parameter("finished");
  const model::RecordMerge command{call->Parameter("database"),  call->Parameter("backup"),
                                   call->Parameter("selection"), finished == "true",
                                   parameters.Number("values"),  parameters.Number("rejected")};
  if (finished != "true" && finished != "false")
    parameters.Reject("'finished' must be true or false");
  if (command.database.empty() || command.backup.empty() ||
      std::max({command.database.size(), command.backup.size(), command.selection.size()}) >
          4 * limits::kKiB) {
    parameters.Reject("'database' and 'backup' are required, and a text has at most 4096 bytes");
  }
  if (parameters.Accept()) ExecuteRestoreCommand(call, command);
}

}  // namespace almanac::server::routes
