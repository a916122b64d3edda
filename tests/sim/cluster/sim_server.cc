// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lives of a simulated server.
//
// Layer: tests/sim.
#include "sim_server.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "base/log.h"
#include "base/os/waiting.h"
#include "consensus/state_files.h"
#include "daemon/meta_node.h"
#include "daemon/tick_pace.h"
#include "process_files.h"
#include "raft_loop.h"
#include "store/meta_directory.h"
#include "store/node_file.h"

namespace almanac::testing::sim {
namespace {

constexpr int kHttpPort = 8091;
constexpr int kRaftPort = 8089;
/// A poll is answered so soon after what it waits for.
constexpr std::chrono::milliseconds kWakingTime{1};

std::string AddressOf(std::uint64_t host, int port) {
  return "10.0.0." + std::to_string(host) + ":" + std::to_string(port);
}

Result<std::vector<SocketAddress>> ResolveNumber(const HostPort& at) {
  const auto address = ParseNumeric(at);
  if (!address) return Fail(ErrorCode::kNotFound, at.host + ": no such host");
  return std::vector{*address};
}

/// The names and the contents of all files below `directory`.
std::string ContentsBelow(FaultyFileSystem& disk, const std::string& directory) {
  std::string all;
  for (const DirectoryEntry& entry : disk.List(directory).value_or(std::vector<DirectoryEntry>())) {
    const std::string path = directory + "/" + entry.name;
    all += path;
    all += entry.kind == FileKind::kDirectory ? ContentsBelow(disk, path) : disk.Contents(path);
  }
  return all;
}

/// Seeds differ from life to life: what a process draws, it never draws again.
class LifeRandom final : public Random {
 public:
  explicit LifeRandom(std::uint64_t seed) : random_(seed) {}
  [[nodiscard]] std::uint64_t Next() override { return random_.Next(); }

 private:
  SeededRandom random_;
};

}  // namespace

/// One process. When it is dead, what waits in it goes on to its end, seen and heard by nobody.
class SimServer::Life {
 public:
  explicit Life(SimServer& server)
      : server_(server),
        random_(server.cluster_.world.random().Next()),
        files_(server.disk(), server.cluster_.world.coverage()),
        loop_(std::make_shared<SimLoop>(server.cluster_.world.queue())),
        peers_(server.cluster_.http, server.endpoint()),
        data_(server.cluster_.http, server.endpoint()),
        replicas_({.name = server.name_,
                   .raft_path = std::string(kDirectory) + "/raft",
                   .election_timeout = server.options_.config.meta.election_timeout,
                   .snapshot_log_bytes = server.options_.config.meta.snapshot_log_bytes,
                   .trailing_entries = server.options_.trailing_entries,
                   .is_tie_breaker = server.options_.config.meta.tie_breaker},
                  {server.cluster_.world, server.cluster_.ports, server.cluster_.history, files_,
                   random_, server.disk_speed_, measurements_, server.endpoint(),
                   [this](const Error& why) { Exit(why); }, [&server] { server.OnState(); }}),
        main_("main", [this] { Main(); }) {}

  /// Ends it as a signal does.
  void RequestStop() {
    is_stop_requested_ = true;
    signalled_.NotifyAll();
  }

  void Kill() {
    is_dead_ = true;
    RequestStop();
    files_.Kill();
    replicas_.Kill();
    Unlisten();
    peers_.Stop();
    data_.Stop();
  }

  [[nodiscard]] bool is_dead() const { return is_dead_; }
  [[nodiscard]] apps::MetaNode* node() { return node_.has_value() ? &*node_ : nullptr; }

 private:
  void Main() {
    const Status ended = Serve();
    if (node_) node_->BeginStop();
    Unlisten();
    peers_.Stop();
    data_.Stop();
    if (node_) node_->EndCalls();
    pools_.Stop();
    if (!ended && !is_dead_) Exit(ended.error());
    server_.cluster_.world.queue().After(Duration(0),
                                         [&server = server_, self = this] { server.Bury(self); });
  }

  [[nodiscard]] Status Serve() {
    auto directory = store::MetaDirectory::Open(files_, kDirectory);
    if (!directory) return std::unexpected(directory.error());
    directory_ = std::move(*directory);
    node_file_.emplace(files_, directory_->path());
    Compose();
    if (Status loaded = node_->Load(); !loaded) return loaded;
    server_.cluster_.ports.Listen(server_.raft_address_, &replicas_);
    server_.cluster_.http.Listen(
        server_.http_address_,
        {server_.endpoint(), loop_,
         [this](std::shared_ptr<http::Exchange> exchange) { node_->Handle(std::move(exchange)); },
         [this] { return node_->store().view()->cluster->index().value(); }});
    is_listening_ = true;
    node_->Resume();
    for (Result<Duration> pause = apps::TickPace::kBrisk; !AwaitSignal(*pause);) {
      pause = node_->Tick();
      if (!pause) return std::unexpected(pause.error());
    }
    return {};
  }

  [[nodiscard]] bool AwaitSignal(Duration timeout) {
    std::mutex only_one_runs;
    std::unique_lock lock(only_one_runs);
    return signalled_.WaitUntil(lock, server_.clock_.Now() + timeout,
                                [this] { return is_stop_requested_; });
  }

  void Compose() {
    apps::MetaNodeOptions self;
    self.http_address = server_.http_address_;
    self.raft_address = server_.raft_address_;
    self.single_server = server_.options_.single_server;
    self.version = "simulated";
    node_.emplace(
        server_.options_.config, std::move(self),
        apps::MetaNodeEnvironment{
            .clock = server_.clock_,
            .random = random_,
            .directory = *directory_,
            .node_file = *node_file_,
            .pools = pools_,
            .replicas = replicas_,
            .peers = peers_,
            .data_nodes = data_,
            .loops = {loop_.get()},
            .open_connections = [] { return std::size_t{0}; },
            .measurements = measurements_,
            .resolve = ResolveNumber,
            .probe = [](const SocketAddress&) { return Status{}; },
            .look_up = [](const std::string&) { return server::DepartedHosts::Addresses(); },
        });
  }

  void Unlisten() {
    if (!std::exchange(is_listening_, false)) return;
    server_.cluster_.http.Close(server_.http_address_);
    server_.cluster_.ports.Close(server_.raft_address_);
  }

  void Exit(const Error& why) {
    if (is_dead_) return;
    // The caller is deep inside of what ends.
    server_.cluster_.world.queue().After(
        Duration(0), [&server = server_, self = this, why] { server.OnExit(self, why); });
  }

  SimServer& server_;
  LifeRandom random_;
  ProcessFiles files_;
  std::shared_ptr<SimLoop> loop_;
  SimSender peers_;
  SimSender data_;
  consensus::Measurements measurements_;
  apps::WorkerPools pools_;
  std::unique_ptr<store::MetaDirectory> directory_;
  std::optional<store::NodeFile> node_file_;
  SimReplicas replicas_;
  std::optional<apps::MetaNode> node_;
  bool is_listening_ = false;
  bool is_stop_requested_ = false;
  Condition signalled_;
  bool is_dead_ = false;
  Thread main_;  ///< Last: it uses all of the above.
};

SimServer::SimServer(ClusterWorld& cluster, ServerOptions options)
    : cluster_(cluster),
      options_(std::move(options)),
      name_("server " + std::to_string(options_.number)),
      host_(options_.number),
      raft_port_(kRaftPort),
      clock_(cluster.world.clock(), options_.clock_skew) {
  disks_.push_back(std::make_unique<FaultyFileSystem>(cluster.world.random().Next()));
  Place();
}

SimServer::~SimServer() = default;

void SimServer::Start() {
  if (is_up() || is_away_) return;
  ++lives_;
  has_exited_ = false;
  life_ = std::make_shared<Life>(*this);
}

void SimServer::TakeAway() {
  Crash(Loss::kNothing);
  is_away_ = true;
}

void SimServer::BringBack() {
  is_away_ = false;
  Start();
}

void SimServer::Place() {
  http_address_ = AddressOf(host_, kHttpPort);
  raft_address_ = AddressOf(host_, raft_port_);
  cluster_.http.Place(http_address_, endpoint());
  cluster_.ports.Place(raft_address_, endpoint());
}

void SimServer::MoveRaft() {
  ++raft_port_;
  Place();
}

void SimServer::ExchangeAddresses(SimServer& other) {
  std::swap(host_, other.host_);
  std::swap(raft_port_, other.raft_port_);
  Place();
  other.Place();
}

void SimServer::Crash(Loss loss) {
  if (!is_up()) return;
  cluster_.world.trace().Add("crash", {endpoint(), lives_});
  life_->Kill();
  remains_.push_back(std::move(life_));
  life_ = nullptr;
  if (loss == Loss::kNothing) return disk().Reboot(loss);
  const std::string before = ContentsBelow(disk(), kDirectory);
  disk().Reboot(loss);
  if (ContentsBelow(disk(), kDirectory) == before) return;
  ++cluster_.world.coverage()[loss == Loss::kTorn ? "torn write" : "lost write"];
}

void SimServer::LoseMachine() {
  Crash(Loss::kAll);
  disks_.push_back(std::make_unique<FaultyFileSystem>(cluster_.world.random().Next()));
}

void SimServer::SwapInPreviousDisk() {
  Crash(Loss::kNothing);
  std::swap(disks_.back(), disks_.at(disks_.size() - 2));
}

bool SimServer::HasRaftState() {
  for (const char* directory : {"/meta/raft", "/meta/raft/log", "/meta/raft/snapshots"}) {
    const auto listed = disk().List(directory);
    if (!listed) continue;
    for (const DirectoryEntry& entry : *listed) {
      if (consensus::IsRaftStateFile(entry.name)) return true;
    }
  }
  return false;
}

void SimServer::Stop() {
  if (is_up()) life_->RequestStop();
}

void SimServer::OnExit(Life* life, const Error& why) {
  if (life_.get() != life) return;
  cluster_.world.trace().Add("exit", {endpoint(), lives_}, why.message);
  // A full or dead disk ends a process; nothing else may.
  const bool is_disk = why.code == ErrorCode::kExhausted || why.code == ErrorCode::kUnavailable ||
                       why.code == ErrorCode::kClosed;
  if (!is_disk) cluster_.world.Violation(name_ + " ended itself: " + why.message);
  has_exited_ = true;
  Crash(Loss::kNothing);
}

void SimServer::OnState() {
  const auto now = state();
  if (now == nullptr) return;
  cluster_.world.queue().After(kWakingTime, [this, life = lives_, have = now->index().value()] {
    if (!is_up() || lives_ != life) return;
    CheckPolls(have);
    if (options_.clock_skew == Duration() || !IsLeader()) return;
    ++cluster_.world.coverage()["leader with a wrong clock"];
  });
}

void SimServer::CheckPolls(std::uint64_t have) {
  constexpr std::string_view kPoll = "/?index=";
  for (const SimHttp::Waiting& poll : cluster_.http.WaitingAt(http_address_)) {
    if (!poll.target.starts_with(kPoll) || poll.target.find("&consistent=") != std::string::npos)
      continue;
    const std::uint64_t seen = std::stoull(poll.target.substr(kPoll.size()));
    // Who has nothing may have to wait, and who was ahead, for a leader to say so.
    if (seen == 0 || poll.version < seen || have <= seen) continue;
    cluster_.world.Violation("a poll sleeps at " + name_ + ": " + poll.target + ", and it has " +
                             std::to_string(have));
  }
}

void SimServer::Bury(Life* life) {
  if (life_.get() == life) {
    disk().Reboot(Loss::kNothing);
    life_ = nullptr;
  }
  std::erase_if(remains_, [life](const auto& each) { return each.get() == life; });
}

std::shared_ptr<const model::Cluster> SimServer::state() const {
  if (!is_up() || life_->node() == nullptr) return nullptr;
  return life_->node()->store().view()->cluster;
}

bool SimServer::IsLeader() const {
  return is_up() && life_->node() != nullptr && life_->node()->member().leadership().is_serving;
}

store::NodeState SimServer::node_state() const {
  if (!is_up() || life_->node() == nullptr) return store::NodeState::kNew;
  return life_->node()->member().identity().state;
}

server::Standing SimServer::standing() const {
  const bool is_open = is_up() && life_->node() != nullptr && life_->node()->is_open();
  return is_open ? life_->node()->member().standing() : server::Standing::kListening;
}

RaftId SimServer::raft_id() const {
  if (!is_up() || life_->node() == nullptr) return {};
  return life_->node()->member().identity().raft_id;
}

}  // namespace almanac::testing::sim
