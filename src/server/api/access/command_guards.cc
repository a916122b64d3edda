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

Status CheckNewText(std::string_view what, std::size_t bytes, std::size_t bytes_max) {
  if (bytes <= bytes_max) return {};
  return Fail(ErrorCode::kRejected, std::string(what) + " may have at most " +
                                        std::to_string(bytes_max) + " bytes, not " +
                                        std::to_string(bytes));
}

Status CheckSizes(const model::Command& command) {
  if (const auto* user = std::get_if<model::CreateUser>(&command)) {
    return CheckNewName("user", user->name).and_then([&] { return CheckNewHash(user->hash); });
  }
  if (const auto* user = std::get_if<model::UpdateUser>(&command)) return CheckNewHash(user->hash);
  if (const auto* subscription = std::get_if<model::CreateSubscription>(&command)) {
    std::size_t bytes = 0;
    for (const std::string& destination : subscription->destinations) bytes += destination.size();
    return CheckNewName("subscription", subscription->name).and_then([&] {
      return CheckNewText("the destinations of a subscription", bytes, kNewTextBytesMax);
    });
  }
  const auto* update = std::get_if<model::UpdateRetentionPolicy>(&command);
  if (update == nullptr || !update->new_name || *update->new_name == update->name) return {};
  return CheckNewName("retention policy", *update->new_name);
}

Guarded KeepAnAdmin(const Call& call, const std::string& user) {
  if (const Status leads = CheckLeads(call); !leads) return std::unexpected(leads.error());
  const ApiContext& context = call.context();
  const auto removal = context.admin_removals->Begin(context.store, user);
  if (removal.leaves_no_admin && removal.has_other_users) {
    return Fail(ErrorCode::kRejected, model::text::kLastAdmin);
  }
  return removal.hold;
}

/// A data node does not say which user has sent the statement, so it must be safe for each.
Status CheckQuery(const Call& call, const model::CreateContinuousQuery& command) {
  if (Status leads = CheckLeads(call); !leads) return leads;
  const auto view = call.context().store.view();
  const model::PublicState& state = view->cluster->public_state();
  const model::Database* database = state.databases.Find(command.database);
  const model::ContinuousQuery* stored =
      database == nullptr ? nullptr : database->continuous_queries.Find(command.name);
  if (stored != nullptr && model::EqualInLowerCase(stored->query, command.query)) return {};
  Status fits = CheckNewName("continuous query", command.name).and_then([&] {
    return CheckNewText("a continuous query", command.query.size(), kNewTextBytesMax);
  });
  if (!fits || database == nullptr || !IsDataNode(call.request())) return fits;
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

/// Whether this type has a guard. Other commands, often frequent or large, are not decoded here.
bool NeedsGuard(const Call& call, int type) {
  switch (type) {
    case model::CreateContinuousQuery::kType:
      return true;
    case model::CreateUser::kType:
    case model::UpdateUser::kType:
    case model::CreateSubscription::kType:
    case model::UpdateRetentionPolicy::kType:
      return call.request().body.size() > kNewNameBytesMax;
    case model::DropUser::kType:
    case model::SetAdminPrivilege::kType:
      return call.context().access.auth.is_enabled();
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

Status CheckNewHash(std::string_view hash) {
  return CheckNewText("a password hash", hash.size(), kNewNameBytesMax);
}

Guarded GuardCommand(const Call& call) {
  const std::string& body = call.request().body;
  // The store refuses bytes that are no command, with the reason.
  const auto type = wire::DecodeCommandType(body, wire::Source::kClient);
  if (type == model::SetData::kType) {
    return call.context().store.CheckFloor().transform([] { return std::shared_ptr<void>(); });
  }
  if (!type || !NeedsGuard(call, *type)) return {};
  const auto command = wire::DecodeCommand(body, wire::Source::kClient);
  if (!command) return {};
  if (const auto* drop = std::get_if<model::DropUser>(&*command)) {
    return KeepAnAdmin(call, drop->name);
  }
  if (const auto* set = std::get_if<model::SetAdminPrivilege>(&*command)) {
    return set->admin ? Guarded() : KeepAnAdmin(call, set->username);
  }
  const auto* query = std::get_if<model::CreateContinuousQuery>(&*command);
  const Status checked = query != nullptr ? CheckQuery(call, *query) : CheckSizes(*command);
  if (!checked) return std::unexpected(checked.error());
  return {};
}

}  // namespace almanac::server
