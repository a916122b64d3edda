// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tsm/copy_digest.h"

#include <xxhash.h>

#include "base/check.h"

namespace almanac::tsm {

struct FileDigest::State {
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> hash{XXH3_createState(), XXH3_freeState};
};

FileDigest::FileDigest() : state_(std::make_unique<State>()) {
  CHECK(state_->hash != nullptr);
  XXH3_64bits_reset(state_->hash.get());
}

FileDigest::~FileDigest() = default;

void FileDigest::Add(std::string_view piece) {
  XXH3_64bits_update(state_->hash.get(), piece.data(), piece.size());
}

Digest FileDigest::Finish() const { return Digest{XXH3_64bits_digest(state_->hash.get())}; }

}  // namespace almanac::tsm
