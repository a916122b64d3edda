// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Our HTTP client against our server over TLS: what it believes, and what it says otherwise.
#include <gtest/gtest.h>

#include "http/client/client.h"
#include "testing/kits/server_test_kit.h"

namespace almanac::http {
namespace {

class HttpsTest : public testing::Test {
 protected:
  [[nodiscard]] ServerOptions Options(const tls::PairFiles& files) {
    ServerOptions options;
    options.tls = tls::ServerContext::Load({files.certificate, files.key, {}}, clock_).value();
    return options;
  }
  [[nodiscard]] Result<ClientResponse> Fetch(const TestServer& server, const ClientTls& tls,
                                             const std::string& host = "localhost",
                                             const std::string& scheme = "https") {
    ClientOptions options;
    options.tls = tls;
    const auto client = Client::Create(clock_, options).value();
    ClientRequest request;
    request.url = scheme + "://" + host + ":" + std::to_string(server.port()) + "/";
    request.deadline = clock_.Now() + kTestTimeout;
    return http::Fetch(*client, std::move(request));
  }
  [[nodiscard]] std::string Cause(const TestServer& server, const ClientTls& tls,
                                  const std::string& host = "localhost") {
    const auto response = Fetch(server, tls, host);
    return response ? "" : response.error().message;
  }

  SystemClock clock_;
  tls::CertificateDirectory directory_;
  tls::TestAuthority authority_{directory_, "authority"};
};

TEST_F(HttpsTest, M25_OurClientVerifiesByDefaultAndNamesTheCause) {
  ServerOptions options = Options(authority_.Issue("a"));
  options.address = "0.0.0.0:0";
  TestServer server(options);
  tls::TestAuthority stranger(directory_, "stranger");
  EXPECT_EQ(Fetch(server, {false, authority_.file()})->status, 200);
  EXPECT_EQ(Fetch(server, {false, authority_.file()}, "127.0.0.1")->status, 200);
  EXPECT_EQ(Fetch(server, {true, ""})->status, 200);
  EXPECT_NE(Cause(server, {false, ""}).find("unknown authority"), std::string::npos)
      << Cause(server, {false, ""});
  EXPECT_NE(Cause(server, {false, stranger.file()}).find("unknown authority"), std::string::npos);
  EXPECT_NE(Cause(server, {false, authority_.file()}, "127.0.0.2").find("another name"),
            std::string::npos)
      << Cause(server, {false, authority_.file()}, "127.0.0.2");
  EXPECT_EQ(Fetch(server, {true, ""}, "localhost", "http")->status, 400);
}

TEST_F(HttpsTest, M25_AnExpiredCertificateIsNamed) {
  TestServer server(Options(authority_.Issue("a", {"x", "DNS:localhost", std::chrono::hours(-2)})));
  EXPECT_NE(Cause(server, {false, authority_.file()}).find("has expired: renew it"),
            std::string::npos);
}

TEST_F(HttpsTest, M25_AServerWithoutTlsIsNamed) {
  const std::string answer = "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n";
  RawServer plain([&](RawConnection& connection) {
    if (connection.HasNews(kTestTimeout)) connection.Send(answer);
  });
  const auto client = Client::Create(clock_).value();
  ClientRequest request;
  request.url = "https://localhost:" + std::to_string(plain.port()) + "/";
  request.deadline = clock_.Now() + kTestTimeout;
  const auto response = http::Fetch(*client, std::move(request));
  ASSERT_FALSE(response.has_value());
  EXPECT_NE(response.error().message.find("does not speak TLS on this port"), std::string::npos)
      << response.error().message;
}

/// A server that ends says goodbye first, which is still unread on the connection that the client
/// has kept.
TEST_F(HttpsTest, M25_AServerThatWasRestartedGetsTheNextChange) {
  ServerOptions options = Options(authority_.Issue("a"));
  ClientOptions trust;
  trust.tls.ca_file = authority_.file();
  const auto client = Client::Create(clock_, trust).value();
  for (int i = 0; i < 5; ++i) {
    TestServer server(options);
    options.address = "127.0.0.1:" + std::to_string(server.port());
    ClientRequest request;
    request.method = "POST";
    request.url = "https://localhost:" + std::to_string(server.port()) + "/";
    request.deadline = clock_.Now() + kTestTimeout;
    const auto response = http::Fetch(*client, std::move(request));
    ASSERT_TRUE(response) << response.error().message;
    EXPECT_EQ(response->status, 200);
  }
}

TEST_F(HttpsTest, M25_AuthoritiesFilesAreCheckedAtOnce) {
  ClientOptions options;
  options.tls.ca_file = directory_.Path("none");
  EXPECT_FALSE(Client::Create(clock_, options).has_value());
  options.tls.ca_file = directory_.Write("text", "hello");
  EXPECT_FALSE(Client::Create(clock_, options).has_value());
}

}  // namespace
}  // namespace almanac::http
