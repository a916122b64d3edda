// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/backup_codec.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "base/limits.h"
#include "model/apply/apply.h"
#include "model/backups/backup_extras.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/portable_backup.h"
#include "wire/protobuf/backward_writer.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::wire {
namespace {

constexpr std::uint32_t kBackupExtraField = 1900;
/// Roles, accounts, permissions, labels and their names. A record of two bytes decodes into a
/// struct of up to 100, so this bounds the memory. It leaves room for model::kGrantsMax
/// permissions.
constexpr std::size_t kBackupRecordsMax = 2'000'000;
/// Below a part's command: its body, the items of the body's lists, and the lists of each item.
constexpr int kBackupRecordDepth = 3;
/// What a log entry adds to its command.
constexpr std::size_t kEntryContextBytes = 64 * limits::kKiB;

/// Adds the length-delimited fields of `bytes` to `count`, and stops past the limit.
void CountBackupRecords(std::string_view bytes, int depth, std::size_t* count) {
  FieldReader reader(bytes);
  Field field;
  while (*count <= kBackupRecordsMax && reader.Next(&field)) {
    if (field.type != WireType::kBytes) continue;
    ++*count;
    if (depth > 1) CountBackupRecords(field.bytes, depth - 1, count);
  }
}

/// The first id or name that occurs twice, such as "data node 4"; empty if there is none. Protocol
/// Buffers decode concatenated files as one message with the lists of both.
std::string FindDuplicateInBackup(const model::PublicState& state) {
  std::set<std::string> seen;
  std::string duplicate;
  const auto note = [&](const std::string& object) {
    if (!seen.insert(object).second && duplicate.empty()) duplicate = object;
  };
  state.databases.ForEach([&](const model::Database& database) {
    note("database \"" + database.name + "\"");
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        note("shard group " + std::to_string(group->id.value()));
        for (const model::Shard& shard : group->shards) {
          note("shard " + std::to_string(shard.id.value()));
        }
      });
    });
  });
  state.users.ForEach([&](const model::User& user) { note("user \"" + user.name + "\""); });
  for (const model::Node& node : state.data_nodes->nodes) {
    note("data node " + std::to_string(node.id.value()));
  }
  for (const model::Node& node : state.meta_nodes->nodes) {
    note("meta node " + std::to_string(node.id.value()));
  }
  return duplicate;
}

struct UnwrappedBackup {
  std::string_view metadata;
  bool has_unread_parts = false;
};

/// The metadata inside a portable `.meta` file; any other bytes unchanged. Field 1 is a number in
/// the metadata itself, and bytes in the portable file.
UnwrappedBackup WithoutPortableWrapper(std::string_view bytes) {
  FieldReader reader(bytes);
  UnwrappedBackup found;
  int metadata_fields = 0;
  bool has_max_node_id = false;
  for (Field field; reader.Next(&field);) {
    if (field.number == 1 && field.type != WireType::kBytes) return {bytes};
    if (field.number == 1) {
      found.metadata = field.bytes;
      ++metadata_fields;
    }
    has_max_node_id = has_max_node_id || field.number == 2;
    found.has_unread_parts = found.has_unread_parts || field.number > 2;
  }
  const bool is_portable = metadata_fields == 1 && has_max_node_id && reader.error().empty();
  return is_portable ? found : UnwrappedBackup{bytes};
}

}  // namespace

std::optional<std::string> FindUserWithoutHash(const model::PublicState& state) {
  std::optional<std::string> name;
  state.users.ForEach([&](const model::User& user) {
    if (user.hash.empty()) name = user.name;
  });
  return name;
}

std::string EncodeBackupExtras(const std::vector<model::Command>& extras) {
  const std::vector<model::Command> empty = model::BackupExtras({});
  BackwardWriter out;
  for (std::size_t i = 0; i < extras.size(); ++i) {
    const std::string bytes = EncodeCommand(extras[i]);
    if (bytes != EncodeCommand(empty.at(i))) out.BytesField(kBackupExtraField, bytes);
  }
  return out.str();
}

std::string EncodePortableMeta(std::string_view backup, NodeId max_node_id) {
  BackwardWriter out;
  out.VarintField(2, max_node_id.value());
  out.BytesField(1, backup);
  return out.str();
}

Result<std::vector<model::Command>> DecodeBackupExtras(std::string_view bytes) {
  std::vector<model::Command> extras = model::BackupExtras({});
  FieldReader reader(bytes);
  Field field;
  std::size_t records = 0;
  while (reader.Next(&field)) {
    if (field.number != kBackupExtraField || field.type != WireType::kBytes) continue;
    // Checked first, because a command from the log is decoded without a limit on its memory.
    const auto type = DecodeCommandType(field.bytes, Source::kLog);
    const auto part = std::ranges::find(extras, type.value_or(0), model::TypeNumber);
    if (part == extras.end()) {
      return Fail(ErrorCode::kInvalid, "the backup has a part that this version cannot read");
    }
    CountBackupRecords(field.bytes, kBackupRecordDepth, &records);
    if (records > kBackupRecordsMax) {
      return Fail(ErrorCode::kInvalid, "too many roles, permissions and labels: the limit is " +
                                           std::to_string(kBackupRecordsMax) + " records");
    }
    auto command = DecodeCommand(field.bytes, Source::kLog);
    if (!command) return Fail(ErrorCode::kInvalid, command.error().message);
    *part = std::move(*command);
  }
  if (!reader.error().empty()) return Fail(ErrorCode::kInvalid, std::string(reader.error()));
  return extras;
}

Status RehearseBackup(const Backup& backup, const std::string& origin) {
  if (EncodeBackupExtras(backup.extras).empty()) return {};
  model::PublicState state = backup.state;
  model::RemoveInheritedGrants(state, backup.extras);
  const auto empty = model::BootstrapCluster({}, "", "", model::kSupportedLevel);
  auto cluster = std::make_shared<const model::Cluster>(std::move(state), empty->private_state());
  for (const model::Command& command : backup.extras) {
    model::Applied applied = model::Apply(cluster, command, {});
    if (!applied.outcome.ok()) {
      return Fail(ErrorCode::kInvalid,
                  origin + " cannot be loaded: " + applied.outcome.error.substr(0, limits::kKiB));
    }
    cluster = std::move(applied.next);
  }
  return {};
}

Status CheckFitsLog(const Backup& backup, const std::string& origin) {
  const std::string command =
      EncodeCommand(model::SetData{std::make_shared<const model::PublicState>(backup.state)});
  const std::size_t bytes = command.size() + EncodeBackupExtras(backup.extras).size();
  const std::size_t bytes_max = limits::kExecuteBodyBytesMax - kEntryContextBytes;
  std::string cause;
  if (bytes > bytes_max) {
    cause = std::to_string(bytes) + " bytes, and the limit is " + std::to_string(bytes_max);
  } else if (const auto decoded = DecodeCommand(command, Source::kClient); !decoded) {
    cause = decoded.error().message;
  } else {
    return {};
  }
  return Fail(ErrorCode::kInvalid, origin + " is too large for a running cluster (" + cause +
                                       "); load it with influxd-meta import");
}

Result<Backup> DecodeBackup(std::string_view bytes, const std::string& origin) {
  Result<PortableBackup> backup = DecodePortableBackup(bytes, origin);
  if (!backup) return std::unexpected(backup.error());
  if (!backup->has_unread_parts) return Backup(std::move(*backup));
  return Fail(ErrorCode::kInvalid,
              origin +
                  " has parts that Almanac cannot read, as the nodes, users and roles in a backup "
                  "of InfluxDB Enterprise; restore its databases with influxd-ctl restore "
                  "<directory>");
}

Result<PortableBackup> DecodePortableBackup(std::string_view bytes, const std::string& origin) {
  constexpr std::string_view kLegacyMagic("\0\0\0\0\x59\x59\x01\x01", 8);
  if (bytes.starts_with(kLegacyMagic)) {
    return Fail(ErrorCode::kInvalid, origin +
                                         " is a backup in InfluxDB's legacy format; make one with "
                                         "influxd backup -portable");
  }
  const UnwrappedBackup unwrapped = WithoutPortableWrapper(bytes);
  bytes = unwrapped.metadata;
  auto state = DecodeData(bytes);
  if (!state) {
    return Fail(ErrorCode::kInvalid, origin + " does not contain cluster metadata, or is " +
                                         "truncated (" + state.error().message + ")");
  }
  if (state->databases.empty() && state->data_nodes->nodes.empty() && state->users.empty()) {
    return Fail(ErrorCode::kPrecondition, origin + " holds no database, user or data node");
  }
  // Detect truncation, since the format has no end mark: the meta nodes come last. Only a
  // standalone InfluxDB has none, and it has never assigned a node id.
  if (state->meta_nodes->nodes.empty() && state->max_node_id != NodeId() &&
      !unwrapped.has_unread_parts) {
    return Fail(ErrorCode::kInvalid, origin +
                                         " is truncated: it ends before the list of meta nodes; "
                                         "copy it again, or use another backup");
  }
  if (const std::string duplicate = FindDuplicateInBackup(*state); !duplicate.empty()) {
    return Fail(ErrorCode::kInvalid, origin + " lists " + duplicate +
                                         " twice, so it is corrupt or several backups joined "
                                         "together; use a single, unchanged backup");
  }
  if (const auto user = FindUserWithoutHash(*state)) {
    return Fail(ErrorCode::kPrecondition,
                origin + " has no password hash for user \"" + *user +
                    "\"; read the metadata with the internal-shared-secret instead of a user's "
                    "password");
  }
  auto extras = DecodeBackupExtras(bytes);
  if (!extras) return Annotate(extras.error(), origin);
  PortableBackup backup{{std::move(*state), std::move(*extras)}, unwrapped.has_unread_parts};
  if (const Status fits = RehearseBackup(backup, origin); !fits)
    return std::unexpected(fits.error());
  return backup;
}

}  // namespace almanac::wire
