// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/client_test_kit.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/os/await.h"
#include "model/apply/apply.h"
#include "testing/patience.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::client {
namespace {

model::GroupId GroupNumbered(std::uint8_t number) {
  model::GroupId group{};
  group.fill(number);
  return group;
}

/// As the real client has it: one whose outcome can't be unknown.
bool IsRead(const http::ClientRequest& request) {
  return request.method == "GET" && !request.changes_something;
}

/// The server and the rest of "http://m1:8091/path".
std::pair<std::string, std::string> SplitUrl(const std::string& url) {
  const std::size_t host = url.find("://") + 3;
  const std::size_t path = url.find('/', host);
  return {url.substr(host, path - host), url.substr(path)};
}

/// The number that follows `key`, such as "index=", in a URL. It is 0 if there is none.
std::uint64_t NumberAfter(std::string_view key, std::string_view url) {
  std::uint64_t number = 0;
  if (const std::size_t at = url.find(key); at != std::string_view::npos) {
    std::from_chars(url.data() + at + key.size(), url.data() + url.size(), number);
  }
  return number;
}

}  // namespace

bool Eventually(const std::function<bool()>& holds) {
  const SystemClock clock;
  return PollUntil(clock, clock.Now() + Patiently(kTestTimeout), std::chrono::milliseconds(1),
                   holds);
}

FakeService::FakeService(std::uint8_t group)
    : cluster_(model::BootstrapCluster(GroupNumbered(group), AddressOf(1), "m1:8089")) {
  for (int i = 1; i <= kServers; ++i) {
    (void)Apply(model::CreateMetaNode{AddressOf(i), "m" + std::to_string(i) + ":8089", 5});
  }
}

void FakeService::SetHook(Hook hook) {
  const std::lock_guard lock(mutex_);
  hook_ = std::move(hook);
}
void FakeService::SetOverride(Override override) {
  const std::lock_guard lock(mutex_);
  override_ = std::move(override);
}
void FakeService::SetDown(const std::string& server, bool is_down) {
  std::vector<Done> cut;
  {
    const std::lock_guard lock(mutex_);
    if (!is_down) {
      down_.erase(server);
      return;
    }
    down_.insert(server);
    for (auto it = held_.begin(); it != held_.end();) {
      if (it->second.server != server) {
        ++it;
        continue;
      }
      cut.push_back(std::move(it->second.done));
      it = held_.erase(it);
    }
  }
  for (const Done& done : cut) done(Fail(ErrorCode::kUnavailable, "connection reset by peer"));
}
void FakeService::SetAllDown() {
  for (int i = 1; i <= kServers; ++i) SetDown(AddressOf(i), true);
}

void FakeService::SetLeader(int server) {
  const std::lock_guard lock(mutex_);
  leader_ = AddressOf(server);
}
void FakeService::SetAlias(const std::string& alias, const std::string& server) {
  const std::lock_guard lock(mutex_);
  aliases_[alias] = server;
}
void FakeService::SetForeign(bool is_foreign) {
  const std::lock_guard lock(mutex_);
  is_foreign_ = is_foreign;
}

void FakeService::ReplaceHistory(std::uint8_t group, std::uint64_t index) {
  std::vector<std::pair<Done, http::ClientResponse>> woken;
  {
    const std::lock_guard lock(mutex_);
    model::PublicState state = cluster_->public_state();
    state.index = MetaIndex(index);
    model::PrivateState internal = cluster_->private_state();
    internal.group_id = GroupNumbered(group);
    cluster_ = std::make_shared<const model::Cluster>(std::move(state), std::move(internal));
    for (auto& [ticket, held] : held_) woken.emplace_back(std::move(held.done), SnapshotLocked());
    held_.clear();
  }
  Complete(std::move(woken));
}

void FakeService::EnableRelay() {
  const std::lock_guard lock(mutex_);
  has_relay_ = true;
}

void FakeService::EnableBoundedPolls() {
  const std::lock_guard lock(mutex_);
  has_bounded_polls_ = true;
}

void FakeService::StartFrom(std::shared_ptr<const model::Cluster> copy) {
  const std::lock_guard lock(mutex_);
  cluster_ = std::move(copy);
}

void FakeService::ForgetSessions() {
  const std::lock_guard lock(mutex_);
  model::PrivateState internal = cluster_->private_state();
  internal.sessions = {};
  cluster_ = std::make_shared<const model::Cluster>(cluster_->public_state(), std::move(internal));
}

model::Applied FakeService::ApplyLocked(const model::Command& command,
                                        const std::optional<model::CommandId>& id) {
  model::EntryContext context;
  context.log_index = LogIndex(++entries_);
  context.term = Term(2);
  context.wall_now = WallTime{1'700'000'000'000'000'000};
  context.random = entries_;
  context.command_id = id;
  const MetaIndex before = cluster_->index();
  model::Applied applied = model::Apply(cluster_, command, context);
  if (applied.next->index() > before) ++executed_;
  cluster_ = applied.next;
  return applied;
}

model::Applied FakeService::Apply(const model::Command& command) {
  std::vector<std::pair<Done, http::ClientResponse>> woken;
  model::Applied applied;
  {
    const std::lock_guard lock(mutex_);
    applied = ApplyLocked(command, std::nullopt);
    woken = TakeWokenLocked();
  }
  Complete(std::move(woken));
  return applied;
}

std::shared_ptr<const model::Cluster> FakeService::cluster() const {
  const std::lock_guard lock(mutex_);
  return cluster_;
}
int FakeService::executed() const {
  const std::lock_guard lock(mutex_);
  return executed_;
}
int FakeService::requests(std::string_view path) const {
  const std::lock_guard lock(mutex_);
  const auto it = requests_.find(path);
  return it == requests_.end() ? 0 : it->second;
}
int FakeService::requests_to(const std::string& server) const {
  const std::lock_guard lock(mutex_);
  const auto it = requests_to_.find(server);
  return it == requests_to_.end() ? 0 : it->second;
}
std::set<std::string> FakeService::authorizations(const std::string& server) const {
  const std::lock_guard lock(mutex_);
  const auto it = authorizations_.find(server);
  return it == authorizations_.end() ? std::set<std::string>() : it->second;
}

http::ClientResponse FakeService::PlainLocked(int status, std::string body) const {
  http::ClientResponse response;
  response.status = status;
  response.body = std::move(body);
  response.headers.Set("Influxdb-Metaindex", std::to_string(cluster_->index().value()));
  if (!is_foreign_) {
    response.headers.Set("Almanac-Group", model::GroupIdText(cluster_->group_id()));
    response.headers.Set("Almanac-Members", kMembers);
  }
  return response;
}

http::ClientResponse FakeService::SnapshotLocked() const {
  return PlainLocked(200, wire::EncodeData(*cluster_));
}

http::ClientResponse FakeService::ExecuteLocked(const std::string& body) {
  const auto command = wire::DecodeCommand(body, wire::Source::kClient);
  const auto id = wire::DecodeCommandId(body);
  if (!command || !id) return PlainLocked(400, "{\"error\":\"unable to unmarshal command\"}");
  const model::Applied applied =
      ApplyLocked(*command, is_foreign_ ? std::optional<model::CommandId>() : *id);
  return PlainLocked(200, wire::EncodeResponse(wire::ResponseOf(applied.outcome, applied.index)));
}

std::vector<std::pair<http::Client::Done, http::ClientResponse>> FakeService::TakeWokenLocked() {
  std::vector<std::pair<Done, http::ClientResponse>> woken;
  for (auto it = held_.begin(); it != held_.end();) {
    if (it->second.seen >= cluster_->index()) {
      ++it;
      continue;
    }
    woken.emplace_back(std::move(it->second.done), SnapshotLocked());
    it = held_.erase(it);
  }
  return woken;
}

void FakeService::Complete(std::vector<std::pair<Done, http::ClientResponse>> woken) {
  for (auto& [done, response] : woken) done(std::move(response));
}

std::optional<http::ClientResponse> FakeService::HandleLocked(const std::string& server,
                                                              const http::ClientRequest& request,
                                                              std::uint64_t ticket,
                                                              const Done& done) {
  const std::string target = SplitUrl(request.url).second;
  const std::string path = target.substr(0, target.find('?'));
  const auto meant = request.headers.Get("Almanac-Group");
  if (!is_foreign_ && meant && *meant != model::GroupIdText(cluster_->group_id())) {
    return PlainLocked(503, R"({"error":"not for this server"})");
  }
  const bool is_relayed = has_relay_ && request.headers.Get("X-Almanac-Relay");
  const bool is_for_leader =
      path == "/execute" || target.find("consistent=true") != std::string::npos;
  if (is_for_leader && server != leader_ && !is_relayed) {
    http::ClientResponse redirect = PlainLocked(307, "");
    redirect.headers.Set("Location", "http://" + leader_ + target);
    return redirect;
  }
  if (path == "/execute") return ExecuteLocked(request.body);
  if (path == "/ping") return PlainLocked(200, "m1:8089");
  if (path == "/status") {
    return PlainLocked(200, R"({"nodeType":"meta","leader":"m1:8089","httpAddr":"m1:8091",)"
                            R"("raftAddr":"m1:8089","peers":["m1:8089","m2:8089","m3:8089"]})");
  }
  if (path != "/") return PlainLocked(404, "404 page not found\n");
  const std::uint64_t seen = NumberAfter("index=", target);
  if (seen < cluster_->index().value()) return SnapshotLocked();
  // Above the Index: another history, answered at the next command (contracts 11).
  held_.emplace(ticket, Held{std::min(MetaIndex(seen), cluster_->index()), server, done});
  return std::nullopt;
}

FakeTransport::FakeTransport(FakeService& service)
    : service_(service), timers_([shared = shared_] { shared->RunTimers(); }) {}

FakeTransport::~FakeTransport() {
  Stop();
  timers_.join();
}

void FakeTransport::Shared::Finish(std::uint64_t ticket, Result<http::ClientResponse> result) {
  http::Client::Done done;
  {
    const std::lock_guard lock(mutex);
    const auto it = pending.find(ticket);
    if (it == pending.end()) return;
    done = std::move(it->second.done);
    pending.erase(it);
  }
  done(std::move(result));
}

void FakeTransport::Shared::Leave(std::uint64_t ticket) {
  const std::lock_guard lock(mutex);
  if (const auto it = pending.find(ticket); it != pending.end()) it->second.is_left = true;
}

void FakeTransport::Shared::AnswerAfter(std::uint64_t ticket, Duration wait,
                                        http::ClientResponse response) {
  const Instant due = std::chrono::steady_clock::now() + wait;
  const std::lock_guard lock(mutex);
  const auto it = pending.find(ticket);
  if (it == pending.end() || it->second.deadline <= due) return;
  it->second.deadline = due;
  it->second.late = std::move(response);
}

void FakeTransport::Shared::RunTimers() {
  std::unique_lock lock(mutex);
  while (!is_stopped) {
    changed.wait_for(lock, std::chrono::milliseconds(2));
    const Instant now = std::chrono::steady_clock::now();
    std::vector<std::pair<std::uint64_t, Result<http::ClientResponse>>> late;
    for (const auto& [ticket, request] : pending) {
      if (request.is_left && request.deadline <= now) late.emplace_back(ticket, request.late);
    }
    lock.unlock();
    for (auto& [ticket, result] : late) Finish(ticket, std::move(result));
    lock.lock();
  }
}

void FakeTransport::Send(http::ClientRequest request, http::Client::Done done) {
  const std::string server = SplitUrl(request.url).first;
  const std::uint64_t ticket = [this] {
    const std::lock_guard lock(service_.mutex_);
    return service_.next_ticket_++;
  }();
  const bool is_stopped = [&] {
    const std::lock_guard lock(shared_->mutex);
    if (!shared_->is_stopped) {
      const ErrorCode code = IsRead(request) ? ErrorCode::kTimeout : ErrorCode::kUnknownOutcome;
      shared_->pending.emplace(
          ticket, Pending{request.deadline, done, false, Fail(code, "no answer in time")});
    }
    return shared_->is_stopped;
  }();
  if (is_stopped) {
    done(Fail(ErrorCode::kClosed, "the client was stopped"));
    return;
  }
  const auto finish = [shared = shared_, ticket](Result<http::ClientResponse> result) {
    shared->Finish(ticket, std::move(result));
  };
  const std::chrono::milliseconds wait(NumberAfter("&wait=", request.url));
  std::optional<http::ClientResponse> response;
  std::optional<http::ClientResponse> unchanged;
  std::vector<std::pair<http::Client::Done, http::ClientResponse>> woken;
  Fault fault = Fault::kNone;
  {
    const std::lock_guard lock(service_.mutex_);
    const std::string path = SplitUrl(request.url).second;
    ++service_.requests_[path.substr(0, path.find('?'))];
    ++service_.requests_to_[server];
    if (const auto value = request.headers.Get("Authorization")) {
      service_.authorizations_[server].insert(std::string(*value));
    }
    if (service_.hook_) fault = service_.hook_(server, request);
    if (service_.down_.contains(server)) fault = Fault::kRefuse;
    if (fault != Fault::kRefuse && fault != Fault::kDropRequest && fault != Fault::kHang) {
      if (service_.override_) response = service_.override_(server, request);
      const auto alias = service_.aliases_.find(server);
      const std::string& asked = alias == service_.aliases_.end() ? server : alias->second;
      if (!response) response = service_.HandleLocked(asked, request, ticket, finish);
      if (!response && service_.has_bounded_polls_ && wait.count() > 0) {
        unchanged = service_.PlainLocked(204, "");
      }
      woken = service_.TakeWokenLocked();
    }
  }
  FakeService::Complete(std::move(woken));
  switch (fault) {
    case Fault::kRefuse:
      finish(Fail(ErrorCode::kUnavailable, "connection refused"));
      return;
    case Fault::kDropRequest:
    case Fault::kDropReply:
      finish(Fail(IsRead(request) ? ErrorCode::kUnavailable : ErrorCode::kUnknownOutcome,
                  "the connection ended without an answer"));
      return;
    case Fault::kHang:
    case Fault::kHangAfter:
      shared_->Leave(ticket);
      return;
    case Fault::kGarbage:
      response->body = "\x07garbage";
      break;
    case Fault::kNone:
      break;
  }
  if (unchanged) shared_->AnswerAfter(ticket, wait, std::move(*unchanged));
  if (!response) return shared_->Leave(ticket);
  finish(std::move(*response));
}

void FakeTransport::Stop() {
  std::map<std::uint64_t, Pending> cut;
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->is_stopped = true;
    cut.swap(shared_->pending);
  }
  shared_->changed.notify_all();
  {
    const std::lock_guard lock(service_.mutex_);
    for (const auto& [ticket, request] : cut) service_.held_.erase(ticket);
  }
  for (auto& [ticket, request] : cut) {
    request.done(Fail(ErrorCode::kClosed, "the client was stopped"));
  }
}

MetaClientOptions TestOptions() {
  MetaClientOptions options;
  options.servers = {FakeService::AddressOf(1), FakeService::AddressOf(2),
                     FakeService::AddressOf(3)};
  options.call_timeout = std::chrono::seconds(2);
  return options;
}

MetaClientOptions SavingOptions() {
  MetaClientOptions options = TestOptions();
  options.directory = "/state";
  return options;
}

std::unique_ptr<MetaClient> MakeClient(FakeService& service, MetaClientOptions options,
                                       std::shared_ptr<FileSystem> files,
                                       std::shared_ptr<const Clock> clock) {
  Effects effects;
  effects.clock = clock != nullptr ? std::move(clock) : std::make_shared<const SystemClock>();
  effects.random = std::make_shared<LockedRandom>(11);
  effects.files =
      files != nullptr ? std::move(files) : std::make_shared<testing::FaultyFileSystem>();
  effects.transport = std::make_unique<FakeTransport>(service);
  return std::make_unique<MetaClient>(
      std::make_unique<Core>(std::move(options), std::move(effects)));
}

}  // namespace almanac::client
