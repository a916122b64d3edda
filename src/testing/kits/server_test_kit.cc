// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/server_test_kit.h"

#include <stdexcept>
#include <utility>

#include "base/check.h"

namespace almanac::http {

void HeldExchanges::Hold(std::shared_ptr<Exchange> exchange) {
  const std::lock_guard lock(mutex_);
  exchanges_.push_back(std::move(exchange));
}

std::shared_ptr<Exchange> HeldExchanges::Take() {
  std::shared_ptr<Exchange> taken;
  (void)Eventually([&] {
    const std::lock_guard lock(mutex_);
    if (exchanges_.empty()) return false;
    taken = std::move(exchanges_.front());
    exchanges_.erase(exchanges_.begin());
    return true;
  });
  return taken;
}

std::size_t HeldExchanges::size() {
  const std::lock_guard lock(mutex_);
  return exchanges_.size();
}

Response Text(std::string text) {
  Response response;
  response.headers.Set("Content-Type", "text/plain");
  response.body = Body(std::move(text));
  return response;
}

TestServer::TestServer(ServerOptions options) {
  constexpr std::size_t kPart = 64 * std::size_t{1024};
  big_ = Body(Rope(std::vector<Rope>(kBigBytes / kPart, Rope(std::string(kPart, 'x')))));
  if (TestsSpeakTls() && options.tls == nullptr) options.tls = SomeTls();
  if (options.address.empty()) options.address = "127.0.0.1:0";
  auto server = Server::Listen(options, clock_,
                               [this](std::shared_ptr<Exchange> exchange) { Handle(exchange); });
  CHECK(server.has_value());
  server_ = std::move(*server);
}

std::shared_ptr<const tls::ServerContext> TestServer::SomeTls() {
  static const SystemClock clock;
  static const std::shared_ptr<const tls::ServerContext> context = [] {
    const tls::CertificateDirectory directory;
    const tls::PairFiles files = tls::TestAuthority(directory, "authority").Issue("server");
    return tls::ServerContext::Load({files.certificate, files.key, {}}, clock).value();
  }();
  return context;
}

void TestServer::Handle(const std::shared_ptr<Exchange>& exchange) {
  const Request& request = exchange->request();
  CHECK(exchange->loop().IsCurrent());
  if (request.path == "/hold") {
    held_.Hold(exchange);
  } else if (request.path == "/big") {
    Response response;
    response.body = big_;
    exchange->Respond(std::move(response));
  } else if (request.path == "/echo") {
    exchange->Respond(Text(request.method + " " + request.path + " " + request.body));
  } else if (request.path == "/throw") {
    throw std::runtime_error("on purpose");
  } else if (request.path == "/close") {
    Response response = Text("bye");
    response.headers.Set("Connection", "close");
    exchange->Respond(std::move(response));
  } else if (request.path != "/drop") {
    const bool is_first = &exchange->loop() == &server_->executor(0);
    exchange->Respond(Text(is_first ? "hello 0" : "hello 1"));
  }
}

bool TestServer::StopsInTime() {
  const Deadline deadline = clock_.Now() + kTestTimeout;
  server_->Stop(deadline);
  return clock_.Now() < deadline;
}

std::string Get(std::string_view path) {
  return std::string("GET ").append(path).append(" HTTP/1.1\r\nHost: test\r\n\r\n");
}

std::string Post(std::string_view path, std::string_view body) {
  return std::string("POST ")
      .append(path)
      .append(" HTTP/1.1\r\nHost: test\r\nContent-Length: ")
      .append(std::to_string(body.size()))
      .append("\r\n\r\n")
      .append(body);
}

}  // namespace almanac::http
