// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Users of the operating system, and work that root does with the rights of one.
//
// Layer: base.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include <sys/types.h>

#include "base/error.h"

namespace almanac {

struct Account {
  std::string name;  ///< The id as text if the user has no name.
  uid_t user = 0;
  gid_t group = 0;
};

[[nodiscard]] std::optional<Account> FindAccount(const std::string& name);

/// The owner of `path`. An owner without an entry in the user database gets the file's group.
[[nodiscard]] std::optional<Account> OwnerOf(const std::string& path);

/// Runs `work` with the ids and supplementary groups of `account`, and then takes root's back. This
/// affects every thread. kDenied, without running `work`, if the process may not change its ids.
[[nodiscard]] Status RunAs(const Account& account, const std::function<void()>& work);

}  // namespace almanac
