// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/live_data_node.h"

#include <utility>

#include "base/log.h"
#include "testing/data_node/users_port.h"

namespace almanac::testing {
namespace {

constexpr unsigned kDialers = 16;
constexpr std::size_t kDialsQueuedMax = 1024;
constexpr std::chrono::seconds kDialPatience{30};
constexpr std::chrono::seconds kConnectPatience{5};
constexpr std::size_t kWriteBytesMax = 25'000'000;
constexpr std::size_t kShardBytesMax = 64 * 1024 * 1024;

/// The address that the node calls from, so that machines tell nodes of one test apart. Empty where
/// its host is a name.
std::string CallingAddress(const std::string& tcp_address) {
  const auto at = ParseHostPort(tcp_address);
  return at && !at->host.empty() && ParseNumeric(*at) ? at->host : std::string();
}

/// Says `bytes` and hears the other side out.
Result<std::string> DialAndListen(const Clock& clock, const std::string& address,
                                  const std::string& bytes, const http::ByteStreamOptions& options,
                                  std::stop_token stop) {
  auto stream = http::ByteStream::Connect(clock, address, options, std::move(stop));
  if (!stream) return std::unexpected(stream.error());
  const Deadline deadline = clock.Now() + kDialPatience;
  if (const Status sent = (*stream)->Write(bytes, deadline); !sent) {
    return std::unexpected(sent.error());
  }
  std::string heard;
  std::string piece(std::size_t{64} * 1024, '\0');
  while (heard.size() < kShardBytesMax) {
    const auto got = (*stream)->ReadSome(piece, deadline);
    if (!got) return std::unexpected(got.error());
    if (*got == 0) return heard;
    heard.append(piece, 0, *got);
  }
  return Fail(ErrorCode::kExhausted, address + " doesn't come to an end");
}

}  // namespace

class LiveDataNode::Effects final : public DataNodeEffects {
 public:
  explicit Effects(LiveDataNode& live) : live_(live) {}

  void Call(http::ClientRequest request, Answered done) override {
    live_.client_->Send(std::move(request), [loop = live_.loop_, done = std::move(done)](
                                                Result<http::ClientResponse> answer) {
      loop->Post([done, answer = std::move(answer)]() mutable { done(std::move(answer)); });
    });
  }

  void Dial(const std::string& address, std::string bytes, Heard done) override {
    http::ByteStreamOptions options;
    options.use_tls = live_.tls_ != nullptr;
    options.tls = {live_.settings_.trusts_anybody, live_.settings_.ca_file};
    options.connect_timeout = kConnectPatience;
    const bool is_taken = live_.dialers_->Submit([this, address, bytes = std::move(bytes), options,
                                                  done, loop = live_.loop_] {
      auto heard = DialAndListen(live_.clock_, address, bytes, options, live_.stop_.get_token());
      loop->Post([done, heard = std::move(heard)]() mutable { done(std::move(heard)); });
    });
    if (!is_taken) {
      live_.loop_->Post([done] { done(Fail(ErrorCode::kExhausted, "too many calls at once")); });
    }
  }

  void RunAfter(Duration delay, Task task) override {
    live_.loop_->RunAt(live_.clock_.Now() + delay, std::move(task));
  }
  [[nodiscard]] const Clock& clock() const override { return live_.clock_; }
  [[nodiscard]] FileSystem& files() override { return live_.files_; }

 private:
  LiveDataNode& live_;
};

Result<std::unique_ptr<LiveDataNode>> LiveDataNode::Start(LiveDataNodeSettings settings) {
  std::unique_ptr<LiveDataNode> live(new LiveDataNode(std::move(settings)));
  if (Status opened = live->Open(); !opened) return std::unexpected(opened.error());
  return live;
}

LiveDataNode::LiveDataNode(LiveDataNodeSettings settings) : settings_(std::move(settings)) {}

Status LiveDataNode::Open() {
  auto loop = EventLoop::Create(clock_);
  if (!loop) return std::unexpected(loop.error());
  loop_ = std::move(*loop);
  http::ClientOptions options;
  options.tls = {settings_.trusts_anybody, settings_.ca_file};
  options.name = "data-node";
  options.local_address = CallingAddress(settings_.node.tcp_address);
  auto client = http::Client::Create(clock_, options);
  if (!client) return std::unexpected(client.error());
  client_ = std::move(*client);
  dialers_ = std::make_unique<WorkerPool>("data-dial", kDialers, kDialsQueuedMax);
  effects_ = std::make_unique<Effects>(*this);
  node_ = std::make_unique<DataNode>(settings_.node, *effects_);
  if (Status listening = ListenForRecords(); !listening) return listening;
  if (Status started = node_->Start(); !started) return started;
  node_->WhenServing([this] { OpenUsersPort(); });
  thread_ = std::make_unique<Thread>("data-node", [this] { loop_->Run(); });
  return {};
}

LiveDataNode::~LiveDataNode() {
  stop_.request_stop();
  if (client_) client_->Stop();
  if (dialers_) dialers_->Stop();
  if (loop_) loop_->Stop();
  thread_.reset();
  // After the loop: what the node still wanted done is destroyed unrun.
  if (users_) users_->Stop(clock_.Now());
  links_.clear();
}

Status LiveDataNode::ListenForRecords() {
  if (!settings_.tls_certificate.empty()) {
    auto tls = tls::ServerContext::Load({settings_.tls_certificate, settings_.tls_key, {}}, clock_);
    if (!tls) return std::unexpected(tls.error());
    tls_ = std::move(*tls);
  }
  const auto at =
      ParseHostPort(settings_.tcp_bind.empty() ? settings_.node.tcp_address : settings_.tcp_bind);
  if (!at) return std::unexpected(at.error());
  auto listener = ListenTcp(*at);
  if (!listener) return std::unexpected(listener.error());
  listener_ = std::move(*listener);
  return loop_->Watch(listener_.get(), Readiness::kReadable, [this](Readiness) { OnAcceptable(); });
}

void LiveDataNode::OnAcceptable() {
  for (;;) {
    auto next = AcceptTcp(listener_.get());
    if (!next || !next->has_value()) return;
    links_.emplace_back();
    const auto place = std::prev(links_.end());
    *place = std::make_unique<SessionLink>(*loop_, *node_, std::move(**next), tls_.get(),
                                           [this, place] { links_.erase(place); });
    if (!(*place)->Start()) links_.erase(place);
  }
}

void LiveDataNode::OpenUsersPort() {
  http::ServerOptions options;
  options.address = settings_.http_bind.empty() ? settings_.node.http_address : settings_.http_bind;
  options.threads = 1;
  options.name = "data-users";
  options.body_timeout = std::chrono::hours(1);  // A real node has no limit.
  options.body_bytes_max = [](std::string_view) { return kWriteBytesMax; };
  auto users =
      http::Server::Listen(options, clock_, [this](std::shared_ptr<http::Exchange> exchange) {
        Post([exchange = std::move(exchange)](DataNode& node) { AnswerUser(node, exchange); });
      });
  if (!users) {
    log::Failure("no port for users", {{"error", users.error().message}});
    return;
  }
  users_ = std::move(*users);
}

}  // namespace almanac::testing
