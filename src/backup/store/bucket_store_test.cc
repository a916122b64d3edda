// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The cases that a real server cannot produce quickly. tests/data_nodes/backups/bucket_test.py has
// the rest.
//
// Layer: backup.
#include "backup/store/bucket_store.h"

#include <map>
#include <mutex>

#include <gmock/gmock.h>

#include "base/check.h"
#include "base/go/go_time.h"
#include "testing/faulty_file_system.h"

namespace almanac::backup {
namespace {

/// Remembers only which keys exist and when they were written, and the parts of one upload.
struct ModelBucket {
  http::ClientResponse Respond(const http::ClientRequest& request) {
    const std::lock_guard lock(mutex);
    const std::string target = request.url.substr(std::string_view("http://h/b").size());
    const auto has = [&](std::string_view part) { return target.find(part) != target.npos; };
    http::ClientResponse response{200, {}, ""};
    if (has("list-type")) {
      response.body = "<ListBucketResult>";
      for (const auto& [key, time] : keys) {
        if (!has("prefix=almanac.lock.") || !key.starts_with("almanac.lock.")) continue;
        response.body += "<Contents><Key>" + key + "</Key><Size>1</Size><LastModified>" +
                         FormatGoTime(time) + "</LastModified></Contents>";
      }
      response.body += "</ListBucketResult>";
    } else if (has("uploads=")) {
      response.body = request.method == "GET" ? "<ListMultipartUploadsResult/>"
                                              : "<InitiateMultipartUploadResult><UploadId>1</"
                                                "UploadId></InitiateMultipartUploadResult>";
    } else if (has("partNumber")) {
      parts.push_back(request.body);
      response.headers.Add("ETag", "e");
    } else if (has("uploadId")) {
      response.body = "<CompleteMultipartUploadResult/>";
    } else if (request.method == "GET") {
      response.body = "x";
      response.headers.Add("Content-Range", "bytes 0-0/" + std::to_string(reported_size));
    } else if (request.method == "PUT") {
      keys[target.substr(1)] = now;
    } else {
      keys.erase(target.substr(1));
    }
    return response;
  }

  std::mutex mutex;
  WallTime now{1'000'000'000'000};
  std::map<std::string, WallTime> keys;
  std::vector<std::string> parts;
  std::size_t reported_size = 0;
};

class ModelBucketSender final : public http::Sender {
 public:
  explicit ModelBucketSender(ModelBucket& bucket) : bucket_(bucket) {}
  void Send(http::ClientRequest request, Done done) override { done(bucket_.Respond(request)); }
  void Stop() override {}

 private:
  ModelBucket& bucket_;
};

class BucketStoreTest : public ::testing::Test {
 protected:
  BucketStoreTest() { CHECK(files_.MakeDirectory("/t")); }

  std::shared_ptr<Store> Open() {
    return OpenBucket(
        std::make_unique<s3::Client>(clock_, random_, std::make_unique<ModelBucketSender>(bucket_),
                                     s3::Settings{{}, "r", "b", false, "h", "/b", ""}),
        {"s3://b", "", files_, "/t", [](const std::string& text) { ADD_FAILURE() << text; }, 4, 31,
         10});
  }
  Status Upload(const std::string& bytes, std::optional<std::uint64_t> expected_bytes) {
    bucket_.parts.clear();
    const std::shared_ptr<Store> store = Open();
    const std::unique_ptr<StoreWriter> file = store->Create("a", expected_bytes).value();
    return file->Append(bytes).and_then([&] { return file->Commit(); });
  }

  SystemClock clock_;
  SystemRandom random_;
  testing::FaultyFileSystem files_;
  ModelBucket bucket_;
};

TEST_F(BucketStoreTest, PartsHaveOneSizeUpToTheLimitOfAnArchive) {
  using Estimate = std::optional<std::uint64_t>;
  for (std::string bytes(32, 'x'); bytes.size() <= 310; bytes += static_cast<char>(bytes.size())) {
    bucket_.reported_size = bytes.size();
    for (const Estimate estimate :
         {Estimate(), Estimate(bytes.size()), Estimate(bytes.size() / 4)}) {
      ASSERT_TRUE(Upload(bytes, estimate)) << bytes.size();
      const std::size_t part_bytes = bucket_.parts.at(0).size();
      ASSERT_TRUE(part_bytes >= 4 && part_bytes <= 31 && bucket_.parts.size() <= 10);
      std::vector<std::string> equal;
      for (std::size_t at = 0; at < bytes.size(); at += part_bytes) {
        equal.push_back(bytes.substr(at, part_bytes));
      }
      ASSERT_EQ(bucket_.parts, equal);
    }
  }
  EXPECT_THAT(Upload(std::string(311, 'x'), 311).error().message,
              ::testing::HasSubstr("for one archive"));
  EXPECT_THAT(Upload(std::string(41, 'x'), 1).error().message, ::testing::HasSubstr("has grown"));
  EXPECT_TRUE(bucket_.keys.empty());
  const BucketOptions defaults{"", "", files_, "", nullptr};
  EXPECT_EQ((defaults.part_bytes_max * defaults.parts_max) >> 30, 302U);
}

TEST_F(BucketStoreTest, AnUploadFailsIfTheObjectLacksAPart) {
  bucket_.reported_size = 4;
  EXPECT_EQ(Upload("12345", 5).error().code, ErrorCode::kUnavailable);
}

TEST_F(BucketStoreTest, ARunWhoseLockWasTakenOverChangesNothing) {
  const std::shared_ptr<Store> first = Open();
  ASSERT_TRUE(first->Lock() && first->Write("a", "1") && first->Sync());
  {
    const std::lock_guard lock(bucket_.mutex);
    bucket_.now.unix_nanos += 61'000'000'000;
  }
  ASSERT_TRUE(Open()->Lock());
  EXPECT_FALSE(first->Sync());
  EXPECT_FALSE(first->Remove("a"));
  EXPECT_FALSE(first->Write("b", "1"));
  EXPECT_TRUE(bucket_.keys.contains("a") && !bucket_.keys.contains("b"));
}

}  // namespace
}  // namespace almanac::backup
