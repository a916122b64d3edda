// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Certificate authorities that the whole process trusts in addition to the system's.
//
// Layer: tls.
#pragma once

#include <string>

struct ssl_ctx_st;

namespace almanac::tls {

/// Trusts the PEM certificates in `file` (SSL_CERT_FILE) and in every file of the colon-separated
/// `directories` (SSL_CERT_DIR). As in Go, file names need not be hashes and unreadable files are
/// skipped. Call it before other threads start. The files are read when TLS is first used.
void TrustAuthorities(std::string file, std::string directories);

/// Adds those authorities to a client's context. Thread-safe.
void AddTrustedAuthorities(ssl_ctx_st* context);

}  // namespace almanac::tls
