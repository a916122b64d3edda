// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/credentials.h"

#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>

#include "base/os/program_output.h"
#include "s3/client.h"

namespace almanac::s3 {
namespace {

std::string PrintedKeys(const std::string& id, const std::string& expiration) {
  return R"({"Version": 1, "SecretAccessKey": "hush", "AccessKeyId": ")" + id +
         R"(", "Expiration": ")" + expiration + "\"}\n";
}

TEST(S3CredentialProcess, RunsAgainBeforeItsKeysExpire) {
  std::string output = PrintedKeys("first", "1970-01-01T01:00:00Z");
  int runs = 0;
  ProcessCredentials process([&] {
    ++runs;
    return output;
  });
  const auto id_at = [&](std::int64_t second) {
    return process.Get({second * 1'000'000'000}).value_or(Credentials()).key_id;
  };
  EXPECT_EQ(id_at(0), "first");
  output = PrintedKeys("second", "1970-01-01 03:00:00+0100");
  EXPECT_EQ(id_at(2699), "first");
  EXPECT_EQ(id_at(2700), "second");
  output = "broken";
  for (int second = 2700; second < 7200; ++second) ASSERT_EQ(id_at(second), "second");
  EXPECT_LT(runs, 15);
  EXPECT_EQ(id_at(7200), "");
  output = PrintedKeys("lasting", "");
  EXPECT_EQ(id_at(7200), "lasting");
  output = PrintedKeys("unused", "");
  EXPECT_EQ(id_at(1'000'000'000), "lasting");
}

TEST(S3CredentialProcess, AnExpirationNeedsNoSeconds) {
  constexpr std::int64_t kExpiry = 1'893'456'000'000'000'000;
  for (const char* text :
       {"2030-01-01T00:00Z", "2030-01-01 01:00+0100", "2029-12-31T23:00-01:00"}) {
    ProcessCredentials process([&] { return PrintedKeys("a", text); });
    EXPECT_TRUE(process.Get({kExpiry - 1})) << text;
    EXPECT_FALSE(process.Get({kExpiry})) << text;
  }
}

class FixedStatusStore final : public http::Sender {
 public:
  explicit FixedStatusStore(int status) : status_(status) {}
  void Send(http::ClientRequest /*request*/, Done done) override {
    done(http::ClientResponse{status_, {}, ""});
  }
  void Stop() override {}

 private:
  const int status_;
};

std::string ErrorOfRequest(int status, const Credentials& keys) {
  const SystemClock clock;
  SeededRandom random(1);
  Settings settings;
  settings.credentials = keys;
  Client client(clock, random, std::make_unique<FixedStatusStore>(status), settings);
  const Status deleted = client.Delete("k", {});
  return deleted ? "" : deleted.error().message;
}

TEST(S3Credentials, ARefusalNamesStrayTextWithoutTheKey) {
  using ::testing::HasSubstr;
  using ::testing::Not;
  for (const auto& [keys, advice] :
       {std::pair(Credentials{"id", "\"hush\"", ""}, "secret key contains quotes"),
        {{"hush # ann's", "s", ""}, "key id contains what looks like a comment"},
        {{"id", "hush ; old", ""}, "secret key contains what looks like a comment"},
        {{"id", "s", "hush\u00a0"}, "session token contains a non-breaking space"},
        {{"id", "hush ", ""}, "secret key contains a space"},
        {{"id", "\u200bhush", ""}, "secret key contains a character outside ASCII"}}) {
    for (const int status : {400, 403}) {
      EXPECT_THAT(ErrorOfRequest(status, keys), AllOf(HasSubstr(advice), Not(HasSubstr("hush"))));
    }
    EXPECT_THAT(ErrorOfRequest(404, keys), Not(HasSubstr("contains")));
    EXPECT_EQ(ErrorOfRequest(204, keys), "");
  }
  EXPECT_THAT(ErrorOfRequest(403, {"id", "a/b+c=", ""}), Not(HasSubstr("contains")));
}

TEST(S3CredentialProcess, BadOutputIsRefusedWithoutBeingQuoted) {
  for (const std::string& output :
       {std::string("hush"),
        std::string(R"({"Version": 2, "AccessKeyId": "a", "SecretAccessKey": "hush"})"),
        PrintedKeys("", ""), PrintedKeys("a\\r\\n", ""), PrintedKeys("a", "hush"),
        PrintedKeys("a", "1969-01-01T00:00:00Z")}) {
    const Result<Credentials> keys = ProcessCredentials([&] { return output; }).Get({});
    ASSERT_FALSE(keys) << output;
    EXPECT_THAT(keys.error().message, ::testing::Not(::testing::HasSubstr("hush")));
  }
}

TEST(S3CredentialProcess, MustSucceedWithinItsLimits) {
  const SystemClock clock;
  const auto run = [&](std::vector<std::string> command,
                       Duration timeout = kCredentialProcessTimeout) {
    const Result<std::string> output = ReadProgramOutput(clock, std::move(command), timeout, 9000);
    return output ? *output : output.error().message;
  };
  EXPECT_EQ(run({"echo", "$HOME;"}), "$HOME;\n");
  EXPECT_EQ(run({"head", "-c9000", "/dev/zero"}), std::string(9000, '\0'));
  EXPECT_EQ(run({"head", "-c9001", "/dev/zero"}), "the program printed more than 9000 bytes");
  EXPECT_EQ(run({"sh", "-c", "echo hush; exit 3"}), "the program exited with 3");
  EXPECT_EQ(run({"sh", "-c", "kill -9 $$"}), "the program was ended by signal 9");
  EXPECT_EQ(run({"sleep", "600"}, std::chrono::milliseconds(50)),
            "the program did not end within 50ms");
  EXPECT_THAT(run({"/dev/null/absent"}), ::testing::HasSubstr("cannot be run"));
}

}  // namespace
}  // namespace almanac::s3
