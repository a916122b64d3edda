// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What the server does with clients that send too much, too slowly, or nonsense.
#include <gtest/gtest.h>

#include <fstream>

#include "testing/kits/server_test_kit.h"

namespace almanac::http {
namespace {

using std::chrono::milliseconds;

std::size_t ResidentBytes() {
  std::ifstream statm("/proc/self/statm");
  std::size_t pages = 0;
  statm >> pages >> pages;
  return pages * 4096;
}

/// Sends, and expects one answer with `status` and the end of the connection.
void ExpectOneRefusal(const TestServer& server, std::string_view bytes, int status) {
  RawConnection client(server.port());
  client.Send(bytes);
  const auto answer = client.Receive();
  ASSERT_TRUE(answer) << bytes.substr(0, 200);
  EXPECT_EQ(answer->status(), status) << bytes.substr(0, 200);
  EXPECT_EQ(answer->headers.Get("Connection"), "close");
  EXPECT_TRUE(client.IsEnded()) << bytes.substr(0, 200);
}

TEST(ServerLimits, RefusesAmbiguousRequestsWithOneAnswer) {
  TestServer server;
  const std::string post = "POST /echo HTTP/1.1\r\nHost: h\r\n";
  const std::string smuggled = "GET /echo HTTP/1.1\r\nHost: h\r\n\r\n";
  ExpectOneRefusal(
      server, post + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + smuggled,
      400);
  ExpectOneRefusal(server, post + "Content-Length: 0\r\nContent-Length: 5\r\n\r\n" + smuggled, 400);
  ExpectOneRefusal(server, post + "Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n" + smuggled, 400);
  ExpectOneRefusal(server, post + "X : y\r\n\r\n" + smuggled, 400);
  ExpectOneRefusal(server, post + "X: y\r\n z\r\n\r\n" + smuggled, 400);
  ExpectOneRefusal(server, "GET / HTTP/1.1\nHost: h\n\n" + smuggled, 400);
  ExpectOneRefusal(server, "GET http://other/ HTTP/1.1\r\nHost: h\r\n\r\n" + smuggled, 400);
  ExpectOneRefusal(
      server, post + "Content-Encoding: gzip\r\nContent-Length: 5\r\n\r\nabcde" + smuggled, 415);
}

TEST(ServerLimits, AnswersWhatCameBeforeARefusedRequest) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/echo") + "NONSENSE\r\n\r\n" + Get("/echo"));
  EXPECT_EQ(client.Receive()->body, "GET /echo ");
  EXPECT_EQ(client.Receive()->status(), 400);
  EXPECT_TRUE(client.IsEnded());
}

TEST(ServerLimits, RefusesLargeHeaders) {
  TestServer server;
  std::string many = "GET / HTTP/1.1\r\nHost: h\r\n";
  for (int i = 0; i < 10'000; ++i) many += "X-" + std::to_string(i) + ": 1\r\n";
  ExpectOneRefusal(server, many + "\r\n", 431);
  ExpectOneRefusal(server, "GET / HTTP/1.1\r\nHost: h\r\nX: " + std::string(1024 * 1024, 'x'), 431);
  ExpectOneRefusal(server, "GET /" + std::string(100'000, 'x'), 431);
}

TEST(ServerLimits, LimitsBodiesByPath) {
  ServerOptions options;
  options.body_bytes_max = [](std::string_view path) { return path == "/echo" ? 2'000'000U : 10U; };
  TestServer server(options);
  RawConnection client(server.port());
  client.Send(Post("/echo", std::string(2'000'000, 'b')));
  EXPECT_EQ(client.Receive()->body.size(), 2'000'000U + 11);
  client.Send(Post("/", std::string(10, 'b')));
  EXPECT_EQ(client.Receive()->status(), 200);
  ExpectOneRefusal(server, Post("/", std::string(11, 'b')), 413);
  // The answer reaches a client that goes on sending.
  ExpectOneRefusal(server, Post("/", std::string(500'000, 'b')), 413);
  ExpectOneRefusal(
      server, "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9223372036854775808\r\n\r\n", 413);
  ExpectOneRefusal(
      server, "POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n-2\r\n\r\n", 400);
}

TEST(ServerLimits, ContinuesOnRequest) {
  TestServer server;
  RawConnection client(server.port());
  const std::string head =
      "POST /echo HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: ";
  client.Send(head + "2\r\n\r\n");
  EXPECT_EQ(client.Receive()->start_line, "HTTP/1.1 100 Continue");
  client.Send("ab");
  EXPECT_EQ(client.Receive()->body, "POST /echo ab");
  client.Send(head + "99999999\r\n\r\n");
  EXPECT_EQ(client.Receive()->status(), 413);  // Without a 100 before it.
}

TEST(ServerLimits, TakesNoMemoryOnAClientsWord) {
  TestServer server;
  const std::size_t before = ResidentBytes();
  std::vector<std::unique_ptr<RawConnection>> clients;
  for (int i = 0; i < 100; ++i) {
    clients.push_back(std::make_unique<RawConnection>(server.port()));
    clients.back()->Send("POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\nx");
  }
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 100; }));
  // An endless chunk extension ends in a refusal, not in a buffer.
  RawConnection endless(server.port());
  endless.Send("POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1;");
  const std::string piece(65536, 'x');
  for (int i = 0; i < 64 && endless.Send(piece); ++i) {
  }
  EXPECT_EQ(endless.Receive()->status(), 400);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
  EXPECT_LT(ResidentBytes(), before + 32U * 1024 * 1024);
#else
  // What is freed stays with the sanitizer for a while, and TLS frees much.
  EXPECT_LT(ResidentBytes(), before + 256U * 1024 * 1024);
#endif
}

TEST(ServerLimits, LimitsTheBodiesInMemoryAltogether) {
  ServerOptions options;
  options.bodies_bytes_max = 1'000'000;
  TestServer server(options);
  const std::string large = Post("/hold", std::string(400'000, 'b'));
  RawConnection first(server.port());
  first.Send(large);
  auto first_exchange = server.held().Take();
  RawConnection second(server.port());
  second.Send(large);
  const auto second_exchange = server.held().Take();
  ExpectOneRefusal(server, large, 503);
  RawConnection small(server.port());
  small.Send(Post("/echo", std::string(60'000, 'b')));
  EXPECT_EQ(small.Receive()->status(), 200);
  // An exchange gives its share back when it is gone.
  first_exchange->Respond(Text("done"));
  first_exchange.reset();
  EXPECT_EQ(first.Receive()->status(), 200);
  first.Send(large);
  EXPECT_TRUE(server.held().Take());
  second_exchange->Respond(Text("done"));
}

// What is refused gives back its share at once, and not when its client has understood.
TEST(ServerLimits, ARefusedBodyCostsTheOthersNothing) {
  ServerOptions options;
  options.bodies_bytes_max = 1'000'000;
  options.body_bytes_max = [](std::string_view) { return 2'000'000U; };
  TestServer server(options);
  const std::string honest = Post("/echo", std::string(400'000, 'b'));
  RawConnection first(server.port());
  first.Send(std::string_view(honest).substr(0, 100'000));
  RawConnection greedy(server.port());
  greedy.Send(Post("/echo", std::string(1'100'000, 'b')));
  EXPECT_EQ(greedy.Receive()->status(), 503);
  first.Send(std::string_view(honest).substr(100'000));
  EXPECT_EQ(first.Receive()->status(), 200);
}

/// Short where a test is about it; a busy machine may hold a test up between two lines.
ServerOptions Impatient() {
  ServerOptions options;
  // A busy machine may hold a test up for a while between two lines.
  options.header_timeout = milliseconds(800);
  options.body_timeout = milliseconds(800);
  options.idle_timeout = milliseconds(800);
  options.write_timeout = milliseconds(800);
  return options;
}

TEST(ServerLimits, EndsConnectionsThatSendNothing) {
  TestServer server(Impatient());
  RawConnection silent(server.port());
  EXPECT_TRUE(silent.IsEnded());
  RawConnection idle(server.port());
  idle.Send(Get("/"));
  EXPECT_EQ(idle.Receive()->status(), 200);
  EXPECT_TRUE(idle.IsEnded());
}

TEST(ServerLimits, AnswersSlowRequests408) {
  TestServer server(Impatient());
  RawConnection header(server.port());
  header.Send("GET / HT");
  EXPECT_EQ(header.Receive()->status(), 408);
  EXPECT_TRUE(header.IsEnded());
  RawConnection body(server.port());
  body.Send("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nab");
  EXPECT_EQ(body.Receive()->status(), 408);
  EXPECT_TRUE(body.IsEnded());
}

// A loop that has cut its last connection stops looking at the clock.
TEST(ServerLimits, KeepsTimeAgainAfterItHadNoConnection) {
  ServerOptions options = Impatient();
  options.threads = 1;
  TestServer server(options);
  for (int i = 0; i < 3; ++i) {
    RawConnection silent(server.port());
    EXPECT_TRUE(silent.IsEnded());
  }
}

TEST(ServerLimits, DoesNotLetATrickleBuyTime) {
  TestServer server(Impatient());
  RawConnection client(server.port());
  client.Send("GET / HTTP/1.1\r\nHost: h\r\n");
  int sent = 0;
  while (sent < 1000 && !client.HasNews(milliseconds(5))) {
    client.Send("X: y\r\n");
    ++sent;
  }
  EXPECT_EQ(client.Receive()->status(), 408);
  EXPECT_LT(sent, 1000);
}

TEST(ServerLimits, CutsOffClientsThatReadNothing) {
  TestServer server(Impatient());
  RawConnection client(server.port(), /*receive_buffer=*/4096);
  client.Send(Get("/big"));
  EXPECT_TRUE(client.HasNews(kTestTimeout));
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
}

TEST(ServerLimits, SlowReadersOfABigBodyHoldUpNobody) {
  ServerOptions options;
  options.threads = 1;
  options.write_timeout = milliseconds(800);
  TestServer server(options);
  std::vector<std::unique_ptr<RawConnection>> slow;
  for (int i = 0; i < 20; ++i) {
    slow.push_back(std::make_unique<RawConnection>(server.port(), /*receive_buffer=*/4096));
    slow.back()->Send(Get("/big"));
  }
  for (int i = 0; i < 3; ++i) {
    RawConnection other(server.port());
    other.Send(Get("/big"));
    const auto answer = other.Receive();
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->body.size(), kBigBytes);
  }
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
}

TEST(ServerLimits, LimitsTheAnswersThatWaitForTheirReaders) {
  constexpr std::size_t kBytes = 24'000'000;  // More than sockets take.
  ServerOptions options;
  options.bodies_bytes_max = kBytes + kBytes / 2;
  options.body_bytes_max = [](std::string_view) { return kBytes; };
  TestServer server(options);
  const std::string request =
      "POST /echo HTTP/1.1\r\nHost: h\r\nContent-Length: " + std::to_string(kBytes) + "\r\n\r\n" +
      std::string(kBytes, 'x');
  std::vector<std::unique_ptr<RawConnection>> clients;
  for (int i = 0; i < 3; ++i) {
    clients.push_back(std::make_unique<RawConnection>(server.port()));
    clients.back()->Send(request);
    // Its answer has begun before the next one asks.
    ASSERT_TRUE(i == 2 || clients.back()->HasNews(kTestTimeout));
  }
  EXPECT_FALSE(clients[2]->Receive()) << "there was room for two";
  for (int i = 0; i < 2; ++i) {
    const auto answer = clients[static_cast<std::size_t>(i)]->Receive();
    ASSERT_TRUE(answer);
    EXPECT_GT(answer->body.size(), kBytes);
  }
}

TEST(ServerLimits, PutsNoLimitOnHeldExchanges) {
  TestServer server(Impatient());
  RawConnection client(server.port());
  client.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  // Another connection's whole idle life passes meanwhile, several times.
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(RawConnection(server.port()).IsEnded());
  exchange->Respond(Text("still here"));
  EXPECT_EQ(client.Receive()->body, "still here");
}

TEST(ServerLimits, TurnsAwayConnectionsBeyondTheLimit) {
  ServerOptions options;
  options.connections_max = 2;
  TestServer server(options);
  RawConnection first(server.port());
  first.Send(Get("/"));
  EXPECT_EQ(first.Receive()->status(), 200);
  auto second = std::make_unique<RawConnection>(server.port());
  second->Send(Get("/"));
  EXPECT_EQ(second->Receive()->status(), 200);
  RawConnection third(server.port());
  if (TestsSpeakTls()) {
    EXPECT_FALSE(third.is_open());  // Nothing can be said before a handshake.
  } else {
    EXPECT_EQ(third.Receive()->status(), 503);
    EXPECT_TRUE(third.IsEnded());
  }
  second->Close();
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 1; }));
  RawConnection fourth(server.port());
  fourth.Send(Get("/"));
  EXPECT_EQ(fourth.Receive()->status(), 200);
}

TEST(ServerLimits, SurvivesClientsThatComeAndGo) {
  TestServer server;
  for (int i = 0; i < 300; ++i) {
    RawConnection client(server.port());
    if (i % 3 == 0) client.Send("GET /big HTTP/1.1\r\nHost: h\r\n\r\nGET /hold HTTP/1.1\r\nHo");
    if (i % 3 == 1) client.Send(Post("/echo", "x").substr(0, static_cast<std::size_t>(i) % 60));
    client.Reset();
  }
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
  RawConnection client(server.port());
  client.Send(Get("/"));
  EXPECT_EQ(client.Receive()->status(), 200);
}

TEST(ServerLimits, HoldsExchangesInLittleMemory) {
  constexpr int kHeld = 1000;
  TestServer server;
  std::vector<std::unique_ptr<RawConnection>> clients;
  const auto hold_one = [&] {
    clients.push_back(std::make_unique<RawConnection>(server.port()));
    clients.back()->Send(
        "GET /hold?index=123 HTTP/1.1\r\nHost: node-1.example:8091\r\nUser-Agent: InfluxDB Meta "
        "Client\r\n"
        "Accept-Encoding: gzip\r\nX-Request-Id: 5f0ac3ee-6d5c-11ee-8000-0242ac110002\r\n\r\n");
  };
  hold_one();
  EXPECT_TRUE(Eventually([&] { return server.held().size() == 1; }));
  const std::size_t before = ResidentBytes();
  for (int i = 1; i < kHeld; ++i) hold_one();
  ASSERT_TRUE(Eventually([&] { return server.held().size() == kHeld; }));
  const std::size_t each = (ResidentBytes() - before) / kHeld;
  RecordProperty("bytes_each", static_cast<int>(each));
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
  // The client's side in this process included.
  EXPECT_LT(each, TestsSpeakTls() ? 48U * 1024 : 4096U);
#endif
  for (int i = 0; i < kHeld; ++i) server.held().Take()->Respond(Text("now"));
  for (const auto& client : clients) EXPECT_EQ(client->Receive()->body, "now");
}

}  // namespace
}  // namespace almanac::http
