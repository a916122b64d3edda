// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/expiry.h"

#include <ctime>
#include <memory>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

namespace almanac::tls {
namespace {

void KeepEarliest(const X509* certificate, std::optional<std::chrono::sys_seconds>* earliest) {
  std::tm end{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) return;
  const std::chrono::sys_seconds expiry{std::chrono::seconds(::timegm(&end))};
  if (!*earliest || expiry < *earliest) *earliest = expiry;
}

}  // namespace

std::optional<std::chrono::sys_seconds> EarliestPeerExpiry(const ssl_st* connection) {
  std::optional<std::chrono::sys_seconds> earliest;
  const auto* chain = connection == nullptr ? nullptr : SSL_get_peer_cert_chain(connection);
  for (int i = 0; chain != nullptr && i < sk_X509_num(chain); ++i) {
    KeepEarliest(sk_X509_value(chain, i), &earliest);
  }
  return earliest;
}

std::optional<std::chrono::sys_seconds> EarliestExpiry(const std::string& file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_file(file.c_str(), "r"), BIO_free);
  std::optional<std::chrono::sys_seconds> earliest;
  while (input != nullptr) {
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(
        PEM_read_bio_X509_AUX(input.get(), nullptr, nullptr, nullptr), X509_free);
    if (certificate == nullptr) break;
    KeepEarliest(certificate.get(), &earliest);
  }
  ERR_clear_error();  // The end of the file counts as an error.
  return earliest;
}

}  // namespace almanac::tls
