// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/client_port.h"

#include <algorithm>
#include <future>
#include <list>
#include <optional>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/os/waiting.h"

namespace almanac::gateway {
namespace {

constexpr unsigned kWorkersMin = 2;
constexpr unsigned kWorkersMax = 8;
constexpr std::size_t kClientReadBytes = std::size_t{128} << 10U;
/// For the queues of all threads. Beyond it, they read in small pieces.
constexpr std::size_t kClientQueuedBytesMax = std::size_t{32} << 20U;
constexpr int kClientsPerTurn = 64;
constexpr std::chrono::milliseconds kBetweenHttpDials{20};
constexpr std::chrono::milliseconds kAfterFailedListen{1000};
constexpr std::chrono::seconds kFirstPingTimeout{30};

}  // namespace

/// One thread, and its strands.
class ClientPort::Worker {
 public:
  using Work = std::function<Async<bool>(Strand&)>;

  Worker(EventLoop& loop, PortState& port, std::size_t queued_bytes_max)
      : loop_(loop),
        queues_{queued_bytes_max},
        upstreams_(links_, port, std::bind_front(&Worker::Spawn, this)),
        log_(loop, port.config),
        clients_{links_, port, upstreams_, log_} {}

  void End() {
    loop_.Stop();
    thread_.Join();
  }

  /// These three are thread-safe.
  void Spawn(Work work) {
    loop_.Post([this, work = std::move(work)] { Run(work, nullptr); });
  }
  void Serve(UniqueFd socket) {
    loop_.Post([this, held = std::make_shared<UniqueFd>(std::move(socket))] {
      Run([&](Strand& strand) { return ServeClient(clients_, strand, std::move(*held)); },
          &clients_.port.counters.connections);
    });
  }
  void WakeAll() {
    loop_.Post([this] {
      for (auto next = strands_.begin(); next != strands_.end();) (*next++)->Wake();
    });
  }

  [[nodiscard]] const LinkEnvironment& links() const { return links_; }

 private:
  void Run(const Work& work, std::atomic<std::size_t>* count) {
    const auto place = strands_.emplace(strands_.end());
    *place = std::make_unique<Strand>(loop_, [this, place, count] {
      strands_.erase(place);
      if (count != nullptr) --*count;
    });
    (*place)->Start(work(**place));
  }

  EventLoop& loop_;
  Budget queues_;
  std::vector<char> buffer_ = std::vector<char>(kClientReadBytes);
  const LinkEnvironment links_{loop_, queues_, buffer_};
  Upstreams upstreams_;
  AccessLog log_;
  const ClientEnvironment clients_;
  std::list<std::unique_ptr<Strand>> strands_;
  Thread thread_{"clients", [this] {
                   loop_.Run();
                   log_.Flush();
                 }};
};

ClientPort::ClientPort(const ClientPortOptions& options, const server::NodeConfig& config,
                       http::Sender& sender, RouteBoard& board, SharedState& shared)
    : clock_(shared.clock),
      state_{options,        config,         board,
             shared.clients, shared.traffic, shared.awaited,
             sender,         shared.clock,   {shared.clock, sender, config, board}} {}

ClientPort::~ClientPort() {
  // The first worker hands clients to the others, so it ends first.
  for (const std::unique_ptr<Worker>& worker : workers_) worker->End();
}

Status ClientPort::Start() {
  if (state_.options.listen.empty()) return {};
  const unsigned count = std::clamp(std::thread::hardware_concurrency(), kWorkersMin, kWorkersMax);
  while (workers_.size() < count) {
    const auto loop = EventLoop::Create(clock_);
    if (!loop) return std::unexpected(loop.error());
    loops_.push_back(*loop);
    workers_.push_back(std::make_unique<Worker>(**loop, state_, kClientQueuedBytesMax / count));
  }
  workers_[0]->Spawn([this](Strand& strand) { return FollowNode(strand); });
  return {};
}

void ClientPort::Stop() {
  if (workers_.empty()) return;
  std::promise<void> closed;
  loops_[0]->Post([&] {
    is_stopping_ = true;
    // Closing a listener would reset the clients that wait in its queue.
    for (std::size_t at = 0; at < listeners_.size();) at += Accept(listeners_[at].get()) ? 0U : 1U;
    Close();
    closed.set_value();
  });
  closed.get_future().wait();
  const Instant deadline = clock_.Now() + kRunningRequestsGrace;
  while (state_.counters.connections > 0 && clock_.Now() < deadline) {
    SleepFor(clock_, kBetweenHttpDials);
  }
}

// A node that stops closes its idle connections at once, so one of them shows its end.
Async<bool> ClientPort::FollowNode(Strand& strand) {
  const http::MessageHead ping = PingHead(Upstream::Port::kOwnNode);
  std::string logged;
  for (bool was_down = false; !is_stopping_; was_down = true) {
    Link link(workers_[0]->links(), strand, state_.options.node);
    const RelayOrder order{.head = ping, .deadline = strand.now() + kFirstPingTimeout};
    Status up = co_await link.Open(order.deadline);
    if (up && !(co_await Relay(strand, link, order)).keeps_node) {
      up = Fail(ErrorCode::kRejected, "it does not answer a ping; check [http] https-enabled");
    }
    if (up && was_down) state_.board.NoteNodeStart(strand.now());
    if (up && !is_stopping_) up = Listen();
    if (up) logged.clear();
    while (up && link.input() == Link::Input::kOpen) {
      if (!link.Discard() && link.input() == Link::Input::kOpen) co_await strand.Pause();
    }
    Close();
    if (!up && up.error().code != ErrorCode::kUnavailable &&
        std::exchange(logged, up.error().message) != up.error().message) {
      log::Warn("Cannot take clients; retrying", {{"error", logged}});
    }
    const bool is_just_down = up || up.error().code == ErrorCode::kUnavailable;
    const Instant next = strand.now() + (is_just_down ? kBetweenHttpDials : kAfterFailedListen);
    while (strand.now() < next) co_await strand.Pause(next);
  }
  co_return true;
}

Status ClientPort::Listen() {
  // A node reads its certificate when it starts, so the gateway does the same.
  ReloadCertificate(state_.options.tls.get());
  for (const HostPort& address : state_.options.listen) {
    Result<UniqueFd> listener = ListenForAskers(address);
    if (!listener) return std::unexpected(listener.error());
    const int fd = listener->get();
    const Status watched =
        loops_[0]->Watch(fd, Readiness::kReadable, [this, fd](Readiness) { Accept(fd); });
    if (!watched) return watched;
    listeners_.push_back(std::move(*listener));
  }
  state_.is_open = true;
  log::Info("Taking clients", {{"node", state_.options.node.address.ToString()}});
  return {};
}

void ClientPort::Close() {
  for (const UniqueFd& listener : listeners_) loops_[0]->Unwatch(listener.get());
  listeners_.clear();
  if (!state_.is_open.exchange(false)) return;
  for (const std::unique_ptr<Worker>& worker : workers_) worker->WakeAll();
}

bool ClientPort::Accept(int listener) {
  for (int count = 0; count < kClientsPerTurn; ++count) {
    Result<std::optional<UniqueFd>> accepted = AcceptTcp(listener);
    if (!accepted) {
      // The loop would report the listener in every turn.
      log::Failure("Cannot take a client; pausing", {{"error", accepted.error().message}});
      loops_[0]->SetInterest(listener, Readiness::kNone);
      loops_[0]->RunAt(clock_.Now() + kAfterFailedListen, [this] {
        for (const UniqueFd& each : listeners_)
          loops_[0]->SetInterest(each.get(), Readiness::kReadable);
      });
      return false;
    }
    std::optional<UniqueFd>& socket = *accepted;
    if (!socket) return false;
    if (state_.counters.connections >= kClientConnectionsMax) {
      ++state_.counters.refusals.at(std::to_underlying(ClientRefusal::kOverloaded));
      continue;
    }
    ++state_.counters.connections;
    workers_[next_worker_++ % workers_.size()]->Serve(std::move(*socket));
  }
  return true;
}

}  // namespace almanac::gateway
