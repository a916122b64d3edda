// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The copy in memory: fresh, never older, never of another history without saying so; and the life
// of a client around it.
//
// Layer: client.
#include <atomic>
#include <stop_token>
#include <thread>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Following, M01_ReadsAreAnsweredFromMemory) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  ASSERT_TRUE(client->CreateDatabase("db"));
  service.SetAllDown();
  EXPECT_TRUE(client->metadata().FindDatabase("db"));
}

TEST(Following, M03_HearsOfTheChangesOfOthersAndTellsWhoWaits) {
  FakeService service;
  std::atomic<std::uint64_t> told{0};
  MetaClientOptions options = TestOptions();
  options.on_change = [&](const Metadata& metadata) { told = metadata.index(); };
  const auto client = MakeClient(service, options);
  ASSERT_TRUE(client->Open());
  const Metadata seen = client->metadata();
  const auto applied = service.Apply(model::CreateDatabase{"theirs", std::nullopt});
  const auto changed = client->WaitForChange(seen, kTestTimeout);
  ASSERT_TRUE(changed) << changed.error().message;
  EXPECT_TRUE(changed->FindDatabase("theirs"));
  EXPECT_TRUE(client->WaitForIndex(applied.index.value(), kTestTimeout));
  EXPECT_TRUE(Eventually([&] { return told.load() == applied.index.value(); }));
}

TEST(Following, M03_WithoutAChangeTheWaitEndsAtItsDeadline) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  const auto changed = client->WaitForChange(client->metadata(), milliseconds(30));
  ASSERT_FALSE(changed);
  EXPECT_EQ(changed.error().code, ClientErrorCode::kTimeout);
}

TEST(Following, AStopEndsOneWaitAndLeavesTheOthers) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  const Metadata seen = client->metadata();
  const std::jthread other([&] { EXPECT_TRUE(client->WaitForChange(seen, kTestTimeout * 3)); });
  // The stop comes before some waits and during others. A lost wake-up would hang the test.
  for (int round = 0; round < 20; ++round) {
    const std::jthread stopped([&](const std::stop_token& stop) {
      const std::chrono::hours hour(1);
      const auto waited = round % 2 == 0 ? client->WaitForChangeOrStop(seen, stop, hour)
                                         : client->WaitForIndexOrStop(seen.index() + 1, stop, hour);
      EXPECT_TRUE(!waited && waited.error().code == ClientErrorCode::kClosed);
    });
    EXPECT_FALSE(client->WaitForChange(seen, milliseconds(round / 2)));
  }
  EXPECT_TRUE(client->CreateDatabase("db"));
}

TEST(Following, AStopWinsOverAChangeThatHasArrived) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  const Metadata seen = client->metadata();
  std::stop_source source;
  EXPECT_EQ(client->WaitForChangeOrStop(seen, source.get_token(), milliseconds(1)).error().code,
            ClientErrorCode::kTimeout);
  ASSERT_TRUE(client->CreateDatabase("db"));
  EXPECT_TRUE(client->WaitForChangeOrStop(seen, source.get_token()));
  source.request_stop();
  EXPECT_EQ(client->WaitForChangeOrStop(seen, source.get_token()).error().code,
            ClientErrorCode::kClosed);
}

TEST(Following, M05_FailsOverWhenItsServerGoes) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  for (int i = 1; i <= 3; ++i) {
    for (int j = 1; j <= 3; ++j) service.SetDown(FakeService::AddressOf(j), j != i);
    const auto applied =
        service.Apply(model::CreateDatabase{"db" + std::to_string(i), std::nullopt});
    EXPECT_TRUE(client->WaitForIndex(applied.index.value(), kTestTimeout));
  }
}

TEST(Following, NeverTakesAnOlderVersion) {
  FakeService service;
  const std::string old_bytes = wire::EncodeData(*service.cluster());
  const std::string group = model::GroupIdText(service.cluster()->group_id());
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  ASSERT_TRUE(client->CreateDatabase("db"));
  const std::uint64_t index = client->metadata().index();
  service.SetOverride(
      [&](const std::string& server,
          const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (server == "m2:8091" || request.url.find("/?index") == std::string::npos) {
          return std::nullopt;
        }
        http::ClientResponse response;
        response.status = 200;
        response.headers.Set("Almanac-Group", group);
        response.body = old_bytes;
        return response;
      });
  const auto applied = service.Apply(model::CreateDatabase{"more", std::nullopt});
  EXPECT_TRUE(client->WaitForIndex(applied.index.value(), kTestTimeout));
  EXPECT_GT(client->metadata().index(), index);
  EXPECT_EQ(client->freshness().resets, 0U);
}

TEST(Following, AnotherHistoryIsTakenAndReported) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(client->CreateDatabase("db" + std::to_string(i)));
  const Metadata seen = client->metadata();
  service.SetAllDown();
  ASSERT_TRUE(Eventually([&] { return !client->freshness().last_error.empty(); }));
  service.ReplaceHistory(9, 3);
  for (int i = 1; i <= 3; ++i) service.SetDown(FakeService::AddressOf(i), false);
  const auto changed = client->WaitForChange(seen, kTestTimeout);
  ASSERT_TRUE(changed) << changed.error().message;
  EXPECT_EQ(changed->index(), 3U);
  EXPECT_FALSE(changed->IsSameHistoryAs(seen));
  EXPECT_EQ(client->freshness().resets, 1U);
  EXPECT_TRUE(client->CreateDatabase("new"));
}

TEST(Following, AnEmptyListOfMetaNodesStrandsNobody) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  for (std::uint64_t id = 1; id <= 4; ++id) {
    (void)service.Apply(model::DeleteMetaNode{NodeId(id)});
  }
  EXPECT_TRUE(client->WaitForIndex(service.cluster()->index().value(), kTestTimeout));
  EXPECT_EQ(client->metadata().meta_node_count(), 0U);
  EXPECT_EQ(client->meta_servers().size(), 3U);
  EXPECT_TRUE(client->CreateDatabase("db"));
}

TEST(Following, M06_StartsFromWhatWasSavedAndSaysSo) {
  FakeService service;
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  MetaClientOptions options = SavingOptions();
  {
    const auto client = MakeClient(service, options, files);
    ASSERT_TRUE(client->Open());
    ASSERT_TRUE(client->CreateDatabase("saved"));
    client->Close();
  }
  EXPECT_EQ(files->Contents("/state/client.json"),
            "{\"MetaServers\":[\"m1:8091\",\"m2:8091\",\"m3:8091\"]}\n");
  service.SetAllDown();
  options.servers = {};
  const auto client = MakeClient(service, options, files);
  ASSERT_TRUE(client->Open());
  EXPECT_TRUE(client->metadata().FindDatabase("saved"));
  EXPECT_TRUE(client->freshness().is_from_disk);
  EXPECT_GE(client->freshness().age, std::chrono::nanoseconds(0));
  (void)service.Apply(model::CreateDatabase{"later", std::nullopt});
  service.SetDown(FakeService::AddressOf(2), false);
  EXPECT_TRUE(client->WaitForIndex(service.cluster()->index().value(), kTestTimeout));
  EXPECT_FALSE(client->freshness().is_from_disk);
  EXPECT_EQ(client->freshness().resets, 0U);
}

TEST(Following, M06_WithoutServersAndWithoutACopyOpenFails) {
  FakeService service;
  service.SetAllDown();
  const auto client = MakeClient(service);
  const auto opened = client->Open(milliseconds(100));
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ClientErrorCode::kUnavailable);
  service.SetDown(FakeService::AddressOf(1), false);
  EXPECT_TRUE(client->Open());
  const auto again = client->Open();
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().message, "meta client already open");
}

TEST(Following, OneClientSavesInADirectory) {
  FakeService service;
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  MetaClientOptions options = SavingOptions();
  const auto first = MakeClient(service, options, files);
  ASSERT_TRUE(first->Open());
  const auto second = MakeClient(service, options, files);
  ASSERT_TRUE(second->Open());
  second->Close();
  first->Close();
  const auto third = MakeClient(service, options, files);
  EXPECT_TRUE(third->Open());
}

TEST(Following, DamagedFilesCostAWarningNotTheStart) {
  FakeService service;
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  MetaClientOptions options = SavingOptions();
  {
    const auto client = MakeClient(service, options, files);
    ASSERT_TRUE(client->Open());
  }
  files->SetContents("/state/client.json", "{\"MetaServers\":7}");
  files->FlipBit("/state/metadata.saved", 8 * 60);
  const auto client = MakeClient(service, options, files);
  ASSERT_TRUE(client->Open());
  EXPECT_EQ(client->metadata().index(), service.cluster()->index().value());
}

TEST(Following, WithoutServersItWaitsToBeTold) {
  FakeService service;
  MetaClientOptions options = TestOptions();
  options.servers = {};
  const auto client = MakeClient(service, options);
  ASSERT_TRUE(client->Open());
  const auto dropped = client->DropDatabase("db", milliseconds(50));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable);
  client->SetMetaServers({FakeService::AddressOf(2)});
  EXPECT_TRUE(client->WaitForIndex(2, kTestTimeout));
}

TEST(Following, ConsistentReadsComeFromTheLeader) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  service.SetLeader(2);
  const auto applied = service.Apply(model::CreateDatabase{"db", std::nullopt});
  const auto index = client->Barrier();
  ASSERT_TRUE(index) << index.error().message;
  EXPECT_GE(*index, applied.index.value());
  EXPECT_GE(client->metadata().index(), *index);
}

TEST(Following, CloseWakesEverybodyAndNothingSucceedsAfterwards) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  service.SetHook([](const std::string&, const http::ClientRequest& request) {
    return request.method == "POST" ? Fault::kHang : Fault::kNone;
  });
  const auto began = std::chrono::steady_clock::now();
  std::thread waits_for_change([&] {
    const auto changed = client->WaitForChange(client->metadata(), kTestTimeout * 3);
    EXPECT_TRUE(!changed && changed.error().code == ClientErrorCode::kClosed);
  });
  std::thread waits_for_command([&] {
    const auto dropped = client->DropDatabase("db", kTestTimeout * 3);
    EXPECT_TRUE(!dropped && dropped.error().code == ClientErrorCode::kUnknownOutcome);
  });
  ASSERT_TRUE(Eventually([&] { return service.requests("/execute") == 1; }));
  client->Close();
  waits_for_change.join();
  waits_for_command.join();
  EXPECT_LT(std::chrono::steady_clock::now() - began, kTestTimeout);
  client->Close();
  const auto closed = [](const auto& result) {
    return !result && result.error().code == ClientErrorCode::kClosed;
  };
  EXPECT_TRUE(closed(client->DropDatabase("db")));
  EXPECT_TRUE(closed(client->CreateDatabase("db")));
  EXPECT_TRUE(closed(client->Ping(false)));
  EXPECT_TRUE(closed(client->Status()));
  EXPECT_TRUE(closed(client->Barrier()));
  EXPECT_TRUE(closed(client->WaitForIndex(1)));
  EXPECT_TRUE(closed(client->AcquireLease("x")));
  EXPECT_TRUE(closed(client->Authenticate("u", "p")));
  EXPECT_TRUE(closed(client->Open()));
  EXPECT_GT(client->metadata().index(), 0U);
}

TEST(Following, CloseEndsAnOpenThatWaits) {
  FakeService service;
  service.SetHook([](const std::string&, const http::ClientRequest&) { return Fault::kHang; });
  const auto client = MakeClient(service);
  std::thread opens([&] {
    const auto opened = client->Open(kTestTimeout * 3);
    EXPECT_TRUE(!opened && opened.error().code == ClientErrorCode::kClosed);
  });
  ASSERT_TRUE(Eventually([&] { return service.requests("/") == 1; }));
  const auto began = std::chrono::steady_clock::now();
  client->Close();
  opens.join();
  EXPECT_LT(std::chrono::steady_clock::now() - began, kTestTimeout);
}

TEST(Following, BeforeOpenCommandsAreRefused) {
  FakeService service;
  const auto client = MakeClient(service);
  const auto dropped = client->DropDatabase("db");
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kClosed);
  EXPECT_TRUE(client->Ping(false));
}

TEST(Following, AReaderSeesEachVersionOnceItIsThere) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  MetaClient::Reader reader = client->NewReader();
  EXPECT_EQ(reader.Get().index(), client->metadata().index());
  ASSERT_TRUE(client->CreateDatabase("db"));
  EXPECT_TRUE(reader.Get().FindDatabase("db"));
}

TEST(Following, ReadersAndWritersAtOnce) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  std::atomic<bool> is_done{false};
  std::vector<std::thread> readers;
  for (int i = 0; i < 3; ++i) {
    readers.emplace_back([&] {
      std::uint64_t last = 0;
      MetaClient::Reader reader = client->NewReader();
      while (!is_done) {
        const std::uint64_t index = client->metadata().index();
        EXPECT_GE(index, last);
        last = index;
        EXPECT_GE(reader.Get().index(), last);
        (void)client->freshness();
        (void)client->meta_servers();
      }
    });
  }
  for (int i = 0; i < 200; ++i) EXPECT_TRUE(client->CreateDatabase("db" + std::to_string(i)));
  is_done = true;
  for (std::thread& reader : readers) reader.join();
}

}  // namespace
}  // namespace almanac::client
