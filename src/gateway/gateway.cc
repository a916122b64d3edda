// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/gateway.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/log.h"

namespace almanac::gateway {
namespace {

constexpr std::size_t kReadBufferBytes = std::size_t{112} << 10U;
constexpr unsigned kHandshakersMax = 8;
constexpr int kAcceptsPerTurn = 16;
constexpr int kRefusalLinesPerSecond = 10;
constexpr std::chrono::seconds kListenRetryPause{1};

}  // namespace

Gateway::Gateway(GatewayOptions options, EventLoop& loop, http::Sender& sender, FileSystem& files)
    : options_(std::move(options)),
      loop_(loop),
      shared_{loop.clock(), ReadGate(options_.first_start), AwaitedDeletes(options_.first_start)},
      excerpts_(loop, files, options_.config.directories.at(0)),
      buffer_(kReadBufferBytes),
      handshakes_("handshake", std::clamp(std::thread::hardware_concurrency(), 1U, kHandshakersMax),
                  2 * kGatewayConnectionsMax),
      environment_{loop, shared_, options_.node, handshakes_, options_.tls.get(), buffer_},
      watch_(loop, options_.node, shared_, [this] { FollowNode(); }),
      down_watch_(loop, shared_, options_.refusal_socket),
      disk_watch_(loop, shared_, options_.config, options_.host, options_.guard),
      orders_(loop, shared_, files, options_.config, options_.node),
      poller_({loop.clock(),
               [&loop](Instant when, Task task) {
                 loop.Post([&loop, when, task = std::move(task)] { loop.RunAt(when, task); });
               },
               sender, files, options_.config, shared_.gate, [this] { AdvanceAll(); },
               options_.default_servers,
               [this](const wire::DownMembers& down) { down_watch_.Note(down); },
               &shared_.damaged_shards, &shared_.unordered_deletes,
               options_.clients.listen.empty() ? nullptr : &routes_,
               std::bind_front(&Gateway::BarDropped, this)}),
      clients_(options_.clients, options_.config, sender, routes_, shared_) {
  shared_.traffic.on_lift = [this] { loop_.Post([this] { AdvanceAll(); }); };
  shared_.open_excerpt = std::bind_front(&ExcerptDesk::Open, &excerpts_);
  shared_.take_order = [this](std::string_view message, std::function<void(std::string)> reply) {
    orders_.Take(message, [this, reply = std::move(reply)](const wire::DeleteAnswer& answer) {
      reply(EncodeAnswer(answer));
      loop_.Post([this] { AdvanceAll(); });
    });
  };
}

void Gateway::BarDropped(std::vector<std::string> databases) {
  dropped_ = databases.empty()
                 ? Traffic::Ticket()
                 : shared_.traffic.Bar({Traffic::Kind::kAnyWrite, std::move(databases)});
}

void Gateway::Start() {
  disk_watch_.Start();
  poller_.Update();
  watch_.Connect();
}

void Gateway::FollowNode() {
  if (!shared_.gate.is_listening()) {
    routes_.NoteNodeEnd();
    shared_.deliveries = {};
  }
  UpdateListeners();
  poller_.Update();
  AdvanceAll();
}

void Gateway::CloseListeners() {
  for (const UniqueFd& listener : listeners_) loop_.Unwatch(listener.get());
  listeners_.clear();
}

void Gateway::UpdateListeners() {
  if (!shared_.gate.is_listening()) return CloseListeners();
  if (!listeners_.empty()) return;
  // A node reads its certificate when it starts, so the gateway does the same.
  ReloadCertificate(options_.tls.get());
  for (const HostPort& address : options_.listen) {
    const Status listens = ListenForAskers(address).and_then([this](UniqueFd listener) {
      const int fd = listener.get();
      return loop_.Watch(fd, Readiness::kReadable, [this, fd](Readiness) { Accept(fd); })
          .transform([&] { listeners_.push_back(std::move(listener)); });
    });
    if (!listens) return RetryListening(listens.error());
  }
}

void Gateway::RetryListening(const Error& error) {
  log::Failure("Cannot take connections; retrying", {{"error", error.message}});
  CloseListeners();
  loop_.Cancel(listen_retry_);
  listen_retry_ =
      loop_.RunAt(loop_.clock().Now() + kListenRetryPause, [this] { UpdateListeners(); });
}

void Gateway::Accept(int listener) {
  for (int count = 0; count < kAcceptsPerTurn; ++count) {
    Result<std::optional<UniqueFd>> accepted = AcceptTcp(listener);
    if (!accepted) return RetryListening(accepted.error());
    std::optional<UniqueFd>& socket = *accepted;
    if (!socket) return;
    if (connections_.size() >= kGatewayConnectionsMax) {
      shared_.Count(Refusal::kOverloaded);
      continue;
    }
    const std::uint64_t id = ++last_id_;
    connections_.try_emplace(id, environment_, std::move(*socket), [this, id] { Advance(id); });
    Advance(id);
  }
}

void Gateway::Advance(std::uint64_t id) {
  Connection& connection = connections_.at(id);
  const std::uint64_t signs = shared_.signs_of_life;
  if (!connection.Advance()) {
    LogRefusal(connection.conversation());
    connections_.erase(id);
  }
  shared_.connections = connections_.size();
  if (shared_.gate.wait_end()) poller_.Update();
  poller_.ReportDeletes();
  if (!shared_.leader_hint.empty()) poller_.FollowHint(std::exchange(shared_.leader_hint, {}));
  if (!options_.tls || shared_.signs_of_life == signs) return;
  const std::uint64_t after = std::exchange(last_woken_id_, last_id_);
  if (after < last_id_) loop_.Post([this, after] { AdvanceAll(after); });
}

void Gateway::AdvanceAll(std::uint64_t after) {
  for (auto next = connections_.upper_bound(after); next != connections_.end();) {
    Advance((next++)->first);
  }
}

void Gateway::LogRefusal(const Conversation& conversation) {
  const std::optional<RefusalReport>& report = conversation.refusal();
  if (!report || report->reason == Refusal::kBehind) return;
  const Refusal refusal = report->reason;
  if (const Instant now = loop_.clock().Now(); now >= log_second_end_) {
    log_second_end_ = now + std::chrono::seconds(1);
    lines_in_second_ = 0;
  }
  if (++lines_in_second_ > kRefusalLinesPerSecond) return;
  if (refusal == Refusal::kSilentUpload) {
    return log::Warn("Ended an upload, because its sender is silent");
  }
  if (refusal == Refusal::kDamagedWrite) {
    return log::Warn(
        "Withheld a damaged write; if this repeats, set the sender's handoff queues aside",
        {{"shard", report->written_shard.value()}});
  }
  log::Warn("Refused a read", {{"reason", Name(refusal)}, {"error", report->node_error}});
}

}  // namespace almanac::gateway
