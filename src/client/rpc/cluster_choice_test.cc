// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A client without saved state, whose listed servers belong to two clusters.
//
// Layer: client.
#include <algorithm>
#include <string>

#include <gtest/gtest.h>

#include "testing/kits/client_test_kit.h"
#include "wire/data_codec.h"

namespace almanac::client {
namespace {

class TwoClusters : public ::testing::Test {
 protected:
  /// Makes m1 the only server of `other_`, which is at `index`, and responds with `status`.
  void SplitOff(std::uint64_t index, int status = 200) {
    other_.ReplaceHistory(9, index);
    http::ClientResponse response{status, {}, wire::EncodeData(*other_.cluster())};
    response.headers.Set("Almanac-Group", model::GroupIdText(other_.cluster()->group_id()));
    response.headers.Set("Almanac-Members", "m1:8091");
    response.headers.Set("Influxdb-Metaindex", std::to_string(index));
    service_.SetOverride([response](const std::string& server, const http::ClientRequest&) {
      return server == "m1:8091" ? std::optional(response) : std::nullopt;
    });
  }
  void ExpectInEveryOrder(const FakeService& wanted) {
    MetaClientOptions options = TestOptions();
    do {
      const auto client = MakeClient(service_, options);
      ASSERT_TRUE(client->Open(kTestTimeout));
      EXPECT_EQ(client->metadata().group(), Metadata(wanted.cluster()).group());
      EXPECT_EQ(client->freshness().resets, 0U);
    } while (std::next_permutation(options.servers.begin(), options.servers.end()));
  }

  FakeService service_;
  FakeService other_;
};

TEST_F(TwoClusters, MostListedServersWin) {
  SplitOff(100);
  ExpectInEveryOrder(service_);
}

TEST_F(TwoClusters, ARecoveredClusterWinsAlone) {
  SplitOff(1'000'003);
  ExpectInEveryOrder(other_);
}

TEST_F(TwoClusters, TheHigherIndexDecidesATie) {
  SplitOff(3);
  service_.SetDown("m3:8091", true);
  ExpectInEveryOrder(service_);
}

TEST_F(TwoClusters, ARefusalByTheWrongClusterIsNotFinal) {
  SplitOff(3, 400);
  ExpectInEveryOrder(service_);
}

TEST_F(TwoClusters, TheSameHoldsForServersThatAreSetLater) {
  SplitOff(3);
  auto servers = TestOptions().servers;
  do {
    const auto client = MakeClient(service_, {});
    ASSERT_TRUE(client->Open());
    client->SetMetaServers(servers);
    EXPECT_EQ(client->WaitForIndex(2, kTestTimeout)->group(), Metadata(service_.cluster()).group());
  } while (std::next_permutation(servers.begin(), servers.end()));
}

}  // namespace
}  // namespace almanac::client
