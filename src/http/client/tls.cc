// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/tls.h"

#include <fstream>
#include <iterator>

#include <openssl/x509_vfy.h>

#include "tls/authorities.h"
#include "tls/verification.h"

namespace almanac::http {
namespace {

/// Why a certificate was not accepted. libcurl compares names itself.
std::string VerificationCause(long code, std::string_view detail) {
  if (code != X509_V_OK && code != X509_V_ERR_UNSPECIFIED) return tls::DescribeVerification(code);
  return tls::DescribeVerification(X509_V_ERR_HOSTNAME_MISMATCH) + " (" + std::string(detail) + ")";
}

CURLcode OnTlsContext(CURL* /*easy*/, void* context, void* /*unused*/) {
  tls::AddTrustedAuthorities(static_cast<ssl_ctx_st*>(context));
  return CURLE_OK;
}

}  // namespace

Status CheckTls(const ClientTls& tls) {
  if (tls.ca_file.empty()) return {};
  std::ifstream in(tls.ca_file, std::ios::binary);
  if (!in) {
    return Fail(ErrorCode::kInvalid, "CA certificate file \"" + tls.ca_file +
                                         "\" cannot be read; check its path and permissions");
  }
  const std::string text{std::istreambuf_iterator<char>(in), {}};
  if (text.find("-----BEGIN CERTIFICATE-----") == std::string::npos &&
      text.find("-----BEGIN TRUSTED CERTIFICATE-----") == std::string::npos) {
    return Fail(ErrorCode::kInvalid,
                "CA certificate file \"" + tls.ca_file + "\" contains no PEM certificate");
  }
  return {};
}

void ApplyTls(CURL* easy, const ClientTls& tls) {
  // The library's default is the same; a bundle and a directory of the system's are both set there,
  // and our file takes the place of the bundle only.
  curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, tls.insecure ? 0L : 1L);
  curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, tls.insecure ? 0L : 2L);
  curl_easy_setopt(easy, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  if (!tls.ca_file.empty()) curl_easy_setopt(easy, CURLOPT_CAINFO, tls.ca_file.c_str());
  curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, &OnTlsContext);
  curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);  // A cached store would replace ours.
}

std::optional<std::string> TlsCause(CURL* easy, CURLcode code, std::string_view detail) {
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION: {
      long verify_code = X509_V_OK;
      curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &verify_code);
      return VerificationCause(verify_code, detail);
    }
    case CURLE_SSL_CACERT_BADFILE:
      return "cannot use the CA certificate file: " + std::string(detail);
    case CURLE_SSL_CONNECT_ERROR:
      if (detail.find("wrong version number") != std::string_view::npos ||
          detail.find("packet length too long") != std::string_view::npos) {
        return "the server does not speak TLS on this port: use http, or enable https there";
      }
      return "TLS handshake failed: " + std::string(detail);
    default:
      return std::nullopt;
  }
}

}  // namespace almanac::http
