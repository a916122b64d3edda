// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands through faults: once each, with the right answer or an honest one, within the deadline.
//
// Layer: client.
#include <algorithm>
#include <atomic>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "http/error_kind.h"
#include "testing/kits/client_test_kit.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Applies `fault` to the first `times` commands.
FakeService::Hook OnExecute(Fault fault, int times) {
  auto left = std::make_shared<std::atomic<int>>(times);
  return [fault, left](const std::string&, const http::ClientRequest& request) {
    return IsExecute(request) && left->fetch_sub(1) > 0 ? fault : Fault::kNone;
  };
}

/// The state machine's answer to a command: not OK, for this reason of less than 128 bytes.
http::ClientResponse RefusedBy(const std::string& text) {
  http::ClientResponse response;
  response.status = 200;
  response.body = std::string("\x08\x00\x12", 3) + static_cast<char>(text.size()) + text;
  return response;
}

bool IsLease(const http::ClientRequest& request) {
  return request.url.find("/lease?") != std::string::npos;
}

/// A 503 of our servers, which name an Index even while they start, to the requests that `is_meant`
/// holds for.
FakeService::Override Unavailable(bool (*is_meant)(const http::ClientRequest&), std::string text) {
  return [is_meant, text = std::move(text)](
             const std::string&,
             const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
    if (!is_meant(request)) return std::nullopt;
    http::ClientResponse response;
    response.status = 503;
    response.headers.Set("Influxdb-Metaindex", "0");
    response.body = text;
    return response;
  };
}

class Execute : public OpenClientTest {};

TEST_F(Execute, M02_ReturnsWhenTheChangeShowsHere) {
  for (int i = 0; i < 50; ++i) {
    const std::string name = "db" + std::to_string(i);
    const auto created = client_->CreateDatabase(name);
    ASSERT_TRUE(created) << created.error().message;
    EXPECT_EQ(created->view.name(), name);
    EXPECT_TRUE(client_->metadata().FindDatabase(name));
  }
}

TEST_F(Execute, M04_FollowsTheRedirectAndRemembersTheLeader) {
  service_.SetLeader(3);
  ASSERT_TRUE(client_->DropDatabase("a"));
  const int before = service_.requests("/execute");
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(client_->DropDatabase("a"));
  EXPECT_EQ(service_.requests("/execute") - before, 10);
}

TEST_F(Execute, M04_TriesEveryServer) {
  service_.SetLeader(2);
  service_.SetDown(FakeService::AddressOf(1), true);
  service_.SetDown(FakeService::AddressOf(3), true);
  EXPECT_TRUE(client_->DropDatabase("a"));
}

TEST_F(Execute, M04_WaitsForALeaderToComeBack) {
  service_.SetAllDown();
  std::thread later([this] {
    ASSERT_TRUE(Eventually([this] { return service_.requests("/execute") > 6; }));
    service_.SetDown(FakeService::AddressOf(1), false);
  });
  EXPECT_TRUE(client_->DropDatabase("a", seconds(15)));
  later.join();
}

TEST_F(Execute, M04_CommandErrorsAreFinal) {
  ASSERT_TRUE(client_->DropDatabase("a"));  // Now it knows who leads.
  const int before = service_.requests("/execute");
  const auto dropped = client_->DropSubscription("nodb", "rp", "s");
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kNotFound);
  EXPECT_EQ(dropped.error().message, "database not found: nodb");
  EXPECT_TRUE(dropped.error().is_refusal());
  EXPECT_EQ(service_.requests("/execute"), before + 1);
}

TEST_F(Execute, ALostReplyIsAskedForAgainAndTheCommandRunsOnce) {
  for (const Fault fault : {Fault::kDropReply, Fault::kGarbage, Fault::kDropRequest}) {
    ASSERT_TRUE(client_->DropDatabase("a"));
    const int before = service_.executed();
    service_.SetHook(OnExecute(fault, 3));
    const auto created = client_->CreateDataNode("d" + std::to_string(before) + ":8086",
                                                 "d" + std::to_string(before) + ":8088");
    ASSERT_TRUE(created) << created.error().message;
    EXPECT_EQ(service_.executed(), before + 1);
  }
}

TEST_F(Execute, TheOutcomeOfALostReplyIsTheFirstOne) {
  ASSERT_TRUE(client_->CreateUser("u", "p", false, kTestTimeout));
  ASSERT_TRUE(client_->DropUser("u"));
  service_.SetHook(OnExecute(Fault::kDropReply, 2));
  // Without the id of the command the second attempt would find no user.
  ASSERT_TRUE(client_->CreateUser("u", "p", false, kTestTimeout));
  service_.SetHook(OnExecute(Fault::kDropReply, 2));
  EXPECT_TRUE(client_->DropUser("u"));
}

/// The first attempt may have been what takes the right away: the last admin who drops himself.
TEST_F(Execute, ARefusalAfterALostReplySaysNothingOfTheFirstAttempt) {
  std::atomic<int> asked{0};
  service_.SetHook(OnExecute(Fault::kDropReply, 1));
  service_.SetOverride(
      [&](const std::string&,
          const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (request.url.find("/execute") == std::string::npos || asked++ == 0) return std::nullopt;
        http::ClientResponse response;
        response.status = 400;
        response.body = R"({"error":"must create admin user first"})";
        return response;
      });
  const auto dropped = client_->DropDatabase("a");
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnknownOutcome) << dropped.error().message;
}

TEST_F(Execute, AServerThatHangsCostsAShareOfTheDeadline) {
  service_.SetHook(OnExecute(Fault::kHangAfter, 1));
  const int before = service_.executed();
  EXPECT_TRUE(client_->DropDatabase("a", seconds(5)));
  EXPECT_EQ(service_.executed(), before + 1);
}

TEST_F(Execute, WithoutAnyAnswerTheOutcomeIsUnknown) {
  service_.SetHook(OnExecute(Fault::kDropReply, 1'000'000));
  const auto began = std::chrono::steady_clock::now();
  const auto dropped = client_->DropDatabase("a", milliseconds(300));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnknownOutcome);
  EXPECT_LT(std::chrono::steady_clock::now() - began, seconds(5));
  EXPECT_GT(service_.executed(), 0);
  service_.SetHook(nullptr);
  EXPECT_TRUE(client_->DropDatabase("a"));
}

TEST_F(Execute, ALeaseWhoseAnswerIsLostMayBeHeld) {
  client_->SetOwnTcpAddress("d1:8088");
  ASSERT_TRUE(client_->CreateDataNode("d1:8086", "d1:8088"));
  service_.SetHook([](const std::string&, const http::ClientRequest& request) {
    return IsLease(request) ? Fault::kDropReply : Fault::kNone;
  });
  const auto lost = client_->AcquireLease("continuous_querier", milliseconds(300));
  ASSERT_FALSE(lost);
  EXPECT_EQ(lost.error().code, ClientErrorCode::kUnknownOutcome) << lost.error().message;
  EXPECT_GT(service_.requests("/lease"), 1);
  service_.SetHook(nullptr);
  for (const auto& [text, code] : std::vector<std::pair<std::string, ClientErrorCode>>{
           {"outcome unknown: leadership lost", ClientErrorCode::kUnknownOutcome},
           {"no leader", ClientErrorCode::kUnavailable}}) {
    service_.SetOverride(Unavailable(IsLease, text));
    const auto lease = client_->AcquireLease("continuous_querier", milliseconds(300));
    ASSERT_FALSE(lease);
    EXPECT_EQ(lease.error().code, code) << lease.error().message;
  }
}

TEST_F(Execute, TheErrorHeaderCountsAndNotTheText) {
  service_.SetOverride([](const std::string& server, const http::ClientRequest& request) {
    auto response = Unavailable(IsExecute, "no leader")(server, request);
    if (response) {
      response->headers.Set(http::kErrorKindHeader,
                            http::HeaderValue(http::ErrorKind::kUnknownOutcome));
    }
    return response;
  });
  EXPECT_EQ(client_->DropDatabase("a", milliseconds(300)).error().code,
            ClientErrorCode::kUnknownOutcome);
}

TEST_F(Execute, ServersThatAreStartingHaveDoneNothing) {
  service_.SetOverride(Unavailable(IsExecute, "not open yet\n"));
  const auto dropped = client_->DropDatabase("a", milliseconds(300));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable) << dropped.error().message;
}

TEST_F(Execute, WithoutAnyServerItCertainlyDidNotHappen) {
  service_.SetAllDown();
  const int before = service_.executed();
  const auto dropped = client_->DropDatabase("a", milliseconds(300));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable) << dropped.error().message;
  EXPECT_EQ(service_.executed(), before);
}

TEST_F(Execute, PollsThatHangDoNotKeepAChangeFromShowing) {
  auto polls = std::make_shared<std::atomic<int>>(0);
  service_.SetHook([polls](const std::string&, const http::ClientRequest& request) {
    const bool is_poll = request.url.find("/?index=") != std::string::npos;
    return is_poll && polls->fetch_add(1) % 2 == 0 ? Fault::kHang : Fault::kNone;
  });
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(client_->CreateDatabase("db" + std::to_string(i), seconds(10)));
  }
}

// A wrong answer costs no time, so it is no reason to wait longer before the next try.
TEST_F(Execute, WrongAnswersToAPollDoNotKeepAChangeFromShowing) {
  ASSERT_TRUE(client_->DropDatabase("a"));  // Now it knows who leads, and need not ask.
  auto held = std::make_shared<std::atomic<int>>(0);
  service_.SetHook([held](const std::string&, const http::ClientRequest& request) {
    if (IsExecute(request)) return Fault::kNone;
    held->fetch_add(1);
    return Fault::kHang;
  });
  // Ends the poll that is held without a fault.
  (void)client_->DropDatabase("a", milliseconds(300));
  ASSERT_TRUE(Eventually([&] { return held->load() > 0; })) << "nobody polls";
  // From now on only the command itself asks for its change.
  auto wrong = std::make_shared<std::atomic<int>>(3);
  service_.SetHook([wrong](const std::string&, const http::ClientRequest& request) {
    return IsExecute(request) || wrong->fetch_sub(1) <= 0 ? Fault::kNone : Fault::kGarbage;
  });
  // Four times a quarter of a second; with twice the pause after each, nearly four seconds.
  EXPECT_TRUE(client_->CreateDatabase("a", milliseconds(3000)));
}

/// Another history, of which the client sees nothing before it sends a command. The first version
/// of it that comes then is one from before the command.
void ReplaceHistoryUnseen(FakeService& service, std::uint64_t index) {
  const auto has_sent = std::make_shared<std::atomic<bool>>(false);
  service.SetHook([has_sent](const std::string&, const http::ClientRequest& request) {
    if (IsExecute(request)) has_sent->store(true);
    return has_sent->load() ? Fault::kNone : Fault::kHang;
  });
  service.SetAllDown();
  service.ReplaceHistory(9, index);
  http::ClientResponse before;
  before.status = 200;
  before.headers.Set("Almanac-Group", model::GroupIdText(service.cluster()->group_id()));
  before.body = wire::EncodeData(*service.cluster());
  const auto is_first = std::make_shared<std::atomic<bool>>(true);
  service.SetOverride([before, is_first](const std::string&, const http::ClientRequest& request)
                          -> std::optional<http::ClientResponse> {
    if (IsExecute(request) || !is_first->exchange(false)) return std::nullopt;
    return before;
  });
  for (int i = 1; i <= 3; ++i) service.SetDown(FakeService::AddressOf(i), false);
}

// An Index says nothing about the version of another group: neither that of the one that was left,
// nor the first one of the new.
TEST_F(Execute, AfterARecoveryTheChangeIsAwaitedInTheHistoryThatHasIt) {
  for (const std::uint64_t recovered : {3U, 1'000'000U}) {
    SCOPED_TRACE(recovered);
    FakeService service;
    const auto client = MakeClient(service);
    ASSERT_TRUE(client->Open());
    ASSERT_GT(client->metadata().index(), 4U);
    ReplaceHistoryUnseen(service, recovered);
    const auto created = client->CreateDatabase("new", seconds(20));
    ASSERT_TRUE(created) << created.error().message;
    EXPECT_EQ(client->metadata().group(), model::GroupIdText(service.cluster()->group_id()));
    EXPECT_EQ(client->metadata().index(), recovered + 1);
  }
}

TEST_F(Execute, AForeignServerIsNotAskedTwice) {
  FakeService foreign;
  foreign.SetForeign(true);
  const auto client = MakeClient(foreign);
  ASSERT_TRUE(client->Open());
  EXPECT_EQ(client->metadata().group(), "");
  EXPECT_TRUE(client->DropDatabase("a"));
  foreign.SetHook(OnExecute(Fault::kDropReply, 1));
  const auto dropped = client->DropDatabase("a");
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnknownOutcome);
}

/// Type 7 ends every server of the other make, again at each start; type 23 hangs its leader.
TEST_F(Execute, AForeignServerIsNotSentWhatItDoesNotSurvive) {
  FakeService foreign;
  foreign.SetForeign(true);
  std::atomic<std::int32_t> sent{0};
  foreign.SetOverride(
      [&](const std::string&,
          const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (IsExecute(request))
          sent = wire::DecodeCommandType(request.body, wire::Source::kClient).value_or(-1);
        return std::nullopt;
      });
  const auto client = MakeClient(foreign);
  ASSERT_TRUE(client->Open());
  ASSERT_TRUE(client->CreateDatabase("db"));
  RetentionPolicySpec day;
  day.name = "day";
  ASSERT_TRUE(client->CreateRetentionPolicy("db", day, false));
  EXPECT_TRUE(client->SetDefaultRetentionPolicy("db", "day"));
  EXPECT_EQ(sent, model::UpdateRetentionPolicy::kType);
  EXPECT_EQ(client->metadata().FindDatabase("db").default_retention_policy(), "day");
  sent = 0;
  const auto removed = client->RemovePeer(std::nullopt, "m2:8089");
  ASSERT_FALSE(removed);
  EXPECT_EQ(removed.error().code, ClientErrorCode::kInvalid);
  EXPECT_EQ(sent, 0);
}

TEST_F(Execute, AForeignLeaderThatFallsHasRefusedNothing) {
  for (const auto& [text, code] : std::vector<std::pair<std::string, ClientErrorCode>>{
           {"leadership lost while committing log", ClientErrorCode::kUnknownOutcome},
           {"leadership transfer in progress", ClientErrorCode::kUnavailable}}) {
    service_.SetOverride(
        [text = text](const std::string&,
                      const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
          if (!IsExecute(request)) return std::nullopt;
          return RefusedBy(text);
        });
    const auto dropped = client_->DropDatabase("a");
    ASSERT_FALSE(dropped);
    EXPECT_EQ(dropped.error().code, code) << text;
  }
}

TEST_F(Execute, AnExpiredSessionIsReplacedForAFirstAttempt) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(client_->DropDatabase("a"));
  service_.ForgetSessions();
  const int before = service_.executed();
  EXPECT_TRUE(client_->DropDatabase("a"));
  EXPECT_TRUE(client_->DropDatabase("a"));
  EXPECT_EQ(service_.executed(), before + 2);
}

TEST_F(Execute, AnExpiredSessionMakesARetryUnknown) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(client_->DropDatabase("a"));
  auto attempts = std::make_shared<std::atomic<int>>(0);
  service_.SetHook([attempts](const std::string&, const http::ClientRequest& request) {
    return IsExecute(request) && attempts->fetch_add(1) == 0 ? Fault::kDropReply : Fault::kNone;
  });
  service_.SetOverride(
      [attempts](const std::string&,
                 const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (!IsExecute(request) || attempts->load() < 2) return std::nullopt;
        return RefusedBy("session expired");
      });
  const auto dropped = client_->DropDatabase("a");
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnknownOutcome);
}

/// The first `times` commands find the table of sessions full.
FakeService::Override FullFor(int times) {
  auto left = std::make_shared<std::atomic<int>>(times);
  return [left](const std::string& server,
                const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
    if (!IsExecute(request) || server != FakeService::AddressOf(1)) return std::nullopt;
    if (left->fetch_sub(1) <= 0) return std::nullopt;
    http::ClientResponse full = RefusedBy("too many client sessions; try again later");
    full.headers.Set("Almanac-Group", request.headers.Get("Almanac-Group").value_or(""));
    return full;
  };
}

TEST_F(Execute, ATableOfSessionsThatIsFullIsAskedAgainAfterAPause) {
  const int before = service_.executed();
  service_.SetOverride(FullFor(4));
  const auto created = client_->CreateUser("u", "p", false, kTestTimeout);
  EXPECT_TRUE(created) << created.error().message;
  EXPECT_EQ(service_.executed(), before + 1);
}

TEST_F(Execute, ATableOfSessionsThatStaysFullMeansThatItDidNotHappen) {
  ASSERT_TRUE(client_->DropDatabase("a"));  // Now it knows who leads.
  const int before = service_.requests("/execute");
  service_.SetOverride(FullFor(1'000'000));
  const auto dropped = client_->DropDatabase("a", milliseconds(300));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable) << dropped.error().message;
  EXPECT_NE(dropped.error().message.find("too many client sessions"), std::string::npos);
  // 10 ms at least after the first, twice as long after each.
  EXPECT_LE(service_.requests("/execute") - before, 6);
}

/// What the refusal says is true of the attempt that it answers, not of those before.
TEST_F(Execute, ATableOfSessionsThatIsFullSaysNothingOfEarlierAttempts) {
  service_.SetHook(OnExecute(Fault::kDropRequest, 1));
  service_.SetOverride(FullFor(1'000'000));
  const auto dropped = client_->DropDatabase("a", milliseconds(300));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnknownOutcome) << dropped.error().message;
}

/// A dead name server costs 5 s before the second one is asked: who gives up after 1.5 never gets
/// through.
TEST_F(Execute, WhereNobodyIsReachedConnectionsAreGivenMoreTime) {
  service_.SetHook([](const std::string&, const http::ClientRequest& request) {
    return request.connect_timeout.value_or(Duration()) < seconds(5) ? Fault::kRefuse
                                                                     : Fault::kNone;
  });
  const auto dropped = client_->DropDatabase("a", seconds(30));
  EXPECT_TRUE(dropped) << dropped.error().message;
}

TEST_F(Execute, WithoutServersThereIsNothingToWaitFor) {
  const auto lonely = MetaClient::Create({});
  ASSERT_TRUE(lonely);
  ASSERT_TRUE((*lonely)->Open());
  const SystemClock clock;
  const Instant began = clock.Now();
  const auto dropped = (*lonely)->DropDatabase("x", std::chrono::hours(1));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable);
  EXPECT_LT(clock.Now() - began, seconds(10));
}

TEST_F(Execute, RedirectsInACircleEndAtTheDeadline) {
  service_.SetOverride(
      [](const std::string& server,
         const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (!IsExecute(request)) return std::nullopt;
        http::ClientResponse response;
        response.status = 307;
        response.headers.Set(
            "Location", server == "m1:8091" ? "http://m2:8091/execute" : "http://m1:8091/execute");
        return response;
      });
  const auto dropped = client_->DropDatabase("a", milliseconds(200));
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnavailable);
}

TEST_F(Execute, CredentialsGoToMembersOnly) {
  MetaClientOptions options = TestOptions();
  options.auth.internal_shared_secret = "secret";
  const auto client = MakeClient(service_, options);
  ASSERT_TRUE(client->Open());
  EXPECT_TRUE(client->DropDatabase("a"));
  EXPECT_FALSE(service_.authorizations("m1:8091").empty());
  EXPECT_TRUE(service_.authorizations("m1:8091").begin()->starts_with("Bearer "));
  EXPECT_TRUE(service_.authorizations("evil:80").empty());
}

TEST_F(Execute, RefusedCredentialsAreSaidSo) {
  service_.SetOverride(
      [](const std::string&,
         const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
        if (!IsExecute(request)) return std::nullopt;
        http::ClientResponse response;
        response.status = 401;
        response.body = R"({"error":"authorization failed"})";
        return response;
      });
  const auto dropped = client_->DropDatabase("a");
  ASSERT_FALSE(dropped);
  EXPECT_EQ(dropped.error().code, ClientErrorCode::kUnauthorized);
  EXPECT_EQ(dropped.error().message, "authorization failed");
}

TEST_F(Execute, ThousandsOfCommandsWithEveryFifthReplyLostRunOnceEach) {
  auto count = std::make_shared<std::atomic<int>>(0);
  service_.SetHook([count](const std::string&, const http::ClientRequest& request) {
    return IsExecute(request) && count->fetch_add(1) % 5 == 0 ? Fault::kDropReply : Fault::kNone;
  });
  const int before = service_.executed();
  constexpr int kThreads = 8;
  constexpr int kEach = 150;
  std::atomic<int> wrong{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < kEach; ++i) {
        const std::string name = "d" + std::to_string(t) + "x" + std::to_string(i);
        if (!client_->CreateDataNode(name + ":8086", name + ":8088", seconds(20))) ++wrong;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(wrong.load(), 0);
  EXPECT_EQ(service_.executed() - before, kThreads * kEach);
  EXPECT_EQ(client_->metadata().data_node_count(), std::size_t{kThreads * kEach});
}

}  // namespace
}  // namespace almanac::client
