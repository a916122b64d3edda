// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: users, their passwords and privileges.
//
// Layer: client.
#include <optional>
#include <utility>

#include "almanac/meta_client.h"
#include "client/api/command_call.h"
#include "client/client_errors.h"
#include "credentials/password.h"
#include "model/apply/rejections.h"
#include "model/commands.h"

namespace almanac {
namespace {

/// The result of creating a user whose name seems to be taken. Nothing if it is free after all.
std::optional<Expected<Held<UserView>>> CompareWithExistingUser(client::Core& core,
                                                                std::string_view name,
                                                                std::string_view password,
                                                                bool admin, Deadline deadline) {
  const auto confirmed = core.ConfirmCache(core.BriefDeadline(deadline));
  if (!confirmed && confirmed.error().code != ClientErrorCode::kUnavailable) {
    return confirmed.error();
  }
  Metadata now = core.metadata();
  const UserView user = now.FindUser(name);
  if (!user) return std::nullopt;
  // Programs create their users at each start, also without a quorum.
  if (user.is_admin() == admin && credentials::CheckPassword(password, user.hash())) {
    return Held<UserView>{std::move(now), user};
  }
  return confirmed ? client::Refusal(model::text::kUserExists) : confirmed.error();
}

}  // namespace

using client::RunCommand;

Expected<Held<UserView>> MetaClient::CreateUser(std::string name, std::string_view password,
                                                bool admin, Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  const auto compare = [&] {
    return CompareWithExistingUser(*core_, name, password, admin, deadline);
  };
  if (metadata().FindUser(name)) {
    if (auto result = compare()) return std::move(*result);
  }
  const auto hash = credentials::HashPassword(password, core_->random());
  if (!hash) return client::ToClientError(hash.error());
  // It repeats, until the deadline, only if another client creates the user and one drops it.
  for (;;) {
    auto after = core_->Execute(model::CreateUser{name, *hash, admin}, deadline);
    if (after) {
      const UserView user = after->FindUser(name);
      if (!user) return client::Refusal(model::text::kUserNotFound);
      return Held<UserView>{std::move(*after), user};
    }
    if (after.error().code != ClientErrorCode::kExists) return after.error();
    // Hashes are salted, so the servers cannot see that two passwords are the same.
    if (auto result = compare()) return std::move(*result);
    if (core_->has_foreign_servers()) return after.error();
  }
}

Expected<void> MetaClient::UpdateUser(std::string name, std::string_view password,
                                      Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  auto hash = credentials::HashPassword(password, core_->random());
  if (!hash) return client::ToClientError(hash.error());
  const auto after = core_->Execute(model::UpdateUser{std::move(name), std::move(*hash)}, deadline);
  if (!after) return after.error();
  return {};
}

Expected<void> MetaClient::DropUser(std::string name, Timeout timeout) {
  return RunCommand(*core_, model::DropUser{std::move(name)}, timeout);
}

Expected<void> MetaClient::SetPrivilege(std::string username, std::string database,
                                        Privilege privilege, Timeout timeout) {
  return RunCommand(*core_,
                    model::SetPrivilege{std::move(username), std::move(database),
                                        static_cast<std::int32_t>(privilege)},
                    timeout);
}

Expected<void> MetaClient::SetAdminPrivilege(std::string username, bool admin, Timeout timeout) {
  return RunCommand(*core_, model::SetAdminPrivilege{std::move(username), admin}, timeout);
}

Expected<Held<UserView>> MetaClient::Authenticate(std::string_view username,
                                                  std::string_view password) {
  if (auto open = core_->CheckOpen(); !open) return open.error();
  client::AuthCache& cache = core_->auth_cache();
  Metadata now = metadata();
  // By the users' digest: other changes cost no pass over the cache.
  cache.DropChanged(now.cluster()->public_state().users.digest().value, *now.cluster());
  const UserView user = now.FindUser(username);
  if (!user) return client::Refusal(model::text::kUserNotFound);
  if (user.hash().empty() && core_->is_user()) {
    return ClientError{
        ClientErrorCode::kUnauthorized,
        "servers send password hashes only to clients that use internal-shared-secret"};
  }
  if (!cache.Knows(username, user.hash(), password)) {
    if (!credentials::CheckPassword(password, user.hash())) {
      return ClientError{ClientErrorCode::kUnauthorized, "authentication failed"};
    }
    cache.Remember(username, user.hash(), password);
  }
  return Held<UserView>{std::move(now), user};
}

}  // namespace almanac
