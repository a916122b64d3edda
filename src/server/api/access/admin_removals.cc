// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/access/admin_removals.h"

#include <cstddef>

namespace almanac::server {

AdminRemovals::Removal AdminRemovals::Begin(const store::Store& store, const std::string& user) {
  const std::lock_guard lock(mutex_);
  // A hold ends after its outcome is published, so a view read under the lock misses no removal.
  const auto view = store.view();
  const model::Users& users = view->cluster->public_state().users;
  const auto is_admin = [&](const std::string& name) {
    const model::User* found = users.Find(name);
    return found != nullptr && found->admin;
  };
  const auto entry = pending_.insert(user);
  std::size_t leaving = 0;
  for (auto name = pending_.begin(); name != pending_.end(); name = pending_.upper_bound(*name)) {
    if (is_admin(*name)) ++leaving;
  }
  const auto release = [self = shared_from_this(), entry](void*) {
    const std::lock_guard inner(self->mutex_);
    self->pending_.erase(entry);
  };
  return {is_admin(user) && leaving >= users.summary().admin_count, users.size() > 1,
          std::shared_ptr<void>(nullptr, release)};
}

}  // namespace almanac::server
