// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A verdict on this server from what it knows, each reason with what to do about it.
//
// Layer: server/health. Pure: facts in, verdict out.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/shell_word.h"
#include "consensus/types.h"
#include "server/membership/member.h"

namespace almanac::supervisor {
struct CensusReport;
}  // namespace almanac::supervisor

namespace almanac::server {

enum class Verdict {
  kOk,
  kDegraded,  ///< Serves, but somebody should look.
  kFail,      ///< Reads are old, or nothing can be written through this server.
};

[[nodiscard]] std::string_view Name(Verdict verdict);

/// Another member as this server knows it.
struct MemberFact {
  RaftId id;
  std::string http_address;
  bool is_voter = false;
  /// Whether it answers, and not as one that is_empty; nothing: nobody asked.
  std::optional<bool> is_up;
  /// It answers as a member of another cluster.
  bool is_elsewhere = false;
  /// It answers, and belongs to no cluster: it has lost its files.
  bool is_empty = false;
  std::string raft_address{};
  std::string leader{};  ///< The Raft address of its leader, if it was asked and knows one.
};

/// A restore on which no process is working.
struct IdleRestore {
  std::uint64_t id = 0;
  std::string backup;
  std::vector<std::string> databases;
};

struct HealthFacts {
  bool has_started = false;
  NodeState state = NodeState::kNew;
  Member::Readability readability = Member::Readability::kNotYet;
  Standing standing = Standing::kSettled;
  std::string self_http;
  std::string self_raft;
  std::string join_problem;  ///< Why the join list has not led into a cluster yet; empty: nothing.
  /// Nothing: no replica runs.
  std::optional<consensus::MemberStatus> raft;
  std::string leader_http;          ///< Empty: not known.
  std::vector<MemberFact> members;  ///< All but this one.
  bool is_snapshot_failing = false;
  bool is_loop_stalled = false;    ///< The Raft loop is blocked, so `raft` is out of date.
  bool is_directory_gone = false;  ///< Deleted, or replaced by a copy.
  /// Nodes of the metadata that have not said a word for announcement-expiration.
  std::vector<std::string> silent_nodes;
  /// Nodes whose latest announcement was signed with one of previous-shared-secrets, or refused.
  std::vector<std::string> nodes_on_previous_secret;
  std::vector<std::string> refused_nodes;
  std::string upgrade_blockers;  ///< The members that keep the feature level from rising.
  std::shared_ptr<const supervisor::CensusReport> census;  ///< May be null.
  std::vector<IdleRestore> idle_restores;
  /// Set if this server's clock makes it refuse the data nodes, and another server can serve them.
  std::optional<Duration> clock_lead{};
  std::map<std::string, Duration> slow_disks{};  ///< The median log write, by HTTP address.
};

/// A command that gives up points or a member.
struct DangerousCommand {
  std::string command;
  std::string loss;  ///< What it gives up, as a predicate: "deletes the only copy of shard 7".
  /// The node that it removes may only be restarting, so `status` prints it only with -v.
  bool is_premature = false;
};

struct HealthReason {
  Verdict verdict = Verdict::kDegraded;
  std::string code;                     ///< For programs: "no-leader".
  std::string text;                     ///< What is the matter.
  std::string advice;                   ///< What to do.
  std::vector<std::string> commands{};  ///< Those that the advice refers to, ready for a shell.
  bool hides_points = false;            ///< Some points cannot be read.
  /// The data nodes whose fault this reason reports or results from. Reasons are grouped by them.
  std::vector<NodeId> nodes{};
  std::vector<DangerousCommand> dangerous{};  ///< None of these is in `commands`.
  std::string server{};  ///< The HTTP address of the server that it reports as down, if any.
  std::vector<std::string> statements{};  ///< InfluxQL that a note's advice refers to.

  /// `commands`, and then the dangerous ones.
  [[nodiscard]] std::vector<std::string> AllCommands() const;
};

struct Health {
  Verdict verdict = Verdict::kOk;  ///< The worst of the reasons.
  std::vector<HealthReason> reasons;
};

/// Why this server can't serve both reads and, as the leader or through it, writes; nothing: it
/// can.
[[nodiscard]] std::optional<HealthReason> WhyNotReady(const HealthFacts& facts);

[[nodiscard]] Health Assess(const HealthFacts& facts);

/// {"verdict":"ok","ready":true,"reasons":[..]}; without the reasons for callers who have not said
/// who they are.
[[nodiscard]] std::string HealthJson(const HealthFacts& facts, bool with_reasons);

}  // namespace almanac::server
