// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What holds of Apply() whatever the commands: the Index, purity, digests, the index of shards, and
// look-ups.
//
// Layer: model (test).
#include "model/apply/apply.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/apply/retention_rules.h"
#include "model/apply/shard_group_rules.h"
#include "model/cluster.h"
#include "model/lookups.h"
#include "testing/kits/random_commands.h"

namespace almanac::model {
namespace {

using ClusterPtr = std::shared_ptr<const Cluster>;
using Groups = std::vector<const ShardGroup*>;

ClusterPtr Start() { return BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089"); }

EntryContext ContextAt(std::uint64_t step) {
  EntryContext context;
  context.log_index = LogIndex(step);
  context.term = Term(1 + step / 100);
  context.cluster_time = static_cast<std::int64_t>(step) * 10;
  context.wall_now = WallTime{static_cast<std::int64_t>(step) * kDay / 8};
  context.voter_addresses = {"host0"};
  return context;
}

/// check(commands, before, command, applied) after each of the commands of some seeds.
template <typename Check>
void ForRandomHistories(Check&& check) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomCommands commands(seed);
    ClusterPtr cluster = Start();
    for (std::uint64_t step = 1; step <= 400 && !testing::Test::HasFailure(); ++step) {
      const Command command = commands.Next();
      const Applied applied = Apply(cluster, command, ContextAt(step));
      SCOPED_TRACE("step " + std::to_string(step) + ", " + std::string(Name(command)));
      check(commands, cluster, command, applied);
      cluster = applied.next;
    }
  }
}

template <typename Visit>
void ForEachPolicy(const Cluster& cluster, Visit&& visit) {
  cluster.public_state().databases.ForEach(
      [&](const Database& database) { database.retention_policies.ForEach(visit); });
}

Groups GroupsOf(const RetentionPolicy& policy) {
  Groups groups;
  policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) { groups.push_back(group.get()); });
  return groups;
}

TEST(Apply, DigestsDoNotDependOnHowTheTreesGrew) {
  ForRandomHistories([](RandomCommands&, const ClusterPtr& before, const Command& command,
                        const Applied& applied) {
    const ClusterPtr rebuilt = Rebuilt(*applied.next);
    ASSERT_EQ(rebuilt->public_digest(), applied.next->public_digest());
    ASSERT_EQ(rebuilt->full_digest(), applied.next->full_digest());
    // A replica that starts from a snapshot goes on like one that never did.
    EntryContext context = ContextAt(before->index().value());
    ASSERT_EQ(Apply(Rebuilt(*before), command, context).next->full_digest(),
              Apply(before, command, context).next->full_digest());
  });
}

TEST(Apply, LeavesTheVersionBeforeAsItWas) {
  ForRandomHistories(
      [](RandomCommands&, const ClusterPtr& before, const Command& command, const Applied&) {
        const ClusterPtr copy = Rebuilt(*before);
        (void)Apply(before, command, ContextAt(7));
        // From the leaves up, since the digests inside of `before` might be stale.
        ASSERT_EQ(Rebuilt(*before)->full_digest(), copy->full_digest());
      });
}

TEST(Apply, AGrantThatChangesKeepsWhatOthersWroteInIt) {
  User user;
  user.name = "u";
  user.grants.Set(Grant{"db", 1, std::string("of a newer version")});
  PublicState state = Start()->public_state();
  state.users.Append(user);
  Database database;
  database.name = "db";
  state.databases.Append(database);
  const ClusterPtr cluster = std::make_shared<const Cluster>(state, PrivateState{});
  const ClusterPtr next = Apply(cluster, SetPrivilege{"u", "db", 2}, EntryContext{}).next;
  const Grant* grant = FindUser(*next, "u")->grants.Find("db");
  ASSERT_NE(grant, nullptr);
  EXPECT_EQ(grant->privilege, 2);
  EXPECT_EQ(grant->unknown_fields.view(), "of a newer version");
}

TEST(Apply, RejectionChangesNothingButIndexTermAndTime) {
  ForRandomHistories([](RandomCommands&, const ClusterPtr& before, const Command& command,
                        const Applied& applied) {
    if (applied.outcome.ok()) return;
    PublicState expected = before->public_state();
    if (TypeNumber(command) < kFirstOwnType) expected.index = before->index().Next();
    expected.term = applied.next->term();
    EXPECT_EQ(Cluster(expected, {}).public_digest(), applied.next->public_digest());
    EXPECT_EQ(applied.outcome.value, 0U);
    EXPECT_EQ(applied.next->private_state().members, before->private_state().members);
    EXPECT_EQ(applied.next->private_state().next_raft_id, before->private_state().next_raft_id);
  });
}

TEST(Apply, IndexAdvancesByOneForTheProtocolsCommands) {
  ForRandomHistories([](RandomCommands&, const ClusterPtr& before, const Command& command,
                        const Applied& applied) {
    const bool public_content_changed =
        before->public_state().meta_nodes != applied.next->public_state().meta_nodes;
    const bool advances = TypeNumber(command) < kFirstOwnType || public_content_changed;
    EXPECT_EQ(applied.next->index().value(), before->index().value() + (advances ? 1 : 0));
    if (!advances) {
      EXPECT_EQ(applied.next->public_digest(), before->public_digest());
    }
  });
}

TEST(Apply, ClusterTimeNeverRunsBack) {
  EntryContext context = ContextAt(1);
  context.cluster_time = 500;
  ClusterPtr cluster = Apply(Start(), PruneShardGroups{}, context).next;
  context.cluster_time = 400;
  cluster = Apply(cluster, RegisterMember{"a", "b", NodeId()}, context).next;
  EXPECT_EQ(cluster->private_state().cluster_time, 500);
  context.cluster_time = 501;
  EXPECT_EQ(Apply(cluster, DropUser{"x"}, context).next->private_state().cluster_time, 501);
}

TEST(Apply, UnknownEntryIsARecordedRejection) {
  const ClusterPtr before = Start();
  EntryContext context = ContextAt(1);
  context.term = Term(9);
  const Applied applied = ApplyUnknown(before, "unreadable", context);
  EXPECT_EQ(applied.outcome, (Outcome{"unreadable", 0}));
  EXPECT_EQ(applied.next->index(), before->index().Next());
  EXPECT_EQ(applied.next->term(), Term(9));
}

// A deletion time of 0 would read as "not deleted" on the wire.
TEST(Apply, ClockAtTheEpochStillDeletes) {
  ClusterPtr cluster = Start();
  EntryContext context = ContextAt(0);
  for (const Command& command :
       std::vector<Command>{CreateDataNode{"d", "d"}, CreateDatabase{"db", std::nullopt},
                            CreateShardGroup{"db", "autogen", 0},
                            DeleteShardGroup{"db", "autogen", ShardGroupId(1)}}) {
    const Applied applied = Apply(cluster, command, context);
    ASSERT_TRUE(applied.outcome.ok()) << applied.outcome.error;
    cluster = applied.next;
  }
  ForEachPolicy(*cluster, [](const RetentionPolicy& policy) {
    EXPECT_EQ(policy.shard_groups.at(0)->deleted_at, 1);
  });
}

TEST(Lookups, ShardsAreFoundInScanOrderEvenIfTheirIdsRepeat) {
  std::size_t inexact = 0;
  ForRandomHistories(
      [&](RandomCommands& commands, const ClusterPtr&, const Command&, const Applied& applied) {
        inexact += applied.next->shard_index().is_exact() ? 0U : 1U;
        const ShardId wanted = commands.Shard();
        const Shard* expected = nullptr;
        const ShardGroup* around = nullptr;
        ForEachPolicy(*applied.next, [&](const RetentionPolicy& policy) {
          for (const ShardGroup* group : GroupsOf(policy)) {
            for (const Shard& shard : group->shards) {
              if (expected != nullptr || shard.id != wanted) continue;
              expected = &shard;
              around = group;
            }
          }
        });
        const ShardView found = FindShard(*applied.next, wanted);
        EXPECT_EQ(found.group, around);
        if (expected == nullptr) {
          EXPECT_EQ(found.owners, nullptr);
        } else {
          ASSERT_NE(found.owners, nullptr);
          EXPECT_EQ(*found.owners, expected->owners);
          EXPECT_EQ(found.is_live, around->is_live());
        }
      });
  EXPECT_GT(inexact, 100U) << "the histories no longer bring ids that repeat";
}

TEST(Lookups, GroupsByTimeAndIdAgreeWithAScan) {
  ForRandomHistories([](RandomCommands& commands, const ClusterPtr&, const Command&,
                        const Applied& applied) {
    const UnixNanos time = commands.Time();
    const UnixNanos until = commands.Time();
    const ShardGroupId id(commands.Below(12));
    ForEachPolicy(*applied.next, [&](const RetentionPolicy& policy) {
      const Groups all = GroupsOf(policy);
      const auto first = [&](const std::function<bool(const ShardGroup&)>& match) {
        const auto found =
            std::find_if(all.begin(), all.end(), [&](const ShardGroup* g) { return match(*g); });
        return found == all.end() ? nullptr : *found;
      };
      const auto got = [](const ShardGroups::Found& found) {
        return found ? found.value->get() : nullptr;
      };
      EXPECT_EQ(FindGroupAt(policy.shard_groups, time),
                first([&](const ShardGroup& g) { return g.Covers(time); }));
      EXPECT_EQ(got(FindGroupById(policy.shard_groups, id)),
                first([&](const ShardGroup& g) { return g.id == id; }));
      Groups expected;
      std::copy_if(all.begin(), all.end(), std::back_inserter(expected), [&](const ShardGroup* g) {
        return g->is_live() && g->start_time <= until && g->end_time > time;
      });
      Groups in_range;
      ForEachGroupIn(policy.shard_groups, time, until,
                     [&](const ShardGroup& g) { in_range.push_back(&g); });
      EXPECT_EQ(in_range, expected);
    });
  });
}

/// The rule as the protocol tells it: group by group.
TimeRange FreeRangeByScan(const Groups& groups, UnixNanos time, TimeRange range) {
  for (const ShardGroup* group : groups) {
    if (!group->is_live()) continue;
    if (group->effective_end() <= time && group->effective_end() > range.start) {
      range.start = group->effective_end();
    }
    if (group->start_time > time && group->start_time < range.end) range.end = group->start_time;
  }
  return range;
}

TEST(Lookups, FreeRangesAgreeWithAScan) {
  ForRandomHistories(
      [](RandomCommands& commands, const ClusterPtr&, const Command&, const Applied& applied) {
        const UnixNanos time = commands.Time();
        const TimeRange aligned = AlignedRange(time, kDay);
        ForEachPolicy(*applied.next, [&](const RetentionPolicy& policy) {
          if (FindGroupAt(policy.shard_groups, time)) return;
          EXPECT_EQ(FreeRangeAround(policy.shard_groups, time, aligned),
                    FreeRangeByScan(GroupsOf(policy), time, aligned));
        });
      });
}

TEST(Apply, GroupsAreSortedAfterACreate) {
  ForRandomHistories([](RandomCommands&, const ClusterPtr& before, const Command& command,
                        const Applied& applied) {
    const auto* create = std::get_if<CreateShardGroup>(&command);
    const bool created = applied.next->public_state().max_shard_group_id !=
                         before->public_state().max_shard_group_id;
    if (create == nullptr || !created) return;
    const Database* database = FindDatabase(*applied.next, create->database);
    const Groups groups = GroupsOf(*FindRetentionPolicy(*database, create->policy));
    EXPECT_TRUE(std::is_sorted(
        groups.begin(), groups.end(),
        [](const ShardGroup* a, const ShardGroup* b) { return KeyOf(*a) < KeyOf(*b); }));
  });
}

TEST(Apply, APolicyWithoutANameIsReachedByThatName) {
  ClusterPtr cluster = Start();
  const auto apply = [&](const Command& command) {
    const Applied applied = Apply(cluster, command, ContextAt(1));
    cluster = applied.next;
    return applied.outcome.error;
  };
  EXPECT_EQ(apply(CreateDataNode{"d1:8086", "d1:8088"}), "");
  EXPECT_EQ(apply(CreateDatabase{"db", std::nullopt}), "");
  EXPECT_EQ(apply(DropRetentionPolicy{"db", "autogen"}), "");  // No default hides the name.
  EXPECT_EQ(apply(CreateRetentionPolicy{"db", RetentionPolicySpec{"rp", 0, kHour, 1}}), "");
  EXPECT_EQ(apply(CreateShardGroup{"db", "", 0}), "retention policy not found: ");
  UpdateRetentionPolicy rename;
  rename.database = "db";
  rename.name = "rp";
  rename.new_name = "";
  EXPECT_EQ(apply(rename), "");
  EXPECT_EQ(apply(CreateShardGroup{"db", "", 0}), "");
  EXPECT_EQ(apply(CreateSubscription{"s", "db", "", "ALL", {"udp://h:9"}}), "");
  EXPECT_EQ(apply(DropSubscription{"s", "db", ""}), "");
  EXPECT_EQ(apply(DeleteShardGroup{"db", "", ShardGroupId(1)}), "");
  const RetentionPolicy* policy = FindRetentionPolicy(*FindDatabase(*cluster, "db"), "");
  ASSERT_EQ(policy->shard_groups.size(), 1U);
  EXPECT_FALSE(policy->shard_groups.at(0)->is_live());
}

TEST(Cluster, StartsWhereTheProtocolExpectsIt) {
  EXPECT_EQ(EmptyCluster()->index(), MetaIndex(1));
  const ClusterPtr cluster = Start();
  EXPECT_EQ(cluster->index(), MetaIndex(2));
  EXPECT_EQ(cluster->private_state().next_raft_id, RaftId(2));
  ASSERT_EQ(cluster->private_state().members->members.size(), 1U);
  EXPECT_EQ(cluster->private_state().members->members[0],
            (Member{RaftId(1), "m1:8091", "m1:8089", NodeId()}));
  EXPECT_NE(cluster->full_digest(),
            BootstrapCluster(GroupId{2}, "m1:8091", "m1:8089")->full_digest());
}

TEST(Cluster, KnowsWhetherThereIsAnAdmin) {
  ClusterPtr cluster = Start();
  const auto apply = [&](const Command& command) {
    cluster = Apply(cluster, command, ContextAt(1)).next;
    return cluster->admin_user_exists();
  };
  EXPECT_FALSE(apply(CreateUser{"a", "h", false}));
  EXPECT_TRUE(apply(SetAdminPrivilege{"a", true}));
  EXPECT_TRUE(apply(CreateUser{"b", "h", true}));
  EXPECT_TRUE(apply(DropUser{"a"}));
  EXPECT_FALSE(apply(SetAdminPrivilege{"b", false}));
}

}  // namespace
}  // namespace almanac::model
