// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What the server does for good clients while others are at their worst: thousands of slow sockets,
// random damage, no descriptors left, a stop at a bad moment.
#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <future>
#include <thread>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/random.h"
#include "testing/kits/server_test_kit.h"

namespace almanac::http {
namespace {

using std::chrono::milliseconds;

/// The limit on descriptors of this process, while it lives.
class DescriptorLimit {
 public:
  DescriptorLimit() { ::getrlimit(RLIMIT_NOFILE, &before_); }
  ~DescriptorLimit() { Restore(); }
  DescriptorLimit(const DescriptorLimit&) = delete;
  DescriptorLimit& operator=(const DescriptorLimit&) = delete;
  void Set(rlim_t limit) {
    rlimit changed = before_;
    changed.rlim_cur = std::min(limit, before_.rlim_max);
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &changed), 0);
  }
  void Restore() { ::setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

/// Processor time of this process, all threads together.
Duration ProcessorTime() {
  timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

TEST(ServerAttack, ServesGoodClientsAmongThousandsOfSlowOnes) {
  constexpr std::size_t kSlow = 2000;
  DescriptorLimit limit;
  limit.Set(3 * kSlow);
  // All of them are to last until the end, however slow the machine is.
  ServerOptions patient;
  patient.header_timeout = std::chrono::minutes(10);
  patient.body_timeout = std::chrono::minutes(10);
  TestServer server(patient);
  std::vector<std::unique_ptr<RawConnection>> slow;
  for (std::size_t i = 0; i < kSlow; ++i) {
    slow.push_back(std::make_unique<RawConnection>(server.port()));
    // Some say nothing, some stop in the header, some in the body.
    if (i % 3 == 1) slow.back()->Send("GET / HTTP/1.1\r\nHost: h\r\nX: ");
    if (i % 3 == 2) slow.back()->Send(Post("/echo", "never whole").substr(0, 60));
  }
  ASSERT_TRUE(Eventually([&] { return server.server().open_connections() == kSlow; }));
  // One more byte from each, between the requests of a good client.
  RawConnection good(server.port());
  for (std::size_t i = 0; i < kSlow; ++i) {
    if (i % 3 == 1) slow[i]->Send("x");
    if (i % 100 != 0) continue;
    const Instant start = server.clock().Now();
    good.Send(Get("/echo"));
    const auto answer = good.Receive();
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->status(), 200);
    EXPECT_LT(server.clock().Now() - start, std::chrono::seconds(1));
  }
  EXPECT_EQ(server.server().open_connections(), kSlow + 1);
  slow.clear();
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 1; }));
}

/// A stream of valid requests with a few bytes changed, dropped, doubled or moved.
std::string Damaged(Random& random) {
  static const std::vector<std::string> kWhole = {
      Get("/echo?a=b"),
      Post("/echo", "body"),
      Get("/drop"),
      "POST /echo HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
      "3\r\nabc\r\n1;e=\"v\"\r\nd\r\n0\r\nX-T: 1\r\n\r\n",
      "POST /echo HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nab",
      "HEAD /echo HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"};
  std::string bytes;
  for (int i = 0; i < 4; ++i) bytes += kWhole[random.Below(kWhole.size())];
  for (std::uint64_t left = random.Below(4); left > 0; --left) {
    const std::size_t at = random.Below(bytes.size());
    switch (random.Below(4)) {
      case 0:
        bytes[at] = static_cast<char>(random.Next());
        break;
      case 1:
        bytes.erase(at, 1 + random.Below(3));
        break;
      case 2:
        bytes.insert(at, bytes.substr(random.Below(bytes.size()), random.Below(40)));
        break;
      default:
        bytes.insert(at, 1, "\r\n\0: \t,;"[random.Below(8)]);
        break;
    }
  }
  return bytes;
}

TEST(ServerAttack, AnswersDamagedStreamsWithAtMostOneRefusalAndTheEnd) {
  constexpr int kStreams = 400;
  SeededRandom random(20261125);
  TestServer server;
  for (int i = 0; i < kStreams; ++i) {
    const std::string bytes = Damaged(random);
    RawConnection client(server.port());
    const std::size_t cut = random.Below(bytes.size());
    client.Send(std::string_view(bytes).substr(0, cut));
    client.Send(std::string_view(bytes).substr(cut));
    client.EndSending();
    const auto all = client.ReceiveAll();
    ASSERT_TRUE(all) << bytes;
    const std::size_t refusal = all->find("HTTP/1.1 4");
    if (refusal != std::string::npos) {
      EXPECT_EQ(all->find("HTTP/1.1", refusal + 1), std::string::npos) << bytes;
      EXPECT_NE(all->find("Connection: close", refusal), std::string::npos) << bytes;
    }
  }
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
}

TEST(ServerAttack, GivesOthersATurnAmongThousandsOfPipelinedRequests) {
  constexpr int kRequests = 1900;
  int handled = 0;  // These three on the loop.
  int handled_before_others = 0;
  const auto handle = [&](const std::shared_ptr<Exchange>& exchange) {
    if (++handled == 1) exchange->loop().Post([&] { handled_before_others = handled; });
    exchange->Respond(Text("x"));
  };
  const SystemClock clock;
  ServerOptions options;
  options.address = "127.0.0.1:0";
  options.threads = 1;
  const auto server = Server::Listen(options, clock, handle).value();
  RawConnection client(server->local_port(), 0, /*with_tls=*/false);
  std::string requests;
  for (int i = 0; i < kRequests; ++i) requests += Get("/");
  {
    BusyLoop busy(server->executor(0));  // So that the loop finds all of them at once.
    client.Send(requests);
    busy.Release();
  }
  for (int i = 0; i < kRequests; ++i) ASSERT_TRUE(client.Receive());
  server->Stop(clock.Now() + kTestTimeout);
  EXPECT_EQ(handled, kRequests);
  EXPECT_LT(handled_before_others, 100);
}

TEST(ServerAttack, WaitsQuietlyForDescriptors) {
  // Connections that wait in the kernel can't shake hands, and accepting knows nothing of TLS.
  if (TestsSpeakTls()) GTEST_SKIP();
#if defined(__SANITIZE_ADDRESS__)
  GTEST_SKIP() << "the sanitizer itself needs descriptors to look at memory";
#endif
  TestServer server;
  RawConnection known(server.port());
  known.Send(Get("/"));
  EXPECT_EQ(known.Receive()->status(), 200);
  // Descriptors are numbered from the lowest free one: a limit there leaves none, once the client's
  // own is open. Connecting takes no further one.
  std::vector<std::unique_ptr<RawConnection>> waiting;
  DescriptorLimit limit;
  {
    const int lowest_free = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    ::close(lowest_free);
    limit.Set(static_cast<rlim_t>(lowest_free) + 1);
  }
  waiting.push_back(std::make_unique<RawConnection>(server.port()));
  waiting.back()->Send(Get("/echo"));
  const Duration before = ProcessorTime();
  const Instant start = server.clock().Now();
  EXPECT_FALSE(waiting.back()->HasNews(milliseconds(300)));
  const Duration elapsed = server.clock().Now() - start;
  EXPECT_LT(ProcessorTime() - before, elapsed / 4);  // Nobody spins.
  known.Send(Get("/echo"));
  EXPECT_EQ(known.Receive()->status(), 200);
  limit.Restore();
  EXPECT_EQ(waiting.back()->Receive()->body, "GET /echo ");
}

TEST(ServerAttack, AnswersWhatArrivedBeforeTheStop) {
  TestServer server;
  RawConnection idle(server.port());
  idle.Send(Get("/"));
  EXPECT_EQ(idle.Receive()->body, "hello 0");
  RawConnection client(server.port());
  client.Send(Get("/"));
  EXPECT_EQ(client.Receive()->body, "hello 1");
  // The second loop finds both at once: a stop, and a request that it hasn't read.
  BusyLoop busy(server.server().executor(1));
  client.Send(Post("/echo", "just in time"));
  std::thread stopper([&] { EXPECT_TRUE(server.StopsInTime()); });
  EXPECT_TRUE(idle.IsEnded());  // The first loop has begun to stop; the second one is next.
  busy.Release();
  const auto answer = client.Receive();
  stopper.join();
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->body, "POST /echo just in time");
  EXPECT_TRUE(client.IsEnded());
}

TEST(ServerAttack, ClosesWithoutAResetWhenMoreWasSent) {
  TestServer server;
  for (int i = 0; i < 20; ++i) {
    RawConnection client(server.port(), /*receive_buffer=*/4096);
    client.Send(Get("/hold"));
    const auto exchange = server.held().Take();
    ASSERT_TRUE(exchange);
    client.Send(std::string(1000, 'x'));  // Unread when the answer goes out.
    Response last = Text(std::string(100'000, 'y'));
    last.headers.Set("Connection", "close");
    exchange->Respond(std::move(last));
    const auto answer = client.Receive();
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->body.size(), 100'000U);
    EXPECT_TRUE(client.IsEnded());
  }
}

TEST(ServerAttack, LetsAnAnswerGoAheadOfALateCallback) {
  TestServer server;
  RawConnection client(server.port());
  client.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  std::atomic<bool> is_gone = false;
  exchange->OnDisconnect([&] { is_gone = true; });
  client.EndSending();
  ASSERT_TRUE(Eventually([&] { return is_gone.load(); }));
  // From here on the loop knows; the callback would be posted behind this very task.
  std::atomic<int> calls = 0;
  exchange->loop().Post([&] {
    exchange->OnDisconnect([&] { ++calls; });
    exchange->Respond(Text("first"));
  });
  EXPECT_EQ(client.Receive()->body, "first");
  EXPECT_TRUE(client.IsEnded());
  EXPECT_EQ(calls, 0);
}

TEST(ServerAttackDeathTest, StopsAtASecondAnswer) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(
      {
        TestServer server;
        RawConnection client(server.port());
        client.Send(Get("/hold"));
        const auto exchange = server.held().Take();
        exchange->Respond(Text("one"));
        exchange->Respond(Text("two"));
      },
      "check failed");
}

}  // namespace
}  // namespace almanac::http
