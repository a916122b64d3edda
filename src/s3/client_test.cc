// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/client.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>

namespace almanac::s3 {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;

class S3Listing : public ::testing::Test {
 protected:
  /// Responds with the pages in turn.
  struct Pages final : http::Sender {
    explicit Pages(S3Listing& owner) : test(owner) {}
    void Send(http::ClientRequest request, Done done) override {
      test.urls_.push_back(request.url);
      done(http::ClientResponse{200, {}, test.pages_.at(test.urls_.size() - 1)});
    }
    void Stop() override {}
    S3Listing& test;
  };

  SystemClock clock_;
  SystemRandom random_;
  std::vector<std::string> pages_;
  std::vector<std::string> urls_;
  Client client_{clock_, random_, std::make_unique<Pages>(*this),
                 Settings{{}, "r", "b", false, "h", "/b", ""}};
};

TEST_F(S3Listing, DecodesKeysOnlyIfTheServerHasEncodedThem) {
  const std::string entries =
      "<Contents><Key>p/a+b%2B%01</Key><Size>1</Size></Contents>"
      "<CommonPrefixes><Prefix>p/%1B/</Prefix></CommonPrefixes>";
  pages_ = {"<ListBucketResult>" + entries + "<EncodingType>url</EncodingType></ListBucketResult>",
            "<ListBucketResult>" + entries + "</ListBucketResult>"};
  const Listing encoded = client_.List("p/").value();
  EXPECT_THAT(urls_.at(0), HasSubstr("encoding-type=url"));
  EXPECT_EQ(encoded.objects.at(0).key, "p/a b+\x01");
  EXPECT_THAT(encoded.folders, ElementsAre("p/\x1b/"));
  const Listing plain = client_.List("p/").value();
  EXPECT_EQ(plain.objects.at(0).key, "p/a+b%2B%01");
  EXPECT_THAT(plain.folders, ElementsAre("p/%1B/"));
}

TEST_F(S3Listing, DecodesTheKeysAndTheMarkerOfUploads) {
  pages_ = {
      "<ListMultipartUploadsResult><EncodingType>url</EncodingType>"
      "<Upload><Key>p%2F%01</Key><UploadId>1</UploadId></Upload><IsTruncated>true</IsTruncated>"
      "<NextKeyMarker>p%2F%01</NextKeyMarker></ListMultipartUploadsResult>",
      "<ListMultipartUploadsResult/>"};
  EXPECT_THAT(client_.ListUploads("p/").value(), ElementsAre(Field(&Upload::key, "p/\x01")));
  EXPECT_THAT(urls_.at(1), HasSubstr("encoding-type=url&key-marker=p%2F%01&"));
}

}  // namespace
}  // namespace almanac::s3
