// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// SHA-256 through OpenSSL.
//
// Layer: base.
#include "base/sha256.h"

#include <openssl/evp.h>

#include "base/check.h"
#include "base/text/hex.h"

namespace almanac {

Sha256::Sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  CHECK(context_ != nullptr && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1);
}

void Sha256::Add(std::string_view bytes) {
  CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
}

std::string Sha256::Finish() {
  std::string digest(32, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(digest.data());
  CHECK(EVP_DigestFinal_ex(context_.get(), out, nullptr) == 1);
  return HexEncode(digest);
}

std::string Sha256::Of(std::string_view bytes) {
  Sha256 hash;
  hash.Add(bytes);
  return hash.Finish();
}

}  // namespace almanac
