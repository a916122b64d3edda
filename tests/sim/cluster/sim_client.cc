// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What simulated users do.
//
// Layer: tests/sim.
#include "sim_client.h"

#include <utility>

#include "base/os/waiting.h"
#include "client/core.h"
#include "testing/faulty_file_system.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kCallTimeout{8};

/// Some are in a hurry: they must decide what became of a command while it is under way.
Duration DrawPatience(Random& random) {
  if (random.Chance(0.7)) return kCallTimeout;
  return milliseconds(100 + random.Below(1500));
}

class SenderTransport final : public client::Transport {
 public:
  SenderTransport(ClusterWorld& cluster, Endpoint endpoint)
      : world_(cluster.world), sender_(cluster.http, endpoint) {}
  void Send(http::ClientRequest request, http::Client::Done done) override {
    // The network corrupts nothing, so the fallback would only hide a wrong delta.
    if (request.url.find("delta=rejected") != std::string::npos) {
      world_.Violation("a client has rejected a delta: " + request.url);
    }
    // Compression is tested elsewhere, and would be most of what a simulation does.
    request.headers.Remove("Accept-Encoding");
    sender_.Send(std::move(request), std::move(done));
  }
  void Stop() override { sender_.Stop(); }

 private:
  SimWorld& world_;
  SimSender sender_;
};

}  // namespace

std::unique_ptr<MetaClient> MakeSimClient(ClusterWorld& cluster, Endpoint endpoint,
                                          MetaClientOptions options) {
  client::Effects effects;
  effects.clock = std::shared_ptr<const Clock>(&cluster.world.clock(), [](const Clock*) {});
  effects.random = std::make_shared<SeededRandom>(cluster.world.random().Next());
  effects.files = std::make_shared<FaultyFileSystem>();
  effects.transport = std::make_unique<SenderTransport>(cluster, endpoint);
  return std::make_unique<MetaClient>(
      std::make_unique<client::Core>(std::move(options), std::move(effects)));
}

SimClient::SimClient(ClusterWorld& cluster, Options options)
    : cluster_(cluster),
      options_(std::move(options)),
      name_("client " + std::to_string(options_.number)),
      client_(MakeSimClient(cluster, 100 + options_.number,
                            [&] {
                              MetaClientOptions client;
                              client.servers = options_.servers;
                              client.use_deltas = options_.number % 2 == 1;
                              client.call_timeout = DrawPatience(cluster.world.random());
                              client.on_change = [this](const Metadata& now) {
                                cluster_.history.OnShown(name_, *now.cluster());
                              };
                              return client;
                            }())),
      thread_(name_, [this] { Main(); }) {}

void SimClient::Close() { is_closing_ = true; }

void SimClient::Main() {
  Open();
  if (options_.is_data_node && !is_closing_) BecomeDataNode();
  while (!is_over()) {
    const auto pause = static_cast<std::uint64_t>(options_.pause_max.count());
    SleepFor(cluster_.world.clock(),
             Duration(static_cast<std::int64_t>(1 + random().Below(pause))));
    if (!is_over()) Step();
  }
  while (!is_closing_ && !is_finished_) {
    const MetaIndex before = cluster_.history.acknowledged_max();
    const auto read = client_->ReadConsistent();
    if (read) cluster_.history.OnConsistentRead(name_, before, MetaIndex(read->index()));
    if (!read) continue;
    const std::size_t created = created_.size();
    Create();
    is_finished_ = created_.size() > created;
  }
  while (!is_closing_) SleepFor(cluster_.world.clock(), milliseconds(20));
  client_->Close();
  is_closed_ = true;
}

void SimClient::Open() {
  while (!is_closing_) {
    if (client_->Open(kCallTimeout)) return;
    SleepFor(cluster_.world.clock(), milliseconds(50));
  }
}

void SimClient::Step() {
  ++operations_;
  if (std::exchange(age_, cluster_.history.age()) != cluster_.history.age()) created_.clear();
  cluster_.history.OnShown(name_, *client_->metadata().cluster());
  const std::uint64_t dice = random().Below(100);
  if (options_.is_data_node && dice < 50) return LeaseStep();
  // As many go as come: time is for what happens to a state, not for its size.
  if (dice < 30) return Create();
  if (dice < 55) return Drop();
  if (dice < 68) return Update();
  if (dice < 80) return Query();
  if (dice < 93) return Read();
  return Watch();
}

void SimClient::Judge(const std::string& key, const Expected<void>& result) {
  if (age_ != cluster_.history.age()) return;
  const MetaIndex seen(client_->metadata().index());
  if (result) return cluster_.history.OnAcknowledged(key, seen);
  switch (result.error().code) {
    case ClientErrorCode::kUnknownOutcome:
      ++cluster_.world.coverage()["unknown outcome"];
      return;
    case ClientErrorCode::kNotYetVisible:
      return cluster_.history.OnAcknowledged(key, MetaIndex(~std::uint64_t{0}));
    case ClientErrorCode::kUnavailable:
    case ClientErrorCode::kTimeout:
    case ClientErrorCode::kClosed:
      return cluster_.history.OnDenied(key);
    default:
      return cluster_.history.OnRejected(
          key, std::string(Name(result.error().code)) + " " + result.error().message);
  }
}

void SimClient::Create() {
  const std::string name = std::to_string(options_.number) + "-" + std::to_string(next_++);
  const auto made = client_->CreateDatabase(name);
  if (made) created_.push_back(name);
  Judge("create " + name, made ? Expected<void>() : Expected<void>(made.error()));
}

void SimClient::Drop() {
  if (created_.empty()) return Create();
  const std::uint64_t at = random().Below(created_.size());
  const std::string name = std::exchange(created_[at], created_.back());
  created_.pop_back();
  Judge("drop " + name, client_->DropDatabase(name));
}

void SimClient::Update() {
  RetentionPolicyUpdate update;
  const std::uint64_t unique = options_.number * 10'000 + next_++;
  update.duration = hours(1000 + unique);
  const Expected<void> done = client_->UpdateRetentionPolicy("shared", "p", update, false);
  Judge("update shared " + std::to_string(update.duration->count()), done);
}

void SimClient::Query() {
  const std::string name = "q" + std::to_string(options_.number) + "-" + std::to_string(next_++);
  Judge("query shared " + name, client_->CreateContinuousQuery("shared", name, "SELECT " + name));
}

void SimClient::Read() {
  const MetaIndex before = cluster_.history.acknowledged_max();
  const auto read = client_->ReadConsistent();
  if (!read) return;
  cluster_.history.OnConsistentRead(name_, before, MetaIndex(read->index()));
  cluster_.history.OnShown(name_, *read->cluster());
}

void SimClient::Watch() {
  const Metadata before = client_->metadata();
  const auto next = client_->WaitForChange(before, seconds(1));
  if (!next) return;
  if (next->index() > before.index()) ++cluster_.world.coverage()["watch"];
  cluster_.history.OnShown(name_, *next->cluster());
}

void SimClient::BecomeDataNode() {
  client_->SetOwnTcpAddress(tcp_address());
  while (!is_closing_ && client_->node_id() == 0) {
    (void)client_->CreateDataNode(host() + ":8086", tcp_address());
    SleepFor(cluster_.world.clock(), milliseconds(50));
  }
}

void SimClient::LeaseStep() {
  const std::string name = "lease-" + std::to_string(random().Below(2));
  const Instant asked = cluster_.world.queue().now();
  const NodeId self(client_->node_id());
  const auto lease = client_->AcquireLease(name);
  if (!lease || !lease->granted || self == NodeId() || age_ != cluster_.history.age()) return;
  cluster_.history.OnLeaseGranted(name, self, lease->fencing_token,
                                  asked + options_.lease_duration);
}

}  // namespace almanac::testing::sim
