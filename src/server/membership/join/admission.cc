// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/admission.h"

#include <algorithm>
#include <optional>

#include "base/limits.h"
#include "base/log.h"
#include "base/os/await.h"
#include "base/planted.h"
#include "server/membership/claim_guard.h"
#include "server/membership/cluster_members.h"
#include "server/membership/join/joiner_level.h"
#include "server/membership/waiting.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kStatusTimeout{5};
constexpr std::chrono::seconds kEnlistTimeout{10};
/// Another join may wait for half a minute until its server has caught up.
constexpr std::chrono::seconds kSequenceTimeout{60};

std::string ForeignMember(const std::string& address, const RemoteStatus& remote) {
  std::string text = "meta node at \"" + address +
                     "\" is a member of another cluster: leader=" + remote.leader + " peers=[";
  for (std::size_t i = 0; i < remote.peers.size(); ++i)
    text += (i > 0 ? " " : "") + remote.peers[i];
  return text + "]";
}

}  // namespace

std::optional<MetaNodeAddress> FindMetaNode(const model::Cluster& cluster, std::string_view http,
                                            std::string_view raft) {
  for (const auto& node : MetaNodesOf(cluster)) {
    if (node.http_address == http && (raft.empty() || node.tcp_address == raft)) {
      return MetaNodeAddress{node.id, node.http_address, node.tcp_address};
    }
  }
  return std::nullopt;
}

Admission::Admission(const AdmissionEnvironment& environment)
    : actions_(environment.actions),
      store_(environment.store),
      member_(environment.member),
      peers_(environment.peers),
      clock_(environment.clock),
      random_(environment.random),
      resolve_(environment.resolve),
      probe_(environment.probe),
      readmission_(environment.readmission) {}

Result<MetaNodeAddress> Admission::Join(const std::string& address, const model::Origin& origin) {
  if (joins_.fetch_add(1) >= limits::kJoinsMax) {
    joins_.fetch_sub(1);
    return Fail(ErrorCode::kExhausted,
                std::to_string(limits::kJoinsMax) + " nodes are already being added; try again");
  }
  auto joined = JoinBounded(address, origin);
  joins_.fetch_sub(1);
  return joined;
}

Result<bool> Admission::AwaitClaim() {
  // Another node's reservation, the wait for a call, and a re-admission all end soon.
  const Duration patience =
      std::max<Duration>(limits::kReservationTime, member_.options().bootstrap_delay);
  bool claimed = false;
  static_cast<void>(PollUntil(clock_, clock_.Now() + patience + kPollInterval, kPollInterval, [&] {
    claimed = member_.ClaimLeadership();
    return claimed || member_.is_stopping() || !member_.IsUnjoined();
  }));
  if (claimed || !member_.IsUnjoined()) return claimed;
  if (const Status is_new = member_.CheckMayBootstrap(); !is_new) {
    return Fail(ErrorCode::kExists, is_new.error().message);
  }
  return Fail(ErrorCode::kExists, "meta node \"" + member_.options().http_address +
                                      "\" is about to be added by another node; try again");
}

Result<MetaNodeAddress> Admission::JoinBounded(const std::string& address,
                                               const model::Origin& origin) {
  std::unique_lock founding(founding_, std::defer_lock);
  if (member_.IsUnjoined()) founding.lock();
  const auto claim = AwaitClaim();
  if (!claim) return std::unexpected(claim.error());
  const bool claimed = *claim;
  const ClaimGuard guard(member_, claimed);
  if (!claimed && founding.owns_lock()) founding.unlock();
  // One that has just started knows its leader in a moment, and may be it.
  static_cast<void>(PollUntil(clock_, clock_.Now() + kLeaderTimeout, kPollInterval, [&] {
    return member_.is_stopping() || member_.IsUnjoined() || !member_.LeaderAddress().raft.empty();
  }));
  const auto remote = peers_.GetStatus(address, clock_.Now() + kStatusTimeout);
  if (!remote) return std::unexpected(remote.error());
  if (const Status own = CheckIsWhoItSays(address, *remote); !own)
    return std::unexpected(own.error());
  if (const Status fit = CheckNode(address, *remote); !fit) return std::unexpected(fit.error());
  if (!claimed) return AddMember(*remote, origin);
  auto founded = Found(*remote, origin);
  if (founding.owns_lock()) founding.unlock();
  if (!founded || IsSelf(*remote)) return founded;
  return AddMember(*remote, origin);
}

bool Admission::IsSelf(const RemoteStatus& remote) const {
  const MemberOptions& self = member_.options();
  return remote.http_address == self.http_address && remote.raft_address == self.raft_address;
}

Status Admission::CheckIsWhoItSays(const std::string& address, const RemoteStatus& remote) {
  const MemberOptions& self = member_.options();
  const auto group = member_.group();
  if (address == self.http_address || remote.group == group) return {};
  // Without a group, this node has claimed leadership, and its own status shows that.
  if (!group && IsSelf(remote) && remote.group == GroupId{} && remote.leader == self.raft_address) {
    return {};
  }
  bool is_taken =
      remote.http_address == self.http_address || remote.raft_address == self.raft_address;
  if (!is_taken && address != remote.http_address && FindVoter(remote)) {
    // An emptied member may be re-admitted between two requests, so `address` is asked again last.
    const auto there = peers_.GetStatus(remote.http_address, clock_.Now() + kStatusTimeout);
    const auto again = peers_.GetStatus(address, clock_.Now() + kStatusTimeout);
    is_taken = there && there->group == group && again && again->group != group;
  }
  if (!is_taken) return {};
  return Fail(ErrorCode::kPrecondition,
              "meta node at \"" + address + "\" advertises http " + remote.http_address +
                  " and raft " + remote.raft_address +
                  ", which lead to another server; set hostname in its configuration to a name or "
                  "address that the other nodes can reach, restart it, and try again");
}

Status Admission::CheckNode(const std::string& address, const RemoteStatus& remote) const {
  if (remote.node_type != "meta" || remote.raft_address.empty() || remote.http_address.empty()) {
    return Fail(ErrorCode::kPrecondition, address + " is not a meta node");
  }
  // By its leader alone a member of ours seems a stranger where one of the two has not heard yet
  // who leads now.
  const bool is_in_our_group = remote.group != GroupId{} && remote.group == member_.group();
  if (!member_.IsUnjoined() && member_.LeaderAddress().raft.empty()) {
    const auto view = store_.view();
    const bool is_ours =
        is_in_our_group || std::ranges::any_of(MembersOf(*view->cluster), [&](const auto& member) {
          return member.raft_address == remote.leader;
        });
    if (!remote.leader.empty() && !is_ours)
      return Fail(ErrorCode::kExists, ForeignMember(address, remote));
    return Fail(ErrorCode::kNotLeader, "no leader");
  }
  if (IsSelf(remote) || (is_in_our_group && FindVoter(remote))) return {};
  if (!is_in_our_group && !remote.leader.empty() && remote.leader != member_.LeaderAddress().raft)
    return Fail(ErrorCode::kExists, ForeignMember(address, remote));
  if (FindVoter(remote)) return {};
  if (Status fits = CheckJoinerLevel(*store_.view()->cluster, remote); !fits) return fits;
  const MemberOptions& self = member_.options();
  if (const Status reachable = CheckReachable({self.http_address, self.raft_address},
                                              {remote.http_address, remote.raft_address}, resolve_);
      !reachable) {
    return Annotate(reachable.error(), "meta node at \"" + address + "\"");
  }
  return {};
}

Result<MetaNodeAddress> Admission::Found(const RemoteStatus& remote, const model::Origin& origin) {
  const MemberOptions& self = member_.options();
  if (!IsSelf(remote)) {
    // From here on it founds no group either, or says that it is about to.
    EnlistRequest request;
    request.step = EnlistStep::kReserve;
    request.members = {{RaftId(1), self.http_address, self.raft_address}};
    const Status reserved =
        peers_.Enlist(remote.http_address, request, clock_.Now() + kEnlistTimeout);
    if (!reserved) {
      const Error& error = reserved.error();
      return Fail(error.code, "meta node at \"" + remote.http_address + "\": " + error.message);
    }
  }
  return FoundAlone(origin);
}

Result<MetaNodeAddress> Admission::FoundAlone(const model::Origin& origin) {
  const MemberOptions& self = member_.options();
  if (const Status founded = member_.Bootstrap(); !founded) return std::unexpected(founded.error());
  const bool serving = PollUntil(clock_, clock_.Now() + kChangeTimeout, kPollInterval,
                                 [&] { return member_.leadership().is_serving; });
  if (!serving)
    return Fail(ErrorCode::kInternal,
                "bootstrapped a cluster, but no leader was elected in time; see /health");
  return AddMember(RemoteStatus{"meta", "", self.http_address, self.raft_address, {}}, origin);
}

Result<MetaNodeAddress> Admission::AddMember(const RemoteStatus& found,
                                             const model::Origin& origin) {
  // Whoever asks for it now wants it in: what was asked for before ends first, one way or the
  // other.
  const bool is_staying = PollUntil(clock_, clock_.Now() + kChangeTimeout, kPollInterval, [&] {
    return !IsBeingRemoved(*store_.view()->cluster, found.http_address);
  });
  if (!is_staying) {
    return Fail(ErrorCode::kPrecondition, found.http_address + " is being removed; try again");
  }
  // Known already: any member may say so, the leader or not.
  if (const auto known = FindJoined(found)) return *known;
  if (!member_.leadership().is_serving)
    return Fail(ErrorCode::kNotLeader, "this node is not the leader");
  if (readmission_ != nullptr && NeedsReadmission(found)) {
    const Status back = readmission_->Request({found.http_address, found.raft_address});
    if (!back) return std::unexpected(back.error());
  }
  auto sequence = actions_.TakeSequence(kSequenceTimeout);
  // A removal from the same place may have begun while this waited.
  if (!sequence.owns_lock() || IsBeingRemoved(*store_.view()->cluster, found.http_address)) {
    return Fail(ErrorCode::kUnavailable, "another server is being added or removed; try again");
  }
  // Before it looks for who is on record where, and has a newcomer answer it there.
  if (const Status self = RecordSelf(); !self)
    return Annotate(self.error(), "record the leader's new addresses");
  RemoteStatus remote = found;
  const auto voter = FindVoter(remote);
  if (voter) remote = AwaitFollowing(std::move(remote));
  if (const auto known = FindJoined(remote); known && voter) {
    TellListed(*voter, *known);
    return *known;
  }
  if (const Status free = CheckPlace(remote); !free) return std::unexpected(free.error());

  const Result<RaftId> id = voter ? Result<RaftId>(*voter) : Enrol(remote, sequence);
  if (!id) return std::unexpected(id.error());
  // It may have moved while it caught up.
  const MemberAddress member = AddressOf(*store_.view()->cluster, *id);
  const auto created = actions_.Execute(
      model::CreateMetaNode{member.http, member.raft, random_.Next() >> 1}, origin);
  if (!created) return Annotate(created.error(), "record in the metadata");
  const auto added = FindMetaNode(*store_.view()->cluster, member.http, "");
  if (!added) return Fail(ErrorCode::kInternal, "node not found");
  TellListed(*id, *added);
  return *added;
}

bool Admission::NeedsReadmission(const RemoteStatus& remote) const {
  const auto ids = RecordsAt(*store_.view()->cluster, remote.http_address, remote.raft_address);
  return ids.size() > 1 || (!IsSelf(remote) && FindVoter(remote) && remote.group == GroupId{} &&
                            remote.leader.empty());
}

void Admission::TellListed(RaftId id, const MetaNodeAddress& node) {
  const NodeIdentity self = member_.identity();
  const EnlistRequest request{self.group, id, {}, EnlistStep::kListed, node.id};
  const Status told = id == self.raft_id
                          ? member_.Enlist(request)
                          : peers_.Enlist(node.http, request, clock_.Now() + kStatusTimeout);
  if (told) return;
  log::Debug("A new member did not record its node id",
             {{"http", node.http}, {"error", told.error().message}});
}

Result<RaftId> Admission::Enrol(const RemoteStatus& remote, MembershipSequence& sequence) {
  if (const Status cleared = RemoveRemains(remote); !cleared)
    return Annotate(cleared.error(), "clean up an interrupted join");
  const auto registered =
      actions_.Execute(model::RegisterMember{remote.http_address, remote.raft_address, NodeId()});
  if (!registered) return Annotate(registered.error(), "allocate a raft id");
  const RaftId id(registered->outcome.value);
  std::string step;
  if (const Status in = BringIn(id, remote, sequence, &step); !in) {
    if (const Status out = actions_.TakeOut(id); !out) {
      log::Warn("Cannot undo a failed join; the leader will retry",
                {{"raft_id", id.value()}, {"error", out.error().message}});
    }
    return Annotate(in.error(), "add " + remote.http_address + ": " + step);
  }
  return id;
}

RemoteStatus Admission::AwaitFollowing(RemoteStatus remote) {
  // What was asked first may be older than its promotion, or it is starting.
  static_cast<void>(PollUntil(clock_, clock_.Now() + kLeaderTimeout, kPollInterval, [&] {
    if (!remote.leader.empty() || member_.is_stopping()) return true;
    auto now = peers_.GetStatus(remote.http_address, clock_.Now() + kLeaderTimeout);
    if (now && now->raft_address == remote.raft_address) remote = std::move(*now);
    return !remote.leader.empty();
  }));
  return remote;
}

std::optional<RaftId> Admission::FindVoter(const RemoteStatus& remote) const {
  const auto configuration = member_.configuration();
  for (const auto& member : MembersOf(*store_.view()->cluster)) {
    const bool same =
        member.http_address == remote.http_address && member.raft_address == remote.raft_address;
    if (same && configuration.HasVoter(member.raft_id)) return member.raft_id;
  }
  return std::nullopt;
}

std::optional<MetaNodeAddress> Admission::FindJoined(const RemoteStatus& remote) const {
  const MemberOptions& self = member_.options();
  const bool is_self = remote.http_address == self.http_address;
  if (!FindVoter(remote) || (!is_self && remote.leader.empty())) return std::nullopt;
  if (NeedsReadmission(remote)) return std::nullopt;
  return FindMetaNode(*store_.view()->cluster, remote.http_address, remote.raft_address);
}

Status Admission::CheckPlace(const RemoteStatus& remote) const {
  if (RecordsAt(*store_.view()->cluster, remote.http_address, remote.raft_address).size() > 1) {
    return Fail(ErrorCode::kUnavailable, remote.http_address + " is being re-admitted; try again");
  }
  const auto configuration = member_.configuration();
  const RaftId self = member_.identity().raft_id;
  for (const auto& member : MembersOf(*store_.view()->cluster)) {
    const bool same_http = member.http_address == remote.http_address;
    const bool same_raft = member.raft_address == remote.raft_address;
    if ((!same_http && !same_raft) || !configuration.HasVoter(member.raft_id)) continue;
    if (same_http && same_raft && (member.raft_id == self || !remote.leader.empty())) continue;
    // Its files may be gone: then whoever answers there is not the member that is on record.
    return Fail(ErrorCode::kPrecondition,
                remote.http_address + " is on record as a member (raft id " +
                    std::to_string(member.raft_id.value()) + ", http " + member.http_address +
                    ", raft " + member.raft_address +
                    "), but follows no leader of this cluster; if it is still starting, try "
                    "again; if it runs on an old directory, restart it on an empty one; if its "
                    "addresses have changed, remove it first (influxd-ctl -bind " +
                    member_.options().http_address + " remove-meta -force -tcpAddr " +
                    member.raft_address + " " + member.http_address + ")");
  }
  return {};
}

Status Admission::BringIn(RaftId id, const RemoteStatus& remote, MembershipSequence& sequence,
                          std::string* step) {
  *step = "check its version";
  if (Status fits = CheckJoinerLevel(*store_.view()->cluster, remote); !fits) return fits;
  *step = "enlist";
  EnlistRequest request{member_.identity().group, id, MemberAddresses(*store_.view()->cluster),
                        EnlistStep::kLearner};
  if (Status done = peers_.Enlist(remote.http_address, request, clock_.Now() + kEnlistTimeout);
      !done)
    return done;
  *step = "add as a learner";
  if (Status done = actions_.AddLearner(id); !done) return done;
  sequence.AdmitMoves();
  Status voter = MakeVoter(std::move(request), remote, step);
  sequence.HoldMoves();
  return voter;
}

Status Admission::MakeVoter(EnlistRequest request, const RemoteStatus& remote, std::string* step) {
  if (PLANTED(PromotedBeforeCaughtUp)) return actions_.Promote(request.raft_id);
  *step = "catch up through its raft address " + remote.raft_address;
  if (Status done = AwaitCaughtUp(request.raft_id); !done) return done;
  // Not before it may not start without its state: a voter that did could vote a second time.
  *step = "persist its membership";
  request.step = EnlistStep::kMember;
  if (Status done = peers_.Enlist(remote.http_address, request, clock_.Now() + kEnlistTimeout);
      !done)
    return done;
  *step = "promote to a voter";
  return actions_.Promote(request.raft_id);
}

Status Admission::AwaitCaughtUp(RaftId id) {
  Status state = Fail(ErrorCode::kTimeout,
                      "not caught up within 30 s; check that the leader can reach that address and "
                      "that the node has free disk space");
  LogIndex added;  // The first commit index seen here covers the entry that added the learner.
  const bool done = PollUntil(clock_, clock_.Now() + limits::kCatchUpTimeout, kPollInterval, [&] {
    const auto consensus = store_.consensus();
    if (consensus == nullptr || !member_.leadership().is_serving) {
      state = Fail(ErrorCode::kUnknownOutcome, "leadership was lost");
      return true;
    }
    const auto status = consensus->status();
    if (added == LogIndex()) added = status.commit;
    const LogIndex needed = std::max(added, status.catch_up_index());
    for (const auto& peer : status.peers) {
      if (peer.id == id && peer.is_active && peer.matched >= needed) {
        state = {};
        return true;
      }
    }
    return false;
  });
  static_cast<void>(done);  // The state says it all.
  return state;
}

Status Admission::RemoveRemains(const RemoteStatus& remote) {
  std::vector<RaftId> remains;
  const NodeIdentity self = member_.identity();
  for (const auto& member : MembersOf(*store_.view()->cluster)) {
    const bool same_place =
        member.http_address == remote.http_address || member.raft_address == remote.raft_address;
    const bool is_voter = member_.configuration().HasVoter(member.raft_id);
    if (same_place && !is_voter && member.raft_id != self.raft_id)
      remains.push_back(member.raft_id);
  }
  for (const RaftId id : remains) {
    if (Status out = actions_.TakeOut(id); !out) return out;
  }
  return {};
}

}  // namespace almanac::server
