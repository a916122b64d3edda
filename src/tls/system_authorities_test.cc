// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/system_authorities.h"

#include <filesystem>
#include <memory>

#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "testing/kits/certificate_test_kit.h"
#include "tls/authorities.h"

namespace almanac::tls {
namespace {

class SystemAuthoritiesTest : public ::testing::Test {
 protected:
  /// A new root that has the system's authority at `path`.
  std::string RootWith(const std::string& path) {
    std::string root = directory_.Path("root" + std::to_string(++roots_));
    std::filesystem::create_directories(std::filesystem::path(root + path).parent_path());
    std::filesystem::copy_file(system_.file(), root + path);
    return root;
  }

  /// Whether a client accepts a certificate that the system's authority has signed.
  bool IsTrusted(const std::string& root, const std::string& ca_file) {
    const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    EXPECT_TRUE(ShareAuthorities(context.get(), ca_file, root));
    X509_STORE* store = nullptr;
    SSL_CTX_get0_verify_cert_store(context.get(), &store);
    const std::shared_ptr<BIO> file(BIO_new_file(system_.Issue("a").certificate.c_str(), "r"),
                                    BIO_free);
    const std::shared_ptr<X509> leaf(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr),
                                     X509_free);
    const std::shared_ptr<X509_STORE_CTX> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    X509_STORE_CTX_init(check.get(), store, leaf.get(), nullptr);
    return X509_verify_cert(check.get()) == 1;
  }

  [[nodiscard]] const std::string& own_file() const { return own_.file(); }

 private:
  CertificateDirectory directory_;
  TestAuthority system_{directory_, "system"};
  TestAuthority own_{directory_, "own"};
  int roots_ = 0;
};

TEST_F(SystemAuthoritiesTest, EachPathOfGoIsTrustedAlsoBesideAnOwnFile) {
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/cacert.pem",
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
                           "/etc/ssl/certs/any.pem", "/etc/pki/tls/certs/any.pem"}) {
    const std::string root = RootWith(path);
    EXPECT_TRUE(IsTrusted(root, "")) << path;
    EXPECT_TRUE(IsTrusted(root, own_file())) << path;
  }
}

TEST_F(SystemAuthoritiesTest, OtherPathsAndLaterBundlesAreNotTrusted) {
  EXPECT_FALSE(IsTrusted(RootWith("/etc/ssl/other.pem"), ""));
  const std::string root = RootWith("/etc/ssl/cert.pem");
  std::filesystem::copy_file(own_file(), root + "/etc/ssl/ca-bundle.pem");
  EXPECT_FALSE(IsTrusted(root, ""));
}

TEST_F(SystemAuthoritiesTest, DebiansCertificatesAreReadOnDemand) {
  const std::string root = RootWith("/etc/ssl/certs/ca-certificates.crt");
  const std::string certs = root + "/etc/ssl/certs";
  std::filesystem::create_symlink(own_file(), certs + "/own.pem");
  std::filesystem::create_symlink("own.pem", certs + "/5ed36f99.0");
  std::filesystem::create_symlink("nowhere", certs + "/dangling.pem");
  const SystemAuthorities found = FindSystemAuthorities(root);
  EXPECT_TRUE(found.is_bundle_hashed);
  EXPECT_EQ(found.directories, std::vector{certs});
  EXPECT_TRUE(found.files.empty());
}

TEST_F(SystemAuthoritiesTest, AHashedNameDoesNotHideRedHatsBundle) {
  const std::string root = RootWith("/etc/pki/tls/certs/ca-bundle.crt");
  std::filesystem::create_symlink(own_file(), root + "/etc/pki/tls/certs/5ed36f99.0");
  EXPECT_TRUE(IsTrusted(root, own_file()));
}

}  // namespace
}  // namespace almanac::tls
