// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <array>
#include <filesystem>
#include <optional>
#include <vector>

#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "testing/kits/certificate_test_kit.h"
#include "tls/authorities.h"
#include "tls/context.h"
#include "tls/expiry.h"

namespace almanac::tls {
namespace {

using Step = Session::Step;

/// Both ends of a connection in one thread.
struct Ends {
  UniqueFd client_fd;
  UniqueFd server_fd;
  std::unique_ptr<Session> client;
  std::unique_ptr<Session> server;
  Step client_step = Step::kWantsRead;
  Step server_step = Step::kWantsRead;
};

bool IsOver(Step step) { return step == Step::kDone || step == Step::kFailed; }

class TlsTest : public ::testing::Test {
 protected:
  [[nodiscard]] std::shared_ptr<ServerContext> Server(const PairFiles& files, Policy policy = {}) {
    return ServerContext::Load({files.certificate, files.key, std::move(policy)}, clock_).value();
  }
  [[nodiscard]] std::shared_ptr<const ClientContext> Client(const std::string& ca_file) {
    return ClientContext::Load({false, ca_file}).value();
  }
  [[nodiscard]] Ends Connect(const ServerContext& server, const ClientContext& client,
                             const std::string& host = "localhost") {
    std::array<int, 2> fds{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds.data()), 0);
    Ends ends{UniqueFd(fds[0]), UniqueFd(fds[1]), client.Connect(fds[0], host),
              server.Accept(fds[1])};
    for (int i = 0; i < 20 && !(IsOver(ends.client_step) && IsOver(ends.server_step)); ++i) {
      if (!IsOver(ends.client_step)) ends.client_step = ends.client->Handshake();
      if (ends.client_step == Step::kFailed) ::shutdown(fds[0], SHUT_RDWR);
      if (!IsOver(ends.server_step)) ends.server_step = ends.server->Handshake();
    }
    return ends;
  }
  [[nodiscard]] std::string LoadError(const ServerSettings& settings) {
    const auto loaded = ServerContext::Load(settings, clock_);
    return loaded ? "" : loaded.error().message;
  }

  SystemClock clock_;
  CertificateDirectory directory_;
  TestAuthority authority_{directory_, "authority"};
};

std::string ReadAll(Session& session) {
  std::string out;
  std::array<char, 65536> bytes{};
  for (;;) {
    const IoOutcome got = session.Read(bytes);
    if (got.kind != IoOutcome::Kind::kMoved) return out;
    out.append(bytes.data(), got.bytes);
  }
}

TEST_F(TlsTest, ClientsShareTheAuthoritiesOfAFileUntilItChanges) {
  std::vector<std::shared_ptr<SSL_CTX>> contexts;
  const auto store_of = [&](const std::string& file) {
    SSL_CTX* context = contexts.emplace_back(SSL_CTX_new(TLS_client_method()), SSL_CTX_free).get();
    X509_STORE* store = nullptr;
    if (ShareAuthorities(context, file, "")) SSL_CTX_get0_verify_cert_store(context, &store);
    return store;
  };
  const X509_STORE* first = store_of(authority_.file());
  ASSERT_NE(first, nullptr);
  EXPECT_EQ(store_of(authority_.file()), first);
  std::filesystem::rename(TestAuthority(directory_, "renewed").file(), authority_.file());
  const X509_STORE* renewed = store_of(authority_.file());
  EXPECT_TRUE(renewed != nullptr && renewed != first);
  EXPECT_EQ(store_of(directory_.Write("empty", "")), nullptr);
}

TEST_F(TlsTest, M25_BytesGoBothWaysAndBothEndsKnowOneSecret) {
  const auto server = Server(authority_.Issue("a"));
  const Ends ends = Connect(*server, *Client(authority_.file()));
  ASSERT_EQ(ends.client_step, Step::kDone) << ends.client->failure();
  ASSERT_EQ(ends.server_step, Step::kDone) << ends.server->failure();
  const std::array<std::string_view, 3> pieces{"one ", "", "two"};
  EXPECT_EQ(ends.client->Write(pieces).bytes, 7U);
  EXPECT_EQ(ends.server->Look(), Session::Peer::kSentMore);
  EXPECT_TRUE(ends.server->HasPending());
  EXPECT_EQ(ReadAll(*ends.server), "one two");
  EXPECT_EQ(ends.server->Look(), Session::Peer::kQuiet);
  EXPECT_EQ(ends.client->ExportSecret("EXPORTER-x", 32).value(),
            ends.server->ExportSecret("EXPORTER-x", 32).value());
  EXPECT_NE(ends.client->ExportSecret("EXPORTER-x", 32).value(),
            ends.client->ExportSecret("EXPORTER-y", 32).value());
  ends.client->SendCloseNotify();
  EXPECT_EQ(ends.server->Look(), Session::Peer::kEnded);
}

TEST_F(TlsTest, M25_AWriteThatBlocksGoesOnWithTheSameBytes) {
  const auto server = Server(authority_.Issue("a"));
  const Ends ends = Connect(*server, *Client(authority_.file()));
  std::string sent(3'000'000, '\0');
  for (std::size_t i = 0; i < sent.size(); ++i) sent[i] = static_cast<char>(i * 31 % 251);
  std::string got;
  int blocked = 0;
  for (std::size_t at = 0; at < sent.size();) {
    const std::string_view left = std::string_view(sent).substr(at);
    const std::array<std::string_view, 2> pieces{
        left.substr(0, 100), left.substr(std::min<std::size_t>(100, left.size()))};
    const IoOutcome put = ends.client->Write(pieces);
    if (put.kind == IoOutcome::Kind::kWouldBlock) {
      ++blocked;
      got += ReadAll(*ends.server);
      continue;
    }
    ASSERT_EQ(put.kind, IoOutcome::Kind::kMoved);
    at += put.bytes;
  }
  got += ReadAll(*ends.server);
  EXPECT_GT(blocked, 1);
  EXPECT_TRUE(got == sent);
}

TEST_F(TlsTest, M25_VerificationNamesTheCause) {
  TestAuthority stranger(directory_, "stranger");
  const auto good = Server(authority_.Issue("good"));
  const auto old =
      Server(authority_.Issue("old", {"test", "DNS:localhost", std::chrono::hours(-2)}));
  const auto client = Client(authority_.file());
  EXPECT_NE(Connect(*old, *client).client->failure().find("has expired"), std::string::npos);
  EXPECT_NE(Connect(*good, *Client(stranger.file())).client->failure().find("unknown authority"),
            std::string::npos);
  EXPECT_NE(Connect(*good, *Client("")).client->failure().find("unknown authority"),
            std::string::npos);
  EXPECT_NE(Connect(*good, *client, "elsewhere").client->failure().find("another name"),
            std::string::npos);
  EXPECT_NE(Connect(*good, *client, "127.0.0.2").client->failure().find("another name"),
            std::string::npos);
  EXPECT_EQ(Connect(*good, *client, "127.0.0.1").client_step, Step::kDone);
  EXPECT_EQ(Connect(*old, *ClientContext::Load({true, ""}).value()).client_step, Step::kDone);
}

TEST_F(TlsTest, M25_FilesThatCannotServeAreNamedWithTheNextStep) {
  const PairFiles a = authority_.Issue("a");
  const PairFiles b = authority_.Issue("b");
  EXPECT_NE(LoadError({"", "", {}}).find("set https-certificate"), std::string::npos);
  EXPECT_NE(LoadError({directory_.Path("none"), "", {}}).find("No such file"), std::string::npos);
  EXPECT_NE(LoadError({a.certificate, directory_.Path("none"), {}}).find("https-private-key"),
            std::string::npos);
  EXPECT_NE(LoadError({a.certificate, b.key, {}}).find("does not belong to"), std::string::npos);
  EXPECT_NE(LoadError({a.certificate, "", {}}).find("https-private-key is empty"),
            std::string::npos);
  EXPECT_NE(LoadError({a.key, a.key, {}}).find("no usable certificate"), std::string::npos);
  EXPECT_EQ(LoadError({a.both, "", {}}), "");
  EXPECT_EQ(LoadError({a.certificate, a.key, {}}), "");
  const std::string text = directory_.Write("text", "hello\n");
  EXPECT_FALSE(ClientContext::Load({false, text}).has_value());
}

TEST_F(TlsTest, M25_PolicyIsTheReferences) {
  EXPECT_TRUE(CheckPolicy({"tls1.2", "1.3", {"tls_ecdhe_ecdsa_with_aes_128_gcm_sha256"}}));
  EXPECT_TRUE(CheckPolicy({"", "", {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"}}));
  EXPECT_TRUE(CheckPolicy({"SSL3.0", "", {}}));
  EXPECT_EQ(
      CheckPolicy({"TLS9", "", {}})
          .error()
          .message.find(
              "unknown tls version: \"TLS9\". available versions: 1.0, 1.1, 1.2, 1.3, SSL3.0"),
      0U);
  EXPECT_EQ(CheckPolicy({"", "", {"X"}})
                .error()
                .message.find("unknown cipher suite: \"X\". available ciphers: "),
            0U);
  EXPECT_TRUE(CheckPolicy(
      {"", "", {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA"}}));
  EXPECT_FALSE(CheckPolicy({"", "", {"TLS_RSA_WITH_RC4_128_SHA"}})) << "or anything would do";
  EXPECT_FALSE(CheckPolicy({"", "1.1", {}}));
  EXPECT_FALSE(CheckPolicy({"1.3", "1.2", {}}));
}

TEST_F(TlsTest, M25_VersionsAndCiphersAreHonoured) {
  const PairFiles files = authority_.Issue("a");
  const auto client = Client(authority_.file());
  const auto old = Server(files, {"", "TLS1.2", {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"}});
  const Ends ends = Connect(*old, *client);
  ASSERT_EQ(ends.client_step, Step::kDone) << ends.client->failure();
  EXPECT_TRUE(ends.client->ExportSecret("EXPORTER-x", 32).has_value());
}

TEST_F(TlsTest, M25_ARenewedCertificateServesTheNextSession) {
  const PairFiles files = authority_.Issue("a", {"test", "DNS:before", std::chrono::hours(24)});
  const auto server = Server(files);
  const auto client = Client(authority_.file());
  EXPECT_EQ(Connect(*server, *client, "before").client_step, Step::kDone);
  (void)authority_.Issue("a", {"test", "DNS:after", std::chrono::hours(24)});
  EXPECT_EQ(Connect(*server, *client, "before").client_step, Step::kDone);
  ASSERT_TRUE(server->Reload().has_value());
  EXPECT_EQ(Connect(*server, *client, "after").client_step, Step::kDone);
  directory_.Write("a.crt", "rubbish");
  EXPECT_FALSE(server->Reload().has_value());
  EXPECT_EQ(Connect(*server, *client, "after").client_step, Step::kDone);
}

TEST_F(TlsTest, M25_PlainHttpIsRecognised) {
  const auto server = Server(authority_.Issue("a"));
  std::array<int, 2> fds{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds.data()), 0);
  const UniqueFd near(fds[0]);
  const UniqueFd far(fds[1]);
  const auto session = server->Accept(far.get());
  EXPECT_EQ(session->Handshake(), Step::kWantsRead);
  const std::string_view hello = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
  ASSERT_EQ(WriteSome(near.get(), std::array{hello}).bytes, hello.size());
  EXPECT_EQ(session->Handshake(), Step::kFailed);
  EXPECT_TRUE(session->was_plain_http());
}

/// A client that may do what a Session never does.
struct BareEnds {
  UniqueFd near;
  UniqueFd far;
  std::unique_ptr<Session> session;
  std::unique_ptr<SSL, void (*)(SSL*)> client;
};

BareEnds ConnectBare(const ServerContext& server) {
  std::array<int, 2> fds{};
  EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds.data()), 0);
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(SSL_CTX_new(TLS_client_method()),
                                                             SSL_CTX_free);
  BareEnds ends{UniqueFd(fds[0]),
                UniqueFd(fds[1]),
                server.Accept(fds[1]),
                {SSL_new(context.get()), SSL_free}};
  SSL_set_fd(ends.client.get(), fds[0]);
  SSL_set_connect_state(ends.client.get());
  Step step = Step::kWantsRead;
  for (int i = 0; i < 20 && !IsOver(step); ++i) {
    SSL_do_handshake(ends.client.get());
    step = ends.session->Handshake();
  }
  EXPECT_EQ(step, Step::kDone) << ends.session->failure();
  return ends;
}

/// Bytes that wait in a socket, unread.
int Waiting(int fd) {
  int bytes = 0;
  ::ioctl(fd, FIONREAD, &bytes);
  return bytes;
}

// Else a client that sends them without an end would hold its whole loop.
TEST_F(TlsTest, M25_ManyChangesOfKeysAreNotOneTurn) {
  const auto server = Server(authority_.Issue("a"));
  const auto [near, far, session, client] = ConnectBare(*server);
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(SSL_key_update(client.get(), SSL_KEY_UPDATE_NOT_REQUESTED), 1);
    ASSERT_EQ(SSL_do_handshake(client.get()), 1);
  }
  std::array<char, 65536> bytes{};
  EXPECT_EQ(session->Read(bytes).kind, IoOutcome::Kind::kWouldBlock);
  EXPECT_GT(Waiting(far.get()), 0);
  while (Waiting(far.get()) > 0) EXPECT_EQ(session->Read(bytes).kind, IoOutcome::Kind::kWouldBlock);
  EXPECT_EQ(session->Look(), Session::Peer::kQuiet);
  // What comes behind one is seen.
  SSL_key_update(client.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
  ASSERT_EQ(SSL_write(client.get(), "x", 1), 1);
  EXPECT_EQ(session->Look(), Session::Peer::kSentMore);
}

// Else its socket, readable all the time, would keep a loop busy that can't read from it.
TEST_F(TlsTest, M25_WhoAsksForNewKeysAndTakesNoAnswersIsCutOff) {
  const auto server = Server(authority_.Issue("a"));
  const auto [near, far, session, client] = ConnectBare(*server);
  std::array<char, 65536> bytes{};
  IoOutcome got{IoOutcome::Kind::kWouldBlock};
  for (int i = 0; i < 10'000 && got.kind == IoOutcome::Kind::kWouldBlock; ++i) {
    SSL_key_update(client.get(), SSL_KEY_UPDATE_REQUESTED);
    SSL_do_handshake(client.get());
    got = session->Read(bytes);
  }
  EXPECT_EQ(got.kind, IoOutcome::Kind::kFailed);
  EXPECT_NE(session->failure().find("does not read the responses"), std::string::npos);
  // Also when there is room again.
  while (ReadSome(near.get(), bytes).kind == IoOutcome::Kind::kMoved) {
  }
  EXPECT_EQ(session->Read(bytes).kind, IoOutcome::Kind::kFailed);
  EXPECT_EQ(session->Look(), Session::Peer::kBroken);
}

TEST_F(TlsTest, M25_PartOfARecordIsSomethingSent) {
  const auto server = Server(authority_.Issue("a"));
  const Ends ends = Connect(*server, *Client(authority_.file()));
  ASSERT_EQ(ends.server_step, Step::kDone) << ends.server->failure();
  EXPECT_EQ(ends.server->Look(), Session::Peer::kQuiet);
  const std::string_view text = "in two parts";
  EXPECT_EQ(ends.client->Write(std::array{text}).bytes, text.size());
  // The record is taken off the way, and comes by another one in two parts.
  std::array<char, 1024> record{};
  const std::size_t size = ReadSome(ends.server_fd.get(), record).bytes;
  std::array<int, 2> fds{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds.data()), 0);
  const UniqueFd near(fds[0]);
  const UniqueFd far(fds[1]);
  ASSERT_EQ(::dup2(far.get(), ends.server_fd.get()), ends.server_fd.get());
  const std::string_view whole(record.data(), size);
  EXPECT_EQ(WriteSome(near.get(), std::array{whole.substr(0, size / 2)}).bytes, size / 2);
  EXPECT_EQ(ends.server->Look(), Session::Peer::kSentMore);
  EXPECT_GT(WriteSome(near.get(), std::array{whole.substr(size / 2)}).bytes, 0U);
  EXPECT_EQ(ReadAll(*ends.server), text);
}

TEST_F(TlsTest, M25_AnEndThatWasSeenIsStillToBeRead) {
  const auto server = Server(authority_.Issue("a"));
  Ends ends = Connect(*server, *Client(authority_.file()));
  ASSERT_EQ(ends.server_step, Step::kDone) << ends.server->failure();
  EXPECT_FALSE(ends.server->HasPending());
  ends.client->SendCloseNotify();
  EXPECT_EQ(ends.server->Look(), Session::Peer::kEnded);
  EXPECT_TRUE(ends.server->HasPending());
}

TEST_F(TlsTest, M25_WhoEndsHisSendingWithoutAWordIsAnswered) {
  const auto server = Server(authority_.Issue("a"));
  Ends ends = Connect(*server, *Client(authority_.file()));
  ASSERT_EQ(ends.server_step, Step::kDone) << ends.server->failure();
  ::shutdown(ends.client_fd.get(), SHUT_WR);
  EXPECT_EQ(ends.server->Look(), Session::Peer::kEnded);
  const std::string_view answer = "answer";
  EXPECT_EQ(ends.server->Write(std::array{answer}).bytes, answer.size());
  EXPECT_EQ(ReadAll(*ends.client), answer);
}

TEST_F(TlsTest, AChainExpiresWithItsEarliestCertificate) {
  const auto hours_left = [&](const std::string& file) {
    const auto expiry = EarliestExpiry(file).value_or(std::chrono::sys_seconds());
    const std::chrono::nanoseconds now(clock_.WallNow().unix_nanos);
    return std::chrono::round<std::chrono::hours>(expiry.time_since_epoch() - now).count();
  };
  CertificateRequest request;
  // The authority follows the server's certificate in the file, and lasts for 24 hours.
  EXPECT_EQ(hours_left(authority_.Issue("long", request).certificate), 24);
  request.lifetime = std::chrono::hours(5);
  EXPECT_EQ(hours_left(authority_.Issue("short", request).both), 5);
  request.lifetime = std::chrono::hours(-3);
  const PairFiles expired = authority_.Issue("expired", request);
  EXPECT_EQ(hours_left(expired.certificate), -3);
  EXPECT_FALSE(EarliestExpiry(expired.key).has_value());
  EXPECT_FALSE(EarliestExpiry(directory_.Path("missing")).has_value());
}

}  // namespace
}  // namespace almanac::tls
