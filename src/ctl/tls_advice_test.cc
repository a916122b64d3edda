// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the tool says where it and a server don't agree on TLS.
//
// Layer: ctl (test).
#include <gtest/gtest.h>

#include "base/os/socket.h"
#include "testing/answering_node.h"
#include "testing/kits/certificate_test_kit.h"
#include "testing/kits/run_test_kit.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::ctl {
namespace {

class CtlTls : public ::testing::Test {
 protected:
  void ExpectAdvice(const Ran& ran, const std::string& cause, const std::string& next) {
    EXPECT_EQ(ran.status, 1);
    EXPECT_NE(ran.err.find(cause), std::string::npos) << ran.err;
    EXPECT_TRUE(ran.err.ends_with("\n" + next + "\n")) << ran.err;
  }

  const SystemClock clock_;
  const tls::CertificateDirectory directory_;
  const tls::PairFiles files_ = tls::TestAuthority(directory_, "authority").Issue("server");
  const testing::AnsweringNode node_{
      "127.0.0.1:0",
      tls::ServerContext::Load({files_.certificate, files_.key, {}}, clock_).value()};
};

TEST_F(CtlTls, NamesTheFlagThatAServerWithTlsNeeds) {
  ExpectAdvice(Call("influxd-ctl", {"-bind", node_.address(), "show"}), "uses HTTPS",
               "use HTTPS: influxd-ctl -bind-tls -bind " + node_.address() + " show");
}

TEST_F(CtlTls, NamesWhatMakesAnUnknownAuthorityKnown) {
  ExpectAdvice(
      Call("influxd-ctl", {"-bind-tls", "-bind", node_.address(), "show"}), "unknown authority",
      "to trust the certificate's authority: influxd-ctl -bind-tls -ca-file <path> -bind " +
          node_.address() + " show; to skip verification, add -k");
}

TEST_F(CtlTls, TakesTheFlagBackWhereAServerHasNone) {
  const testing::AnsweringNode plain;
  ExpectAdvice(Call("influxd-ctl", {"-bind-tls", "-bind", plain.address(), "show"}),
               "does not speak TLS", "use HTTP: influxd-ctl -bind " + plain.address() + " show");
}

// -bind-tls is about meta nodes; data nodes have a setting of their own.
TEST_F(CtlTls, FindsADataNodeThatSpeaksNoTls) {
  const std::string host = "127.0.77.89";  // The ports are fixed.
  testing::AnsweringNode data(host + ":8088");
  testing::AnsweringNode meta(
      host + ":8091",
      tls::ServerContext::Load({files_.certificate, files_.key, {}}, clock_).value());
  data.Set("/status", 200, R"({"nodeType":"data","metaAddrs":[")" + meta.address() + R"("]})");
  meta.Set("/status", 200, R"({"nodeType":"meta","leader":"m:8089"})");
  meta.Set("/show-shards", 200, "null");
  meta.Set("/remove-data", 204);
  meta.Set("/leave", 204);
  const Ran left = Call("influxd-ctl", {"-bind-tls", "-k", "leave", "-y"}, {}, host);
  EXPECT_EQ(left.status, 0) << left.err;
  EXPECT_EQ(meta.posted(), (std::vector<std::string>{
                               "/remove-data addr=127.0.77.89%3A8088&force=false", "/leave "}));
}

// It waits for the end of a line, of which there may be none in what a handshake begins with.
TEST_F(CtlTls, FindsADataNodeThatNeverAnswersAHandshake) {
  http::RawServer data([](http::RawConnection& connection) {
    if (!connection.Receive()) return;
    const std::string body = R"({"nodeType":"data","metaAddrs":null})";
    connection.Send("HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) +
                    "\r\n\r\n" + body);
  });
  testing::AnsweringNode meta(
      "127.0.0.1:0",
      tls::ServerContext::Load({files_.certificate, files_.key, {}}, clock_).value());
  meta.Set("/show-cluster", 200, R"({"data":null,"meta":null})");
  meta.Set("/show-shards", 200, "null");
  const std::string address = "127.0.0.1:" + std::to_string(data.port());
  const Ran plan = Call(
      "influxd-ctl", {"-bind-tls", "-k", "-bind", meta.address(), "add-data", "-dry-run", address});
  EXPECT_EQ(plan.status, 0) << plan.out << plan.err;
}

TEST_F(CtlTls, LeaveNamesADataNodeThatSaysNothing) {
  const std::string host = "127.0.77.90";
  const auto silent = ListenTcp({host, 8088});
  ASSERT_TRUE(silent) << silent.error().message;
  const Ran left =
      Call("influxd-ctl", {"-bind-tls", "-k", "-timeout", "300ms", "leave", "-y"}, {}, host);
  ExpectAdvice(left, "http://127.0.77.90:8088/status\": timed out waiting for the response",
               "check that 127.0.77.90:8088 is running and reachable from this machine");
}

}  // namespace
}  // namespace almanac::ctl
