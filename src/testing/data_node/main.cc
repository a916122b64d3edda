// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// almanac-fake-data-node: a fake data node as a program. Says on a line of its own that it is up,
// and runs until SIGTERM.
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include <poll.h>
#include <unistd.h>

#include "base/os/posix_file_system.h"
#include "testing/data_node/control.h"
#include "testing/data_node/options.h"

namespace {

using namespace almanac;

constexpr long kTickNanos = 50'000'000;

/// Nothing comes there any more; whoever held the other end has gone.
bool StdinHasEnded() {
  pollfd watched{STDIN_FILENO, POLLIN, 0};
  if (::poll(&watched, 1, 0) <= 0) return false;
  char byte = 0;
  return ::read(STDIN_FILENO, &byte, 1) <= 0;
}

void AwaitEnd(const sigset_t& signals, bool ends_with_stdin) {
  const timespec tick{0, kTickNanos};
  while (::sigtimedwait(&signals, nullptr, &tick) < 0) {
    if (ends_with_stdin && StdinHasEnded()) return;
  }
}

int Complain(const std::string& text) {
  std::fprintf(stderr, "almanac-fake-data-node: %s\n", text.c_str());
  return 1;
}

int Run(const testing::DataNodeOptions& options, const sigset_t& signals) {
  auto node = testing::LiveDataNode::Start(options.live);
  if (!node) return Complain(node.error().message);
  const SystemClock clock;
  std::unique_ptr<http::Server> control;
  if (!options.control.empty()) {
    http::ServerOptions server;
    server.address = options.control;
    server.threads = 1;
    server.name = "data-control";
    auto listening =
        http::Server::Listen(server, clock, [&](std::shared_ptr<http::Exchange> exchange) {
          (*node)->Post([exchange = std::move(exchange)](testing::DataNode& told) {
            testing::AnswerControl(told, *exchange);
          });
        });
    if (!listening) return Complain(listening.error().message);
    control = std::move(*listening);
  }
  std::printf("up: tcp %s, http %s\n", options.live.node.tcp_address.c_str(),
              options.live.node.http_address.c_str());
  std::fflush(stdout);
  AwaitEnd(signals, options.ends_with_stdin);
  if (control) control->Stop(clock.Now());
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  sigprocmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  PosixFileSystem files;
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  const auto options = testing::ParseDataNodeOptions(arguments, files);
  if (!options) {
    std::fprintf(stderr, "%s", testing::kDataNodeUsage);
    return Complain(options.error().message) + 1;
  }
  return Run(*options, signals);
}
