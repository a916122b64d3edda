// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/context.h"

#include <cerrno>
#include <cstdio>
#include <string_view>
#include <system_error>
#include <utility>

#include <arpa/inet.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/log.h"
#include "tls/authorities.h"

namespace almanac::tls {
namespace {

constexpr std::chrono::hours kExpiresSoon{14 * 24};
constexpr std::string_view kHttp11 = "http/1.1";

std::shared_ptr<SSL_CTX> NewContext(const SSL_METHOD* method) {
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(method), SSL_CTX_free);
  if (context == nullptr) return nullptr;
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                      SSL_MODE_RELEASE_BUFFERS);
  // Nothing is kept for clients between their connections; what they keep themselves (tickets) is
  // theirs.
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  return context;
}

std::unexpected<Error> NoMemory() { return Fail(ErrorCode::kExhausted, "TLS: out of memory"); }

/// The library's reason for the last failure, or `otherwise`.
std::string Reason(std::string_view otherwise) {
  const unsigned long code = ERR_peek_last_error();
  const char* text = code == 0 ? nullptr : ERR_reason_error_string(code);
  std::string reason(text == nullptr ? otherwise : std::string_view(text));
  ERR_clear_error();
  return reason;
}

Status CheckReadable(std::string_view what, const std::string& file) {
  struct stat info{};
  if (::stat(file.c_str(), &info) != 0 || ::access(file.c_str(), R_OK) != 0) {
    return Fail(ErrorCode::kInvalid, std::string(what) + " \"" + file + "\" cannot be read: " +
                                         std::generic_category().message(errno) +
                                         "; check the path, its owner and its mode");
  }
  if (!S_ISREG(info.st_mode))
    return Fail(ErrorCode::kInvalid, std::string(what) + " \"" + file + "\" is not a file");
  return {};
}

/// Instead of the library's, which asks at the terminal.
int NoPassphrase(char*, int, int, void* was_asked) {
  *static_cast<bool*>(was_asked) = true;
  return -1;
}

int SelectProtocol(SSL*, const unsigned char** out, unsigned char* out_length,
                   const unsigned char* offered, unsigned offered_length, void*) {
  for (unsigned at = 0; at < offered_length;) {
    const unsigned length = offered[at];
    if (length > offered_length - at - 1) break;
    const unsigned char* name = offered + at + 1;
    if (std::string_view(reinterpret_cast<const char*>(name), length) == kHttp11) {
      *out = name;
      *out_length = static_cast<unsigned char>(length);
      return SSL_TLSEXT_ERR_OK;
    }
    at += 1 + length;
  }
  return SSL_TLSEXT_ERR_NOACK;
}

Status LoadPair(const ServerSettings& settings, SSL_CTX* context) {
  const std::string& certificate = settings.certificate_file;
  const std::string& key =
      settings.private_key_file.empty() ? certificate : settings.private_key_file;
  if (certificate.empty()) {
    return Fail(ErrorCode::kInvalid,
                "https-enabled needs a certificate: set https-certificate in [meta] to a PEM file");
  }
  if (const Status ok = CheckReadable("https-certificate", certificate); !ok) return ok;
  if (const Status ok = CheckReadable("https-private-key", key); !ok) return ok;
  bool asked_passphrase = false;
  SSL_CTX_set_default_passwd_cb(context, NoPassphrase);
  SSL_CTX_set_default_passwd_cb_userdata(context, &asked_passphrase);
  ERR_clear_error();
  if (SSL_CTX_use_certificate_chain_file(context, certificate.c_str()) != 1) {
    return Fail(ErrorCode::kInvalid, "https-certificate \"" + certificate +
                                         "\" holds no usable certificate in PEM form (" +
                                         Reason("unknown") + ")");
  }
  // OpenSSL keeps a pair for each key type and compares only within one, so it accepts an RSA key
  // beside an EC certificate. The context then has no complete pair.
  const bool has_key = SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) == 1;
  if (has_key && SSL_CTX_check_private_key(context) == 1) {
    SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
    SSL_CTX_set_default_passwd_cb(context, nullptr);
    return {};
  }
  if (has_key || ERR_GET_REASON(ERR_peek_last_error()) == X509_R_KEY_VALUES_MISMATCH ||
      ERR_GET_REASON(ERR_peek_last_error()) == X509_R_KEY_TYPE_MISMATCH) {
    ERR_clear_error();
    return Fail(ErrorCode::kInvalid,
                "https-private-key \"" + key + "\" does not belong to https-certificate \"" +
                    certificate + "\"" + (has_key ? " (the key types differ)" : "") +
                    ": use the certificate's own key");
  }
  if (asked_passphrase) {
    ERR_clear_error();
    return Fail(
        ErrorCode::kInvalid,
        "https-private-key \"" + key +
            "\" is encrypted: store it without a passphrase, readable by the server's user only");
  }
  return Fail(ErrorCode::kInvalid,
              "https-private-key \"" + key + "\" holds no usable private key in PEM form (" +
                  Reason("unknown") + ")" +
                  (settings.private_key_file.empty()
                       ? "; https-private-key is empty, so the key must be in the certificate file"
                       : ""));
}

void WarnOfExpiry(const SSL_CTX* context, const std::string& file, const Clock& clock) {
  const X509* certificate = SSL_CTX_get0_certificate(context);
  if (certificate == nullptr) return;
  time_t present = static_cast<time_t>(clock.WallNow().unix_nanos / 1'000'000'000);
  time_t soon = present + std::chrono::seconds(kExpiresSoon).count();
  if (X509_cmp_time(X509_get0_notBefore(certificate), &present) > 0) {
    log::Warn("The certificate is not valid yet; clients will reject it", {{"file", file}});
  }
  const ASN1_TIME* end = X509_get0_notAfter(certificate);
  if (X509_cmp_time(end, &present) < 0) {
    log::Warn("The certificate has expired; clients will reject it until it is renewed",
              {{"file", file}});
  } else if (X509_cmp_time(end, &soon) < 0) {
    log::Warn("The certificate expires within 14 days; renew it", {{"file", file}});
  }
}

bool IsAddress(const std::string& host) {
  in_addr v4{};
  in6_addr v6{};
  return ::inet_pton(AF_INET, host.c_str(), &v4) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &v6) == 1;
}

}  // namespace

Result<std::shared_ptr<ServerContext>> ServerContext::Load(ServerSettings settings,
                                                           const Clock& clock) {
  std::shared_ptr<ServerContext> context(new ServerContext(std::move(settings), clock));
  if (const Status loaded = context->Reload(); !loaded) return std::unexpected(loaded.error());
  return context;
}

Result<std::shared_ptr<ssl_ctx_st>> ServerContext::Build() const {
  std::shared_ptr<SSL_CTX> context = NewContext(TLS_server_method());
  if (context == nullptr) return NoMemory();
  if (const Status ok = ApplyPolicy(settings_.policy, context.get()); !ok)
    return std::unexpected(ok.error());
  if (const Status ok = LoadPair(settings_, context.get()); !ok) return std::unexpected(ok.error());
  SSL_CTX_set_alpn_select_cb(context.get(), SelectProtocol, nullptr);
  // A client that ends its sending without a word may still read its answer.
  SSL_CTX_set_options(context.get(),
                      SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_IGNORE_UNEXPECTED_EOF);
  // Else one read goes on for as long as a client sends records that carry nothing for us, such as
  // changes of keys, and its whole loop stands still.
  SSL_CTX_clear_mode(context.get(), SSL_MODE_AUTO_RETRY);
  WarnOfExpiry(context.get(), settings_.certificate_file, clock_);
  return context;
}

Status ServerContext::Reload() {
  auto built = Build();
  if (!built) return std::unexpected(built.error());
  const std::lock_guard lock(mutex_);
  current_ = std::move(*built);
  return {};
}

std::shared_ptr<ssl_ctx_st> ServerContext::Current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

Status ServerContext::CheckIsFor(const std::string& host) const {
  const std::shared_ptr<SSL_CTX> context = Current();
  X509* certificate = SSL_CTX_get0_certificate(context.get());
  const bool is_for = IsAddress(host)
                          ? X509_check_ip_asc(certificate, host.c_str(), 0) == 1
                          : X509_check_host(certificate, host.c_str(), 0,
                                            X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, nullptr) == 1;
  if (is_for) return {};
  return Fail(ErrorCode::kPrecondition,
              "https-certificate \"" + settings_.certificate_file + "\" is not valid for \"" +
                  host +
                  "\", the advertised name of this server, so clients will reject it. Set hostname "
                  "to one of the names listed by: openssl x509 -noout -ext subjectAltName -in " +
                  settings_.certificate_file);
}

std::unique_ptr<Session> ServerContext::Accept(int fd) const {
  const std::shared_ptr<SSL_CTX> context = Current();
  SSL* ssl = SSL_new(context.get());
  if (ssl == nullptr) return nullptr;
  SSL_set_accept_state(ssl);
  return Session::Wrap(ssl, fd);
}

Result<std::shared_ptr<const ClientContext>> ClientContext::Load(const ClientSettings& settings) {
  std::shared_ptr<SSL_CTX> context = NewContext(TLS_client_method());
  if (context == nullptr) return NoMemory();
  if (const Status ok = ApplyPolicy({}, context.get()); !ok) return std::unexpected(ok.error());
  SSL_CTX_set_verify(context.get(), settings.insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  ERR_clear_error();
  SSL_CTX_set_default_verify_paths(context.get());  // None at all is no error.
  AddTrustedAuthorities(context.get());
  ERR_clear_error();
  if (!settings.ca_file.empty()) {
    if (const Status ok = CheckReadable("CA file", settings.ca_file); !ok)
      return std::unexpected(ok.error());
    if (SSL_CTX_load_verify_file(context.get(), settings.ca_file.c_str()) != 1) {
      return Fail(ErrorCode::kInvalid, "CA file \"" + settings.ca_file +
                                           "\" holds no certificate in PEM form (" +
                                           Reason("unknown") + ")");
    }
  }
  return std::shared_ptr<const ClientContext>(new ClientContext(std::move(context)));
}

std::unique_ptr<Session> ClientContext::Connect(int fd, const std::string& host) const {
  SSL* ssl = SSL_new(context_.get());
  if (ssl == nullptr) return nullptr;
  SSL_set_connect_state(ssl);
  bool is_set = false;
  if (IsAddress(host)) {
    is_set = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) == 1;
  } else {
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    is_set = SSL_set1_host(ssl, host.c_str()) == 1 && SSL_set_tlsext_host_name(ssl, host.c_str());
  }
  if (!is_set) {
    SSL_free(ssl);
    return nullptr;
  }
  return Session::Wrap(ssl, fd);
}

}  // namespace almanac::tls
