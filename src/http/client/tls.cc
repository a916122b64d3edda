// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/tls.h"

#include <fstream>
#include <iterator>
#include <mutex>
#include <set>

#include <openssl/x509_vfy.h>

#include "tls/authorities.h"
#include "tls/system_authorities.h"
#include "tls/verification.h"

namespace almanac::http {
namespace {

/// Why a certificate was not accepted. libcurl compares names itself.
std::string VerificationCause(long code, std::string_view detail) {
  if (code != X509_V_OK && code != X509_V_ERR_UNSPECIFIED) return tls::DescribeVerification(code);
  return tls::DescribeVerification(X509_V_ERR_HOSTNAME_MISMATCH) + " (" + std::string(detail) + ")";
}

/// A copy that outlives every connection. A process uses few different files.
const std::string* KeptPath(const std::string& path) {
  static auto& mutex = *new std::mutex();
  static auto& paths = *new std::set<std::string>();
  const std::lock_guard lock(mutex);
  return &*paths.insert(path).first;
}

/// `ca_file` is a std::string, or null if certificates are not verified.
CURLcode OnTlsContext(CURL* /*easy*/, void* context, void* ca_file) {
  auto* client = static_cast<ssl_ctx_st*>(context);
  if (!tls::ApplyClientPolicy(client)) return CURLE_SSL_CIPHER;
  if (ca_file == nullptr) return CURLE_OK;
  const bool is_shared = tls::ShareAuthorities(client, *static_cast<const std::string*>(ca_file));
  return is_shared ? CURLE_OK : CURLE_SSL_CACERT_BADFILE;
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
  curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, tls.insecure ? 0L : 1L);
  curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, tls.insecure ? 0L : 2L);
  curl_easy_setopt(easy, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  // libcurl would parse the certificates again for each connection.
  curl_easy_setopt(easy, CURLOPT_CAINFO, nullptr);
  curl_easy_setopt(easy, CURLOPT_CAPATH, nullptr);
  curl_easy_setopt(easy, CURLOPT_SSL_CTX_DATA, tls.insecure ? nullptr : KeptPath(tls.ca_file));
  curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, &OnTlsContext);
  curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);  // A cached store would replace ours.
  // An HTTPS proxy is verified even if servers are not, and a static libcurl knows no bundle.
  static const std::string* const bundle = KeptPath(tls::FindSystemBundle());
  if (tls.insecure && !bundle->empty())
    curl_easy_setopt(easy, CURLOPT_PROXY_CAINFO, bundle->c_str());
}

std::optional<std::string> TlsCause(CURL* easy, CURLcode code, std::string_view detail) {
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION: {
      long verify_code = X509_V_OK;
      curl_easy_getinfo(easy, CURLINFO_SSL_VERIFYRESULT, &verify_code);
      return VerificationCause(verify_code, detail);
    }
    case CURLE_SSL_CACERT_BADFILE:
      return "cannot use the CA certificate file: it is not valid PEM";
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
