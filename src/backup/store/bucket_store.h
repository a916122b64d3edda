// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The store for a prefix in an S3 bucket.
//
// Layer: backup. It has the same files as a directory, except for its lock (bucket_lock.h).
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
  /// The larger parts of a large archive wait in temporary files.
  FileSystem& files;
  std::string scratch_directory;
  /// Receives what the user should know although the run continues.
  std::function<void(const std::string&)> warn;
  /// The size of an upload's first parts. S3 allows no smaller ones. It doubles after each
  /// `parts_of_one_size`, four times, because S3 allows only 10,000 parts.
  std::size_t part_bytes = 5 << 20;
  std::size_t parts_of_one_size = 2000;
};

[[nodiscard]] std::shared_ptr<Store> OpenBucket(std::unique_ptr<s3::Client> client,
                                                BucketOptions options);

}  // namespace almanac::backup
