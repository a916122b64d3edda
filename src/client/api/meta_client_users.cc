// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: users, their passwords and privileges.
//
// Layer: client.
#include <utility>

#include "almanac/meta_client.h"
#include "client/api/command_call.h"
#include "client/client_errors.h"
#include "credentials/password.h"
#include "model/apply/rejections.h"
#include "model/commands.h"

namespace almanac {

using client::RunCommand;

Expected<Held<UserView>> MetaClient::CreateUser(std::string name, std::string_view password,
                                                bool admin, Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  const auto usable = metadata().FindUser(name) ? core_->CheckCache(deadline) : core_->CheckOpen();
  if (!usable) return usable.error();
  Metadata now = metadata();
  if (const UserView user = now.FindUser(name)) {
    if (user.is_admin() == admin && credentials::CheckPassword(password, user.hash())) {
      return Held<UserView>{std::move(now), user};
    }
    return client::Refusal(model::text::kUserExists);
  }
  auto hash = credentials::HashPassword(password, core_->random());
  if (!hash) return client::ToClientError(hash.error());
  auto after = core_->Execute(model::CreateUser{name, std::move(*hash), admin}, deadline);
  if (!after) return after.error();
  const UserView user = after->FindUser(name);
  if (!user) return client::Refusal(model::text::kUserNotFound);
  return Held<UserView>{std::move(*after), user};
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
