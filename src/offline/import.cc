// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "offline/import.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/limits.h"
#include "model/apply/apply.h"
#include "store/node_file.h"
#include "store/recovery.h"
#include "store/store.h"
#include "wire/data_codec.h"

namespace almanac::apps {
namespace {

namespace raft = consensus::raft;
using store::NodeIdentity;
using store::NodeState;

/// Years before this program: a clock that shows less was never set.
constexpr WallTime kClockIsSet{1'700'000'000'000'000'000};  // November 2023.

constexpr RaftId kSelf(1);
constexpr std::uint64_t kFileBytesMax = 1024 * limits::kMiB;

Status CheckIsNew(FileSystem& files, const store::MetaDirectory& directory) {
  const auto stored = store::NodeFile(files, directory.path()).Load();
  if (!stored) return tl::unexpected(stored.error());
  const NodeState state = stored->value_or(NodeIdentity{}).state;
  if (state == NodeState::kRemoved) return {};
  if (state == NodeState::kNew) {
    const auto has_run = raft::HasMemberRun(files, directory.raft_path());
    if (!has_run) return tl::unexpected(has_run.error());
    if (!*has_run) return {};
    return Fail(ErrorCode::kPrecondition,
                "a member has run in " + directory.raft_path() +
                    ", but its node.json is gone; import into an empty meta directory. Nothing has "
                    "been changed");
  }
  return Fail(ErrorCode::kPrecondition,
              "this server belongs to a cluster already (state " + std::string(Name(state)) +
                  "); import into an empty meta directory. Nothing has been changed");
}

/// What the file holds, if a cluster can begin with it.
Result<model::PublicState> ReadMetadata(FileSystem& files, const std::string& path) {
  const auto bytes = ReadFile(files, path, kFileBytesMax);
  if (!bytes) return tl::unexpected(bytes.error());
  auto state = wire::DecodeData(*bytes);
  if (!state) {
    return Fail(ErrorCode::kInvalid,
                path + " is not the answer to GET /?index=0 of a metadata server (" +
                    state.error().message + "). Nothing has been changed");
  }
  if (state->databases.size() == 0 && state->data_nodes->nodes.empty() &&
      state->users.size() == 0) {
    return Fail(ErrorCode::kPrecondition,
                path + " holds no database, user or data node. Nothing has been changed");
  }
  // The format has neither a length nor an end mark, and readers of the protocol take it as it is.
  // But meta nodes come last, and are all that isn't taken over. Only InfluxDB without a cluster
  // has none; it never gave an id to a node.
  if (state->meta_nodes->nodes.empty() && state->max_node_id != NodeId()) {
    return Fail(ErrorCode::kInvalid,
                path +
                    " was cut off: it ends before the meta nodes, which every cluster has. Take a "
                    "whole copy, or another backup. Nothing has been changed");
  }
  std::string without_hash;
  state->users.ForEach([&](const model::User& user) {
    if (user.hash.empty()) without_hash = user.name;
  });
  if (without_hash.empty()) return state;
  return Fail(ErrorCode::kPrecondition,
              path + " has no password of user \"" + without_hash +
                  "\": servers show them to the cluster's own token alone (influxd-ctl -auth-type "
                  "jwt -secret <internal-shared-secret> token). Nothing has been changed");
}

/// Index and ids go on beyond what the old cluster may have given out after this was read, and, by
/// the time, beyond what an earlier import of the same has led to: data nodes have files under such
/// ids. Not those of nodes, which are few, and kept small.
std::shared_ptr<const model::Cluster> NewCluster(model::PublicState state,
                                                 const ImportOptions& options, WallTime now,
                                                 Random& random) {
  const auto millis = static_cast<std::uint64_t>(now.unix_nanos / 1'000'000);
  state.index = std::max(state.index, MetaIndex(millis));
  state.max_shard_group_id = std::max(state.max_shard_group_id, ShardGroupId(millis));
  state.max_shard_id = std::max(state.max_shard_id, ShardId(millis));
  const auto founded = model::BootstrapCluster(model::GroupId{}, options.http_address,
                                               options.raft_address, model::kSupportedLevel);
  model::GroupId group{};
  random.Fill(std::as_writable_bytes(std::span(group)));
  state.meta_nodes = model::Ref<model::NodeList>(model::NodeList{});
  const model::Cluster taken_over(std::move(state), founded->private_state());
  const model::SetMetaNode self{options.http_address, options.raft_address, random.Next() >> 1};
  return model::Apply(store::RecoveredCluster(taken_over, kSelf, group), self, {}).next;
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

std::string Summary(const model::Cluster& cluster) {
  const model::PublicState& state = cluster.public_state();
  std::size_t shards = 0;
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach(
          [&](const model::Ref<model::ShardGroup>& group) { shards += group->shards.size(); });
    });
  });
  return std::to_string(state.databases.size()) + " databases, " + std::to_string(shards) +
         " shards, " + std::to_string(state.users.size()) + " users, " +
         std::to_string(state.data_nodes->nodes.size()) + " data nodes";
}

}  // namespace

Status Import(const ImportOptions& options, const OfflineEnvironment& environment) {
  // First, since the directory is made where there is none.
  auto state = ReadMetadata(environment.files, options.file);
  if (!state) return tl::unexpected(state.error());
  if (environment.clock.WallNow() < kClockIsSet) {
    return Fail(
        ErrorCode::kPrecondition,
        "this machine's clock is years behind; set it first: fencing tokens of leases go on "
        "from the time. Nothing has been changed");
  }
  const auto directory = OpenOffline(environment.files, options.meta_directory, "import");
  if (!directory) return tl::unexpected(directory.error());
  if (Status is_new = CheckIsNew(environment.files, **directory); !is_new) return is_new;
  const auto cluster =
      NewCluster(std::move(*state), options, environment.clock.WallNow(), environment.random);

  // Left over from an attempt that did not get as far as node.json.
  if (Status wiped = (*directory)->WipeRaftState(); !wiped) return wiped;
  if (Status written = WriteRaftState(cluster, (*directory)->raft_path(), environment); !written) {
    return written;
  }
  const NodeIdentity identity{
      NodeState::kMember,  NodeId(), kSelf, cluster->group_id(), options.http_address,
      options.raft_address};
  store::NodeFile node_file(environment.files, (*directory)->path());
  if (Status saved = node_file.Save(identity); !saved) return saved;
  environment.caller.Tell("Imported: " + Summary(*cluster) +
                          ". This server is a cluster of one. Start it, look at it with "
                          "`influxd-ctl -bind " +
                          options.http_address +
                          " show`, then add the others with `influxd-ctl -bind " +
                          options.http_address + " add-meta`.");
  return {};
}

}  // namespace almanac::apps
