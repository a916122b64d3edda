// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/peer/membership_json.h"

#include <optional>

#include <boost/json.hpp>

#include "base/text/valid_utf8.h"
#include "http/json_fields.h"
#include "model/group_id.h"

namespace almanac::server {
namespace {

namespace json = boost::json;

std::string PeerJsonText(const json::object& object) { return ValidUtf8(json::serialize(object)); }

constexpr std::size_t kMembersMax = 1000;

/// A JSON object, or the error that a person can use.
Result<json::object> ParseObject(std::string_view text) {
  boost::system::error_code error;
  json::value value = json::parse(json::string_view(text.data(), text.size()), error);
  if (error) return Fail(ErrorCode::kInvalid, "not JSON: " + error.message());
  if (!value.is_object()) return Fail(ErrorCode::kInvalid, "not a JSON object");
  return std::move(value.as_object());
}

json::object MemberObject(const MemberAddress& member) {
  return {{"raft_id", member.id.value()}, {"http", member.http}, {"raft", member.raft}};
}

Result<MemberAddress> ParseMember(const json::object& object) {
  MemberAddress member{RaftId(http::JsonNumber(object, "raft_id")), http::JsonText(object, "http"),
                       http::JsonText(object, "raft")};
  if (member.id == RaftId() || member.raft.empty()) {
    return Fail(ErrorCode::kInvalid, "a member needs raft_id and raft");
  }
  return member;
}

json::array MemberArray(const std::vector<MemberAddress>& members) {
  json::array out;
  for (const MemberAddress& member : members) out.push_back(MemberObject(member));
  return out;
}

Result<std::vector<MemberAddress>> MembersOfObject(const json::object& object) {
  const json::value* list = object.if_contains("members");
  if (list == nullptr || !list->is_array() || list->as_array().size() > kMembersMax) {
    return Fail(ErrorCode::kInvalid, "members is not a list of at most 1000");
  }
  std::vector<MemberAddress> out;
  for (const json::value& item : list->as_array()) {
    if (!item.is_object()) return Fail(ErrorCode::kInvalid, "a member is not an object");
    auto member = ParseMember(item.as_object());
    if (!member) return std::unexpected(member.error());
    out.push_back(std::move(*member));
  }
  return out;
}

std::string_view StepName(EnlistStep step) {
  switch (step) {
    case EnlistStep::kReserve:
      return "reserve";
    case EnlistStep::kPromise:
      return "promise";
    case EnlistStep::kRelease:
      return "release";
    case EnlistStep::kLearner:
      return "learner";
    case EnlistStep::kMember:
      return "member";
    case EnlistStep::kListed:
      return "listed";
    case EnlistStep::kRecall:
      return "recall";
  }
  return "";
}

/// Absent, it is the one that there has always been.
std::optional<EnlistStep> ParseStep(const json::object& object) {
  if (!object.contains("step")) return EnlistStep::kLearner;
  const std::string text = http::JsonText(object, "step");
  for (const EnlistStep step :
       {EnlistStep::kReserve, EnlistStep::kPromise, EnlistStep::kRelease, EnlistStep::kLearner,
        EnlistStep::kMember, EnlistStep::kListed, EnlistStep::kRecall}) {
    if (text == StepName(step)) return step;
  }
  return std::nullopt;
}

}  // namespace

std::string FormatEnlistRequest(const EnlistRequest& request) {
  return PeerJsonText(json::object{{"group_id", model::GroupIdText(request.group)},
                                   {"raft_id", request.raft_id.value()},
                                   {"members", MemberArray(request.members)},
                                   {"step", StepName(request.step)},
                                   {"node_id", request.node_id.value()}});
}

Result<EnlistRequest> ParseEnlistRequest(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  EnlistRequest request;
  const auto group = model::ParseGroupId(http::JsonText(*object, "group_id"));
  if (!group) return std::unexpected(group.error());
  request.group = *group;
  const auto step = ParseStep(*object);
  if (!step)
    return Fail(ErrorCode::kInvalid,
                "step is not reserve, promise, release, learner, member, listed or recall");
  request.step = *step;
  request.raft_id = RaftId(http::JsonNumber(*object, "raft_id"));
  request.node_id = NodeId(http::JsonNumber(*object, "node_id"));
  const bool has_group =
      request.step == EnlistStep::kLearner || request.step == EnlistStep::kMember;
  if (request.raft_id == RaftId() && has_group)
    return Fail(ErrorCode::kInvalid, "raft_id is missing");
  auto members = MembersOfObject(*object);
  if (!members) return std::unexpected(members.error());
  request.members = std::move(*members);
  return request;
}

std::string FormatMembers(const std::vector<MemberAddress>& members) {
  return PeerJsonText(json::object{{"members", MemberArray(members)}});
}

Result<std::vector<MemberAddress>> ParseMembers(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  return MembersOfObject(*object);
}

std::string FormatReaddressRequest(const ReaddressRequest& request) {
  json::object object = MemberObject(request.member);
  object["group_id"] = model::GroupIdText(request.group);
  return PeerJsonText(object);
}

Result<ReaddressRequest> ParseReaddressRequest(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  const auto group = model::ParseGroupId(http::JsonText(*object, "group_id"));
  if (!group) return std::unexpected(group.error());
  auto member = ParseMember(*object);
  if (!member) return std::unexpected(member.error());
  if (member->http.empty()) return Fail(ErrorCode::kInvalid, "http is missing");
  return ReaddressRequest{*group, std::move(*member)};
}

std::string FormatConfirmRemovalRequest(const ConfirmRemovalRequest& request) {
  return PeerJsonText(json::object{{"group_id", model::GroupIdText(request.group)},
                                   {"raft_id", request.raft_id.value()},
                                   {"voter_address", request.voter_address}});
}

Result<ConfirmRemovalRequest> ParseConfirmRemovalRequest(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  const auto group = model::ParseGroupId(http::JsonText(*object, "group_id"));
  if (!group) return std::unexpected(group.error());
  const RaftId id(http::JsonNumber(*object, "raft_id"));
  if (id == RaftId()) return Fail(ErrorCode::kInvalid, "raft_id is missing");
  return ConfirmRemovalRequest{*group, id, http::JsonText(*object, "voter_address")};
}

Result<RemoteStatus> ParseRemoteStatus(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  return RemoteStatus{http::JsonText(*object, "nodeType"), http::JsonText(*object, "leader"),
                      http::JsonText(*object, "httpAddr"), http::JsonText(*object, "raftAddr"),
                      http::JsonTexts(*object, "peers"),   {}};
}

Result<MetaIndex> ParseStateIndex(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  if (object->if_contains("index") == nullptr)
    return Fail(ErrorCode::kInvalid, "no index in the answer");
  return MetaIndex(http::JsonNumber(*object, "index"));
}

Result<RaftId> ParseStateRaftId(std::string_view text) {
  const auto object = ParseObject(text);
  if (!object) return std::unexpected(object.error());
  return RaftId(http::JsonNumber(*object, "raft_id"));
}

std::string ParseErrorText(std::string_view body) {
  constexpr std::size_t kShown = 200;
  const auto object = ParseObject(body);
  if (object && object->if_contains("error") != nullptr) return http::JsonText(*object, "error");
  return std::string(body.substr(0, kShown));
}

}  // namespace almanac::server
