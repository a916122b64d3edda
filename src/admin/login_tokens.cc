// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A token is a nonce, the AES-256-GCM ciphertext and its tag. The plaintext is a LoginHead, the
// header, and padding.
#include "admin/login_tokens.h"

#include <algorithm>
#include <cstring>
#include <memory>

#include <openssl/evp.h>

#include "base/text/base64.h"

namespace almanac::admin {
namespace {

constexpr std::size_t kNonceBytes = 12;
constexpr std::size_t kTagBytes = 16;
/// Padding to a multiple of this hides the length of the password.
constexpr std::size_t kPaddingBytes = 256;

struct LoginHead {
  Duration::rep since;
  Duration::rep expires;
  std::uint64_t authorization_bytes;
  std::uint64_t id;
};

enum class Direction { kDecrypt, kEncrypt };

/// Transforms the bytes between the nonce and the tag in place, and writes or checks the tag.
bool Crypt(const LoginKey& key, Direction direction, std::string& token) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const cipher = owner.get();
  const bool encrypts = direction == Direction::kEncrypt;
  const std::size_t size = token.size() - kNonceBytes - kTagBytes;
  auto* const nonce = reinterpret_cast<unsigned char*>(token.data());
  unsigned char* const text = nonce + kNonceBytes;
  unsigned char* const tag = text + size;
  int written = 0;
  return cipher != nullptr &&
         EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), nullptr,
                           reinterpret_cast<const unsigned char*>(key.data()), nonce,
                           encrypts ? 1 : 0) == 1 &&
         EVP_CipherUpdate(cipher, text, &written, text, static_cast<int>(size)) == 1 &&
         (encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) == 1) &&
         EVP_CipherFinal_ex(cipher, tag, &written) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1);
}

}  // namespace

std::string LoginTokens::Seal(const Login& login, Instant now) {
  const Instant expires =
      std::min<Instant>(now + kLoginTokenLifetime, login.since + kLoginLifetime);
  const LoginHead head{login.since.time_since_epoch().count(), expires.time_since_epoch().count(),
                       login.authorization.size(), login.id};
  const std::size_t padded = (login.authorization.size() / kPaddingBytes + 1) * kPaddingBytes;
  std::string token(kNonceBytes + sizeof head + padded + kTagBytes, '\0');
  const std::uint64_t nonce = sealed_++;
  std::memcpy(token.data(), &nonce, sizeof nonce);
  std::memcpy(token.data() + kNonceBytes, &head, sizeof head);
  std::ranges::copy(login.authorization, token.data() + kNonceBytes + sizeof head);
  return Crypt(key_, Direction::kEncrypt, token) ? Base64Encode(token, Base64::kUrl) : "";
}

std::optional<Login> LoginTokens::Open(std::string_view token, Instant now) const {
  LoginHead head{};
  auto bytes = Base64Decode(token, Base64::kUrl);
  if (!bytes || bytes->size() < kNonceBytes + sizeof head + kTagBytes) return std::nullopt;
  if (!Crypt(key_, Direction::kDecrypt, *bytes)) return std::nullopt;
  std::memcpy(&head, bytes->data() + kNonceBytes, sizeof head);
  if (now >= Instant(Duration(head.expires))) return std::nullopt;
  const Instant since{Duration(head.since)};
  const std::lock_guard lock(mutex_);
  const auto ended = signed_out_.find(head.id);
  if (since <= (ended == signed_out_.end() ? all_signed_out_ : ended->second)) return std::nullopt;
  return Login{bytes->substr(kNonceBytes + sizeof head, head.authorization_bytes), since, head.id};
}

void LoginTokens::SignOut(std::uint64_t id, Instant now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(signed_out_,
                [&](const auto& each) { return each.second + kLoginTokenLifetime < now; });
  signed_out_[id] = now;
  if (signed_out_.size() <= kSignOutsMax) return;
  signed_out_.clear();
  all_signed_out_ = now;
}

}  // namespace almanac::admin
