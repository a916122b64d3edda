// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The requests to one S3 bucket that backups need, with retries.
//
// Layer: s3. Every call blocks. It fails with kUnavailable, and with an error that names the object
// and contains no credential; only Get() can also fail with kNotFound. A change that has failed may
// still have taken effect.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/random.h"
#include "http/client/client.h"
#include "s3/settings.h"
#include "s3/signature.h"

namespace almanac::s3 {

struct Object {
  std::string key;
  std::uint64_t size = 0;
  WallTime modified;  ///< By the server's clock.
  std::string storage_class{};
};

struct Listing {
  std::vector<Object> objects;
  std::vector<std::string> folders;  ///< Whole prefixes, each with its final slash.
};

struct Range {
  std::string bytes;
  std::uint64_t object_size = 0;
  std::string etag;
};

struct Upload {
  std::string key;
  std::string id;
};

/// Produces a request's body for each attempt, so that the client need not keep a second copy.
using Body = std::function<Result<std::string>()>;

struct CallOptions {
  /// Runs before each attempt. If it fails, the call returns that error without sending the
  /// request.
  std::function<Status()> before_attempt = nullptr;
  bool retries = true;
};

/// Thread-safe.
class Client {
 public:
  /// `random` must be thread-safe. It and `clock` must outlive the client.
  Client(const Clock& clock, Random& random, std::unique_ptr<http::Sender> sender,
         Settings settings);

  [[nodiscard]] const Clock& clock() const { return clock_; }
  [[nodiscard]] Random& random() const { return random_; }
  [[nodiscard]] std::string UrlOf(std::string_view key) const;

  /// Lists the objects whose keys begin with `prefix` and have no slash after it. Deeper keys
  /// appear only as `folders`.
  [[nodiscard]] Result<Listing> List(const std::string& prefix, const CallOptions& options = {});
  /// Requests `size` bytes from `offset` on. Returns at least one byte, unless the object is empty.
  /// The range should end within the object, because Aliyun OSS otherwise sends the whole object.
  [[nodiscard]] Result<Range> Get(const std::string& key, std::uint64_t offset, std::size_t size);
  /// Whether the object is in cold storage, such as Glacier, where it cannot be read, or only until
  /// a retrieved copy expires. If the listed `storage_class` does not tell, it reads one byte.
  [[nodiscard]] Result<bool> IsCold(const std::string& key, std::string_view storage_class);
  [[nodiscard]] Status Put(const std::string& key, const Body& body, const CallOptions& options);
  /// Succeeds if the object is absent.
  [[nodiscard]] Status Delete(const std::string& key, const CallOptions& options);

  [[nodiscard]] Result<Upload> BeginUpload(const std::string& key);
  /// Returns the part's ETag. Parts are numbered from 1.
  [[nodiscard]] Result<std::string> PutPart(const Upload& upload, std::size_t number,
                                            const Body& body, const CallOptions& options);
  /// `size` is the total size of the parts. The upload's key must be new, because an existing
  /// object of that size would be mistaken for the completed upload.
  [[nodiscard]] Status CompleteUpload(const Upload& upload, const std::vector<std::string>& etags,
                                      std::uint64_t size, const CallOptions& options);
  [[nodiscard]] Status AbortUpload(const Upload& upload, const CallOptions& options);
  /// Lists the unfinished uploads whose keys begin with `prefix`. With MinIO, the result is
  /// certain to be complete only if `prefix` is a whole key.
  [[nodiscard]] Result<std::vector<Upload>> ListUploads(const std::string& prefix);

 private:
  struct Call;
  struct Reply;

  [[nodiscard]] Result<Reply> Send(const Call& call, const CallOptions& options);
  [[nodiscard]] std::string DescribeRefusal(const Reply& reply,
                                            const Credentials& credentials) const;
  [[nodiscard]] std::string AdviceFor(const Call& call, const Reply& reply) const;
  [[nodiscard]] std::unexpected<Error> Failure(const Call& call, const std::string& cause) const;

  const Clock& clock_;
  Random& random_;
  const std::unique_ptr<http::Sender> sender_;
  const Settings settings_;
  std::atomic<bool> has_responded_{false};
};

}  // namespace almanac::s3
