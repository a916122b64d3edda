// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/account.h"

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <vector>

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

namespace almanac {
namespace {

/// Restores the ids and groups that the process had at construction.
class SavedIds {
 public:
  SavedIds() : groups_(static_cast<std::size_t>(std::max(::getgroups(0, nullptr), 0))) {
    CHECK(::getgroups(static_cast<int>(groups_.size()), groups_.data()) >= 0);
  }
  ~SavedIds() {
    CHECK(::setresuid(user_, effective_user_, effective_user_) == 0);
    CHECK(::setresgid(group_, effective_group_, effective_group_) == 0);
    // Fails only where the groups could not be changed in the first place.
    [[maybe_unused]] const int ignored = ::setgroups(groups_.size(), groups_.data());
  }
  SavedIds(const SavedIds&) = delete;
  SavedIds& operator=(const SavedIds&) = delete;

 private:
  const uid_t user_ = ::getuid();
  const uid_t effective_user_ = ::geteuid();
  const gid_t group_ = ::getgid();
  const gid_t effective_group_ = ::getegid();
  std::vector<gid_t> groups_;
};

struct PasswdBuffer {
  passwd entry{};
  std::vector<char> texts = std::vector<char>(std::size_t{64} * 1024);
};

}  // namespace

std::optional<Account> FindAccount(const std::string& name) {
  PasswdBuffer buffer;
  passwd* entry = nullptr;
  ::getpwnam_r(name.c_str(), &buffer.entry, buffer.texts.data(), buffer.texts.size(), &entry);
  if (entry == nullptr) return std::nullopt;
  return Account{name, entry->pw_uid, entry->pw_gid};
}

std::optional<Account> OwnerOf(const std::string& path) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) return std::nullopt;
  PasswdBuffer buffer;
  passwd* entry = nullptr;
  ::getpwuid_r(file.st_uid, &buffer.entry, buffer.texts.data(), buffer.texts.size(), &entry);
  if (entry == nullptr) return Account{std::to_string(file.st_uid), file.st_uid, file.st_gid};
  return Account{entry->pw_name, entry->pw_uid, entry->pw_gid};
}

Status RunAs(const Account& account, const std::function<void()>& work) {
  const SavedIds saved;
  // The real ids change too, because access(2) uses them. The saved ids are the way back.
  if (::initgroups(account.name.c_str(), account.group) != 0 ||
      ::setresgid(account.group, account.group, ::getegid()) != 0 ||
      ::setresuid(account.user, account.user, ::geteuid()) != 0) {
    const std::string cause = std::generic_category().message(errno);
    return Fail(ErrorCode::kDenied, "cannot act as the user " + account.name + ": " + cause);
  }
  work();
  return {};
}

}  // namespace almanac
