// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/client.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <system_error>

#include "base/os/scheduler.h"
#include "testing/kits/socket_test_kit.h"
#include "tls/context.h"

namespace almanac::http {
namespace {

using std::chrono::milliseconds;

class ClientTest : public testing::Test {
 protected:
  ClientTest() : client_(std::move(*Client::Create(clock_))) {}

  [[nodiscard]] ClientRequest To(std::string url, Duration timeout = kTestTimeout) const {
    ClientRequest request;
    request.url = std::move(url);
    request.deadline = clock_.Now() + timeout;
    return request;
  }
  [[nodiscard]] Result<ClientResponse> Get(const std::string& url) {
    return Fetch(*client_, To(url));
  }

  SystemClock clock_;
  std::unique_ptr<Client> client_;
};

/// A global variable that uses TLS until its end, as a client may.
struct UsesTlsToTheEnd {
  ~UsesTlsToTheEnd() {
    if (is_told && !tls::ClientContext::Load({/*insecure=*/true, ""})) std::_Exit(3);
  }
  bool is_told = false;
} uses_tls_to_the_end;

/// Answers every request with `answer`, as it is.
RawServer::Serve Always(std::string answer) {
  return [answer = std::move(answer)](RawConnection& connection) {
    while (connection.Receive()) connection.Send(answer);
  };
}

std::string Answer(std::string_view status, std::string_view fields, std::string_view body) {
  return std::string("HTTP/1.1 ")
             .append(status)
             .append("\r\n")
             .append(fields)
             .append("Content-Length: ") +
         std::to_string(body.size()) + "\r\n\r\n" + std::string(body);
}

/// Repeats each request: start line, fields and body.
void Mirror(RawConnection& connection) {
  while (const auto request = connection.Receive()) {
    std::string text = request->start_line + "\n";
    for (const Header& field : request->headers) text += field.name + ": " + field.value + "\n";
    connection.Send(
        Answer("200 OK", "X-A: 1\r\nx-a:  2 \r\nX-Empty:\r\n", text + "\n" + request->body));
  }
}

TEST_F(ClientTest, SendsWhatItIsGivenAndNothingMore) {
  RawServer server(Mirror);
  ClientRequest request = To(server.Url("/a?b=c"));
  request.method = "POST";
  request.headers.Set("User-Agent", "test");
  request.headers.Set("X-Empty", "");
  request.body = std::string("a\0b", 3);
  const auto response = Fetch(*client_, std::move(request));
  ASSERT_TRUE(response) << response.error().message;
  EXPECT_EQ(response->status, 200);
  EXPECT_EQ(response->headers.Get("X-A"), "1");
  EXPECT_EQ(response->headers.Get("X-Empty"), "");
  EXPECT_EQ(response->headers.size(), 4U);
  EXPECT_EQ(response->body,
            "POST /a?b=c HTTP/1.1\nHost: 127.0.0.1:" + std::to_string(server.port()) +
                "\nUser-Agent: test\nX-Empty: \nContent-Length: 3\n\n" + std::string("a\0b", 3));
}

TEST_F(ClientTest, TakesAnAddressWithoutAHostForThisMachine) {
  RawServer server(Mirror);
  EXPECT_TRUE(Get("http://:" + std::to_string(server.port()) + "/"));
}

// The server may have done what it was told before its answer was damaged.
TEST_F(ClientTest, AnAnswerThatIsNoHttpLeavesTheOutcomeOpen) {
  RawServer server(Always("XTTP/1.1 200 OK\r\n\r\n"));
  ClientRequest request = To(server.Url("/execute"));
  request.method = "POST";
  request.body = "command";
  const auto response = Fetch(*client_, std::move(request));
  ASSERT_FALSE(response);
  EXPECT_EQ(response.error().code, ErrorCode::kUnknownOutcome) << response.error().message;
}

TEST_F(ClientTest, KnowsTheUsualMethods) {
  RawServer server(Mirror);
  for (const char* method : {"GET", "PUT", "DELETE"}) {
    ClientRequest request = To(server.Url("/"));
    request.method = method;
    const auto response = Fetch(*client_, std::move(request));
    ASSERT_TRUE(response);
    EXPECT_TRUE(response->body.starts_with(std::string(method) + " / HTTP/1.1\n"))
        << response->body;
  }
  RawServer empty(Always("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n"));
  ClientRequest head = To(empty.Url("/"));
  head.method = "HEAD";
  EXPECT_EQ(Fetch(*client_, std::move(head))->body, "");
}

TEST_F(ClientTest, KeepsConnectionsForLaterRequests) {
  RawServer server(Mirror);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Get(server.Url("/")));
  EXPECT_EQ(server.accepted(), 1);
}

TEST_F(ClientTest, ARequestCanHaveAConnectionOfItsOwn) {
  RawServer server(Mirror);
  ASSERT_TRUE(Get(server.Url("/")));
  ClientRequest request = To(server.Url("/"));
  request.needs_own_connection = true;
  ASSERT_TRUE(Fetch(*client_, std::move(request)));
  ASSERT_TRUE(Get(server.Url("/")));
  EXPECT_EQ(server.accepted(), 2);
}

// The name may lead to another machine by now.
TEST_F(ClientTest, KeepsNoConnectionForEver) {
  RawServer server(Mirror);
  ClientOptions options;
  options.connection_age_max = std::chrono::seconds(1);
  const auto client = std::move(*Client::Create(clock_, options));
  EXPECT_TRUE(Eventually([&] {
    EXPECT_TRUE(Fetch(*client, To(server.Url("/"))));
    return server.accepted() > 1;
  }));
}

/// A machine at its limit.
class NoMoreThreads final : public Scheduler {
 public:
  [[nodiscard]] ThreadId Start(std::function<void()>) override {
    throw std::system_error(std::make_error_code(std::errc::resource_unavailable_try_again));
  }
  void Join(ThreadId) override {}
  [[nodiscard]] bool IsCurrent(ThreadId) const override { return false; }
  [[nodiscard]] bool Wait(const void*, Deadline) override { return false; }
  void WakeAll(const void*) override {}
};

TEST_F(ClientTest, SaysThatThereAreNoMoreThreads) {
  NoMoreThreads scheduler;
  const ScopedScheduler in_force(scheduler);
  const auto client = Client::Create(clock_);
  ASSERT_FALSE(client);
  EXPECT_EQ(client.error().code, ErrorCode::kExhausted) << client.error().message;
}

/// As a client is in the child after a fork(): its thread has stayed behind.
class Mute final : public Sender {
 public:
  void Send(ClientRequest, Done) override {}
  void Stop() override {}
};

TEST_F(ClientTest, NobodyWaitsForEverForASenderThatIsMute) {
  Mute sender;
  const auto response = Fetch(sender, To("http://127.0.0.1/", -std::chrono::minutes(1)));
  ASSERT_FALSE(response);
  EXPECT_EQ(response.error().code, ErrorCode::kUnknownOutcome);
}

TEST_F(ClientTest, AStopClosesTheConnectionAndSaysWhetherAChangeWasSent) {
  std::stop_source stop;
  std::atomic<int> closed = 0;
  RawServer server([&](RawConnection& connection) {
    while (connection.Receive()) stop.request_stop();
    ++closed;
  });
  ClientRequest change = To(server.Url("/"), std::chrono::hours(1));
  change.method = "POST";
  change.stop = stop.get_token();
  EXPECT_EQ(Fetch(*client_, change).error().code, ErrorCode::kUnknownOutcome);
  EXPECT_TRUE(Eventually([&] { return closed == 1; }));
  EXPECT_EQ(Fetch(*client_, change).error().code, ErrorCode::kUnavailable);
}

TEST_F(ClientTest, HasManyRequestsInFlight) {
  constexpr int kRequests = 50;
  std::atomic<int> waiting = 0;
  // Nobody is answered before all have asked.
  RawServer server([&](RawConnection& connection) {
    while (connection.Receive()) {
      ++waiting;
      if (!Eventually([&] { return waiting >= kRequests; })) return;
      connection.Send(Answer("200 OK", "", "x"));
    }
  });
  std::atomic<int> answered = 0;
  for (int i = 0; i < kRequests; ++i) {
    client_->Send(To(server.Url("/")),
                  [&](Result<ClientResponse> response) { answered += response ? 1 : 1000; });
  }
  EXPECT_TRUE(Eventually([&] { return answered >= kRequests; }));
  EXPECT_EQ(answered, kRequests);
}

TEST_F(ClientTest, IgnoresProxiesOfTheEnvironment) {
  ::setenv("http_proxy", "http://127.0.0.1:1", 1);
  ::setenv("ALL_PROXY", "http://127.0.0.1:1", 1);
  RawServer server(Mirror);
  EXPECT_TRUE(Get(server.Url("/")));
  ::unsetenv("http_proxy");
  ::unsetenv("ALL_PROXY");
}

// Some versions of libcurl, 7.88 among them, then write to a field of the answer before it that is
// gone, if their handle is the same.
TEST_F(ClientTest, SurvivesAnAnswerThatBeginsWithAFoldedField) {
  RawServer good(Always(Answer("200 OK", "A-Field: of some length\r\n", "x")));
  RawServer bad(Always("HTTP/1.1 200 OK\r\n folded: 1\r\nContent-Length: 1\r\n\r\nx"));
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(Get(good.Url("/")));
    (void)Get(bad.Url("/"));
  }
}

TEST_F(ClientTest, SkipsInterimAnswers) {
  RawServer server(
      Always("HTTP/1.1 100 Continue\r\nX-Interim: 1\r\n\r\n" + Answer("404 Not Found", "", "no")));
  const auto response = Get(server.Url("/"));
  ASSERT_TRUE(response);
  EXPECT_EQ(response->status, 404);
  EXPECT_EQ(response->headers.Get("X-Interim"), std::nullopt);
}

TEST_F(ClientTest, TakesBigBodiesUpToTheLimit) {
  const std::string big(20 * limits::kMiB, 'b');
  RawServer server(Always(Answer("200 OK", "", big)));
  ClientRequest request = To(server.Url("/"));
  request.max_response_bytes = big.size();
  EXPECT_EQ(Fetch(*client_, std::move(request))->body, big);
  const auto refused = Get(server.Url("/big?secret"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kExhausted);
  EXPECT_EQ(refused.error().message,
            "Get \"" + server.Url("/big") + "\": the response is larger than 1048576 bytes");
}

TEST_F(ClientTest, SendsBigBodies) {
  std::atomic<std::size_t> received = 0;
  RawServer server([&](RawConnection& connection) {
    while (const auto request = connection.Receive()) {
      received = request->body.size();
      connection.Send(Answer("200 OK", "", ""));
    }
  });
  ClientRequest request = To(server.Url("/execute"));
  request.method = "POST";
  request.body.assign(20 * limits::kMiB, 'b');
  ASSERT_TRUE(Fetch(*client_, std::move(request)));
  EXPECT_EQ(received, 20 * limits::kMiB);
}

TEST_F(ClientTest, SaysWhyNobodyAnswered) {
  std::uint16_t port = 0;
  {
    port = RawServer(Mirror).port();
  }  // Nobody listens there any more.
  const std::string host = "127.0.0.1:" + std::to_string(port);
  for (const char* method : {"GET", "POST"}) {
    ClientRequest request = To("http://user:secret@" + host + "/status?password=secret");
    request.method = method;
    const auto response = Fetch(*client_, std::move(request));
    ASSERT_FALSE(response);
    EXPECT_EQ(response.error().code, ErrorCode::kUnavailable);
    EXPECT_EQ(response.error().message, std::string(method == std::string("GET") ? "Get" : "Post") +
                                            " \"http://" + host + "/status\": connection refused");
  }
  // No resolver asks anybody for a label of 64 characters.
  const std::string no_host = std::string(64, 'x') + ".invalid";
  EXPECT_EQ(Get("http://" + no_host + "/").error().code, ErrorCode::kUnavailable);
}

TEST_F(ClientTest, RefusesWhatItMustNotSend) {
  const auto code_of = [&](ClientRequest request) {
    return Fetch(*client_, std::move(request)).error().code;
  };
  ClientRequest timeless;
  timeless.url = "http://127.0.0.1/";
  EXPECT_EQ(code_of(timeless), ErrorCode::kInvalid);
  for (const char* url : {"", "ftp://127.0.0.1/", "file:///etc/passwd", "http://127.0.0.1/\r\nX: y",
                          "http://a b/", "gopher://127.0.0.1/", "http://[::1/"}) {
    EXPECT_EQ(code_of(To(url)), ErrorCode::kInvalid) << url;
  }
  ClientRequest forged = To("http://127.0.0.1/");
  forged.headers.Set("X", "a\r\nY: b");
  EXPECT_EQ(code_of(forged), ErrorCode::kInvalid);
  EXPECT_EQ(code_of(To("http://127.0.0.1/", milliseconds(-1))), ErrorCode::kTimeout);
}

TEST_F(ClientTest, GivesUpAtTheDeadline) {
  RawServer silent([](RawConnection& connection) { (void)connection.ReceiveAll(); });
  // Long enough for both to be sent on a busy machine.
  const auto get = Fetch(*client_, To(silent.Url("/"), milliseconds(1000)));
  ASSERT_FALSE(get);
  EXPECT_EQ(get.error().code, ErrorCode::kTimeout);
  EXPECT_EQ(get.error().message,
            "Get \"" + silent.Url("/") + "\": timed out waiting for the response");
  ClientRequest post = To(silent.Url("/"), milliseconds(1000));
  post.method = "POST";
  EXPECT_EQ(Fetch(*client_, std::move(post)).error().code, ErrorCode::kUnknownOutcome);

  // Also when the answer comes in drops.
  RawServer trickle([](RawConnection& connection) {
    if (!connection.Receive() ||
        !connection.Send("HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n"))
      return;
    while (!connection.HasNews(milliseconds(5)) && connection.Send("x")) {
    }
  });
  EXPECT_EQ(Fetch(*client_, To(trickle.Url("/"), milliseconds(50))).error().code,
            ErrorCode::kTimeout);
}

TEST_F(ClientTest, LeavesRedirectsToTheCaller) {
  RawServer server(
      Always(Answer("307 Temporary Redirect", "Location: http://127.0.0.1:1/x\r\n", "")));
  const auto response = Get(server.Url("/"));
  ASSERT_TRUE(response);
  EXPECT_EQ(response->status, 307);
  EXPECT_EQ(response->headers.Get("Location"), "http://127.0.0.1:1/x");
}

TEST_F(ClientTest, FollowsRedirectsWithoutCredentialsWhenAsked) {
  RawServer target(Mirror);
  RawServer server(
      Always(Answer("307 Temporary Redirect", "Location: " + target.Url("/there") + "\r\n", "")));
  ClientRequest request = To(server.Url("/"));
  request.method = "POST";
  request.body = "kept";
  request.headers.Set("Authorization", "Bearer secret");
  request.follow_redirects = true;
  const auto response = Fetch(*client_, std::move(request));
  ASSERT_TRUE(response) << response.error().message;
  EXPECT_TRUE(response->body.starts_with("POST /there HTTP/1.1\n")) << response->body;
  EXPECT_TRUE(response->body.ends_with("\n\nkept")) << response->body;
  EXPECT_EQ(response->body.find("secret"), std::string::npos);
  RawServer loop(Always(Answer("307 Temporary Redirect", "Location: /again\r\n", "")));
  ClientRequest endless = To(loop.Url("/"));
  endless.follow_redirects = true;
  EXPECT_FALSE(Fetch(*client_, std::move(endless)));
  RawServer other(Always(Answer("302 Found", "Location: file:///etc/passwd\r\n", "")));
  ClientRequest local = To(other.Url("/"));
  local.follow_redirects = true;
  EXPECT_EQ(Fetch(*client_, std::move(local)).error().code, ErrorCode::kInvalid);
}

TEST_F(ClientTest, SendsNothingTwiceThatChangesThings) {
  std::atomic<int> received = 0;
  // Answers the first request of a connection; takes the second one and ends without an answer.
  const auto serve = [&](RawConnection& connection) {
    if (!connection.Receive() || !connection.Send(Answer("200 OK", "", ""))) return;
    if (connection.Receive()) ++received;
  };
  {
    RawServer server(serve);
    ASSERT_TRUE(Get(server.Url("/")));
    ClientRequest post = To(server.Url("/"));
    post.method = "POST";
    const auto outcome = Fetch(*client_, std::move(post));
    ASSERT_FALSE(outcome);
    EXPECT_EQ(outcome.error().code, ErrorCode::kUnknownOutcome);
    EXPECT_EQ(received, 1);
  }
  RawServer server(serve);
  ASSERT_TRUE(Get(server.Url("/")));
  EXPECT_TRUE(Get(server.Url("/")));  // A read is simply asked again.
}

TEST_F(ClientTest, TlsWorksUntilGlobalVariablesHaveEnded) {
  const auto end = [] {
    uses_tls_to_the_end.is_told = true;
    std::exit(0);
  };
  EXPECT_EXIT(end(), testing::ExitedWithCode(0), "");
}

TEST_F(ClientTest, AnswersEverybodyWhenStopped) {
  RawServer silent([](RawConnection& connection) { (void)connection.ReceiveAll(); });
  std::atomic<int> closed = 0;
  const auto count = [&](Result<ClientResponse> response) {
    if (!response && response.error().code == ErrorCode::kClosed) ++closed;
  };
  for (int i = 0; i < 10; ++i) client_->Send(To(silent.Url("/")), count);
  EXPECT_TRUE(Eventually([&] { return silent.accepted() > 0; }));
  client_->Send(To(silent.Url("/")), count);
  client_->Stop();
  EXPECT_EQ(closed, 11);
  client_->Send(To(silent.Url("/")), count);
  EXPECT_EQ(closed, 12);
  EXPECT_EQ(Get(silent.Url("/")).error().code, ErrorCode::kClosed);
  client_->Stop();
}

}  // namespace
}  // namespace almanac::http
