// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Clients with lagging caches take turns to create and drop, and compete for a lease, while leaders
// are killed and replaced. Each result must be that of one sequential model.
//
// ALMANAC_SEED selects the calls and the faults, but not their timing.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <iostream>
#include <list>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/numbers.h"
#include "base/random.h"
#include "client_test_kit.h"
#include "lagging_client.h"
#include "testing/cluster/meta_server_process.h"
#include "testing/coverage.h"

namespace almanac::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class SequentialModel : public ::testing::Test {
 protected:
  static constexpr int kStrikes = 12;
  static constexpr int kCallsMin = 200;
  static constexpr std::size_t kClients = 3;
  static constexpr milliseconds kLeaseDuration{900};
  /// After this, a create may succeed from a cache that no leader has confirmed.
  static constexpr seconds kFallbackAfter{2};

  /// What a name holds: the default policy of a database, or a user's password. Empty: nothing.
  using Value = std::string;
  struct Call {
    bool is_user = false;
    std::string name;
    Value creates;  ///< Empty: it drops.
  };
  /// A time in which `owner` may work under the lease.
  struct Tenure {
    std::uint64_t owner = 0;
    Instant from;
    Instant until;
  };

  static MetaSettings Settings() {
    MetaSettings settings = MetaGroup::QuickElections();
    settings["lease-duration"] = "\"" + std::to_string(kLeaseDuration.count()) + "ms\"";
    return settings;
  }

  void SetUp() override {
    ASSERT_TRUE(group_.Form());
    ASSERT_TRUE(Ok(judge_->Open()));
    for (std::size_t i = 0; i < kClients; ++i) {
      LaggingClient& client = clients_.emplace_back(group_.HttpAddresses());
      ASSERT_TRUE(Ok(client->Open()));
      const std::string tcp = "127.0.0.1:" + std::to_string(2 * i + 2);
      ASSERT_TRUE(Ok(client->CreateDataNode("127.0.0.1:" + std::to_string(2 * i + 1), tcp)));
      client->SetOwnTcpAddress(tcp);
    }
  }

  /// Applies the call to `value`, and returns its code.
  static std::string Predict(const Call& call, Value* value) {
    if (call.creates.empty()) {
      return std::exchange(*value, "").empty() && call.is_user ? "not_found" : "ok";
    }
    if (value->empty()) *value = call.creates;
    if (*value == call.creates || call.creates == "autogen") return "ok";
    return call.is_user ? "exists" : "rejected";
  }

  static std::string Send(const Call& call, LaggingClient& client) {
    if (call.creates.empty()) {
      return CodeOf(call.is_user ? client->DropUser(call.name) : client->DropDatabase(call.name));
    }
    if (call.is_user) return CodeOf(client->CreateUser(call.name, call.creates, false));
    if (call.creates == "autogen") return CodeOf(client->CreateDatabase(call.name));
    return CodeOf(client->CreateDatabaseWithRetentionPolicy(call.name, {call.creates, {}, {}, {}}));
  }

  void ExpectLeaderHas(const Call& call, const Value& value) {
    const auto truth = judge_->ReadConsistent(seconds(60));
    ASSERT_TRUE(Ok(truth));
    if (call.is_user) {
      EXPECT_EQ(CodeOf(judge_->Authenticate(call.name, value)), value.empty() ? "not_found" : "ok");
    } else {
      const DatabaseView database = truth->FindDatabase(call.name);
      EXPECT_EQ(database ? database.default_retention_policy() : "", value);
    }
  }

  void CallOnce(Random& random) {
    static constexpr std::array<const char*, 4> kPolicies = {"", "autogen", "day", "week"};
    static constexpr std::array<const char*, 3> kPasswords = {"", "first", "second"};
    Call call;
    call.is_user = random.Below(4) == 0;
    call.name = (call.is_user ? "user" : "db") + std::to_string(generation_);
    call.creates = call.is_user ? kPasswords.at(random.Below(3)) : kPolicies.at(random.Below(4));
    for (LaggingClient& each : clients_) {
      if (random.Below(4) == 0) each.CatchUp();
      each.Lag();
    }
    LaggingClient& client = *std::next(clients_.begin(), static_cast<int>(random.Below(kClients)));
    const Instant began = TestNow();
    const std::string code = Send(call, client);
    const bool has_waited = TestNow() - began >= kFallbackAfter;
    SCOPED_TRACE(call.name + " gets \"" + call.creates + "\": " + code);
    ++coverage_[code == "ok" ? std::string(call.creates.empty() ? "drop " : "create ") +
                                   (call.is_user ? "user" : "database")
                             : code];
    if (code == "unknown_outcome" || code == "not_yet_visible") {
      ++generation_;  // The command may still arrive, so its name is not used again.
      return;
    }
    Value& value = model_[call.name];
    Value next = value;
    const std::string expected = Predict(call, &next);
    // A fallback returns from the cache, and sends no command.
    const bool may_fall_back = has_waited && (call.is_user || call.creates == "autogen") &&
                               !call.creates.empty() && code == "ok";
    if (may_fall_back && !HasTakenEffect(call, value, next)) {
      ++coverage_["fallback"];
    } else if (code == "unavailable" || code == "timeout") {
      EXPECT_TRUE(has_waited);
    } else {
      EXPECT_EQ(code, expected);
      value = next;
    }
    ExpectLeaderHas(call, value);
  }

  bool HasTakenEffect(const Call& call, const Value& before, const Value& after) {
    const Metadata truth = *judge_->ReadConsistent(seconds(60));
    return before != after && (call.is_user ? static_cast<bool>(truth.FindUser(call.name))
                                            : static_cast<bool>(truth.FindDatabase(call.name)));
  }

  /// Renews the lease as the header advises, and then falls silent as if it were cut off.
  void Contend(const std::stop_token& stop, LaggingClient& client, std::uint64_t seed) {
    SeededRandom random(seed);
    while (!stop.stop_requested()) {
      const Instant began = TestNow();
      const auto lease = client->AcquireLease("work", seconds(2));
      const bool is_granted = lease && lease->granted;
      if (is_granted) {
        const std::lock_guard lock(mutex_);
        tenures_.push_back({lease->owner, TestNow(), began + kLeaseDuration});
      }
      const milliseconds held = random.Below(2) == 0 ? kLeaseDuration / 3 : 2 * kLeaseDuration;
      std::this_thread::sleep_for(is_granted ? held : milliseconds(20));
    }
  }

  /// In turn: a transfer, the death of the leader, and a loss of the quorum.
  void Strike(int number, Random& random, Coverage& strikes) {
    std::this_thread::sleep_for(milliseconds(500 + random.Below(1000)));
    const std::size_t leader = group_.Leader().value_or(group_.size());
    ASSERT_LT(leader, group_.size());
    std::vector<std::size_t> victims;
    if (number % 2 == 1) victims.push_back(leader);
    if (number % 4 == 3) victims.push_back((leader + 1) % group_.size());
    if (victims.empty()) {
      (void)group_.server(leader).Post("/transfer-leader");
      if (group_.Leader().value_or(leader) != leader) ++strikes["transfer"];
    }
    for (const std::size_t victim : victims) group_.server(victim).Kill();
    if (!victims.empty()) ++strikes[victims.size() > 1 ? "loss of the quorum" : "killed leader"];
    if (victims.size() > 1) std::this_thread::sleep_for(kFallbackAfter);
    std::this_thread::sleep_for(milliseconds(random.Below(1000)));
    for (const std::size_t victim : victims) group_.server(victim).Start();
  }

  void ExpectOneHolderAtATime() const {
    int changes = 0;
    for (std::size_t later = 1; later < tenures_.size(); ++later) {
      const Tenure& b = tenures_[later];
      changes += b.owner == tenures_[later - 1].owner ? 0 : 1;
      for (std::size_t earlier = 0; earlier < later; ++earlier) {
        const Tenure& a = tenures_[earlier];
        EXPECT_TRUE(a.owner == b.owner || std::max(a.from, b.from) >= std::min(a.until, b.until))
            << "grants " << earlier << " and " << later << " overlap";
      }
    }
    EXPECT_GE(changes, 3);
  }

  MetaGroup group_{ALMANAC_META_PROGRAM, 3, Settings()};
  const std::unique_ptr<MetaClient> judge_ = NewClient(group_.HttpAddresses());
  std::list<LaggingClient> clients_;
  std::map<std::string, Value> model_;
  int generation_ = 0;
  Coverage coverage_;  ///< Of the calling thread.
  std::mutex mutex_;
  std::vector<Tenure> tenures_;  ///< Guarded by mutex_.
};

TEST_F(SequentialModel, ExplainsEveryResultAndNoLeasesOverlap) {
  const char* given = std::getenv("ALMANAC_SEED");  // NOLINT(concurrency-mt-unsafe): never set.
  const std::uint64_t seed = ParseUnsigned(given == nullptr ? "" : given).value_or(1);
  std::cout << "ALMANAC_SEED=" << seed << "\n";
  SeededRandom random(seed);
  std::atomic<bool> is_striking{true};
  std::vector<std::jthread> threads;
  std::jthread caller([&, own = SeededRandom(random.Next())]() mutable {
    for (int calls = 0; (is_striking || calls < kCallsMin) && !HasFailure(); ++calls) CallOnce(own);
  });
  for (LaggingClient& client : clients_) {
    threads.emplace_back([this, &client, own = random.Next()](const std::stop_token& stop) {
      Contend(stop, client, own);
    });
  }
  // On this thread, because a server ends with the thread that has started it.
  Coverage strikes;
  for (int number = 0; number < kStrikes && !HasFailure(); ++number)
    Strike(number, random, strikes);
  is_striking = false;
  caller.join();
  threads.clear();
  ExpectOneHolderAtATime();
  coverage_.merge(strikes);
  coverage_["lease"] = tenures_.size();
  EXPECT_EQ(ReportUnreached(coverage_, {"transfer", "killed leader", "loss of the quorum",
                                        "create database", "drop database", "create user",
                                        "drop user", "rejected", "exists", "lease"}),
            "");
}

}  // namespace
}  // namespace almanac::testing
