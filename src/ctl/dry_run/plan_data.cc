// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// -dry-run of what changes data nodes and shards.
#include <algorithm>
#include <set>
#include <utility>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "ctl/dry_run/plans.h"
#include "ctl/survey.h"
#include "http/url.h"

namespace almanac::ctl {
namespace {

/// What every command here needs: the nodes, and a leader.
struct Facts {
  Survey survey;
  Plan plan;
};

std::expected<Facts, CommandError> Gather(Invocation& invocation) {
  auto survey = Look(invocation, kCluster);
  if (!survey) return std::unexpected(survey.error());
  Facts facts{std::move(*survey), {}};
  if (facts.survey.IsWithoutLeader()) facts.plan.against.push_back(HasNoLeader(facts.survey.asked));
  return facts;
}

/// False, with a reason, unless it is a data node of the cluster.
bool CheckListed(const std::string& address, Facts* facts) {
  if (facts->survey.FindData(address) != nullptr) return true;
  const std::string hint = facts->survey.HintAtPort(address, /*is_meta=*/false);
  facts->plan.against.push_back(address + " is not a data node of this cluster" +
                                (hint.empty() ? "" : "; " + hint));
  return false;
}

/// A reason against the plan where it doesn't answer.
void CheckUp(Invocation& invocation, const std::string& address, Plan* plan) {
  if (const auto status = Probe(invocation, address, "data"); !status)
    plan->against.push_back(status.error());
}

/// A reason against the plan where it belongs to another cluster.
void CheckCluster(const std::string& address, const ShownStatus& status, const Survey& survey,
                  Plan* plan) {
  const auto is_ours = [&](const std::string& meta) { return survey.FindMeta(meta) != nullptr; };
  if (!status.meta_addresses.empty() && std::ranges::none_of(status.meta_addresses, is_ours)) {
    plan->against.push_back(address + " belongs to another cluster: its first server is " +
                            status.meta_addresses[0]);
  }
}

/// The meta nodes do not publish data-use-tls, but every registered data node must agree with it.
void CheckDataTls(const Clock& clock, const std::string& address, const Survey& survey,
                  Plan* plan) {
  const bool uses_tls = http::Identify(clock, address).uses_tls;
  for (const ShownNode& node : survey.cluster.data) {
    if (node.tcp_address == address) continue;
    const http::Listener other = http::Identify(clock, node.tcp_address);
    if (other.service != http::Service::kDataTcp) continue;
    if (other.uses_tls == uses_tls) return;
    plan->against.push_back(address + (uses_tls ? " uses TLS" : " does not use TLS") +
                            ", unlike data node " + node.tcp_address +
                            "; all data nodes must match data-use-tls of the meta nodes");
    return;
  }
  plan->would.push_back(std::string("fail unless data-use-tls = ") + (uses_tls ? "true" : "false") +
                        " on the meta nodes; the dry run cannot read that setting");
}

/// The server examines the shards and the data nodes, so that the response stays small.
std::expected<ShownPreview, CommandError> AskPreview(Invocation& invocation,
                                                     const FormFields& form) {
  std::string path = "/dry-run";
  char separator = '?';
  for (const auto& [key, value] : form) {
    path += std::exchange(separator, '&') + key + "=" + http::Escape(value);
  }
  const auto body = invocation.Get(kCluster, path);
  if (!body) return Failed(invocation, body.error());
  auto preview = ParsePreview(*body);
  if (!preview) return OperationError(preview.error().message);
  return std::move(*preview);
}

/// The server's refusal repeats any problem that was found here.
Plan WithRefusal(Plan plan, const ShownPreview& preview) {
  if (plan.against.empty() && !preview.refusal.empty()) plan.against.push_back(preview.refusal);
  return plan;
}

/// "shard 1 (db.rp)"; empty, with a reason against the plan, if there is none.
std::string ShardText(const std::string& id, const ShownPreview& preview, Plan* plan) {
  const std::string name = "shard " + std::to_string(ParseUnsigned(id).value_or(0));
  if (preview.has_shard) return name + " (" + preview.database + "." + preview.policy + ")";
  plan->against.push_back("there is no " + name);
  return "";
}

bool IsOwnedBy(const ShownPreview& preview, const std::string& address) {
  return std::ranges::find(preview.owners, address) != preview.owners.end();
}

/// What `remove-data -force` loses of the shards that have another replica.
void AddUnmergedLosses(const std::string& address, const ShownPreview& preview, Plan* plan) {
  if (preview.owned > preview.last_copy_count) {
    std::string loss = "any points that only " + address + " holds";
    if (preview.doubtful_count > 0) {
      loss += "; no other replica is known to be complete for " +
              Count(preview.doubtful_count, "shard");
    }
    plan->loses.push_back(std::move(loss));
  }
  if (preview.conflicting_count > 0) {
    plan->loses.push_back("the values of " + address + " in " +
                          Count(preview.conflicting_count, "shard") + " whose replicas conflict");
  }
}

}  // namespace

PlanResult PlanAddData(Invocation& invocation, const CommandFlags& /*flags*/,
                       const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return std::unexpected(facts.error());
  const std::string& address = arguments[0];
  Plan& plan = facts->plan;
  if (const ShownNode* there = facts->survey.FindData(address)) {
    plan.would.push_back("attach data node " + std::to_string(there->id) + " at " + address +
                         " again, with the same id");
  } else {
    plan.would.push_back("add data node " + address + " to the cluster, which has " +
                         Count(facts->survey.cluster.data.size(), "data node"));
  }
  if (const auto status = Probe(invocation, address, "data")) {
    CheckCluster(address, *status, facts->survey, &plan);
    if (facts->survey.FindData(address) == nullptr) {
      CheckDataTls(invocation.environment().clock, address, facts->survey, &plan);
    }
  } else if (facts->survey.FindData(address) == nullptr) {
    plan.against.push_back(status.error());
  } else {
    plan.would.push_back("succeed with a warning: " + status.error());
  }
  return plan;
}

PlanResult PlanRemoveData(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return std::unexpected(facts.error());
  const std::string& address = arguments[0];
  Plan& plan = facts->plan;
  if (!CheckListed(address, &*facts)) return plan;
  const auto preview = AskPreview(
      invocation,
      {{"command", "remove-data"}, {"src", address}, {"force", flags.force ? "true" : "false"}});
  if (!preview) return std::unexpected(preview.error());
  plan.would.push_back("remove data node " + std::to_string(facts->survey.FindData(address)->id) +
                       " at " + address + ", an owner of " + Count(preview->owned, "shard"));
  if (preview->merged > 0) {
    plan.would.push_back("first merge " + Count(preview->merged, "shard") +
                         " into the other owners");
  }
  if (flags.force) {
    plan.would.emplace_back("not contact the node, which keeps its files");
  } else if (preview->keeps_files_because.empty()) {
    plan.would.emplace_back("make the node delete all its data");
  } else {
    plan.would.push_back("leave the node's files in place: " + preview->keeps_files_because);
  }
  if (!preview->warning.empty()) plan.would.push_back("warn that " + preview->warning);
  if (!preview->has_delivered && (flags.force || preview->refusal.empty())) {
    plan.loses.push_back("any writes that " + address + " has not delivered to other nodes yet");
  }
  if (flags.force) AddUnmergedLosses(address, *preview, &plan);
  if (preview->last_copy_count > 0) {
    const std::string lost =
        preview->last_copy_count == 1
            ? NameShards(preview->last_copies)
            : Count(preview->last_copy_count, "shard") + ": " + ListOf(preview->last_copies);
    if (flags.force) {
      plan.would.push_back("give up the only copy of " + lost);
      plan.loses.push_back("all points in " + lost);
    } else {
      plan.against.push_back("the node has the only copy of " + lost);
    }
  }
  return flags.force ? plan : WithRefusal(plan, *preview);
}

PlanResult PlanUpdateData(Invocation& invocation, const CommandFlags& /*flags*/,
                          const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return std::unexpected(facts.error());
  Plan& plan = facts->plan;
  if (!CheckListed(arguments[0], &*facts)) return plan;
  plan.would.push_back("make " + arguments[1] + " replace data node " +
                       std::to_string(facts->survey.FindData(arguments[0])->id) + " at " +
                       arguments[0] + "; the shard files must already be on the new node");
  if (facts->survey.FindData(arguments[1]) != nullptr) {
    plan.against.push_back(arguments[1] + " is already a data node of this cluster");
  }
  if (const auto status = Probe(invocation, arguments[1], "data")) {
    CheckCluster(arguments[1], *status, facts->survey, &plan);
  } else {
    plan.against.push_back(status.error());
  }
  return plan;
}

PlanResult PlanCopyShard(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return std::unexpected(facts.error());
  const std::string& from = arguments[0];
  const std::string& to = arguments[1];
  Plan& plan = facts->plan;
  const auto preview =
      AskPreview(invocation,
                 {{"command", "copy-shard"}, {"src", from}, {"dest", to}, {"shard", arguments[2]}});
  if (!preview) return std::unexpected(preview.error());
  if (const std::string shard = ShardText(arguments[2], *preview, &plan); !shard.empty()) {
    plan.would.push_back(IsOwnedBy(*preview, to)
                             ? "merge the copies of " + shard + ", which " + to + " owns already"
                             : "copy " + shard + " from " + from + " to " + to +
                                   ", which then owns it too");
    if (!IsOwnedBy(*preview, from)) plan.against.push_back(from + " does not own the shard");
  }
  for (const std::string& address : {from, to}) {
    if (CheckListed(address, &*facts)) CheckUp(invocation, address, &plan);
  }
  return WithRefusal(plan, *preview);
}

PlanResult PlanRemoveShard(Invocation& invocation, const CommandFlags& flags,
                           const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return std::unexpected(facts.error());
  const std::string& from = arguments[0];
  Plan& plan = facts->plan;
  if (CheckListed(from, &*facts)) CheckUp(invocation, from, &plan);
  const auto preview = AskPreview(invocation, {{"command", "remove-shard"},
                                               {"src", from},
                                               {"shard", arguments[1]},
                                               {"force", flags.force ? "true" : "false"}});
  if (!preview) return std::unexpected(preview.error());
  const std::string shard = ShardText(arguments[1], *preview, &plan);
  if (shard.empty()) return plan;
  plan.would.push_back("delete the copy of " + shard + " on " + from);
  if (preview->merged > 0) plan.would.emplace_back("first merge it into the other owners");
  if (preview->last_copy_count > 0 && flags.force) {
    plan.would.push_back("give up the only copy of " + shard);
    plan.loses.push_back("all points in " + shard);
  } else if (preview->last_copy_count > 0) {
    plan.against.emplace_back("this is the only copy of the shard");
  } else if (!preview->refusal.empty() && !IsOwnedBy(*preview, from)) {
    plan.against.push_back(from + " does not own the shard");
  } else if (flags.force) {
    plan.loses.push_back("any points of " + shard + " that only " + from + " holds");
  } else if (preview->conflicting_count > 0) {
    plan.loses.push_back("the values of " + shard + " on " + from +
                         " that conflict with another replica");
  }
  return WithRefusal(plan, *preview);
}

FormFields TruncationForm(const CommandFlags& flags) {
  FormFields form = {{"delay", FormatGoDuration(flags.delay)}};
  if (!flags.database.empty()) form.emplace_back("db", flags.database);
  if (flags.force) form.emplace_back("force", "true");
  return form;
}

PlanResult PlanTruncateShards(Invocation& invocation, const CommandFlags& flags,
                              const Arguments& /*arguments*/) {
  auto facts = Gather(invocation);
  if (!facts) return std::unexpected(facts.error());
  WallTime when = invocation.environment().clock.WallNow();
  if (__builtin_add_overflow(when.unix_nanos, flags.delay.count(), &when.unix_nanos)) {
    return OperationError("-delay is too large");
  }
  std::set<std::uint64_t> groups;
  const auto count = [&](const ShownShard& shard) {
    const auto end = ParseGoTime(shard.end_time);
    const auto cut = ParseGoTime(shard.truncated_at);
    const bool is_cut = cut && *cut && (*cut)->unix_nanos <= when.unix_nanos;
    const bool ends_later = end && *end && (*end)->unix_nanos > when.unix_nanos;
    if (ends_later && !is_cut) groups.insert(shard.shard_group_id);
  };
  FormFields form = TruncationForm(flags);
  form.emplace_back("command", "truncate-shards");
  const auto preview = AskPreview(invocation, form);
  // The reference has no preview, cuts every group, and never refuses the command.
  const std::optional<std::size_t> chosen = preview ? preview->groups : std::nullopt;
  if (!chosen && !flags.database.empty()) {
    return preview ? OperationError("-db needs meta servers of version 0.12.0 or later")
                   : std::unexpected(preview.error());
  }
  const CommandResult visited = chosen ? CommandResult() : VisitShards(invocation, kCluster, count);
  if (!visited) return std::unexpected(visited.error());
  facts->plan.would.push_back("end " + Count(chosen.value_or(groups.size()), "shard group") +
                              " at " + FormatGoTime(when) +
                              "; a group that starts later ends at its start");
  if (preview && !preview->warning.empty())
    facts->plan.would.push_back("warn that " + preview->warning);
  return preview ? WithRefusal(facts->plan, *preview) : facts->plan;
}

}  // namespace almanac::ctl
