// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/server/server.h"

#include <gtest/gtest.h>

#include <set>

#include "testing/kits/server_test_kit.h"

namespace almanac::http {
namespace {

TEST(Server, AnswersOneRequestAfterTheOtherOnOneConnection) {
  TestServer server;
  RawConnection client(server.port());
  for (int i = 0; i < 3; ++i) {
    client.Send(Post("/echo", "body " + std::to_string(i)));
    const auto answer = client.Receive();
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->status(), 200);
    EXPECT_EQ(answer->body, "POST /echo body " + std::to_string(i));
    EXPECT_EQ(answer->headers.Get("Content-Type"), "text/plain");
    EXPECT_TRUE(answer->headers.Get("Date"));
    EXPECT_EQ(answer->headers.Get("Connection"), std::nullopt);
  }
  EXPECT_EQ(server.server().open_connections(), 1U);
}

TEST(Server, ReadsChunkedBodies) {
  TestServer server;
  RawConnection client(server.port());
  client.Send("POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nabcd\r\n1");
  client.Send("\r\ne\r\n0\r\n\r\n");
  EXPECT_EQ(client.Receive()->body, "POST /echo abcde");
}

TEST(Server, AnswersPipelinedRequestsInOrder) {
  TestServer server;
  RawConnection client(server.port());
  std::string requests;
  for (int i = 0; i < 500; ++i) requests += Post("/echo", std::to_string(i));
  client.Send(requests);
  for (int i = 0; i < 500; ++i) {
    const auto answer = client.Receive();
    ASSERT_TRUE(answer);
    ASSERT_EQ(answer->body, "POST /echo " + std::to_string(i));
  }
}

TEST(Server, GoesOnWithPipelinedRequestsBehindAHeldOne) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold") + Post("/echo", "second"));
  const auto exchange = server.held().Take();
  ASSERT_TRUE(exchange);
  client.Send(Post("/echo", "third"));
  exchange->Respond(Text("first"));
  EXPECT_EQ(client.Receive()->body, "first");
  EXPECT_EQ(client.Receive()->body, "POST /echo second");
  EXPECT_EQ(client.Receive()->body, "POST /echo third");
}

// A read is armed for the held one, and finds the end; what came before the end is still owed.
TEST(Server, AnswersThePipelinedRequestOfAClientThatHasEndedItsSending) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold") + Post("/echo", "second"));
  const auto exchange = server.held().Take();
  ASSERT_TRUE(exchange);
  exchange->OnDisconnect([] {});
  BusyLoop busy(exchange->loop());
  exchange->Respond(Text("first"));
  client.EndSending();
  busy.Release();
  for (const char* wanted : {"first", "POST /echo second"}) {
    const auto answer = client.Receive();
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->body, wanted);
  }
  EXPECT_TRUE(client.IsEnded());
}

TEST(Server, SendsNoBodyToHead) {
  TestServer server;
  RawConnection client(server.port());
  client.Send("HEAD /echo HTTP/1.1\r\nHost: h\r\n\r\n" + Get("/echo"));
  const auto head = client.Receive(/*has_body=*/false);
  ASSERT_TRUE(head);
  EXPECT_EQ(head->headers.Get("Content-Length"), "11");
  EXPECT_EQ(client.Receive()->body, "GET /echo ");
}

TEST(Server, ClosesWhenEitherSideAsksForIt) {
  TestServer server;
  RawConnection first(server.port());
  first.Send("GET / HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n");
  EXPECT_EQ(first.Receive()->headers.Get("Connection"), "close");
  EXPECT_TRUE(first.IsEnded());
  RawConnection second(server.port());
  second.Send(Get("/close") + Get("/"));
  EXPECT_EQ(second.Receive()->body, "bye");
  EXPECT_TRUE(second.IsEnded());
  RawConnection third(server.port());
  third.Send("GET / HTTP/1.0\r\n\r\n");
  EXPECT_EQ(third.Receive()->status(), 200);
  EXPECT_TRUE(third.IsEnded());
  RawConnection fourth(server.port());
  fourth.Send("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
  EXPECT_EQ(fourth.Receive()->headers.Get("Connection"), "keep-alive");
  fourth.Send(Get("/"));
  EXPECT_EQ(fourth.Receive()->status(), 200);
}

TEST(Server, AnswersAClientThatHasEndedItsSending) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Post("/echo", "x"));
  client.EndSending();
  EXPECT_EQ(client.Receive()->body, "POST /echo x");
  EXPECT_TRUE(client.IsEnded());

  RawConnection held(server.port());
  held.Send(Get("/hold"));
  held.EndSending();
  const auto exchange = server.held().Take();
  std::atomic<bool> is_gone = false;
  exchange->OnDisconnect([&] { is_gone = true; });
  EXPECT_TRUE(Eventually([&] { return is_gone.load(); }));
  exchange->Respond(Text("late"));
  EXPECT_EQ(held.Receive()->body, "late");
}

TEST(Server, DealsConnectionsOutToAllLoops) {
  TestServer server;
  std::set<std::string> bodies;
  for (int i = 0; i < 2; ++i) {
    RawConnection client(server.port());
    client.Send(Get("/"));
    bodies.insert(client.Receive()->body);
  }
  EXPECT_EQ(bodies, (std::set<std::string>{"hello 0", "hello 1"}));
}

TEST(Server, TellsWhoAsks) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold?q=1"));
  const auto exchange = server.held().Take();
  EXPECT_EQ(exchange->request().remote_address, "127.0.0.1");
  EXPECT_TRUE(exchange->request().remote_is_loopback);
  EXPECT_EQ(exchange->request().local_address, "127.0.0.1");
  EXPECT_EQ(exchange->request().raw_query, "q=1");
  exchange->Respond(Response());
}

TEST(Server, WritesBigBodiesToSlowReaders) {
  TestServer server;
  RawConnection slow(server.port(), /*receive_buffer=*/4096);
  slow.Send(Get("/big") + Get("/big"));
  for (int i = 0; i < 2; ++i) {
    const auto answer = slow.Receive();
    ASSERT_TRUE(answer);
    ASSERT_EQ(answer->body.size(), kBigBytes);
    EXPECT_EQ(answer->body.find_first_not_of('x'), std::string::npos);
  }
}

TEST(Server, Answers500WhereTheHandlerDoesNot) {
  TestServer server;
  RawConnection client(server.port());
  for (const char* path : {"/drop", "/throw"}) {
    client.Send(Get(path));
    EXPECT_EQ(client.Receive()->status(), 500) << path;
  }
  client.Send(Get("/hold"));
  auto exchange = server.held().Take();
  exchange.reset();  // From this thread, which is none of the server's.
  EXPECT_EQ(client.Receive()->status(), 500);
  client.Send(Get("/"));
  EXPECT_EQ(client.Receive()->status(), 200);
}

TEST(Server, TakesAnswersFromAnyThread) {
  TestServer server;
  constexpr int kClients = 64;
  std::vector<std::unique_ptr<RawConnection>> clients;
  for (int i = 0; i < kClients; ++i) {
    clients.push_back(std::make_unique<RawConnection>(server.port()));
    clients.back()->Send(Post("/hold", std::to_string(i)));
  }
  const auto answer_half = [&] {
    for (int i = 0; i < kClients / 2; ++i) {
      const auto exchange = server.held().Take();
      exchange->Respond(Text(exchange->request().body));
    }
  };
  std::thread other(answer_half);
  answer_half();
  other.join();
  for (int i = 0; i < kClients; ++i)
    EXPECT_EQ(clients[static_cast<std::size_t>(i)]->Receive()->body, std::to_string(i));
}

TEST(Server, TellsAHolderThatItsClientHasGone) {
  TestServer server;
  for (const bool is_reset : {false, true}) {
    auto client = std::make_unique<RawConnection>(server.port());
    client->Send(Get("/hold"));
    auto exchange = server.held().Take();
    std::atomic<bool> is_gone = false;
    std::atomic<bool> is_on_loop = false;
    exchange->OnDisconnect([&, loop = &exchange->loop()] {
      is_on_loop = loop->IsCurrent();
      is_gone = true;
    });
    EXPECT_FALSE(is_gone);
    if (is_reset) {
      client->Reset();
    } else {
      client->Close();
    }
    EXPECT_TRUE(Eventually([&] { return is_gone.load(); }));
    EXPECT_TRUE(is_on_loop);
    exchange.reset();
    EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
  }
}

TEST(Server, TellsAHolderThatAPipeliningClientWasReset) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  std::atomic<bool> is_gone = false;
  exchange->OnDisconnect([&] { is_gone = true; });
  client.Send(Get("/"));
  client.Reset();
  EXPECT_TRUE(Eventually([&] { return is_gone.load(); }));
  exchange->Respond(Text("to nobody"));
}

TEST(Server, DoesNotCallTheCallbackOnceItHasAnswered) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  std::atomic<int> calls = 0;
  exchange->OnDisconnect([&] { ++calls; });
  exchange->Respond(Text("x"));
  EXPECT_EQ(client.Receive()->body, "x");
  exchange->OnDisconnect([&] { ++calls; });
  client.Close();
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
  EXPECT_EQ(calls, 0);
}

TEST(Server, RunsDelayedTasksOnItsLoop) {
  TestServer server;
  Loop& loop = server.server().executor(1);
  std::atomic<bool> has_run = false;
  const Instant start = server.clock().Now();
  loop.PostAfter(std::chrono::milliseconds(5), [&] { has_run = loop.IsCurrent(); });
  EXPECT_TRUE(Eventually([&] { return has_run.load(); }));
  EXPECT_GE(server.clock().Now() - start, std::chrono::milliseconds(5));
}

TEST(Server, RefusesToListenWhereItCannot) {
  TestServer server;
  const SystemClock clock;
  ServerOptions options;
  options.address = "127.0.0.1:" + std::to_string(server.port());
  const auto taken = Server::Listen(options, clock, [](std::shared_ptr<Exchange>) {});
  ASSERT_FALSE(taken);
  EXPECT_EQ(taken.error().code, ErrorCode::kUnavailable);
  options.address = "nonsense";
  EXPECT_EQ(Server::Listen(options, clock, [](std::shared_ptr<Exchange>) {}).error().code,
            ErrorCode::kInvalid);
}

TEST(Server, ListensOnEveryAddressForAnEmptyHost) {
  ServerOptions options;
  options.address = ":0";
  TestServer server(options);
  RawConnection client(server.port());
  client.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  EXPECT_EQ(exchange->request().remote_address, "127.0.0.1");  // Not ::ffff:127.0.0.1.
  EXPECT_TRUE(exchange->request().remote_is_loopback);
}

}  // namespace
}  // namespace almanac::http
