// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/auth_cache.h"

#include <memory>
#include <span>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/check.h"
#include "model/lookups.h"

namespace almanac::client {

AuthCache::Digest AuthCache::DigestOf(const Entry& entry, std::string_view password) {
  Digest digest{};
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                        &EVP_MD_CTX_free);
  const bool is_done = context != nullptr &&
                       EVP_DigestInit_ex(context.get(), EVP_sha256(), nullptr) == 1 &&
                       EVP_DigestUpdate(context.get(), entry.salt.data(), entry.salt.size()) == 1 &&
                       EVP_DigestUpdate(context.get(), password.data(), password.size()) == 1 &&
                       EVP_DigestFinal_ex(context.get(), digest.data(), nullptr) == 1;
  CHECK(is_done, "SHA-256 failed");
  return digest;
}

bool AuthCache::Knows(std::string_view username, std::string_view hash, std::string_view password) {
  Entry entry;
  {
    const std::lock_guard lock(mutex_);
    const auto it = by_name_.find(std::string(username));
    if (it == by_name_.end() || it->second->hash != hash) return false;
    entries_.splice(entries_.begin(), entries_, it->second);
    entry = *it->second;
  }
  const Digest digest = DigestOf(entry, password);
  return CRYPTO_memcmp(digest.data(), entry.digest.data(), digest.size()) == 0;
}

void AuthCache::Remember(std::string_view username, std::string_view hash,
                         std::string_view password) {
  Entry entry{std::string(username), std::string(hash), {}, {}};
  const std::lock_guard lock(mutex_);
  random_.Fill(std::as_writable_bytes(std::span(entry.salt)));
  entry.digest = DigestOf(entry, password);
  if (const auto old = by_name_.find(entry.username); old != by_name_.end()) {
    entries_.erase(old->second);
    by_name_.erase(old);
  }
  entries_.push_front(std::move(entry));
  by_name_.emplace(entries_.front().username, entries_.begin());
  if (entries_.size() > kEntriesMax) {
    by_name_.erase(entries_.back().username);
    entries_.pop_back();
  }
}

void AuthCache::DropChanged(std::uint64_t version, const model::Cluster& cluster) {
  const std::lock_guard lock(mutex_);
  if (version == version_) return;
  version_ = version;
  for (auto it = entries_.begin(); it != entries_.end();) {
    const model::User* user = model::FindUser(cluster, it->username);
    if (user != nullptr && user->hash == it->hash) {
      ++it;
      continue;
    }
    by_name_.erase(it->username);
    it = entries_.erase(it);
  }
}

std::size_t AuthCache::size() const {
  const std::lock_guard lock(mutex_);
  return entries_.size();
}

}  // namespace almanac::client
