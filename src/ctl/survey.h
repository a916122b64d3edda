// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The cluster as it is seen from here, before something is changed or after: reads only.
//
// Layer: ctl.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/errors.h"
#include "ctl/invocation.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {

/// For what a node answers at once: one that is frozen must not hide how the others are.
inline constexpr std::chrono::seconds kProbePatience{5};

/// GET `path`, with that patience.
[[nodiscard]] Question ProbeQuestion(const std::string& address, std::string path);

/// GET /show-cluster, after any election.
[[nodiscard]] Question NodesQuestion(const std::string& address);

/// For a meta node that has reported no leader: waits out an election, and returns whether the node
/// is in a cluster. Fails if it is a member and still has no leader.
[[nodiscard]] std::expected<bool, CommandError> AwaitLeaderAt(Invocation& invocation,
                                                              const std::string& address);

/// GET /debug/state of one server.
[[nodiscard]] std::expected<ShownState, Refusal> AskState(Invocation& invocation,
                                                          const std::string& address,
                                                          std::string_view query = "");

/// GET /status of whoever is at `address`. Data nodes are asked without credentials, since anybody
/// may listen where there is none, and by HTTP as by HTTPS: -bind-tls is about meta nodes.
[[nodiscard]] Answer AskStatus(Invocation& invocation, const std::string& address,
                               std::string_view type, Duration patience = kRequestPatience);

/// What answers at `address` as a node of that type ("meta" or "data"); else why not, as a sentence
/// that names it.
[[nodiscard]] std::expected<ShownStatus, std::string> Probe(Invocation& invocation,
                                                            const std::string& address,
                                                            std::string_view type);

struct Survey {
  std::string asked;  ///< The server whose word this is.
  ShownCluster cluster;
  std::optional<ShownState> state;  ///< Nothing: a server of the original, or the admin service.

  [[nodiscard]] const ShownNode* FindMeta(const std::string& http_address) const;
  [[nodiscard]] const ShownNode* FindData(const std::string& tcp_address) const;
  /// "this host is registered as h:8088" if `address` is another port of a node, such as the HTTP
  /// port of a data node or the Raft port of a meta node; else empty.
  [[nodiscard]] std::string HintAtPort(const std::string& address, bool is_meta) const;
  /// The same for any address that is not registered, on a host with exactly one such node.
  [[nodiscard]] std::string HintAtHost(const std::string& address, bool is_meta) const;
  /// The member that leads, as `asked` knows it; null: none.
  [[nodiscard]] const ShownMember* Leader() const;
  /// Belongs to a cluster and knows no leader: nothing can be changed.
  [[nodiscard]] bool IsWithoutLeader() const;
};
/// Of the cluster of the server at `asked`: why nothing can be changed.
[[nodiscard]] std::string HasNoLeader(const std::string& asked);
/// Lets the meta node at `address` leave. The last one is removed instead, because /leave cannot
/// refuse to delete metadata that is still in use.
[[nodiscard]] Answer AskToLeave(Invocation& invocation, const std::string& address);
/// Of the last meta node: why it should not be removed.
inline constexpr std::string_view kIsLastOne =
    "this is the last meta node, so removing it deletes all metadata";
/// Why the two are not of one member, where the member at `http_address` has another Raft address;
/// else empty.
[[nodiscard]] std::string WhyNotTheSame(const ShownState& state, const std::string& http_address,
                                        const std::string& raft_address);

/// By the server at `address`, or by the admin service where that is asked.
[[nodiscard]] std::expected<Survey, CommandError> Look(Invocation& invocation,
                                                       const std::string& address);
/// Calls `visit` for each shard as the list arrives, on the HTTP client's thread.
[[nodiscard]] CommandResult VisitShards(Invocation& invocation, const std::string& address,
                                        std::function<void(const ShownShard&)> visit);

/// "shard 1", "shards 1, 2"
[[nodiscard]] std::string NameShards(const std::vector<std::uint64_t>& ids);
/// "1, 2, 3", and ".." where there are more than fit.
[[nodiscard]] std::string ListOf(const std::vector<std::uint64_t>& ids);

/// An error if only the data node at `address` owns `shard`, or any (0), by the server at `meta`:
/// before what that lets go without a word. Where it refuses to say, the change hears why.
[[nodiscard]] CommandResult CheckCopiesElsewhere(Invocation& invocation, const std::string& meta,
                                                 const std::string& address,
                                                 std::uint64_t shard = 0);

/// "no", "1 shard", "3 shards"
[[nodiscard]] std::string Count(std::size_t number, std::string_view what);

}  // namespace almanac::ctl
