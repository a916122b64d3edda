// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Properties of roles and permissions that a transcript cannot show: limits, and derived grants
// after random changes. tests/scripts/access.txt has the single rules.
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/cluster.h"
#include "model/jobs/barrier_database.h"

namespace almanac::model {
namespace {

constexpr PermissionBits kRead = BitOf(Permission::kReadData);

class AccessRules : public testing::Test {
 protected:
  Outcome Do(const Command& command) {
    Applied applied = Apply(cluster_, command, EntryContext{});
    cluster_ = std::move(applied.next);
    return applied.outcome;
  }
  Outcome Change(AccessAction action, std::string name, Permissions permissions = {},
                 std::vector<std::string> members = {}) {
    return Do(ChangeAccess{action, "", std::move(name), "h", false, std::move(permissions),
                           std::move(members)});
  }
  [[nodiscard]] const PublicState& state() const { return cluster_->public_state(); }
  [[nodiscard]] const Access& access() const { return cluster_->private_state().access; }

  void ExpectGrantsDerived() const {
    access().accounts.ForEach([&](const Grantee& account) {
      const User* user = state().users.Find(account.name);
      ASSERT_NE(user, nullptr);
      for (const std::string& role : account.roles) EXPECT_NE(access().roles.Find(role), nullptr);
      std::size_t expected = 0;
      state().databases.ForEach([&](const Database& database) {
        const Grant* grant = user->grants.Find(database.name);
        const std::int32_t privilege = PrivilegeOf(HeldOn(access(), *user, database.name));
        EXPECT_EQ(grant != nullptr ? grant->privilege : 0, privilege);
        expected += privilege != 0 ? 1U : 0U;
      });
      EXPECT_EQ(user->grants.size(), expected);
    });
  }

 private:
  std::shared_ptr<const Cluster> cluster_ =
      BootstrapCluster(GroupId{1}, "m:8091", "m:8089", kSupportedLevel);
};

TEST_F(AccessRules, GrantsEqualEffectivePermissionsAfterAnyChange) {
  std::seed_seq seed{26};
  std::mt19937 random(seed);
  const auto pick = [&](const std::string& prefix) {
    return prefix + std::to_string(random() % 3);
  };
  auto saved_state = std::make_shared<const PublicState>(state());
  RestoreAccess saved_access;
  std::size_t most_grants = 0;
  for (int step = 0; step < 4000 && !HasFailure(); ++step) {
    const auto privilege = static_cast<std::int32_t>(random() % 4);
    const Permissions permissions = {
        {random() % 3 == 0 ? "" : pick("db"), BitsOfPrivilege(privilege)}};
    const auto number = static_cast<std::uint32_t>(random() % 18);
    const auto action = static_cast<AccessAction>(number);
    if (action < AccessAction::kCreateRole) {
      Change(action, pick("u"), permissions);
    } else if (action <= AccessAction::kRemoveRolePermissions) {
      Change(action, pick("r"), permissions, {pick("u")});
    } else {
      const std::vector<Command> others = {CreateDatabase{pick("db"), {}},
                                           DropDatabase{pick("db")},
                                           SetData{saved_state},
                                           saved_access,
                                           CreateUser{pick("u"), "h", false},
                                           SetPrivilege{pick("u"), pick("db"), privilege},
                                           CreateDatabase{pick("db"), {}}};
      Do(others.at(number - 11));
    }
    if (step % 5 == 0) saved_state = std::make_shared<const PublicState>(state());
    if (step % 7 == 0) saved_access = RestoreAccessOf(access());
    ExpectGrantsDerived();
    most_grants = std::max(most_grants, state().users.summary().grant_count);
  }
  EXPECT_GE(most_grants, 6U);
}

TEST_F(AccessRules, BarrierDatabasesTakeNoGrants) {
  const std::string barrier = BarrierDatabaseName(7);
  ASSERT_TRUE(Change(AccessAction::kCreateUser, "before", {{"", kRead}}).ok());
  auto with_barrier = std::make_shared<PublicState>(state());
  with_barrier->databases.Append(Database{barrier, "", {}, {}, {}});
  ASSERT_TRUE(Do(SetData{with_barrier}).ok());
  ASSERT_TRUE(Change(AccessAction::kCreateUser, "after", {{"", kRead}}).ok());
  EXPECT_FALSE(Change(AccessAction::kAddUserPermissions, "after", {{barrier, kRead}}).ok());
  EXPECT_FALSE(Do(SetPrivilege{"after", barrier, 3}).ok());
  EXPECT_EQ(state().users.summary().grant_count, 0U);
}

TEST_F(AccessRules, TheNumberOfGrantsIsLimited) {
  constexpr std::size_t kSide = 1000;
  static_assert(kSide * kSide == kGrantsMax);
  std::vector<std::string> members;
  for (std::size_t i = 0; i < kSide; ++i) {
    members.push_back("u" + std::to_string(i));
    ASSERT_TRUE(Do(CreateUser{members.back(), "h", false}).ok());
    ASSERT_TRUE(Do(CreateDatabase{"db" + std::to_string(i), {}}).ok());
  }
  ASSERT_TRUE(Change(AccessAction::kCreateRole, "all", {{"", kRead}}, members).ok());
  EXPECT_EQ(state().users.summary().grant_count, kGrantsMax);
  EXPECT_TRUE(Do(CreateDatabase{"more", {}}).error.starts_with("too many grants"));
  EXPECT_TRUE(
      Change(AccessAction::kCreateUser, "more", {}, {"all"}).error.starts_with("too many grants"));
  EXPECT_EQ(state().users.size(), kSide);
  EXPECT_TRUE(Change(AccessAction::kDeleteRole, "all").ok());
  EXPECT_EQ(state().users.summary().grant_count, 0U);
}

TEST_F(AccessRules, TheNumberOfRolesIsLimited) {
  ASSERT_TRUE(Change(AccessAction::kCreateUser, "u").ok());
  for (std::size_t i = 0; i < kRolesMax; ++i) {
    const std::string role = "r" + std::to_string(i);
    ASSERT_TRUE(Change(AccessAction::kCreateRole, role).ok());
    if (i > kRolesPerUserMax) continue;
    EXPECT_EQ(Change(AccessAction::kAddRoleUsers, role, {}, {"u"}).ok(), i < kRolesPerUserMax);
  }
  EXPECT_EQ(Change(AccessAction::kCreateRole, "more").error, "too many roles: the limit is 4096");
}

}  // namespace
}  // namespace almanac::model
