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
  /// For the temporary files that buffer upload parts larger than `part_bytes`.
  FileSystem& files;
  std::string scratch_directory;
  /// Receives warnings for the user.
  std::function<void(const std::string&)> warn;
  /// The size of an upload's first parts. The default is the minimum that S3 allows. The size
  /// doubles after every `parts_of_one_size` parts, at most four times, because S3 allows only
  /// 10,000 parts.
  std::size_t part_bytes = 5 << 20;
  std::size_t parts_of_one_size = 2000;
};

[[nodiscard]] std::shared_ptr<Store> OpenBucket(std::unique_ptr<s3::Client> client,
                                                BucketOptions options);

}  // namespace almanac::backup
