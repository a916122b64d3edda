// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/unrestored_text.h"

#include "base/text/shell_word.h"

namespace almanac::ctl {

std::string SavedGrantText(const backup::SavedGrant& grant) {
  return model::ScopeText(grant.bits, grant.database) + " to " + grant.kind + " " + grant.name;
}

std::string GrantCommand(const Invocation& invocation, const backup::SavedGrant& grant) {
  std::vector<std::string> arguments = {grant.name};
  for (const std::string_view name : model::PermissionNames(grant.bits))
    arguments.emplace_back(name);
  const std::string database = " -database " + ShellWord(grant.database);
  const std::string words = " " + ShellArguments(arguments);
  // No flag can follow "--".
  return invocation.RunHere(grant.kind + " grant" +
                            (grant.name.starts_with('-') ? database + words : words + database));
}

std::vector<std::string> DescribeUnrestoredItems(const Invocation& invocation,
                                                 const backup::UnrestoredItems& unrestored) {
  std::vector<std::string> texts;
  if (!unrestored.shards.empty()) {
    texts.push_back(backup::NameShardIds(unrestored.shards) +
                    " of the backup, without an archive: never written, or not saved");
  }
  texts.insert(texts.end(), unrestored.others.begin(), unrestored.others.end());
  for (const backup::SavedGrant& grant : unrestored.grants) {
    texts.push_back("the grant of " + SavedGrantText(grant) +
                    ", which needs -grants, or afterwards: " + GrantCommand(invocation, grant));
  }
  for (const auto& [user, role] : unrestored.memberships) {
    texts.push_back("the existing user " + user + " as a member of role " + role +
                    "; to add it afterwards: " +
                    invocation.RunHere("role add-users " + ShellArguments({role, user})));
  }
  return texts;
}

}  // namespace almanac::ctl
