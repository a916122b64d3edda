// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/password_checks.h"

#include <memory>
#include <utility>

#include <openssl/evp.h>

#include "base/check.h"
#include "base/limits.h"
#include "credentials/password.h"

namespace almanac::server {
namespace {

std::unexpected<Error> TooMany() {
  return Fail(ErrorCode::kExhausted, "too many password checks are queued; retry later");
}

std::unexpected<Error> Closed() { return Fail(ErrorCode::kClosed, "server closed"); }

/// SHA-256 over parts whose lengths are part of the input.
class Sha256 {
 public:
  Sha256() : context_(::EVP_MD_CTX_new(), &::EVP_MD_CTX_free) {
    CHECK(context_ != nullptr && ::EVP_DigestInit_ex(context_.get(), ::EVP_sha256(), nullptr) == 1);
  }
  void Add(std::string_view part) {
    const std::uint64_t length = part.size();
    CHECK(::EVP_DigestUpdate(context_.get(), &length, sizeof length) == 1);
    CHECK(::EVP_DigestUpdate(context_.get(), part.data(), part.size()) == 1);
  }
  std::array<unsigned char, 32> Finish() {
    std::array<unsigned char, 32> out{};
    CHECK(::EVP_DigestFinal_ex(context_.get(), out.data(), nullptr) == 1);
    return out;
  }

 private:
  std::unique_ptr<EVP_MD_CTX, decltype(&::EVP_MD_CTX_free)> context_;
};

}  // namespace

PasswordChecks::PasswordChecks(WorkerPool& pool, Random& random) : pool_(pool), random_(random) {
  random.Fill(std::as_writable_bytes(std::span(salt_)));
}

PasswordChecks::Key PasswordChecks::KeyOf(std::string_view user, std::string_view password,
                                          std::string_view hash) const {
  Sha256 sha;
  sha.Add(std::string_view(reinterpret_cast<const char*>(salt_.data()), salt_.size()));
  sha.Add(user);
  sha.Add(hash);
  sha.Add(password);
  return sha.Finish();
}

bool PasswordChecks::IsKnownLocked(const Key& key) {
  const auto found = known_.find(key);
  if (found == known_.end()) return false;
  recent_.splice(recent_.begin(), recent_, found->second);
  return true;
}

void PasswordChecks::RememberLocked(const Key& key) {
  if (IsKnownLocked(key)) return;
  recent_.push_front(key);
  known_.emplace(key, recent_.begin());
  if (known_.size() > limits::kPasswordsKnownMax) {
    known_.erase(recent_.back());
    recent_.pop_back();
  }
}

void PasswordChecks::Check(std::string_view user, std::string_view password, std::string_view hash,
                           PasswordDone done) {
  const Key key = KeyOf(user, password, hash);
  bool is_known = false;
  bool is_full = false;
  bool is_first = false;
  {
    const std::lock_guard lock(mutex_);
    is_known = IsKnownLocked(key);
    is_full = callers_waiting_ >= limits::kPasswordCallersMax;
    if (!is_known && !is_full) {
      std::vector<PasswordDone>& callers = waiting_[key];
      is_first = callers.empty();
      callers.push_back(std::move(done));
      ++callers_waiting_;
    }
  }
  if (is_known) {
    done(true);
  } else if (is_full) {
    done(TooMany());
  } else if (is_first &&
             !pool_.Submit([this, key, password = std::string(password), hash = std::string(hash)] {
               Finish(key, is_closed_.load() ? Result<bool>(Closed())
                                             : credentials::CheckPassword(password, hash));
             })) {
    Finish(key, TooMany());
  }
}

void PasswordChecks::Finish(const Key& key, Result<bool> outcome) {
  std::vector<PasswordDone> callers;
  {
    const std::lock_guard lock(mutex_);
    if (outcome && *outcome) RememberLocked(key);
    const auto found = waiting_.find(key);
    CHECK(found != waiting_.end());
    callers = std::move(found->second);
    waiting_.erase(found);
    callers_waiting_ -= callers.size();
  }
  for (PasswordDone& done : callers) done(outcome);
}

void PasswordChecks::Hash(std::string password, HashDone done) {
  const auto shared = std::make_shared<HashDone>(std::move(done));
  if (!pool_.Submit([this, password = std::move(password), shared] {
        (*shared)(is_closed_.load() ? Result<std::string>(Closed())
                                    : credentials::HashPassword(password, random_));
      })) {
    (*shared)(TooMany());
  }
}

}  // namespace almanac::server
