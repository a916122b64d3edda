// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What only TLS brings: handshakes that don't end, plain HTTP, and bytes that wait in a session.
#include <gtest/gtest.h>

#include "testing/kits/server_test_kit.h"

namespace almanac::http {
namespace {

using std::chrono::milliseconds;

class ServerTlsTest : public testing::Test {
 protected:
  [[nodiscard]] ServerOptions Options(const tls::PairFiles& files) {
    ServerOptions options;
    options.tls = tls::ServerContext::Load({files.certificate, files.key, {}}, clock_).value();
    return options;
  }
  SystemClock clock_;
  tls::CertificateDirectory directory_;
  tls::TestAuthority authority_{directory_, "authority"};
};

TEST_F(ServerTlsTest, M25_PlainHttpGetsTheReferencesAnswer) {
  TestServer server(Options(authority_.Issue("a")));
  for (const std::string_view request :
       {"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "POST /execute HTTP/1.1\r\nHost: x\r\n\r\n"}) {
    RawConnection plain(server.port(), 0, false);
    plain.Send(request);
    EXPECT_EQ(plain.ReceiveAll(),
              "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n");
  }
  RawConnection rubbish(server.port(), 0, false);
  rubbish.Send(std::string(300, '\x17'));
  EXPECT_TRUE(rubbish.ReceiveAll().has_value());
  EXPECT_TRUE(Eventually([&] { return server.server().open_connections() == 0; }));
}

TEST_F(ServerTlsTest, M25_ASlowHandshakeIsCutOff) {
  ServerOptions options = Options(authority_.Issue("a"));
  // Long for an honest one, on a busy machine under a sanitizer too.
  options.handshake_timeout = milliseconds(1500);
  TestServer server(options);
  RawConnection silent(server.port(), 0, false);
  RawConnection slow(server.port(), 0, false);
  slow.Send("\x16\x03\x01\x02");
  EXPECT_TRUE(silent.IsEnded());
  EXPECT_TRUE(slow.IsEnded());
  RawConnection quick(server.port(), 0, true);
  quick.Send(Get("/"));
  const auto answer = quick.Receive();
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->status(), 200);
}

TEST_F(ServerTlsTest, M25_AFloodOfHandshakesKeepsNobodyOut) {
  ServerOptions options = Options(authority_.Issue("a"));
  options.handshakes_max = 4;
  options.threads = 1;
  options.handshake_timeout = milliseconds(6000);
  TestServer server(options);
  // All begin, and never go on: four of them hold the places, and the others wait for one.
  std::vector<std::unique_ptr<RawConnection>> slow;
  for (int i = 0; i < 40; ++i) {
    slow.push_back(std::make_unique<RawConnection>(server.port(), 0, false));
    slow.back()->Send(std::string_view("\x16\x03\x01", 3));
  }
  ASSERT_TRUE(Eventually([&] { return server.server().open_connections() == 40; }));
  RawConnection honest(server.port(), 0, true);
  ASSERT_TRUE(honest.is_open());
  honest.Send(Get("/"));
  EXPECT_EQ(honest.Receive()->status(), 200);
  EXPECT_TRUE(slow[0]->IsEnded());
}

TEST_F(ServerTlsTest, M25_ABurstOfClientsIsServedWhole) {
  ServerOptions options = Options(authority_.Issue("a"));
  options.handshakes_max = 4;
  TestServer server(options);
  std::vector<std::thread> clients;
  std::atomic<int> served{0};
  for (int i = 0; i < 24; ++i) {
    clients.emplace_back([&] {
      for (int turn = 0; turn < 4; ++turn) {
        RawConnection client(server.port(), 0, true);
        client.Send(Get("/"));
        const auto answer = client.Receive();
        if (answer && answer->status() == 200) ++served;
      }
    });
  }
  for (std::thread& client : clients) client.join();
  EXPECT_EQ(served.load(), 96);
}

TEST_F(ServerTlsTest, M25_AHeldPollHearsThatItsClientHasGone) {
  TestServer server(Options(authority_.Issue("a")));
  RawConnection poll(server.port(), 0, true);
  poll.Send(Get("/hold"));
  const auto exchange = server.held().Take();
  ASSERT_NE(exchange, nullptr);
  std::atomic<bool> has_gone{false};
  exchange->OnDisconnect([&] { has_gone = true; });
  poll.EndSending();
  EXPECT_TRUE(Eventually([&] { return has_gone.load(); }));
}

TEST_F(ServerTlsTest, M25_LargeAnswersAndBodiesArriveWhole) {
  ServerOptions options = Options(authority_.Issue("a"));
  TestServer server(options);
  RawConnection connection(server.port(), 0, true);
  connection.Send(Get("/big"));
  EXPECT_EQ(connection.Receive()->body.size(), kBigBytes);
  std::string body(900'000, '\0');
  for (std::size_t i = 0; i < body.size(); ++i) body[i] = static_cast<char>('a' + i % 23);
  connection.Send(Post("/echo", body));
  EXPECT_TRUE(connection.Receive()->body.ends_with(body));
}

}  // namespace
}  // namespace almanac::http
