// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "offline/recover.h"

#include <memory>
#include <span>
#include <utility>

#include "consensus/raft/node/member_files.h"
#include "store/meta_directory.h"
#include "store/node_file.h"
#include "store/recovery.h"
#include "store/store.h"

namespace almanac::apps {
namespace {

namespace raft = consensus::raft;
using store::NodeIdentity;
using store::NodeState;

/// The steps, in the order in which they are done:
///
///   recovery.json      no server starts from here on
///   new snapshot       beyond the whole log; old log and snapshots are untouched
///   log started anew   behind it: from here on the old state is gone
///   node.json          the new group
///   recovery.json gone
///
/// Cut off before the snapshot is whole, the next run begins anew from the old state; after that,
/// it goes on.
class RecoverRun {
 public:
  RecoverRun(store::MetaDirectory& directory, const OfflineEnvironment& environment)
      : directory_(directory),
        environment_(environment),
        node_file_(environment.files, directory.path()),
        recovery_file_(environment.files, directory.path()),
        store_(store::ProposerSettings{}, environment.clock, environment.random) {}

  [[nodiscard]] Status Run() {
    const auto loaded = LoadIdentity();
    if (!loaded) return std::unexpected(loaded.error());
    const NodeIdentity& identity = *loaded;
    const auto begun = recovery_file_.Load();
    if (!begun) return std::unexpected(begun.error());
    const auto state = raft::ReadStoppedMember(environment_.files, directory_.raft_path(), store_);
    if (!state) return std::unexpected(state.error());
    view_ = store_.view();
    if (*begun && state->snapshot.index == (*begun)->index &&
        state->snapshot.term == (*begun)->term) {
      Tell("Continuing an interrupted recovery.");
      return Finish(identity, **begun);
    }
    if (Status fit = CheckState(identity, *state); !fit) return fit;
    if (IsAlone(identity, *state)) {
      Tell("This node is already the only member of its cluster; there is nothing to recover.");
      return *begun ? recovery_file_.Remove() : Status{};
    }
    Describe(identity, *state);
    if (Status asked = Ask(begun->has_value()); !asked) return asked;
    return Begin(identity, *state);
  }

 private:
  void Tell(const std::string& line) { environment_.caller.Tell(line); }

  [[nodiscard]] raft::MemberFileOptions FileOptions() const {
    return {environment_.random.Next(), {}, environment_.log_segment_bytes};
  }

  [[nodiscard]] Result<NodeIdentity> LoadIdentity() const {
    const auto stored = node_file_.Load();
    if (!stored) return std::unexpected(stored.error());
    const NodeIdentity identity = stored->value_or(NodeIdentity{});
    if (identity.state == NodeState::kMember || identity.state == NodeState::kJoining)
      return identity;
    return Fail(ErrorCode::kPrecondition,
                "this node belongs to no cluster (state " + std::string(Name(identity.state)) +
                    "), so it has nothing to recover; run the command on a node that was a member. "
                    "Nothing has been changed");
  }

  [[nodiscard]] Status CheckState(const NodeIdentity& identity,
                                  const raft::StoppedMember& state) const {
    bool is_on_record = false;
    for (const model::Member& member : cluster().private_state().members->members)
      is_on_record = is_on_record || member.raft_id == identity.raft_id;
    if (state.snapshot.index != LogIndex() && is_on_record) return {};
    return Fail(ErrorCode::kPrecondition,
                "this node never received the cluster's state, so it has nothing to recover; "
                "run the command on another member. Nothing has been changed");
  }

  [[nodiscard]] bool IsAlone(const NodeIdentity& identity, const raft::StoppedMember& state) const {
    return state.has_log && !state.has_configuration_entries &&
           state.snapshot.configuration.IsExactly(identity.raft_id) &&
           store::OtherMembers(cluster(), identity.raft_id).empty();
  }

  void Describe(const NodeIdentity& identity, const raft::StoppedMember& state) {
    const auto number = [](auto id) { return std::to_string(id.value()); };
    Tell("Recovery turns the state in " + directory_.path() + " into a one-member cluster.");
    Tell("  this node:  raft id " + number(identity.raft_id) + ", http " + identity.http +
         ", raft " + identity.raft);
    Tell("  its state:  Index " + number(cluster().index()) + ", log entry " +
         number(state.last_index) + " of term " + number(state.last_term));
    Tell("Members to be removed:");
    for (const model::Member& member : store::OtherMembers(cluster(), identity.raft_id)) {
      Tell("  raft id " + number(member.raft_id) + ", http " + member.http_address + ", raft " +
           member.raft_address);
    }
    Tell("Consequences:");
    if (!state.has_log) {
      Tell(
          "  - its log is gone: later entries are lost, unless you have a copy of the meta "
          "directory");
    }
    Tell("  - changes that the other members acknowledged after log entry " +
         number(state.last_index) +
         " are lost; if another member has a newer state (compare \"its state\"), recover from "
         "that member instead");
    if (state.last_index > state.known_commit) {
      Tell("  - log entries " + number(state.known_commit.Next()) + " to " +
           number(state.last_index) +
           " are not known to be committed; they are kept, so commands that were never "
           "acknowledged may take effect");
    }
    Tell("  - the Index and the ids of new nodes, shard groups and shards increase by " +
         std::to_string(store::kRecoveryGap) +
         ", to skip any that the other members may have assigned");
    Tell(
        "  - the removed members must never start with their old state, because they could form "
        "a second cluster. Empty their meta directories, start them, and add them with "
        "`influxd-ctl -bind <this node> add-meta`");
  }

  /// `is_begun`: one was begun before, and has changed nothing of the state yet.
  [[nodiscard]] Status Ask(bool is_begun) {
    const auto answer = environment_.caller.Confirm("Continue? [y/N] ");
    if (!answer) {
      return Fail(
          ErrorCode::kPrecondition,
          "standard input is not a terminal; add -y to continue without confirmation. Nothing has "
          "been changed");
    }
    if (*answer) return {};
    if (!is_begun) return Fail(ErrorCode::kPrecondition, "Nothing has been changed");
    if (Status removed = recovery_file_.Remove(); !removed) return removed;
    return Fail(ErrorCode::kPrecondition,
                "the interrupted recovery is cancelled; this node can start as a member of its old "
                "cluster");
  }

  [[nodiscard]] Status Begin(const NodeIdentity& identity, const raft::StoppedMember& state) {
    store::Recovery recovery;
    environment_.random.Fill(std::as_writable_bytes(std::span(recovery.group)));
    recovery.index = LogIndex(state.last_index.value() + store::kRecoveryGap);
    recovery.term = state.term.Next();
    if (Status saved = recovery_file_.Save(recovery); !saved) return saved;
    const auto recovered = store::RecoveredCluster(cluster(), identity.raft_id, recovery.group);
    if (Status written =
            raft::WriteLoneSnapshot(environment_.files, directory_.raft_path(), identity.raft_id,
                                    recovery.index, recovery.term, *store_.Capture(recovered));
        !written) {
      return written;
    }
    return Finish(identity, recovery);
  }

  [[nodiscard]] Status Finish(NodeIdentity identity, const store::Recovery& recovery) {
    // Opening them starts the log anew behind the newest snapshot.
    if (const auto opened =
            raft::OpenMemberFiles(environment_.files, directory_.raft_path(), FileOptions());
        !opened) {
      return std::unexpected(opened.error());
    }
    identity.state = NodeState::kMember;
    identity.group = recovery.group;
    if (Status saved = node_file_.Save(identity); !saved) return saved;
    if (Status removed = recovery_file_.Remove(); !removed) return removed;
    Tell(
        "Recovered: this node is now a one-member cluster. Start it, check it with `influxd-ctl "
        "-bind " +
        identity.http + " show`, then add the others again, each with an empty meta directory.");
    return {};
  }

  [[nodiscard]] const model::Cluster& cluster() const { return *view_->cluster; }

  store::MetaDirectory& directory_;
  const OfflineEnvironment& environment_;
  store::NodeFile node_file_;
  store::RecoveryFile recovery_file_;
  store::Store store_;
  std::shared_ptr<const store::View> view_;  ///< Of what was read.
};

}  // namespace

Status Recover(const std::string& meta_directory, const OfflineEnvironment& environment) {
  const std::string marker = JoinPath(meta_directory, store::MetaDirectory::kMarkerName);
  const auto found = environment.files.Stat(marker);
  if (!found) return std::unexpected(found.error());
  if (found->kind != FileKind::kFile) {
    return Fail(ErrorCode::kNotFound,
                meta_directory + " is not the meta directory of a server (it has no file " +
                    std::string(store::MetaDirectory::kMarkerName) +
                    "); check dir in [meta]. Nothing has been changed");
  }
  const auto directory = OpenOffline(environment.files, meta_directory, "recover");
  if (!directory) return std::unexpected(directory.error());
  return RecoverRun(**directory, environment).Run();
}

}  // namespace almanac::apps
