// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// M-07: the client speaks http or https, and believes no server that can't prove who it is.
#include <memory>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/client_test_kit.h"
#include "testing/cluster/meta_server_process.h"
#include "testing/kits/certificate_test_kit.h"

namespace almanac::testing {
namespace {

using std::chrono::seconds;

/// Enough for one attempt, whatever else the machine does: a system's authorities take a while to
/// load. A refused client tries until then.
constexpr seconds kRefusedFor{5};

class ClientTlsRows : public ::testing::Test {
 protected:
  void Start(const tls::PairFiles& files) {
    MetaSettings settings = MetaGroup::QuickElections();
    settings["https-enabled"] = "true";
    settings["https-certificate"] = "\"" + files.certificate + "\"";
    settings["https-private-key"] = "\"" + files.key + "\"";
    settings["https-insecure-tls"] = "true";  // Between the servers; not what is tested here.
    group_ = std::make_unique<MetaGroup>(ALMANAC_META_PROGRAM, 1, settings);
    ASSERT_TRUE(group_->Form());
  }
  std::unique_ptr<MetaClient> With(const TlsOptions& tls) const {
    MetaClientOptions options;
    options.servers = group_->HttpAddresses();
    options.tls = tls;
    return std::move(*MetaClient::Create(std::move(options)));
  }

  tls::CertificateDirectory directory_;
  tls::TestAuthority authority_{directory_, "authority"};
  std::unique_ptr<MetaGroup> group_;
};

TEST_F(ClientTlsRows, M07HttpsIsVerifiedByDefault) {
  ASSERT_NO_FATAL_FAILURE(Start(authority_.Issue("server")));
  // Signed by somebody that we trust.
  const auto trusting = With({.enabled = true, .insecure = false, .ca_file = authority_.file()});
  ASSERT_TRUE(Ok(trusting->Open()));
  EXPECT_TRUE(Ok(trusting->CreateDatabase("by_https")));
  EXPECT_TRUE(trusting->metadata().FindDatabase("by_https"));
  // Signed by nobody known: refused, and the error says why.
  const auto careful = With({.enabled = true, .insecure = false, .ca_file = ""});
  const auto refused = careful->Open(kRefusedFor);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("certificate"));
  // Unless one asks for it.
  const auto careless = With({.enabled = true, .insecure = true, .ca_file = ""});
  EXPECT_TRUE(Ok(careless->Open()));
  // Without TLS nobody answers there in a way that could be taken for an answer.
  const auto plain = With({.enabled = false, .insecure = false, .ca_file = ""});
  EXPECT_FALSE(plain->Open(seconds(2)));
}

TEST_F(ClientTlsRows, M07ACertificateOfAnotherHostIsRefused) {
  ASSERT_NO_FATAL_FAILURE(
      Start(authority_.Issue("other", {.common_name = "other", .names = "DNS:other.example"})));
  const auto client = With({.enabled = true, .insecure = false, .ca_file = authority_.file()});
  const auto refused = client->Open(kRefusedFor);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("certificate"));
}

TEST_F(ClientTlsRows, M07AnExpiredCertificateIsRefused) {
  tls::CertificateRequest expired;
  expired.lifetime = std::chrono::hours(-1);
  ASSERT_NO_FATAL_FAILURE(Start(authority_.Issue("expired", expired)));
  const auto client = With({.enabled = true, .insecure = false, .ca_file = authority_.file()});
  const auto refused = client->Open(kRefusedFor);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("certificate"));
}

}  // namespace
}  // namespace almanac::testing
