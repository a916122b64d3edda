// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// How the server ends: what is held is answered first, within its deadline, and nothing runs
// afterwards.
#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "testing/kits/server_test_kit.h"

namespace almanac::http {
namespace {

TEST(ServerStop, ClosesIdleConnections) {
  TestServer server;
  RawConnection used(server.port());
  used.Send(Get("/"));
  EXPECT_EQ(used.Receive()->status(), 200);
  RawConnection fresh(server.port());
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 2; }));
  EXPECT_TRUE(server.StopsInTime());
  EXPECT_TRUE(used.IsEnded());
  EXPECT_TRUE(fresh.IsEnded());
  EXPECT_FALSE(RawConnection(server.port()).Send("x"));
  server.server().Stop(Deadline::min());  // Again: nothing.
}

TEST(ServerStop, WaitsForHeldExchangesToBeAnswered) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  std::thread stopper([&] { EXPECT_TRUE(server.StopsInTime()); });
  // It has stopped listening once it refuses to talk.
  EXPECT_TRUE(Eventually([&] { return !RawConnection(server.port()).Send("x"); }));
  exchange->Respond(Text("last words"));
  stopper.join();
  const auto answer = client.Receive();
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->body, "last words");
  EXPECT_EQ(answer->headers.Get("Connection"), "close");
  EXPECT_TRUE(client.IsEnded());
}

TEST(ServerStop, FinishesARequestThatHasBegun) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/"));  // So that the connection is surely there.
  EXPECT_EQ(client.Receive()->status(), 200);
  client.Send(
      "POST /echo HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
  EXPECT_EQ(client.Receive()->status(), 100);
  std::thread stopper([&] { EXPECT_TRUE(server.StopsInTime()); });
  EXPECT_TRUE(Eventually([&] { return !RawConnection(server.port()).Send("x"); }));
  client.Send("ab");
  EXPECT_EQ(client.Receive()->body, "POST /echo ab");
  stopper.join();
  EXPECT_TRUE(client.IsEnded());
}

TEST(ServerStop, AnswersARequestThatTheLoopHasNotRead) {
  TestServer server;
  RawConnection first(server.port());  // Of the first loop, which stops before the second.
  first.Send(Get("/"));
  EXPECT_EQ(first.Receive()->body, "hello 0");
  RawConnection client(server.port());
  client.Send(Get("/"));
  EXPECT_EQ(client.Receive()->body, "hello 1");

  // The second loop is kept busy, so that stopping it comes in one batch behind the request.
  std::promise<void> is_busy;
  std::promise<void> goes_on;
  std::promise<void> is_in_batch;
  std::promise<void> has_sent;
  Loop& loop = server.server().executor(1);
  loop.Post([&] {
    is_busy.set_value();
    goes_on.get_future().wait();
  });
  is_busy.get_future().wait();
  loop.Post([&] {
    is_in_batch.set_value();
    has_sent.get_future().wait();
  });
  std::thread stopper([&] { EXPECT_TRUE(server.StopsInTime()); });
  EXPECT_TRUE(first.IsEnded());
  goes_on.set_value();
  is_in_batch.get_future().wait();
  client.Send(Get("/"));
  has_sent.set_value();
  const auto answer = client.Receive();
  EXPECT_TRUE(answer && answer->body == "hello 1");
  stopper.join();
}

TEST(ServerStop, AnswersWhoHasConnectedAndAsked) {
  if (TestsSpeakTls()) GTEST_SKIP() << "a handshake needs the loop";
  TestServer server;
  BusyLoop busy(server.server().executor(0));
  RawConnection client(server.port());
  client.Send(Get("/"));
  std::thread stopper([&] { EXPECT_TRUE(server.StopsInTime()); });
  busy.Release();
  const auto answer = client.Receive();
  EXPECT_TRUE(answer && answer->status() == 200);
  stopper.join();
}

TEST(ServerStop, IsNotHeldUpByAnEmptyLineBehindABody) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Post("/echo", "x") + "\r\n");
  EXPECT_EQ(client.Receive()->status(), 200);
  // The line has been read once this is answered.
  client.Send(Get("/"));
  EXPECT_EQ(client.Receive()->status(), 200);
  client.Send("\r\n");
  EXPECT_TRUE(server.StopsInTime());
  EXPECT_TRUE(client.IsEnded());
}

TEST(ServerStop, CutsTheRestOffAtTheDeadline) {
  TestServer server;
  RawConnection held(server.port());
  held.Send(Get("/hold"));
  auto exchange = server.held().Take();
  std::atomic<bool> is_gone = false;
  exchange->OnDisconnect([&] { is_gone = true; });
  RawConnection slow(server.port(), /*receive_buffer=*/4096);
  slow.Send(Get("/big"));
  RawConnection half(server.port());
  half.Send("GET / HT");
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 3; }));
  server.server().Stop(server.clock().Now() + std::chrono::milliseconds(30));
  EXPECT_TRUE(is_gone);
  EXPECT_EQ(server.server().open_connections(), 0U);
  EXPECT_TRUE(held.IsEnded());
  // The exchange outlives the loop: its answer goes nowhere, and what is posted is dropped.
  exchange->loop().Post([] { FAIL(); });
  exchange->loop().PostAfter(Duration::zero(), [] { FAIL(); });
  exchange->OnDisconnect([] { FAIL(); });
  exchange->Respond(Text("too late"));
  exchange.reset();
}

TEST(ServerStop, IsWhatTheDestructorDoes) {
  auto server = std::make_unique<TestServer>();
  RawConnection client(server->port());
  client.Send(Get("/hold"));
  const auto exchange = server->held().Take();
  server.reset();
  EXPECT_TRUE(client.IsEnded());
}

TEST(ServerStop, EndsUnderLoad) {
  for (int round = 0; round < 5; ++round) {
    TestServer server;
    std::atomic<bool> is_over = false;
    std::vector<std::thread> clients;
    std::atomic<int> answered = 0;
    for (int i = 0; i < 4; ++i) {
      clients.emplace_back([&] {
        while (!is_over) {
          RawConnection client(server.port());
          while (client.Send(Get("/")) && client.Receive()) ++answered;
        }
      });
    }
    EXPECT_TRUE(Eventually([&] { return answered > 100; }));
    EXPECT_TRUE(server.StopsInTime());
    is_over = true;
    for (std::thread& client : clients) client.join();
  }
}

}  // namespace
}  // namespace almanac::http
