// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The parts of a backup that are not in the protocol's Data (model/backups/backup_extras.h).
//
// Layer: server/api.
#include <memory>
#include <utility>
#include <variant>

#include "model/backups/backup_extras.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/watch/poll_barrier.h"
#include "store/execute_and_wait.h"
#include "wire/backup_codec.h"
#include "wire/response_codec.h"

namespace almanac::server::routes {
namespace {

/// Returns the outcome of SetData. The extras follow it, because they refer to its nodes and users.
/// The whole backup is checked before the first command.
Result<store::Executed> RestoreWithExtras(const Call& call) {
  store::Store& store = call.context().store;
  const std::string origin = "the backup";
  auto backup = wire::DecodeBackup(call.request().body, origin);
  if (!backup) return Fail(ErrorCode::kInvalid, backup.error().message);
  if (const Status fits = wire::CheckFitsLog(*backup, origin); !fits) {
    return std::unexpected(fits.error());
  }
  auto& [state, extras] = *backup;
  for (const model::Command& command : extras) {
    const Status open = store.CheckFeature(model::RequiredLevel(command));
    if (!open) return std::unexpected(open.error());
  }
  model::RemoveInheritedGrants(state, extras);
  const auto execute = [&](const model::Command& command) {
    return store::ExecuteAndWait(store, call.context().clock, command, call.origin());
  };
  // SetData does not alter users who have an account, so the accounts go first.
  if (auto reset = execute(model::RestoreAccess{}); !reset) return reset;
  auto restored =
      execute(model::SetData{std::make_shared<const model::PublicState>(std::move(state))});
  if (!restored) {
    return Fail(
        ErrorCode::kUnknownOutcome,
        "roles and permissions were emptied, but SetData failed: " + restored.error().message);
  }
  for (const model::Command& command : extras) {
    const auto executed = execute(command);
    if (executed && executed->outcome.ok()) continue;
    return Fail(ErrorCode::kUnknownOutcome,
                "the metadata was restored, but " + std::string(model::Name(command)) +
                    " failed: " + (executed ? executed->outcome.error : executed.error().message));
  }
  return restored;
}

}  // namespace

void GetBackupExtras(const CallPtr& call) {
  OnBulkWorker(call, [call] {
    const auto extras = model::BackupExtras(call->context().store.view()->cluster->private_state());
    call->Reply(200, "application/octet-stream", wire::EncodeBackupExtras(extras));
  });
}

void RestoreBackup(const CallPtr& call) {
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  if (call->request().body.empty()) return call->Fail(400, "the body must be a backup");
  const bool submitted = call->context().workers.changes.Submit([call] {
    const auto restored = RestoreWithExtras(*call);
    if (!restored) return call->Fail(restored.error());
    if (restored->outcome.ok()) call->context().reads.barrier.Await(restored->index);
    call->Reply(200, "application/octet-stream",
                wire::EncodeResponse(wire::ResponseOf(restored->outcome, restored->index)));
  });
  if (!submitted) call->Fail(503, "too many requests are waiting; retry");
}

}  // namespace almanac::server::routes
