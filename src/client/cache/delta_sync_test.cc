// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A client that asks for deltas, against servers that send good ones, bad ones or none.
//
// Layer: client.
#include "client/cache/delta_sync.h"

#include <atomic>
#include <string>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"

namespace almanac::client {
namespace {

bool UrlHas(const http::ClientRequest& request, std::string_view text) {
  return request.url.contains(text);
}

/// Responds to each request that offers a base, and whose URL has `marker`, with `status` and junk.
FakeService::Override JunkForOffers(const FakeService& service, std::string marker, int status,
                                    std::atomic<int>& rejections) {
  return [group = model::GroupIdText(service.cluster()->group_id()), marker = std::move(marker),
          status,
          &rejections](const std::string&,
                       const http::ClientRequest& request) -> std::optional<http::ClientResponse> {
    if (!UrlHas(request, marker) || !UrlHas(request, "&delta=")) return std::nullopt;
    if (UrlHas(request, "&delta=rejected")) {
      ++rejections;
      return std::nullopt;
    }
    http::ClientResponse response;
    response.status = status;
    response.headers.Set("Almanac-Group", group);
    response.body = "junk";
    return response;
  };
}

TEST(DeltaSync, AServerWithoutDeltasSendsFullSnapshots) {
  FakeService service;
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  ASSERT_TRUE(client->CreateDatabase("db"));
  EXPECT_EQ(client->freshness().deltas, 0U);
  EXPECT_GE(client->freshness().delta_fallbacks, 1U);
}

TEST(DeltaSync, IsNotNegotiatedWhenOffOrWithTheReference) {
  for (const bool is_foreign : {false, true}) {
    std::atomic<int> negotiated{0};
    FakeService service;
    service.SetForeign(is_foreign);
    service.SetHook([&](const std::string&, const http::ClientRequest& request) {
      if (UrlHas(request, "delta=") || UrlHas(request, "wait=")) ++negotiated;
      return Fault::kNone;
    });
    MetaClientOptions options = TestOptions();
    options.use_deltas = is_foreign;
    const auto client = MakeClient(service, options);
    ASSERT_TRUE(client->Open());
    ASSERT_TRUE(client->CreateDatabase("db"));
    EXPECT_EQ(negotiated.load(), 0);
  }
}

TEST(DeltaSync, APollFallsBackAfterABadDelta) {
  std::atomic<int> rejections{0};
  FakeService service;
  service.SetOverride(JunkForOffers(service, "/?index=", kDeltaStatus, rejections));
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  const auto applied = service.Apply(model::CreateDatabase{"db", std::nullopt});
  ASSERT_TRUE(client->WaitForIndex(applied.index.value(), kTestTimeout));
  EXPECT_EQ(client->metadata().cluster()->public_digest(), applied.next->public_digest());
  EXPECT_GE(rejections.load(), 1);
  EXPECT_EQ(client->freshness().deltas, 0U);
}

TEST(DeltaSync, AConsistentReadFallsBackAfterABadDelta) {
  std::atomic<int> rejections{0};
  FakeService service;
  service.SetOverride(JunkForOffers(service, "consistent=true", kDeltaStatus, rejections));
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  EXPECT_TRUE(client->ReadConsistent());
  EXPECT_GE(rejections.load(), 1);
}

TEST(DeltaSync, APollThatEndsAtOnceIsAFailure) {
  std::atomic<int> rejections{0};
  FakeService service;
  service.SetOverride(JunkForOffers(service, "&wait=", 204, rejections));
  const auto client = MakeClient(service);
  ASSERT_TRUE(client->Open());
  EXPECT_TRUE(
      Eventually([&] { return client->freshness().last_error.find("204") != std::string::npos; }));
}

}  // namespace
}  // namespace almanac::client
