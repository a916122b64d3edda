// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// -dry-run of what changes data nodes and shards.
#include <algorithm>
#include <set>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "ctl/dry_run/plans.h"
#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

/// What every command here needs: the nodes, the shards, and a leader.
struct Facts {
  Survey survey;
  std::vector<ShownShard> shards;
  Plan plan;
};

tl::expected<Facts, CommandError> Gather(Invocation& invocation, bool asks_owners = false) {
  auto survey = Look(invocation, invocation.flags().bind);
  if (!survey) return tl::unexpected(survey.error());
  Facts facts{std::move(*survey), {}, {}};
  if (facts.survey.IsWithoutLeader()) {
    facts.plan.against.push_back(HasNoLeader(facts.survey.asked));
    return facts;
  }
  auto shards = LookAtShards(invocation, invocation.flags().bind, asks_owners);
  if (!shards) return tl::unexpected(shards.error());
  facts.shards = std::move(*shards);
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

const ShownShard* FindShard(const std::string& text, Facts* facts) {
  const std::uint64_t id = ParseUnsigned(text).value_or(0);
  const auto found = std::ranges::find(facts->shards, id, &ShownShard::id);
  if (found != facts->shards.end()) return &*found;
  facts->plan.against.push_back("there is no shard " + std::to_string(id));
  return nullptr;
}

std::string ShardText(const ShownShard& shard) {
  return "shard " + std::to_string(shard.id) + " (" + shard.database + "." +
         shard.retention_policy + ")";
}

}  // namespace

PlanResult PlanAddData(Invocation& invocation, const CommandFlags& /*flags*/,
                       const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return tl::unexpected(facts.error());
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
  auto facts = Gather(invocation, /*asks_owners=*/true);
  if (!facts) return tl::unexpected(facts.error());
  const std::string& address = arguments[0];
  Plan& plan = facts->plan;
  if (!CheckListed(address, &*facts)) return plan;
  const auto owned =
      static_cast<std::size_t>(std::ranges::count_if(facts->shards, [&](const ShownShard& shard) {
        return FindOwner(shard, address) != nullptr;
      }));
  const std::vector<std::uint64_t> only_here = OnlyCopiesOn(facts->shards, address);
  plan.would.push_back("remove data node " + std::to_string(facts->survey.FindData(address)->id) +
                       " at " + address + ", an owner of " + Count(owned, "shard"));
  plan.would.push_back(flags.force ? "not contact the node, which keeps its files"
                                   : "make the node delete all its data");
  if (!only_here.empty()) {
    const std::string lost = only_here.size() == 1
                                 ? NameShards(only_here)
                                 : Count(only_here.size(), "shard") + ": " + ListOf(only_here);
    if (flags.force) {
      plan.would.push_back("give up the only copy of " + lost);
      plan.loses.push_back("all points in " + lost);
    } else {
      plan.against.push_back("the node has the only copy of " + lost);
    }
  }
  if (!flags.force) CheckUp(invocation, address, &plan);
  return plan;
}

PlanResult PlanUpdateData(Invocation& invocation, const CommandFlags& /*flags*/,
                          const Arguments& arguments) {
  auto facts = Gather(invocation);
  if (!facts) return tl::unexpected(facts.error());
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
  auto facts = Gather(invocation, /*asks_owners=*/true);
  if (!facts) return tl::unexpected(facts.error());
  const std::string& from = arguments[0];
  const std::string& to = arguments[1];
  Plan& plan = facts->plan;
  const ShownShard* shard = FindShard(arguments[2], &*facts);
  if (shard != nullptr) {
    plan.would.push_back("copy " + ShardText(*shard) + " from " + from + " to " + to +
                         ", which then owns it too");
    if (FindOwner(*shard, from) == nullptr)
      plan.against.push_back(from + " does not own the shard");
    const ShownOwner* there = FindOwner(*shard, to);
    if (there != nullptr && !there->state.empty())
      plan.against.push_back(to + " already owns the shard");
  }
  for (const std::string& address : {from, to}) {
    if (CheckListed(address, &*facts)) CheckUp(invocation, address, &plan);
  }
  return plan;
}

PlanResult PlanRemoveShard(Invocation& invocation, const CommandFlags& flags,
                           const Arguments& arguments) {
  auto facts = Gather(invocation, /*asks_owners=*/true);
  if (!facts) return tl::unexpected(facts.error());
  const std::string& from = arguments[0];
  Plan& plan = facts->plan;
  if (CheckListed(from, &*facts)) CheckUp(invocation, from, &plan);
  const ShownShard* shard = FindShard(arguments[1], &*facts);
  if (shard != nullptr) {
    plan.would.push_back("delete the copy of " + ShardText(*shard) + " on " + from);
    if (FindOwner(*shard, from) == nullptr) {
      plan.against.push_back(from + " does not own the shard");
    } else if (const auto only = OnlyCopiesOn(facts->shards, from);
               std::ranges::find(only, shard->id) != only.end()) {
      if (flags.force) {
        plan.would.push_back("give up the only copy of " + ShardText(*shard));
        plan.loses.push_back("all points in " + ShardText(*shard));
      } else {
        plan.against.emplace_back("this is the only copy of the shard");
      }
    }
  }
  return plan;
}

PlanResult PlanTruncateShards(Invocation& invocation, const CommandFlags& flags,
                              const Arguments& /*arguments*/) {
  auto facts = Gather(invocation);
  if (!facts) return tl::unexpected(facts.error());
  WallTime when = invocation.environment().clock.WallNow();
  if (__builtin_add_overflow(when.unix_nanos, flags.delay.count(), &when.unix_nanos)) {
    return OperationError("-delay is too large");
  }
  std::set<std::uint64_t> groups;
  for (const ShownShard& shard : facts->shards) {
    const auto end = ParseGoTime(shard.end_time);
    const auto cut = ParseGoTime(shard.truncated_at);
    const bool is_cut = cut && *cut && (*cut)->unix_nanos <= when.unix_nanos;
    const bool ends_later = end && *end && (*end)->unix_nanos > when.unix_nanos;
    if (ends_later && !is_cut) groups.insert(shard.shard_group_id);
  }
  facts->plan.would.push_back("end " + Count(groups.size(), "shard group") + " at " +
                              FormatGoTime(when) + "; a group that starts later ends at its start");
  return facts->plan;
}

}  // namespace almanac::ctl
