// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>

#include <gmock/gmock.h>

#include "base/check.h"
#include "s3/settings.h"
#include "s3/signature.h"
#include "s3/xml.h"
#include "testing/faulty_file_system.h"

namespace almanac::s3 {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;

class S3Settings : public ::testing::Test {
 protected:
  S3Settings() { CHECK(files_.MakeDirectory("/h") && files_.MakeDirectory("/h/.aws")); }

  Result<Settings> Read(const std::string& bucket = "b") {
    const auto run = [this](const std::vector<std::string>& command) -> Result<std::string> {
      command_ = command;
      return R"({"Version": 1, "AccessKeyId": "printed", "SecretAccessKey": "s"})";
    };
    return ReadSettings(bucket, [this](const char* name) { return variables_[name]; }, files_, run);
  }
  std::string Url(const std::string& bucket = "b") {
    return Sign(Read(bucket).value(), {.key = "k"}, "", {}).url;
  }

  testing::FaultyFileSystem files_;
  std::vector<std::string> command_;
  std::map<std::string, std::string> variables_{
      {"HOME", "/h"}, {"AWS_ACCESS_KEY_ID", "id"}, {"AWS_SECRET_ACCESS_KEY", "hush"}};
};

// The example of a ranged GET in Amazon's description of the signature.
TEST_F(S3Settings, TheSignatureIsThatOfAmazonsExample) {
  Settings settings = Read("examplebucket").value();
  settings.host = "examplebucket.s3.amazonaws.com";
  settings.credentials.secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
  const http::ClientRequest request =
      Sign(settings, {.key = "test.txt", .headers = {{"range", "bytes=0-9"}}}, "",
           {1'369'353'600'500'000'000});
  EXPECT_THAT(std::string(request.headers.Get("Authorization").value_or("")),
              EndsWith("=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
}

TEST_F(S3Settings, TheUrlFollowsTheRegionAndTheEndpoint) {
  EXPECT_EQ(Url(), "https://b.s3.us-east-1.amazonaws.com/k");
  variables_["AWS_REGION"] = "cn-north-1";
  EXPECT_EQ(Url("a.b"), "https://s3.cn-north-1.amazonaws.com.cn/a.b/k");
  variables_["AWS_ENDPOINT_URL"] = "https://store.test:443/";
  EXPECT_EQ(Url(), "https://store.test/b/k");
  variables_["AWS_ENDPOINT_URL_S3"] = "http://[::1]:9000/base";
  EXPECT_EQ(Url(), "http://[::1]:9000/base/b/k");
}

TEST_F(S3Settings, VariablesOverrideTheProfile) {
  files_.SetContents("/h/.aws/credentials",
                     "[default]\naws_access_key_id=d\naws_secret_access_key=e\n"
                     "[night]\r\n# a = b\r\nAWS_ACCESS_KEY_ID = n\r\naws_secret_access_key = s=\r\n"
                     "aws_session_token = t\r\n");
  files_.SetContents("/h/.aws/config",
                     "[profile night]\ns3 =\n  addressing_style = virtual\nregion = r1\n"
                     "services = own\n[services own]\nsts =\n  endpoint_url = https://other.test\n"
                     "s3 =\n  endpoint_url = https://store.test\n");
  variables_["AWS_PROFILE"] = "night";
  EXPECT_EQ(Url(), "https://b.store.test/k");
  EXPECT_EQ(Read()->region, "r1");
  EXPECT_EQ(Read()->credentials.session_token, "");
  variables_["AWS_ACCESS_KEY_ID"] = variables_["AWS_SECRET_ACCESS_KEY"] = "";
  const Credentials keys = Read().value().credentials;
  EXPECT_EQ(keys.key_id + " " + keys.secret + " " + keys.session_token, "n s= t");
  variables_["AWS_PROFILE"] = "";
  EXPECT_EQ(Read()->credentials.key_id, "d");
}

TEST_F(S3Settings, AVariableChoosesTheAddressingStyle) {
  files_.SetContents("/h/.aws/config", "[default]\ns3 =\n  addressing_style = path\n");
  variables_["AWS_ENDPOINT_URL"] = "https://store.test";
  variables_["AWS_S3_ADDRESSING_STYLE"] = "virtual";
  EXPECT_EQ(Url(), "https://b.store.test/k");
  variables_["AWS_ENDPOINT_URL"] = "http://127.0.0.1:9000";
  EXPECT_FALSE(Read());
  variables_["AWS_S3_ADDRESSING_STYLE"] = "auto";
  EXPECT_EQ(Url(), "http://127.0.0.1:9000/b/k");
}

TEST_F(S3Settings, AKmsKeyImpliesItsMethodOfEncryption) {
  EXPECT_TRUE(Read()->encryption_headers.empty());
  variables_["AWS_S3_SSE_KMS_KEY_ID"] = "alias/k";
  EXPECT_EQ(Read()->encryption_headers.at("x-amz-server-side-encryption"), "aws:kms");
  variables_["AWS_S3_SSE"] = "AES256";
  EXPECT_FALSE(Read());
}

TEST_F(S3Settings, ProfilesAreSpelledAsForAmazonsTools) {
  variables_["AWS_DEFAULT_PROFILE"] = "a b";
  for (const std::string head : {"[profile \"a b\"]", "[profile  'a b'] # c", "[profile a b]"}) {
    files_.SetContents("/h/c", "[default]\nendpoint_url = http://other.test\n" + head +
                                   "\rendpoint_url: http://store.test:1\rca_bundle:a=b");
    for (const char* path : {"~/c", "$HOME/c", "${HOME}/c"}) {
      variables_["AWS_CONFIG_FILE"] = path;
      EXPECT_EQ(Url(), "http://store.test:1/b/k") << head << path;
      EXPECT_EQ(Read()->ca_file, "a=b");
    }
  }
  variables_["AWS_PROFILE"] = "default";
  EXPECT_EQ(Url(), "http://other.test/b/k");
}

TEST_F(S3Settings, ACredentialProcessRanksBetweenTheKeysOfTheTwoFiles) {
  const std::string keys = "[default]\naws_access_key_id = k\naws_secret_access_key = s\n";
  files_.SetContents("/h/.aws/config",
                     keys + R"(credential_process = "/a b/c" -x='$d\' e\ f "\"\g" '')");
  EXPECT_EQ(Read()->credential_process, nullptr);
  variables_ = {{"HOME", "/h"}};
  EXPECT_EQ(Read()->credential_process->Get({}).value().key_id, "printed");
  EXPECT_THAT(command_, ElementsAre("/a b/c", "-x=$d\\", "e f", "\"\\g", ""));
  files_.SetContents("/h/.aws/config", keys + "credential_process = 'open");
  EXPECT_FALSE(Read());
  files_.SetContents("/h/.aws/credentials", keys);
  EXPECT_EQ(Read().value().credential_process, nullptr);
}

TEST_F(S3Settings, BadValuesAreRefusedWithoutQuotingSecrets) {
  const auto good = variables_;
  for (const auto& [name, value] : {std::pair("AWS_ENDPOINT_URL", "store.test:9000"),
                                    {"AWS_ENDPOINT_URL", "https://id:hush@store.test"},
                                    {"AWS_ENDPOINT_URL", "https://store.test/?hush"},
                                    {"AWS_ENDPOINT_URL", "https://"},
                                    {"AWS_REGION", "other.test/"},
                                    {"AWS_ACCESS_KEY_ID", ""},
                                    {"AWS_ACCESS_KEY_ID", "'hush'"},
                                    {"AWS_SESSION_TOKEN", "hush\n"},
                                    {"AWS_PROFILE", "absent"},
                                    {"AWS_DEFAULT_PROFILE", "absent"},
                                    {"AWS_S3_ADDRESSING_STYLE", "host"},
                                    {"AWS_S3_SSE", "hush"},
                                    {"AWS_S3_SSE_KMS_KEY_ID", "hush\n"},
                                    {"AWS_CONFIG_FILE", "${HOME/.aws/$"},
                                    {"AWS_CONFIG_FILE", "/absent"},
                                    {"AWS_MAX_ATTEMPTS", "0"}}) {
    variables_ = good;
    variables_[name] = value;
    const Result<Settings> settings = Read();
    ASSERT_FALSE(settings) << name << "=" << value;
    EXPECT_THAT(settings.error().message, Not(HasSubstr("hush")));
  }
}

TEST(S3Location, HasABucketAndAPrefixThatNoClientRewrites) {
  EXPECT_EQ(ParseLocation("b").value().prefix, "");
  EXPECT_EQ(ParseLocation("b/x y/%41/").value().prefix, "x y/%41/");
  for (const char* text :
       {"", "/x", "..", "id:key@b/x", "b:9000/x", "b//x", "b/../c", "b/.", "b/\n", "b/\xff"}) {
    EXPECT_FALSE(ParseLocation(text)) << text;
  }
  EXPECT_TRUE(ParseLocation("b/" + std::string(899, 'x')));
  EXPECT_FALSE(ParseLocation("b/" + std::string(900, 'x')));
}

TEST(S3Xml, ReadsTheChildrenOfExactlyThatName) {
  const XmlElement root = ParseXml(
      " \n<?xml version=\"1.0\"?><R xmlns='x'><KeyCount>2</KeyCount><Key a='b'>&amp;lt;&#34;&#xe9;"
      "&#128512;<![CDATA[<Key>]]></Key><Key/><Owner><Key>inner</Key></Owner></R>");
  EXPECT_EQ(root.name, "R");
  EXPECT_EQ(root.All("Key").size(), 2U);
  EXPECT_EQ(root.TextOf("Key"), "&lt;\"é😀<Key>");
}

TEST(S3Xml, RefusesCutDeepAndExpandingDocuments) {
  std::string deep;
  for (const std::string_view tag : {"<a>", "</a>"}) {
    for (int i = 0; i < 100'000; ++i) deep += tag;
  }
  for (const std::string& xml : {std::string("<R><Key>cut</Key>"), std::string(), deep,
                                 std::string("<!DOCTYPE R [<!ENTITY e 'x'>]><R>&e;</R>")}) {
    EXPECT_EQ(ParseXml(xml).name, "") << xml.substr(0, 50);
  }
}

}  // namespace
}  // namespace almanac::s3
