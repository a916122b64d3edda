// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How a client gets its first metadata, and large ones.
//
// Layer: client.
#include <atomic>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/posix_file_system.h"
#include "base/os/scheduler.h"
#include "testing/kits/client_test_kit.h"
#include "testing/temporary_directory.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Opening, ACopyFromDiskGetsNoYoungerByBeingLoaded) {
  FakeService service;
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  MetaClientOptions options = SavingOptions();
  ASSERT_TRUE(MakeClient(service, options, files)->Open());
  const std::string saved = files->Contents("/state/metadata.saved");
  service.SetAllDown();
  ASSERT_TRUE(MakeClient(service, options, files)->Open(milliseconds(200)));
  EXPECT_EQ(files->Contents("/state/metadata.saved"), saved) << "the time of saving is in it";
}

TEST(Opening, AFileInPlaceOfTheDirectoryIsAnError) {
  FakeService service;
  const testing::TemporaryDirectory directory;
  MetaClientOptions options = TestOptions();
  options.directory = directory.path() + "/state";
  std::ofstream(options.directory) << "no directory";
  const auto opened = MakeClient(service, options, std::make_shared<PosixFileSystem>())->Open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ClientErrorCode::kInternal) << opened.error().message;
}

TEST(Opening, ARelativeDirectoryStaysWhereItWas) {
  FakeService service;
  const testing::TemporaryDirectory directory;
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::current_path(directory.path());
  MetaClientOptions options = TestOptions();
  options.directory = "state";
  const auto client = MakeClient(service, options, std::make_shared<PosixFileSystem>());
  const auto opened = client->Open();
  std::filesystem::current_path(before);
  ASSERT_TRUE(opened) << opened.error().message;
  const std::string saved = directory.path() + "/state/metadata.saved";
  const auto text = [&] {
    std::ifstream file(saved);
    return std::string(std::istreambuf_iterator<char>(file), {});
  };
  ASSERT_TRUE(client->CreateDatabase("made-later"));
  EXPECT_TRUE(Eventually([&] { return text().find("made-later") != std::string::npos; }));
}

/// As global variables are at the end of a child.
TEST(Opening, AChildMayEndAClientThatItInherited) {
  FakeService service;
  auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  const pid_t child = ::fork();
  if (child == 0) {
    client->Close();
    client.reset();
    ::_exit(0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(client->CreateDatabase("db"));
}

/// A machine that has `left` threads to give.
class FewThreads final : public Scheduler {
 public:
  explicit FewThreads(std::size_t left) : left_(left) {}
  [[nodiscard]] ThreadId Start(std::function<void()> body) override {
    if (threads_.size() == left_) {
      throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
    }
    threads_.emplace_back([this, body = std::move(body)] {
      const ScopedScheduler in_force(*this);
      body();
    });
    return threads_.size() - 1;
  }
  void Join(ThreadId thread) override {
    if (threads_[thread].joinable()) threads_[thread].join();
  }
  [[nodiscard]] bool IsCurrent(ThreadId thread) const override {
    return threads_[thread].get_id() == std::this_thread::get_id();
  }
  /// Whoever waits looks again and again.
  [[nodiscard]] bool Wait(const void*, Deadline until) override {
    std::this_thread::yield();
    return std::chrono::steady_clock::now() < until;
  }
  void WakeAll(const void*) override {}

 private:
  const std::size_t left_;
  std::vector<std::thread> threads_;
};

TEST(Opening, WithoutThreadsItFailsAndCanBeTriedAgain) {
  // It needs three: to poll, to save and to tell of changes.
  for (std::size_t left = 0; left < 3; ++left) {
    SCOPED_TRACE(left);
    FakeService service;
    std::atomic<int> told{0};
    MetaClientOptions options = SavingOptions();
    options.on_change = [&](const Metadata&) { ++told; };
    const auto client = MakeClient(service, options);
    {
      FewThreads machine(left);
      const ScopedScheduler in_force(machine);
      const auto opened = client->Open();
      ASSERT_FALSE(opened);
      EXPECT_EQ(opened.error().code, ClientErrorCode::kUnavailable);
      EXPECT_NE(opened.error().message.find("TasksMax"), std::string::npos)
          << opened.error().message;
    }
    EXPECT_FALSE(client->freshness().is_open);
    (void)service.Apply(model::CreateDatabase{"meanwhile", std::nullopt});
    const auto again = client->Open();
    ASSERT_TRUE(again) << again.error().message;
    EXPECT_TRUE(client->metadata().FindDatabase("meanwhile"));
    EXPECT_EQ(told, 0) << "of what Open() finds";
    ASSERT_TRUE(client->CreateDatabase("db"));
    EXPECT_TRUE(Eventually([&] { return told > 0; }));
  }
}

TEST(Opening, TheLongestTimeoutIsADay) {
  using std::chrono::nanoseconds;
  EXPECT_EQ(Timeout(std::chrono::days::max()).Or({}), std::chrono::hours(24));
  EXPECT_EQ(Timeout(seconds(3)).Or({}), seconds(3));
  EXPECT_EQ(Timeout(std::chrono::days::min()).Or(seconds(1)), nanoseconds(0));
}

TEST(Opening, WhatCouldNotBeSavedIsSavedLater) {
  FakeService service;
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  MetaClientOptions options = SavingOptions();
  const auto client = MakeClient(service, options, files);
  ASSERT_TRUE(client->Open());
  const std::string before = files->Contents("/state/metadata.saved");
  files->SetFull(true);
  const std::uint64_t operations = files->operations();
  ASSERT_TRUE(client->CreateDatabase("db"));
  ASSERT_TRUE(Eventually([&] { return files->operations() > operations; }));
  files->SetFull(false);
  EXPECT_TRUE(Eventually([&] { return files->Contents("/state/metadata.saved") != before; }));
}

TEST(Opening, TheDirectoryGoesToWhoIsLeft) {
  FakeService service;
  const auto files = std::make_shared<testing::FaultyFileSystem>();
  auto first = MakeClient(service, SavingOptions(), files);
  ASSERT_TRUE(first->Open());
  const auto second = MakeClient(service, SavingOptions(), files);
  ASSERT_TRUE(second->Open());
  first.reset();
  const std::string before = files->Contents("/state/metadata.saved");
  ASSERT_TRUE(second->CreateDatabase("db"));
  EXPECT_TRUE(Eventually([&] { return files->Contents("/state/metadata.saved") != before; }));
}

TEST(Opening, ASecondCallEndsAtItsOwnDeadline) {
  FakeService service;
  service.SetHook([](const std::string&, const http::ClientRequest&) { return Fault::kHang; });
  const auto client = MakeClient(service);
  std::thread first([&] { EXPECT_FALSE(client->Open(kTestTimeout * 3)); });
  ASSERT_TRUE(Eventually([&] { return service.requests("/") == 1; }));
  const auto second = client->Open(milliseconds(100));
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ClientErrorCode::kTimeout);
  client->Close();
  first.join();
}

// One of three was replaced by an empty machine, and the others are late.
TEST(Opening, WhoKnowsNothingCountsOnceAllHaveAnswered) {
  FakeService service;
  model::PublicState nothing;
  nothing.index = MetaIndex(1);
  const std::string empty = wire::EncodeData(nothing);
  std::atomic<int> asked{0};
  service.SetOverride([&](const std::string& server,
                          const http::ClientRequest&) -> std::optional<http::ClientResponse> {
    if (server != FakeService::AddressOf(1)) return std::nullopt;
    ++asked;
    return http::ClientResponse{200, {}, empty};
  });
  for (const int late : {2, 3}) service.SetDown(FakeService::AddressOf(late), true);
  std::thread starts([&] {
    EXPECT_TRUE(Eventually([&] { return asked.load() >= 2; }));
    service.SetDown(FakeService::AddressOf(2), false);
  });
  const auto client = MakeClient(service);
  EXPECT_TRUE(client->Open(kTestTimeout));
  EXPECT_EQ(client->metadata().meta_node_count(),
            service.cluster()->public_state().meta_nodes->nodes.size());
  starts.join();
}

/// A web server at one of the addresses, and the others only start.
TEST(Opening, WhoRefusesDoesNotSpeakForThoseThatAreAway) {
  for (const int status : {400, 401, 404}) {
    FakeService service;
    std::atomic<int> asked{0};
    service.SetOverride([&](const std::string& server,
                            const http::ClientRequest&) -> std::optional<http::ClientResponse> {
      if (server != FakeService::AddressOf(1)) return std::nullopt;
      ++asked;
      return http::ClientResponse{status, {}, ""};
    });
    for (const int late : {2, 3}) service.SetDown(FakeService::AddressOf(late), true);
    std::thread starts([&] {
      EXPECT_TRUE(Eventually([&] { return asked.load() >= 2; })) << status;
      service.SetDown(FakeService::AddressOf(2), false);
    });
    EXPECT_TRUE(MakeClient(service)->Open(kTestTimeout)) << status;
    starts.join();
  }
}

/// Whoever else is down, or an empty server that lets everybody in.
TEST(Opening, ARefusalOfAClusterIsFinal) {
  for (const int status : {400, 401}) {
    FakeService service;
    http::ClientResponse refusal{status, {}, R"({"error":"not you"})"};
    refusal.headers.Set("Almanac-Group", model::GroupIdText(service.cluster()->group_id()));
    model::PublicState nothing;
    nothing.index = MetaIndex(1);
    const std::string empty = wire::EncodeData(nothing);
    std::atomic<int> refused{0};
    service.SetOverride([&](const std::string& server, const http::ClientRequest& request) {
      if (server == FakeService::AddressOf(3)) return http::ClientResponse{200, {}, empty};
      if (!request.url.ends_with("/ping")) ++refused;
      return refusal;
    });
    for (const int up : {3, 2, 1}) {
      refused = 0;
      const auto opened = MakeClient(service)->Open(kTestTimeout);
      ASSERT_FALSE(opened);
      EXPECT_NE(opened.error().message.find("not you"), std::string::npos)
          << opened.error().message;
      EXPECT_LE(refused.load(), 2) << "once by each";
      service.SetDown(FakeService::AddressOf(up), true);
    }
  }
}

TEST(Opening, TheDeadlineHidesNoReasonThatWasGivenBefore) {
  FakeService service;
  std::atomic<int> asked{0};
  service.SetHook([&](const std::string&, const http::ClientRequest&) {
    return asked++ < FakeService::kServers ? Fault::kRefuse : Fault::kHang;
  });
  const auto opened = MakeClient(service)->Open(milliseconds(600));
  ASSERT_FALSE(opened);
  EXPECT_GT(asked.load(), FakeService::kServers);
  EXPECT_EQ(opened.error().code, ClientErrorCode::kUnavailable) << opened.error().message;
}

TEST(Opening, AnAnswerThatWasNotThroughInTimeGetsMore) {
  FakeService service;
  service.SetAllDown();
  // By a name that is not in the list of members: there a poll ends after two seconds.
  MetaClientOptions options = TestOptions();
  options.servers = {"alias:8091"};
  options.use_deltas = false;
  std::atomic<std::int64_t> longest{0};
  std::atomic<bool> is_slow{false};
  service.SetHook([&](const std::string&, const http::ClientRequest& request) {
    if (!is_slow || request.url.find("/?index=") == std::string::npos) return Fault::kNone;
    const auto left = request.deadline - std::chrono::steady_clock::now();
    longest = std::max<std::int64_t>(longest, std::chrono::ceil<milliseconds>(left).count());
    return Fault::kHang;
  });
  const auto client = MakeClient(service, options);
  ASSERT_TRUE(client->Open());
  is_slow = true;
  // The first may answer a poll that was held before.
  (void)service.Apply(model::CreateDatabase{"first", std::nullopt});
  ASSERT_TRUE(Eventually([&] { return longest > 0; }));
  (void)service.Apply(model::CreateDatabase{"second", std::nullopt});
  EXPECT_TRUE(Eventually([&] { return longest > 3'000; })) << longest;
  is_slow = false;
  EXPECT_TRUE(client->WaitForIndex(service.cluster()->index().value(), kTestTimeout));
}

TEST(Opening, ALeaseNeedsANodeOfOnesOwn) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  const auto lease = client->AcquireLease("continuous_querier");
  ASSERT_FALSE(lease);
  EXPECT_EQ(lease.error().code, ClientErrorCode::kRejected);
  EXPECT_EQ(service.requests("/lease"), 0);
}

}  // namespace
}  // namespace almanac::client
