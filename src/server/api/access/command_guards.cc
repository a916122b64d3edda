// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/access/command_guards.h"

#include <string>
#include <variant>

#include "model/apply/lower_case.h"
#include "model/apply/rejections.h"
#include "model/commands.h"
#include "model/queries/query_access.h"
#include "server/failover/data_node_requests.h"
#include "wire/command_codec.h"

namespace almanac::server {
namespace {

using Guarded = Result<std::shared_ptr<void>>;

Status CheckLeads(const Call& call) {
  if (call.context().member.leadership().is_serving) return {};
  return Fail(ErrorCode::kNotLeader, "this server is not the leader");
}

Status CheckNames(const model::Command& command) {
  if (const auto* user = std::get_if<model::CreateUser>(&command)) {
    return CheckNewName("user", user->name);
  }
  if (const auto* query = std::get_if<model::CreateContinuousQuery>(&command)) {
    return CheckNewName("continuous query", query->name);
  }
  if (const auto* subscription = std::get_if<model::CreateSubscription>(&command)) {
    return CheckNewName("subscription", subscription->name);
  }
  const auto* update = std::get_if<model::UpdateRetentionPolicy>(&command);
  if (update == nullptr || !update->new_name || *update->new_name == update->name) return {};
  return CheckNewName("retention policy", *update->new_name);
}

Guarded KeepAnAdmin(const Call& call, const std::string& user) {
  if (const Status leads = CheckLeads(call); !leads) return tl::unexpected(leads.error());
  const ApiContext& context = call.context();
  const auto removal = context.admin_removals->Begin(context.store, user);
  if (removal.leaves_no_admin && removal.has_other_users) {
    return Fail(ErrorCode::kRejected, model::text::kLastAdmin);
  }
  return removal.hold;
}

/// A data node does not say which user has sent the statement, so it must be safe for each.
Status CheckSources(const Call& call, const model::CreateContinuousQuery& command) {
  if (!IsDataNode(call.request())) return {};
  if (Status leads = CheckLeads(call); !leads) return leads;
  const auto view = call.context().store.view();
  const model::PublicState& state = view->cluster->public_state();
  const model::Database* database = state.databases.Find(command.database);
  if (database == nullptr) return {};
  const model::ContinuousQuery* stored = database->continuous_queries.Find(command.name);
  if (stored != nullptr && model::EqualInLowerCase(stored->query, command.query)) return {};
  const auto leak = model::FindQueryLeak(state, command.database, command.query);
  if (!leak) return {};
  const std::string reader = "continuous query refused: user \"" + leak->user +
                             "\" may read database \"" + command.database + "\", ";
  return Fail(ErrorCode::kRejected,
              leak->source ? reader + "but not the query's source \"" + *leak->source +
                                 "\"; create the query ON \"" + *leak->source + "\""
                           : reader +
                                 "and the query's sources cannot be determined; write it "
                                 "without quoted function names or bound parameters");
}

/// During an upgrade, the state machine would still apply a stale SetData verbatim.
Status CheckIsCurrent(const Call& call, const model::SetData& command) {
  if (Status leads = CheckLeads(call); !leads) return leads;
  if (command.state->index >= call.context().store.view()->cluster->index()) return {};
  return Fail(
      ErrorCode::kRejected,
      "the metadata changed during the restore; nothing was changed, run the restore again");
}

/// Whether this type has a guard. Other commands, often frequent or large, are not decoded here.
bool NeedsGuard(const Call& call, int type) {
  switch (type) {
    case model::CreateContinuousQuery::kType:
      return true;
    case model::CreateUser::kType:
    case model::CreateSubscription::kType:
    case model::UpdateRetentionPolicy::kType:
      return call.request().body.size() > kNewNameBytesMax;
    case model::DropUser::kType:
    case model::SetAdminPrivilege::kType:
      return call.context().access.auth.is_enabled();
    case model::SetData::kType:
      return call.context().store.view()->cluster->feature_level() <
                 model::FeatureLevel::kShardFiles &&
             call.origin().kind == model::OriginKind::kDataNode;
    default:
      return false;
  }
}

}  // namespace

Status CheckNewName(std::string_view kind, std::string_view name) {
  if (name.size() <= kNewNameBytesMax) return {};
  return Fail(ErrorCode::kRejected, std::string(model::text::kNameTooLong) + ": a new " +
                                        std::string(kind) + " name has at most " +
                                        std::to_string(kNewNameBytesMax) + " bytes");
}

Guarded GuardCommand(const Call& call) {
  const std::string& body = call.request().body;
  // The store refuses bytes that are no command, with the reason.
  const auto type = wire::DecodeCommandType(body, wire::Source::kClient);
  if (!type || !NeedsGuard(call, *type)) return {};
  const auto command = wire::DecodeCommand(body, wire::Source::kClient);
  if (!command) return {};
  if (const auto* drop = std::get_if<model::DropUser>(&*command)) {
    return KeepAnAdmin(call, drop->name);
  }
  if (const auto* set = std::get_if<model::SetAdminPrivilege>(&*command)) {
    return set->admin ? Guarded() : KeepAnAdmin(call, set->username);
  }
  const auto* replace = std::get_if<model::SetData>(&*command);
  Status checked = replace != nullptr ? CheckIsCurrent(call, *replace) : CheckNames(*command);
  if (const auto* query = std::get_if<model::CreateContinuousQuery>(&*command); query && checked) {
    checked = CheckSources(call, *query);
  }
  if (!checked) return tl::unexpected(checked.error());
  return {};
}

}  // namespace almanac::server
