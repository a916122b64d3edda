// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/server/server.h"

#include <future>
#include <mutex>
#include <utility>
#include <vector>

#include <sys/socket.h>

#include <boost/system/system_error.hpp>

#include "base/check.h"
#include "base/os/socket.h"
#include "http/server/acceptor.h"
#include "http/server/server_loop.h"

namespace almanac::http {
namespace {

void RunOn(ServerLoop& loop, const std::function<void()>& step) {
  std::promise<void> done;
  loop.Post([&] {
    step();
    done.set_value();
  });
  done.get_future().wait();
}

}  // namespace

struct Server::State {
  std::uint16_t port = 0;
  std::shared_ptr<ServerCore> core;
  std::vector<std::shared_ptr<ServerLoop>> loops;
  std::unique_ptr<Acceptor> acceptor;
  std::vector<std::unique_ptr<Thread>> threads;
  std::mutex stop_mutex;
  bool is_stopped = false;  ///< Guarded by stop_mutex.
};

Result<std::unique_ptr<Server>> Server::Listen(const ServerOptions& options, const Clock& clock,
                                               Handler handler) {
  CHECK(handler != nullptr && options.threads > 0);
  const auto at = almanac::ParseHostPort(options.address);
  if (!at) return std::unexpected(at.error());
  auto listener = ListenTcp(*at);
  if (!listener) return std::unexpected(listener.error());
  ::listen(listener->get(), kBacklog);  // Only makes the queue longer.
  const auto local = LocalAddress(listener->get());
  if (!local) return std::unexpected(local.error());

  auto state = std::make_unique<State>();
  state->port = local->port();
  state->core = std::make_shared<ServerCore>(options, clock, std::move(handler));
  try {
    for (unsigned i = 0; i < options.threads; ++i)
      state->loops.push_back(std::make_shared<ServerLoop>(state->core));
    state->acceptor =
        std::make_unique<Acceptor>(std::move(*listener), local->family(), state->loops);
  } catch (const boost::system::system_error& error) {
    // No descriptor is left for a loop's own use.
    return Fail(ErrorCode::kExhausted, std::string("http server: ") + error.what());
  }
  state->loops[0]->Post([acceptor = state->acceptor.get()] { acceptor->Start(); });
  for (unsigned i = 0; i < options.threads; ++i) {
    state->threads.push_back(std::make_unique<Thread>(options.name + "-" + std::to_string(i),
                                                      [loop = state->loops[i]] { loop->Run(); }));
  }
  return std::unique_ptr<Server>(new Server(std::move(state)));
}

Server::Server(std::unique_ptr<State> state) : state_(std::move(state)) {}

Server::~Server() { Stop(Deadline::min()); }

std::uint16_t Server::local_port() const { return state_->port; }

std::size_t Server::open_connections() const { return state_->core->open_connections.load(); }

unsigned Server::loop_count() const { return static_cast<unsigned>(state_->loops.size()); }

Loop& Server::executor(unsigned index) { return *state_->loops.at(index); }

void Server::Stop(Deadline deadline) {
  const std::lock_guard lock(state_->stop_mutex);
  if (std::exchange(state_->is_stopped, true)) return;
  for (const auto& loop : state_->loops) CHECK(!loop->IsCurrent());
  state_->core->is_stopping.store(true);
  RunOn(*state_->loops[0], [&] { state_->acceptor->Stop(); });
  for (const auto& loop : state_->loops) RunOn(*loop, [&] { loop->BeginStop(); });
  if (!state_->core->AwaitNoConnection(deadline)) {
    for (const auto& loop : state_->loops) RunOn(*loop, [&] { loop->CutConnections(); });
  }
  for (const auto& loop : state_->loops) loop->Post([raw = loop.get()] { raw->End(); });
  state_->threads.clear();  // Joins.
  state_->core->handler = nullptr;
}

}  // namespace almanac::http
