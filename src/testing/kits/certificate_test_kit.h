// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Authorities and certificates made for one test, in a directory that goes with it.
//
// Layer: tls, tests only.
#pragma once

#include <chrono>
#include <memory>
#include <string>

struct evp_pkey_st;
struct x509_st;

namespace almanac::tls {

struct CertificateRequest {
  std::string common_name = "test";
  /// subjectAltName, as OpenSSL writes it.
  std::string names = "DNS:localhost,IP:127.0.0.1";
  /// From now on; negative: it has expired.
  std::chrono::hours lifetime{24 * 90};
};

/// PEM files.
struct PairFiles {
  std::string certificate;  ///< The server's, then its authority's.
  std::string key;
  std::string both;  ///< Certificate and key in one file.
};

/// A directory for files of a test.
class CertificateDirectory {
 public:
  CertificateDirectory();
  ~CertificateDirectory();
  CertificateDirectory(const CertificateDirectory&) = delete;
  CertificateDirectory& operator=(const CertificateDirectory&) = delete;
  [[nodiscard]] std::string Path(const std::string& name) const { return root_ + "/" + name; }
  std::string Write(const std::string& name, const std::string& content) const;

 private:
  std::string root_;
};

/// Signs certificates with P-256 keys.
class TestAuthority {
 public:
  TestAuthority(const CertificateDirectory& directory, const std::string& name);
  ~TestAuthority();
  /// The authority's own certificate.
  [[nodiscard]] const std::string& file() const { return file_; }
  /// Files that begin with `name`; made anew each time.
  [[nodiscard]] PairFiles Issue(const std::string& name, const CertificateRequest& request = {});

 private:
  const CertificateDirectory& directory_;
  std::shared_ptr<evp_pkey_st> key_;
  std::shared_ptr<x509_st> certificate_;
  std::string file_;
};

}  // namespace almanac::tls
