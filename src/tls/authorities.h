// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the HTTP clients of the whole process share: the authorities that they trust, and the
// versions and ciphers that they offer.
//
// Layer: tls.
#pragma once

#include <string>

#include "tls/settings.h"

struct ssl_ctx_st;
struct x509_store_st;

namespace almanac::tls {

/// Trusts the PEM certificates in `file` (SSL_CERT_FILE) and in every file of the colon-separated
/// `directories` (SSL_CERT_DIR). As in Go, file names need not be hashes and unreadable files are
/// skipped. Call it before other threads start. The files are read when TLS is first used.
void TrustAuthorities(std::string file, std::string directories);

/// Adds those authorities and the system's to a client's context. Thread-safe.
void AddTrustedAuthorities(ssl_ctx_st* context);

/// Limits later connections to a policy that CheckPolicy() accepts. Thread-safe.
void RestrictClients(Policy policy);

/// Applies that policy to a client's context. Thread-safe.
[[nodiscard]] Status ApplyClientPolicy(ssl_ctx_st* context);

/// Makes a client's context trust those authorities, the system's below `root`, and the PEM
/// certificates in `file`, which may be empty. Contexts share the certificates, which are read
/// again only when `file` or the system's bundle has changed. False if `file` cannot be used.
/// Thread-safe.
[[nodiscard]] bool ShareAuthorities(ssl_ctx_st* context, const std::string& file,
                                    const std::string& root = "");

/// What ShareAuthorities() has given to the context, or null. It lives as long as the context.
[[nodiscard]] x509_store_st* SharedAuthoritiesOf(const ssl_ctx_st* context);

}  // namespace almanac::tls
