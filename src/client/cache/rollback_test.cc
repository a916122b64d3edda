// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The servers start from a copy, and so lose changes that a client has seen.
//
// Layer: client.
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

class Rollback : public ::testing::Test {
 protected:
  static constexpr int kLost = 20;

  void SetUp() override {
    service_.EnableBoundedPolls();
    Create("lost", kLost);
    newest_ = service_.cluster();
    Reopen();
    ASSERT_TRUE(Eventually([&] { return service_.requests("/") >= 2; })) << "no poll is held";
  }
  void Create(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) {
      (void)service_.Apply(model::CreateDatabase{prefix + std::to_string(i), std::nullopt});
    }
  }
  void Reopen() {
    client_.reset();
    client_ = MakeClient(service_, SavingOptions(), files_);
    ASSERT_TRUE(client_->Open());
  }
  void StopServers() {
    service_.SetAllDown();
    ASSERT_TRUE(Eventually([&] { return !client_->freshness().last_error.empty(); }));
  }
  void StartServers() {
    for (int i = 1; i <= FakeService::kServers; ++i) {
      service_.SetDown(FakeService::AddressOf(i), false);
    }
  }
  void RestartServersFrom(const ClusterPtr& state) {
    StopServers();
    service_.StartFrom(state);
    StartServers();
  }
  template <typename T>
  static bool NamesTheCause(const Expected<T>& result,
                            ClientErrorCode code = ClientErrorCode::kInternal) {
    return !result && result.error().code == code &&
           result.error().message.find("went back from index") != std::string::npos;
  }

  FakeService service_;
  const ClusterPtr copy_ = service_.cluster();
  ClusterPtr newest_;
  const std::shared_ptr<FileSystem> files_ = std::make_shared<testing::FaultyFileSystem>();
  std::unique_ptr<MetaClient> client_;
};

TEST_F(Rollback, OpenDropsTheSavedMetadata) {
  service_.StartFrom(copy_);
  Reopen();
  EXPECT_EQ(client_->freshness().resets, 1U);
  EXPECT_EQ(client_->ReadConsistent()->database_count(), 0U);
  ASSERT_TRUE(client_->CreateDatabase("lost0"));
  EXPECT_TRUE(Metadata(service_.cluster()).FindDatabase("lost0"));
  service_.SetAllDown();
  Reopen();
  EXPECT_EQ(client_->metadata().database_count(), 1U);
}

TEST_F(Rollback, WithoutALeaderOpenKeepsTheSavedMetadata) {
  service_.StartFrom(copy_);
  service_.SetDown("m1:8091", true);
  Reopen();
  EXPECT_TRUE(client_->freshness().is_from_disk);
  EXPECT_TRUE(client_->CreateDatabase("lost0"));
  service_.SetDown("m1:8091", false);
  EXPECT_TRUE(NamesTheCause(client_->ReadConsistent()));
  EXPECT_EQ(client_->metadata().index(), newest_->index().value());
}

TEST_F(Rollback, AFollowerThatLagsIsNoRollback) {
  http::ClientResponse old{200, {}, wire::EncodeData(*copy_)};
  old.headers.Set("Almanac-Group", model::GroupIdText(copy_->group_id()));
  service_.SetOverride([old](const std::string&, const http::ClientRequest& request) {
    return request.url.ends_with("/?index=0") ? std::optional(old) : std::nullopt;
  });
  Reopen();
  EXPECT_EQ(client_->freshness().resets, 0U);
  EXPECT_EQ(client_->metadata().index(), newest_->index().value());
  EXPECT_TRUE(client_->CreateDatabase("new"));
}

TEST_F(Rollback, ThePollsNoticeItAndAllCallsFail) {
  RestartServersFrom(copy_);
  const int executed = service_.executed();
  EXPECT_TRUE(NamesTheCause(client_->WaitForChange(client_->metadata(), kTestTimeout)));
  EXPECT_TRUE(NamesTheCause(client_->ReadConsistent()));
  EXPECT_TRUE(NamesTheCause(client_->CreateDatabase("lost0")));
  EXPECT_TRUE(NamesTheCause(client_->DropDatabase("lost0")));
  EXPECT_EQ(service_.executed(), executed);
  EXPECT_EQ(client_->metadata().index(), newest_->index().value());
}

TEST_F(Rollback, ThePollsNoticeItAfterTheyMeetBothFollowers) {
  StopServers();
  service_.StartFrom(copy_);
  // The leader can be reached only after both followers have held a poll.
  service_.SetHook([polled = std::set<std::string>()](const std::string& server,
                                                      const http::ClientRequest& request) mutable {
    if (server == "m1:8091") return polled.size() < 2 ? Fault::kRefuse : Fault::kNone;
    if (request.url.contains("&wait=")) polled.insert(server);
    return Fault::kNone;
  });
  StartServers();
  EXPECT_TRUE(NamesTheCause(client_->WaitForChange(client_->metadata(), kTestTimeout)));
}

TEST_F(Rollback, TheCacheReportsNoSuccessBeforeThePollsNoticeIt) {
  service_.SetHook([](const std::string&, const http::ClientRequest& request) {
    return request.url.ends_with("/ping") ? Fault::kRefuse : Fault::kNone;
  });
  RestartServersFrom(copy_);
  EXPECT_TRUE(NamesTheCause(client_->CreateDatabase("lost0")));
}

TEST_F(Rollback, ACommandThatComesFirstIsReportedAsApplied) {
  service_.StartFrom(copy_);
  EXPECT_TRUE(NamesTheCause(client_->CreateDatabase("new"), ClientErrorCode::kNotYetVisible));
  EXPECT_TRUE(Metadata(service_.cluster()).FindDatabase("new"));
}

TEST_F(Rollback, OtherContentsAtTheSameIndexAreAReset) {
  service_.StartFrom(copy_);
  Create("new", kLost);
  const Metadata read = *client_->ReadConsistent();
  EXPECT_EQ(read.index(), newest_->index().value());
  EXPECT_FALSE(read.FindDatabase("lost0"));
  EXPECT_EQ(client_->freshness().resets, 1U);
}

TEST_F(Rollback, ItEndsWithAResetWhenTheServersPassTheCache) {
  RestartServersFrom(copy_);
  ASSERT_TRUE(NamesTheCause(client_->ReadConsistent()));
  Create("new", kLost + 1);
  ASSERT_TRUE(Eventually([&] { return client_->ReadConsistent().has_value(); }));
  EXPECT_FALSE(client_->metadata().FindDatabase("lost0"));
  EXPECT_EQ(client_->freshness().resets, 1U);
}

TEST_F(Rollback, ItEndsWithoutAResetWhenTheRightDirectoryIsBack) {
  RestartServersFrom(copy_);
  ASSERT_TRUE(NamesTheCause(client_->ReadConsistent()));
  RestartServersFrom(newest_);
  EXPECT_TRUE(Eventually([&] { return client_->ReadConsistent().has_value(); }));
  EXPECT_EQ(client_->freshness().resets, 0U);
}

}  // namespace
}  // namespace almanac::client
