// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// -dry-run of what changes the group of meta nodes, and of join and leave.
#include <algorithm>
#include <ostream>

#include "base/os/loopback.h"
#include "ctl/commands/local_nodes.h"
#include "ctl/dry_run/plans.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

void CheckLeader(const Survey& survey, Plan* plan) {
  if (survey.IsWithoutLeader()) {
    plan->against.push_back(HasNoLeader(survey.asked));
  }
}

Plan PlanToAdd(Invocation& invocation, const Survey& survey, const std::string& address) {
  Plan plan;
  if (const ShownNode* there = survey.FindMeta(address)) {
    plan.would.push_back("change nothing: " + address + " is meta node " +
                         std::to_string(there->id) + " already");
    return plan;
  }
  if (survey.state && !survey.state->is_member) {
    plan.would.push_back("create a new cluster on " + survey.asked);
  }
  if (address != survey.asked) {
    // Without a leader it shows none of them.
    const std::string size = survey.IsWithoutLeader()
                                 ? ""
                                 : ", which has " + Count(survey.cluster.meta.size(), "meta node");
    plan.would.push_back("add meta node " + address + " to the cluster of " + survey.asked + size);
  }
  CheckLeader(survey, &plan);
  const auto status = Probe(invocation, address, "meta");
  if (!status) {
    plan.against.push_back(status.error());
  } else if (!status->leader.empty()) {
    plan.against.push_back(address + " is a member of another cluster, which " + status->leader +
                           " leads");
  }
  return plan;
}

/// By the metadata where nobody says who votes: they differ while somebody joins or leaves only.
std::vector<std::string> Voters(const Survey& survey) {
  std::vector<std::string> out;
  if (!survey.state) {
    for (const ShownNode& node : survey.cluster.meta) out.push_back(node.address);
    return out;
  }
  for (const ShownMember& member : survey.state->members) {
    if (member.is_voter) out.push_back(member.http_address);
  }
  return out;
}

/// Whether a majority of the voters that would remain is up.
void CheckRemaining(Invocation& invocation, const Survey& survey, const std::string& address,
                    Plan* plan) {
  std::size_t voters = 0;
  std::size_t up = 0;
  for (const std::string& voter : Voters(survey)) {
    if (voter == address) continue;
    ++voters;
    if (Probe(invocation, voter, "meta")) ++up;
  }
  if (voters == 0) {
    plan->against.emplace_back(kIsLastOne);
  } else if (up <= voters / 2) {
    plan->against.push_back("of the " + Count(voters, "voter") + " that would remain " +
                            std::to_string(up) + (up == 1 ? " is" : " are") +
                            " up, which is not a majority");
  }
}

Plan PlanToRemove(Invocation& invocation, const Survey& survey, const std::string& address,
                  bool is_forced) {
  Plan plan;
  // Without a leader the list of nodes is empty.
  if (survey.IsWithoutLeader()) {
    plan.against.push_back(is_forced
                               ? HasNoLeader(survey.asked)
                               : address +
                                     " is still a member of its cluster, but has no leader; if the "
                                     "other members have one, remove it there with -force");
    return plan;
  }
  const ShownNode* there = survey.FindMeta(address);
  if (there == nullptr) {
    plan.against.push_back(address + " is not a meta node of this cluster");
    return plan;
  }
  plan.would.push_back("remove meta node " + std::to_string(there->id) + " at " + address + "; " +
                       Count(survey.cluster.meta.size() - 1, "meta node") + " would remain");
  plan.would.push_back("make " + address + " delete its Raft state when it learns of the removal");
  CheckRemaining(invocation, survey, address, &plan);
  const auto status = Probe(invocation, address, "meta");
  if (!status && !is_forced) {
    plan.against.push_back(status.error() + "; use -force to remove it anyway");
  }
  return plan;
}

}  // namespace

PlanResult PlanAddMeta(Invocation& invocation, const CommandFlags& /*flags*/,
                       const Arguments& arguments) {
  const auto survey = Look(invocation, kCluster);
  if (!survey) return std::unexpected(survey.error());
  return PlanToAdd(invocation, *survey, arguments[0]);
}

PlanResult PlanRemoveMeta(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments) {
  // Without -force the node itself is asked to go, as the command does it.
  const bool asks_itself = !flags.force && !invocation.uses_admin();
  const auto survey = Look(invocation, asks_itself ? arguments[0] : kCluster);
  if (!survey) return std::unexpected(survey.error());
  Plan plan = PlanToRemove(invocation, *survey, arguments[0], flags.force);
  if (flags.force && survey->state) {
    std::string reason = WhyNotTheSame(*survey->state, arguments[0], flags.tcp_address);
    if (!reason.empty()) plan.against.push_back(std::move(reason));
  }
  return plan;
}

PlanResult PlanTransferLeader(Invocation& invocation, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  const auto survey = Look(invocation, kCluster);
  if (!survey) return std::unexpected(survey.error());
  if (!survey->state)
    return OperationError(survey->asked +
                          " does not report its Raft members; this command needs Almanac");
  Plan plan;
  CheckLeader(*survey, &plan);
  const ShownMember* leader = survey->Leader();
  const std::string from = leader == nullptr ? "no server" : leader->http_address;
  const std::vector<std::string> voters = Voters(*survey);
  std::string to = arguments.empty() ? "" : arguments[0];
  // As the servers take it.
  if (std::string meant = FindAddress(voters, to); !meant.empty()) to = std::move(meant);
  if (to == from) {
    plan.would.push_back("change nothing: " + to + " is already the leader");
    return plan;
  }
  std::size_t up = 0;
  bool is_voter = false;
  for (const std::string& voter : voters) {
    if (voter == from || (!to.empty() && voter != to)) continue;
    is_voter = true;
    if (const auto status = Probe(invocation, voter, "meta")) {
      ++up;
    } else if (!to.empty()) {
      plan.against.push_back(status.error());
    }
  }
  plan.would.push_back("make " + (to.empty() ? "the most up-to-date voter" : to) +
                       " the leader instead of " + from);
  if (!to.empty() && !is_voter) plan.against.push_back(to + " is not a voter of this cluster");
  if (to.empty() && up == 0) plan.against.emplace_back("no other voter is up");
  return plan;
}

PlanResult PlanJoin(Invocation& invocation, const CommandFlags& /*flags*/,
                    const Arguments& arguments) {
  const auto survey = Look(invocation, JoinTarget(arguments));
  if (!survey) return std::unexpected(survey.error());
  const std::string meta = LocalMetaAddress(invocation);
  const std::string data = LocalDataAddress(invocation);
  Plan plan;
  const bool has_meta = Probe(invocation, meta, "meta").has_value();
  const auto data_status = Probe(invocation, data, "data");
  if (has_meta) plan = PlanToAdd(invocation, *survey, meta);
  if (data_status) plan.would.push_back("add data node " + data);
  if (!has_meta && !data_status) {
    plan.against.push_back("there is no meta node on " + meta + " and no data node on " + data);
  }
  return plan;
}

PlanResult PlanLeave(Invocation& invocation, const CommandFlags& /*flags*/,
                     const Arguments& /*arguments*/) {
  const std::string meta = LocalMetaAddress(invocation);
  const std::string data = LocalDataAddress(invocation);
  Plan plan;
  if (const auto status = Probe(invocation, data, "data"); status) {
    if (!status->meta_addresses.empty()) {
      plan.would.push_back("remove data node " + data + ", which then deletes all its data");
      const std::string& server = status->meta_addresses.front();
      if (const Status may = invocation.MayAuthorize(invocation.flags().bind, server); !may) {
        plan.against.push_back(data + " names " + server + " as its meta server, but " +
                               may.error().message);
      } else if (const auto copies = CheckCopiesElsewhere(invocation, server, data); !copies) {
        plan.against.push_back(copies.error().message);
      }
    }
  }
  if (const auto status = Probe(invocation, meta, "meta");
      status &&
      (!status->leader.empty() || AskState(invocation, meta).value_or(ShownState()).is_member)) {
    const auto survey = Look(invocation, meta);
    if (!survey) return std::unexpected(survey.error());
    const Plan removal = PlanToRemove(invocation, *survey, meta, false);
    plan.would.insert(plan.would.end(), removal.would.begin(), removal.would.end());
    plan.against.insert(plan.against.end(), removal.against.begin(), removal.against.end());
  }
  if (plan.would.empty() && plan.against.empty()) {
    plan.against.push_back("found no cluster member on " + data + " and " + meta);
  }
  return plan;
}

CommandResult PrintPlan(Invocation& invocation, std::string_view command, const Plan& plan) {
  std::ostream& out = invocation.out();
  for (const std::string& step : plan.would) out << "Would " << step << "\n";
  for (const std::string& reason : plan.against) out << "Problem: " << reason << "\n";
  invocation.SetAnswer(JsonObject()
                           .Text("command", command)
                           .Flag("dry_run", true)
                           .Texts("would", plan.would)
                           .Texts("against", plan.against)
                           .Texts("loses", plan.loses)
                           .ToString());
  for (const std::string& loss : plan.loses)
    out << "DATA LOSS: the cluster would lose " << loss << "\n";
  if (plan.against.empty()) {
    if (plan.loses.empty()) out << "No problems found\n";
    return {};
  }
  return NewError(CommandError{
      false, "the dry run found " + Count(plan.against.size(), "problem") + "; nothing was changed",
      ""});
}

}  // namespace almanac::ctl
