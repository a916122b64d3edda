// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one meta node asks of another over HTTP to form, change and leave a group.
//
// Layer: server/membership. Blocking, for worker threads; every call has a deadline.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "model/feature_level.h"
#include "model/origin.h"
#include "server/failover/handover_check.h"
#include "server/membership/replica.h"

namespace almanac::server {

/// In the response to GET /status: the highest feature level that the server supports.
inline constexpr const char* kFeatureLevelHeader = "Almanac-Feature-Level";

/// The other node's GET /status.
struct RemoteStatus {
  std::string node_type;
  std::string leader;  ///< Raft address of its leader; empty: it has none.
  std::string http_address;
  std::string raft_address;
  std::vector<std::string> peers;  ///< Raft addresses of the voters; none while it has no leader.
  GroupId group{};                 ///< Zero: it belongs to none, or is no server of ours.
  /// The highest level that it supports; kInitial if its response names none.
  model::FeatureLevel feature_level = model::kSupportedLevel;
};

struct MemberAddress {
  RaftId id;
  std::string http;
  std::string raft;
};

/// What POST /enlist asks for; they come in this order (contracts 16).
enum class EnlistStep {
  /// Join nobody else and found nothing for a while: the caller is about to found a group, and to
  /// add you. No group and raft id yet; `members` is the caller.
  kReserve,
  /// The caller is about to found the cluster of its join list: until it has added you, or releases
  /// you, help nobody else to found one (contracts 17). `members` as above.
  kPromise,
  /// The caller has given way: what was promised to it is void. `members` as above.
  kRelease,
  /// Become a learner of this group.
  kLearner,
  /// You are about to be promoted: hold durably that you may not start without your state.
  kMember,
  /// The metadata lists you as `node_id`. Record that, so that a later deletion is not mistaken for
  /// an interrupted join.
  kListed,
  /// Outside that order: this group has `raft_id` on record at your addresses. Fails with
  /// kPrecondition unless your directory is empty, and with kUnavailable until a member's Raft
  /// handshake with you has succeeded. A learner with that id takes `members` if it knows none.
  kRecall,
};

/// POST /enlist.
struct EnlistRequest {
  GroupId group{};
  RaftId raft_id;
  std::vector<MemberAddress> members;
  EnlistStep step = EnlistStep::kLearner;
  NodeId node_id = {};  ///< For kListed.
};

/// POST /readdress: this member listens elsewhere now (contracts 4).
struct ReaddressRequest {
  GroupId group{};
  MemberAddress member;
};

/// POST /remove: take the member with this HTTP address out (contracts 18).
struct RemovalRequest {
  std::string http_address;
  /// Whether the member answers doesn't matter.
  bool is_forced = false;
  /// Chosen by the caller, at most limits::kRequestNameBytesMax: asked again under it, a removal
  /// that is done already is a success. Empty: the leader chooses one.
  std::string name;
  /// If set, this member and nobody else, wherever it is on record by now.
  RaftId raft_id{};
  /// There were other members when it was asked for: it must not be what ends the cluster.
  bool has_others = false;
  /// Set by servers that pass it on: for this group alone.
  GroupId group{};
  model::Origin origin{};
};

/// POST /confirm-removal: is this member out, for good (contracts 19)?
struct ConfirmRemovalRequest {
  GroupId group{};
  RaftId raft_id;
  /// The caller's HTTP address if it has been a voter; otherwise empty.
  std::string voter_address = {};
};

/// Thread-safe.
class PeerApi {
 public:
  virtual ~PeerApi() = default;
  /// Its GET /ping: the raft address of its leader, empty if it has none.
  [[nodiscard]] virtual Result<std::string> Ping(const std::string& address, Deadline deadline) = 0;
  [[nodiscard]] virtual Result<RemoteStatus> GetStatus(const std::string& address,
                                                       Deadline deadline) = 0;
  /// The same for one of the numeric addresses of `name`. TLS verifies `name`.
  [[nodiscard]] virtual Result<RemoteStatus> GetStatusAs(const std::string& address,
                                                         const std::string& /*name*/,
                                                         Deadline deadline) {
    return GetStatus(address, deadline);
  }
  [[nodiscard]] virtual Status Enlist(const std::string& address, const EnlistRequest& request,
                                      Deadline deadline) = 0;
  /// POST /join at `address`, following redirects between members: adds the node at `joining` to
  /// the cluster that `address` belongs to. Who belongs to none founds none for that.
  [[nodiscard]] virtual Status Join(const std::string& address, const std::string& joining,
                                    Deadline deadline) = 0;
  /// POST /remove at `address`, following redirects between members.
  [[nodiscard]] virtual Status Remove(const std::string& address, const RemovalRequest& request,
                                      Deadline deadline) = 0;
  /// POST /expect-data at `address`: `origin` is adding the data node `tcp_address`.
  [[nodiscard]] virtual Status ExpectDataNode(const std::string& /*address*/,
                                              const std::string& /*tcp_address*/,
                                              const model::Origin& /*origin*/,
                                              Deadline /*deadline*/) {
    return Fail(ErrorCode::kUnavailable, "this peer adds no data nodes");
  }
  /// GET /data-ready at `address`, which asks no other server: the reason in its response.
  [[nodiscard]] virtual Result<std::string> DataNodeReadiness(const std::string& /*address*/,
                                                              const std::string& /*node*/,
                                                              Deadline /*deadline*/) {
    return Fail(ErrorCode::kUnavailable, "this peer watches no data nodes");
  }
  /// GET /candidacy at `address`, which probes `voters`.
  [[nodiscard]] virtual Result<Candidacy> AskCandidacy(const std::string& /*address*/,
                                                       const std::set<RaftId>& /*voters*/,
                                                       Deadline /*deadline*/) {
    return Fail(ErrorCode::kUnavailable, "this peer probes no voters");
  }
  /// POST /confirm-removal at `address`, following redirects between members. Ok: out, and a
  /// quorum knows durably. kExists: still a member. kNotFound: superseded, not removed. Anything
  /// else: not known.
  [[nodiscard]] virtual Status ConfirmRemoval(const std::string& address,
                                              const ConfirmRemovalRequest& request,
                                              Deadline deadline) = 0;
  /// Returns where the members listen now, as the leader knows it.
  [[nodiscard]] virtual Result<std::vector<MemberAddress>> Readdress(
      const std::string& address, const ReaddressRequest& request, Deadline deadline) = 0;
  /// The Index that `address` holds after a read barrier; kNotLeader if it does not lead.
  [[nodiscard]] virtual Result<MetaIndex> BarrierIndex(const std::string& address,
                                                       Deadline deadline) = 0;
  /// GET /debug/state: the raft id of the member that answers there; 0: it belongs to no group.
  [[nodiscard]] virtual Result<RaftId> WhoIsAt(const std::string& address, Deadline deadline) = 0;
};

}  // namespace almanac::server
