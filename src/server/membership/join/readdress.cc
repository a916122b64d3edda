// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Members that have moved: nothing that a member says of its new addresses is recorded untried. One
// that nobody can reach at the address on record is lost to the group, and may be its quorum.
//
// Layer: server/membership.
#include "server/membership/cluster_members.h"
#include "server/membership/join/admission.h"

namespace almanac::server {
namespace {

// Together shorter than a member waits for the answer to its report.
constexpr std::chrono::seconds kReportedStatusTimeout{1};
constexpr std::chrono::seconds kReportSequenceTimeout{1};

}  // namespace

bool Admission::IsOnRecord(const MemberAddress& member) const {
  const auto view = store_.view();
  return std::ranges::any_of(MembersOf(*view->cluster), [&](const model::Member& record) {
    return record.raft_id == member.id && record.http_address == member.http &&
           record.raft_address == member.raft;
  });
}

Status Admission::CheckMove(const MemberAddress& to) {
  const MemberOptions& self = member_.options();
  if (Status reachable =
          CheckReachable({self.http_address, self.raft_address}, {to.http, to.raft}, resolve_);
      !reachable) {
    return reachable;
  }
  const auto remote = peers_.GetStatus(to.http, clock_.Now() + kReportedStatusTimeout);
  if (!remote) {
    return Fail(ErrorCode::kPrecondition,
                "no answer from " + to.http + " (" + remote.error().message +
                    "); set hostname in the member's configuration to a name or address that the "
                    "other nodes can reach, and restart it");
  }
  if (remote->http_address != to.http || remote->raft_address != to.raft) {
    return Fail(ErrorCode::kPrecondition, "another node answers at " + to.http + ": http " +
                                              remote->http_address + ", raft " +
                                              remote->raft_address);
  }
  return CheckAnswers(to.raft, resolve_, probe_);
}

std::vector<model::Member> Admission::OthersOnRecordAt(const MemberAddress& to) const {
  const auto view = store_.view();
  const auto configuration = member_.configuration();
  std::vector<model::Member> others;
  for (const model::Member& other : MembersOf(*view->cluster)) {
    const bool is_there = other.http_address == to.http || other.raft_address == to.raft;
    if (is_there && other.raft_id != to.id && configuration.Contains(other.raft_id))
      others.push_back(other);
  }
  return others;
}

Status Admission::CheckIsFree(const MemberAddress& to) {
  const auto is_at = [this](RaftId id, const std::string& http) {
    const auto who = peers_.WhoIsAt(http, clock_.Now() + kReportedStatusTimeout);
    return who && *who == id;
  };
  for (const model::Member& other : OthersOnRecordAt(to)) {
    // Its configuration may be a copy of the other one's, which then is who answers; or both want
    // one port. But where it answers itself, and the other one nowhere, that one is gone from
    // there.
    if (!is_at(other.raft_id, other.http_address) && is_at(to.id, to.http)) continue;
    return Fail(ErrorCode::kPrecondition,
                "raft id " + std::to_string(other.raft_id.value()) +
                    " already has that address (http " + other.http_address + ", raft " +
                    other.raft_address +
                    "); give the member another address, or remove the other member first");
  }
  return {};
}

Status Admission::CheckIsNoCopy(const MemberAddress& to) {
  const MemberAddress recorded = AddressOf(*store_.view()->cluster, to.id);
  if (recorded.http.empty() || recorded.http == to.http) return {};
  // One that has moved may answer there still, and then names its new address.
  const auto there = peers_.GetStatus(recorded.http, clock_.Now() + kReportedStatusTimeout);
  if (!there || there->http_address != recorded.http || there->raft_address != recorded.raft) {
    return {};
  }
  // Or another cluster's by now, whose ids are as small.
  if (there->group != GroupId{} && there->group != member_.identity().group) return {};
  const auto who = peers_.WhoIsAt(recorded.http, clock_.Now() + kReportedStatusTimeout);
  if (!who || *who != to.id) return {};
  return Fail(ErrorCode::kPrecondition,
              "raft id " + std::to_string(to.id.value()) + " still runs at " + recorded.http +
                  ": the directory of the server at " + to.http +
                  " is a copy; stop one of the two, and do not start it with that directory again");
}

Result<std::vector<MemberAddress>> Admission::Readdress(const ReaddressRequest& request) {
  const MemberAddress& to = request.member;
  if (member_.IsUnjoined() || request.group != member_.identity().group)
    return Fail(ErrorCode::kDenied, "another group");
  const bool leads = member_.leadership().is_serving;
  const bool may_belong =
      member_.configuration().Contains(to.id) || IsYetUnknown(*store_.view()->cluster, to.id);
  // Without a leader nothing can be recorded, and there may be none before this is known.
  if (!leads && (!member_.LeaderAddress().http.empty() || !may_belong))
    return Fail(ErrorCode::kNotLeader, "this node is not the leader");
  if (leads && !member_.configuration().Contains(to.id)) {
    return Fail(ErrorCode::kDenied,
                "raft id " + std::to_string(to.id.value()) + " is not a member of this cluster");
  }
  if (!IsOnRecord(to)) {
    if (const Status fit = CheckMove(to); !fit) return std::unexpected(fit.error());
  } else if (leads) {
    member_.HearAddress(to);  // It may have been elsewhere in between.
    return AddressesNow();
  }
  if (const Status free = CheckIsFree(to); !free) return std::unexpected(free.error());
  if (const Status one = CheckIsNoCopy(to); !one) return std::unexpected(one.error());
  member_.HearAddress(to);  // It may be needed for the majority that records it.
  if (!leads) return Fail(ErrorCode::kNotLeader, "this node is not the leader");
  const auto moves = actions_.TakeMoves(kReportSequenceTimeout);
  if (!moves.owns_lock()) {
    return Fail(ErrorCode::kUnavailable, "another server is being added or removed; try again");
  }
  if (const Status recorded = Record(to); !recorded) return std::unexpected(recorded.error());
  return AddressesNow();
}

std::vector<MemberAddress> Admission::AddressesNow() const {
  const MemberOptions& self = member_.options();
  auto members = MemberAddresses(*store_.view()->cluster);
  for (MemberAddress& member : members) {
    // Its own record may not have caught up with it, and waits for who hears of it by this.
    if (member.id == member_.identity().raft_id)
      member = {member.id, self.http_address, self.raft_address};
  }
  return members;
}

Status Admission::Record(const MemberAddress& to) {
  if (Status free = CheckIsFree(to); !free) return free;
  for (const model::Member& other : OthersOnRecordAt(to)) {
    if (IsBeingRemoved(*store_.view()->cluster, other.http_address)) {
      return Fail(ErrorCode::kUnavailable,
                  "the previous member at that address is being removed; try again");
    }
  }
  const auto moved = actions_.Execute(model::UpdateMember{to.id, to.http, to.raft});
  return moved ? Status{} : Status(std::unexpected(moved.error()));
}

Status Admission::RecordSelf() {
  const MemberOptions& options = member_.options();
  const MemberAddress self{member_.identity().raft_id, options.http_address, options.raft_address};
  if (IsOnRecord(self)) return {};
  if (Status fit = CheckMove(self); !fit) return fit;
  return Record(self);
}

}  // namespace almanac::server
