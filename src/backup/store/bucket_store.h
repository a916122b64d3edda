// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The store for a prefix in an S3 bucket.
//
// Layer: backup. It has the same files as a directory, except for its lock (bucket_lock.h) and
// the markers of its open uploads.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "backup/store/store.h"
#include "s3/client.h"

namespace almanac::backup {

struct BucketOptions {
  std::string location;  ///< The URL, for messages.
  std::string prefix;    ///< Empty, or ends with a slash.
  /// For the temporary files that buffer upload parts larger than `part_bytes_min`.
  FileSystem& files;
  std::string scratch_directory;
  /// Receives warnings for the user.
  std::function<void(const std::string&)> warn;
  /// All parts of an upload but the last have one size, as Cloudflare R2 demands. It is chosen
  /// within these limits from the file's expected size. S3 sets the minimum, and the number of
  /// parts.
  std::size_t part_bytes_min = 5 << 20;
  std::size_t part_bytes_max = 31 << 20;
  std::size_t parts_max = 10'000;
};

[[nodiscard]] std::shared_ptr<Store> OpenBucket(std::unique_ptr<s3::Client> client,
                                                BucketOptions options);

}  // namespace almanac::backup
