// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/expiry.h"

#include <ctime>
#include <memory>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "tls/authorities.h"

namespace almanac::tls {
namespace {

using Expiry = std::optional<std::chrono::sys_seconds>;
using Certificates = STACK_OF(X509);

Expiry ExpiryOf(const X509* certificate) {
  std::tm end{};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) return std::nullopt;
  return std::chrono::sys_seconds(std::chrono::seconds(::timegm(&end)));
}

Expiry EarliestIn(const Certificates* certificates) {
  Expiry earliest;
  for (int i = 0; i < sk_X509_num(certificates); ++i) {
    const Expiry expiry = ExpiryOf(sk_X509_value(certificates, i));
    if (expiry && (!earliest || expiry < earliest)) earliest = expiry;
  }
  return earliest;
}

/// Empty unless `authorities` verify the first of `shown`, with the help of the others.
Expiry ExpiryOfVerifiedChain(X509_STORE* authorities, Certificates* shown) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  const bool is_verified =
      authorities != nullptr && check != nullptr && sk_X509_num(shown) > 0 &&
      X509_STORE_CTX_init(check.get(), authorities, sk_X509_value(shown, 0), shown) == 1 &&
      X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return is_verified ? EarliestIn(X509_STORE_CTX_get0_chain(check.get())) : std::nullopt;
}

}  // namespace

std::optional<std::chrono::sys_seconds> EarliestPeerExpiry(const ssl_st* connection) {
  Certificates* shown = connection == nullptr ? nullptr : SSL_get_peer_cert_chain(connection);
  if (sk_X509_num(shown) <= 0) return std::nullopt;
  if (SSL_get_verify_result(connection) != X509_V_OK) return ExpiryOf(sk_X509_value(shown, 0));
  if (const Certificates* verified = SSL_get0_verified_chain(connection))
    return EarliestIn(verified);
  // A resumed session does not keep its verified chain. If that is no longer valid, one of its
  // certificates has expired since.
  X509_STORE* authorities = SharedAuthoritiesOf(SSL_get_SSL_CTX(connection));
  const Expiry expiry = ExpiryOfVerifiedChain(authorities, shown);
  return expiry ? expiry : EarliestIn(shown);
}

std::optional<std::chrono::sys_seconds> EarliestExpiry(const std::string& file,
                                                       const std::string& ca_file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_file(file.c_str(), "r"), BIO_free);
  const auto release = [](Certificates* all) { sk_X509_pop_free(all, X509_free); };
  const std::unique_ptr<Certificates, decltype(release)> shown(sk_X509_new_null(), release);
  while (input != nullptr && shown != nullptr) {
    X509* certificate = PEM_read_bio_X509_AUX(input.get(), nullptr, nullptr, nullptr);
    if (certificate == nullptr) break;
    if (sk_X509_push(shown.get(), certificate) <= 0) X509_free(certificate);
  }
  ERR_clear_error();  // The end of the file counts as an error.
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> client(SSL_CTX_new(TLS_client_method()),
                                                                 SSL_CTX_free);
  X509_STORE* authorities = nullptr;
  if (client != nullptr && ShareAuthorities(client.get(), ca_file)) {
    authorities = SharedAuthoritiesOf(client.get());
  }
  const Expiry expiry = ExpiryOfVerifiedChain(authorities, shown.get());
  return expiry ? expiry : EarliestIn(shown.get());
}

}  // namespace almanac::tls
