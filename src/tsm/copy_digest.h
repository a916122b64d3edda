// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The digest that identifies the files of one copy of a shard. It covers their bytes, their
// tombstones and their order, but not their names or times, which an upload may change.
//
// Layer: tsm. Pure. Verdicts store these digests, so the computation must not change.
#pragma once

#include <memory>
#include <string_view>

#include "base/digest.h"

namespace almanac::tsm {

/// Hashes one TSM file as it is streamed. The sizes of the pieces do not affect the result.
class FileDigest {
 public:
  FileDigest();
  ~FileDigest();
  FileDigest(const FileDigest&) = delete;
  FileDigest& operator=(const FileDigest&) = delete;

  void Add(std::string_view piece);
  [[nodiscard]] Digest Finish() const;

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

/// Combines a FileDigest with the bytes of that file's tombstone file, which may be empty.
[[nodiscard]] inline Digest ContentDigest(Digest file, std::string_view tombstones) {
  return DigestBuilder().Add(file).Add(tombstones).Finish();
}

class CopyDigest {
 public:
  /// Adds the ContentDigest() of the next file, in the order of the files' names.
  void Add(Digest content) { builder_.Add(content); }
  [[nodiscard]] Digest Finish() const { return builder_.Finish(); }

 private:
  DigestBuilder builder_;
};

}  // namespace almanac::tsm
