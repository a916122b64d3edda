// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl raft: every member of the Raft group as it sees itself. Not in the original.
#include <algorithm>
#include <ostream>
#include <string>

#include "ctl/commands/definitions.h"
#include "ctl/json_answers.h"
#include "ctl/output/table.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

struct MemberView {
  ShownMember member;
  std::expected<ShownState, Refusal> state;
};

std::string RoleOf(const MemberView& view) {
  if (!view.state) return view.state.error().status == 0 ? "down" : "refuses";
  if (view.state->leader == view.member.raft_address) return "leader";
  return view.member.is_voter ? "follower" : "learner";
}

std::uint64_t FurthestOf(const std::vector<MemberView>& views) {
  std::uint64_t furthest = 0;
  for (const MemberView& view : views) {
    if (view.state) furthest = std::max(furthest, view.state->applied);
  }
  return furthest;
}

std::string ToJson(const std::vector<MemberView>& views) {
  const std::uint64_t furthest = FurthestOf(views);
  boost::json::array members;
  for (const MemberView& view : views) {
    JsonObject member;
    member.Number("raft_id", view.member.raft_id)
        .Text("http", view.member.http_address)
        .Text("raft", view.member.raft_address)
        .Flag("voter", view.member.is_voter)
        .Text("role", RoleOf(view));
    if (view.state) {
      member.Number("term", view.state->term)
          .Number("applied", view.state->applied)
          .Number("lag", furthest - view.state->applied);
    }
    members.push_back(member.json());
  }
  return JsonObject().Put("members", members).ToString();
}

void Print(const std::vector<MemberView>& views, std::ostream& out) {
  const std::uint64_t furthest = FurthestOf(views);
  std::vector<TableRow> rows = {
      {"ID", "HTTP Address", "Raft Address", "Role", "Term", "Applied", "Lag"}};
  for (const MemberView& view : views) {
    TableRow row = {std::to_string(view.member.raft_id), view.member.http_address,
                    view.member.raft_address, RoleOf(view)};
    if (view.state) {
      row.insert(row.end(), {std::to_string(view.state->term), std::to_string(view.state->applied),
                             std::to_string(furthest - view.state->applied)});
    }
    rows.push_back(std::move(row));
  }
  out << "Raft\n==========\n";
  PrintSpaceTable(rows, out);
}

CommandResult ShowRaft(Invocation& invocation, const CommandFlags& /*flags*/,
                       const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  const auto asked = AskState(invocation, kCluster);
  const std::string& bind = invocation.flags().bind;
  if (!asked) return NewError(Failed(invocation, asked.error()).error());
  std::vector<MemberView> views;
  for (const ShownMember& member : asked->members) {
    views.push_back({member, AskState(invocation, member.http_address)});
  }
  invocation.SetAnswer(ToJson(views));
  Print(views, invocation.out());
  for (const MemberView& view : views) {
    if (view.state || view.state.error().status == 0) continue;
    invocation.Warn(view.member.http_address +
                    " is running but refused the request: " + view.state.error().message +
                    "; check its internal-shared-secret and its clock");
  }
  if (!asked->leader.empty()) return {};
  return NewError(CommandError{false, bind + " has no leader",
                               "to see why, run: " + invocation.Run(bind, "health")});
}

}  // namespace

Command RaftCommand() {
  return {.name = "raft",
          .summary = "show the Raft members and their replication lag",
          .run = ShowRaft,
          .is_ours = true};
}

}  // namespace almanac::ctl
