// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of backups and restores of points.
//
// Layer: model.
#include <string>

#include "model/backups/restores.h"
#include "model/events/describe.h"

namespace almanac::model {
namespace {

void AddRestoreEvents(EventScope& scope, std::string_view action, const OpenRestore& restore) {
  const std::string detail = "restore " + std::to_string(restore.id) + " of " + restore.backup;
  for (const RestoredDatabase& database : restore.plan->databases) {
    scope.Add(action, database.name, database.name, detail);
  }
  if (restore.plan->databases.empty()) scope.Add(action, "", "", detail);
}

}  // namespace

void Describe(EventScope& scope, const BeginRestore&) {
  const Restores& after = RestoresOf(scope.after.internal);
  if (after.last_id == RestoresOf(scope.before).last_id) return;
  AddRestoreEvents(scope, "restore.begin", after.open.back());
}

void Describe(EventScope& scope, const FinishRestore& command) {
  AddRestoreEvents(scope, "restore.finish", *RestoresOf(scope.before).Find(command.id));
  DescribeAllUsers(scope);
}

void Describe(EventScope& scope, const AbortRestore& command) {
  AddRestoreEvents(scope, "restore.abort", *RestoresOf(scope.before).Find(command.id));
}

void Describe(EventScope& scope, const RecordBackup& command) {
  std::string detail = "shards: " + std::to_string(command.shards) +
                       ", bytes: " + std::to_string(command.bytes) +
                       ", doubts: " + std::to_string(command.doubts);
  if (!command.selection.empty()) detail += ", only " + command.selection;
  scope.Add("backup.finish", "", command.name, detail);
}

void Describe(EventScope& scope, const RecordMerge& command) {
  std::string detail = "from " + command.backup;
  if (command.is_finished) {
    detail += ", values: " + std::to_string(command.values) +
              ", rejected: " + std::to_string(command.rejected);
  }
  if (!command.selection.empty()) detail += ", only " + command.selection;
  scope.Add(command.is_finished ? "restore.merge-finish" : "restore.merge-begin", command.database,
            command.database, detail);
}

}  // namespace almanac::model
