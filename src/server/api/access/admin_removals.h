// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps concurrent requests from removing the last admin between them.
//
// Layer: server/api. Only the leader's instance is used. It counts an admin as gone from the
// proposal of its removal until the outcome is known.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "store/store.h"

namespace almanac::server {

/// Thread-safe. Create it with std::make_shared.
class AdminRemovals : public std::enable_shared_from_this<AdminRemovals> {
 public:
  struct Removal {
    bool leaves_no_admin = false;
    bool has_other_users = false;
    /// The user counts as removed while a copy of this exists.
    std::shared_ptr<void> hold;
  };

  /// For a command that drops `user` or ends its admin status.
  [[nodiscard]] Removal Begin(const store::Store& store, const std::string& user);

 private:
  std::mutex mutex_;
  std::multiset<std::string> pending_;  ///< Guarded by mutex_.
};

}  // namespace almanac::server
