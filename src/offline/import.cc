// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "offline/import.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/os/checksum_file.h"
#include "base/os/named_file.h"
#include "model/apply/apply.h"
#include "offline/read_only_files.h"
#include "store/node_file.h"
#include "store/recovery.h"
#include "store/store.h"
#include "wire/backup_codec.h"

namespace almanac::apps {
namespace {

namespace raft = consensus::raft;
using store::NodeIdentity;
using store::NodeState;

/// Years before this program: a clock that shows less was never set.
constexpr WallTime kClockIsSet{1'700'000'000'000'000'000};  // November 2023.

constexpr RaftId kSelf(1);

Status CheckIsNew(FileSystem& files, const store::MetaDirectory& directory) {
  const auto stored = store::NodeFile(files, directory.path()).Load();
  if (!stored) return std::unexpected(stored.error());
  const NodeState state = stored->value_or(NodeIdentity{}).state;
  if (state == NodeState::kRemoved) return {};
  if (state != NodeState::kNew) {
    return Fail(ErrorCode::kPrecondition,
                directory.path() + " belongs to a cluster already (state " +
                    std::string(Name(state)) + "); import into an empty meta directory");
  }
  const std::string& raft_path = directory.raft_path();
  const auto has_run = raft::HasMemberRun(files, raft_path);
  if (!has_run) return std::unexpected(has_run.error());
  if (!*has_run) return {};
  return Fail(ErrorCode::kPrecondition, raft_path +
                                            " holds the Raft state of a member whose node.json is "
                                            "missing; import into an empty meta directory");
}

Status CheckClockIsSet(const Clock& clock) {
  if (clock.WallNow() >= kClockIsSet) return {};
  return Fail(ErrorCode::kPrecondition,
              "the system clock is years behind; set it first, because new ids and fencing tokens "
              "start from the current time");
}

/// Gives the events of an import their time and principal.
model::EntryContext ImportEntry(WallTime now) {
  model::EntryContext entry;
  entry.wall_now = now;
  entry.origin = model::Origin{model::OriginKind::kServer, "", ""};
  return entry;
}

/// Index and ids go on beyond what the old cluster may have given out after this was read, and, by
/// the time, beyond what an earlier import of the same has led to: data nodes have files under such
/// ids. Not those of nodes, which are few, and kept small.
std::shared_ptr<const model::Cluster> NewCluster(model::PublicState state,
                                                 const ImportTarget& target, WallTime now,
                                                 Random& random) {
  const auto millis = static_cast<std::uint64_t>(now.unix_nanos / 1'000'000);
  state.index = std::max(state.index, MetaIndex(millis));
  state.max_shard_group_id = std::max(state.max_shard_group_id, ShardGroupId(millis));
  state.max_shard_id = std::max(state.max_shard_id, ShardId(millis));
  const auto founded =
      model::FoundedCluster(model::GroupId{}, target.http_address, target.raft_address);
  model::GroupId group{};
  random.Fill(std::as_writable_bytes(std::span(group)));
  state.meta_nodes = model::Ref<model::NodeList>(model::NodeList{});
  const model::Cluster taken_over(std::move(state), founded->private_state());
  const model::SetMetaNode self{target.http_address, target.raft_address, random.Next() >> 1};
  return model::Apply(store::RecoveredCluster(taken_over, kSelf, group), self, ImportEntry(now))
      .next;
}

/// Fencing tokens are log indexes, and storage refuses lower ones than it has seen (contracts 5).
/// How far the old cluster's log went isn't known: this one begins further than one command a
/// millisecond since 1970 would have brought it.
Status WriteRaftState(const std::shared_ptr<const model::Cluster>& cluster,
                      const std::string& directory, const OfflineEnvironment& environment) {
  const store::Store store(store::ProposerSettings{}, environment.clock, environment.random);
  const auto state = store.Capture(cluster);
  if (Status written =
          raft::BootstrapMemberFiles(environment.files, directory, kSelf, *state,
                                     environment.random.Next(), environment.log_segment_bytes);
      !written) {
    return written;
  }
  const auto millis = environment.clock.WallNow().unix_nanos / 1'000'000;
  return raft::WriteLoneSnapshot(environment.files, directory, kSelf,
                                 LogIndex(static_cast<std::uint64_t>(millis)), Term(2), *state);
}

}  // namespace

std::string SummarizeMetadata(const model::PublicState& state) {
  std::size_t shards = 0;
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach(
          [&](const model::Ref<model::ShardGroup>& group) { shards += group->shards.size(); });
    });
  });
  const auto count = [](std::size_t number, const std::string& noun) {
    return std::to_string(number) + " " + noun + (number == 1 ? "" : "s");
  };
  return count(state.databases.size(), "database") + ", " + count(shards, "shard") + ", " +
         count(state.users.size(), "user") + ", " +
         count(state.data_nodes->nodes.size(), "data node");
}

Result<wire::Backup> ReadBackupFile(FileSystem& files, const std::string& path) {
  const auto bytes = ReadNamedFile(files, path, kImportBytesMax);
  if (!bytes) return std::unexpected(bytes.error());
  return wire::DecodeBackup(*bytes, path).and_then([&](wire::Backup backup) {
    return CheckChecksumFile(files, path, *bytes).transform([&] { return std::move(backup); });
  });
}

Status CheckImportTarget(const ImportTarget& target, const OfflineEnvironment& environment) {
  if (Status is_set = CheckClockIsSet(environment.clock); !is_set) return is_set;
  ReadOnlyFiles files(environment.files);
  for (const std::string name : {"raft.db", "meta.db"}) {
    const auto found = files.Stat(JoinPath(target.meta_directory, name));
    if (!found || found->kind == FileKind::kNone) continue;
    return Fail(ErrorCode::kPrecondition,
                target.meta_directory + " holds the state of another meta server (" + name +
                    "); keep it for the way back, and set dir in [meta], or INFLUXDB_META_DIR, to "
                    "an empty directory");
  }
  const auto directory = OpenOffline(files, target.meta_directory, "import");
  const Status checked =
      directory ? CheckIsNew(files, **directory) : Status(std::unexpected(directory.error()));
  // A directory that needs a write here is new, or is left from an interrupted import or wipe.
  return !checked && checked.error().code == ReadOnlyFiles::kRefused ? Status{} : checked;
}

Status Import(wire::Backup backup, const ImportTarget& target,
              const OfflineEnvironment& environment) {
  if (Status is_set = CheckClockIsSet(environment.clock); !is_set) return is_set;
  const auto directory = OpenOffline(environment.files, target.meta_directory, "import");
  if (!directory) return std::unexpected(directory.error());
  if (Status is_new = CheckIsNew(environment.files, **directory); !is_new) return is_new;
  auto cluster =
      NewCluster(std::move(backup.state), target, environment.clock.WallNow(), environment.random);
  for (const model::Command& command : backup.extras) {
    model::EntryContext entry = ImportEntry(environment.clock.WallNow());
    entry.term = cluster->term();
    const model::Applied applied = model::Apply(cluster, command, entry);
    if (!applied.outcome.ok()) return Fail(ErrorCode::kInvalid, applied.outcome.error);
    cluster = applied.next;
  }

  // Left over from an attempt that did not get as far as node.json.
  if (Status wiped = (*directory)->WipeRaftState(); !wiped) return wiped;
  if (Status written = WriteRaftState(cluster, (*directory)->raft_path(), environment); !written) {
    return written;
  }
  const NodeIdentity identity{NodeState::kMember,  NodeId(),           kSelf, cluster->group_id(),
                              target.http_address, target.raft_address};
  store::NodeFile node_file(environment.files, (*directory)->path());
  if (Status saved = node_file.Save(identity); !saved) return saved;
  environment.caller.Tell(
      "Imported " + SummarizeMetadata(cluster->public_state()) +
      ". This server is now a one-member cluster. Stop any old meta server "
      "that still runs, start this one, then start the others. Those with join = [\"" +
      target.http_address + "\"] join by themselves; add any other with: influxd-ctl -bind " +
      target.http_address + " add-meta HOST:8091");
  return {};
}

}  // namespace almanac::apps
