// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/verdict_poller.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include "base/log.h"
#include "base/numbers.h"
#include "base/os/named_file.h"
#include "base/os/socket.h"
#include "base/text/hex.h"
#include "base/text/lists.h"
#include "credentials/token.h"
#include "http/json.h"
#include "http/json_fields.h"
#include "http/url.h"
#include "wire/gateway_protocol.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::milliseconds kBetweenPollRounds{500};
/// The time for a response that the leader does not hold. Two dead servers then leave time for a
/// third within kVerdictWaitMax.
constexpr std::chrono::milliseconds kFirstVerdictTimeout{800};
/// It applies once reads no longer wait, so that a distant or slow leader is heard too.
constexpr std::chrono::seconds kVerdictTimeout{3};
/// After a false hint, a hurried round thus reaches the leader before the next hint is followed.
constexpr std::chrono::seconds kBetweenHints{2};
/// They must fit into a header. The others follow in later requests.
constexpr std::size_t kDamagedShardsMax = 200;
constexpr std::size_t kUnheardDeletesMax = 16;
constexpr std::size_t kServerListBytesMax = std::size_t{1} << 20U;
constexpr std::size_t kVerdictBytesMax = std::size_t{8} << 20U;

std::vector<ShardId> SortedShardsIn(const boost::json::object& verdict, std::string_view key) {
  const std::vector<std::uint64_t> numbers = http::JsonNumbers(verdict, key);
  std::vector<ShardId> shards(numbers.begin(), numbers.end());
  std::ranges::sort(shards);
  return shards;
}

wire::DownMembers DownMembersIn(const boost::json::object& verdict) {
  return {http::JsonTexts(verdict, "down-servers"), http::JsonTexts(verdict, "down-data-nodes")};
}

std::vector<std::string> HexNamesIn(const boost::json::object& object, std::string_view key) {
  std::vector<std::string> names = http::JsonTexts(object, key);
  for (std::string& name : names) name = HexDecode(name).value_or("");
  return names;
}

/// Null if the verdict repeats the id `known`.
std::shared_ptr<const wire::QueryRoutes> RoutesIn(const boost::json::object& verdict,
                                                  std::uint64_t known) {
  const auto routes = std::make_shared<wire::QueryRoutes>();
  const boost::json::object* sent = http::FindJsonObject(verdict, "routes");
  if (sent == nullptr) return routes;
  routes->id = ParseUnsigned(http::JsonText(*sent, "id")).value_or(0);
  if (routes->id == known) return nullptr;
  for (const boost::json::object& node : http::JsonObjects(*sent, "nodes")) {
    routes->nodes.push_back({http::JsonText(node, "tcp"), http::JsonText(node, "http"),
                             http::JsonFlag(node, "running"), http::JsonFlag(node, "fit")});
  }
  for (const boost::json::object& each : http::JsonObjects(*sent, "databases")) {
    const wire::DatabaseRoute route{
        http::JsonNumbers(each, "owners"), http::JsonNumbers(each, "homes"),
        http::JsonNumbers(each, "behind"), http::JsonFlag(each, "unsettled")};
    for (const std::string& name : HexNamesIn(each, "names"))
      routes->databases.emplace(name, route);
  }
  routes->monitors = HexNamesIn(*sent, "monitors");
  routes->drives_deletes = http::JsonFlag(*sent, "drives-deletes");
  return routes;
}

}  // namespace

Task VerdictPoller::UnlessSuperseded(Task task) {
  return [this, attempt = ++attempt_, task = std::move(task)] {
    if (attempt == attempt_) task();
  };
}

void VerdictPoller::Update() {
  const ReadGate& gate = env_.gate;
  const bool is_new_start = std::exchange(start_, gate.start()) != gate.start();
  const std::optional<Instant> wait_end = gate.wait_end();
  if (std::exchange(wait_end_, wait_end) != wait_end && wait_end) {
    env_.run_at(*wait_end, env_.on_change);
  } else if (!is_new_start) {
    return;
  }
  is_hurried_ = true;
  BeginRound();
}

void VerdictPoller::FollowHint(const std::string& leader) {
  const Instant now = env_.clock.Now();
  const bool is_asked = !servers_.empty() && servers_.back() == leader;
  if (is_asked || now < next_hint_at_ || !std::ranges::contains(listed_, leader)) return;
  next_hint_at_ = now + kBetweenHints;
  if (!leader_.empty()) lost_leader_ = std::exchange(leader_, "");
  hinted_ = leader;
  is_hurried_ = true;
  BeginRound();
}

void VerdictPoller::ReportDeletes() {
  // A stream of deletes must not starve the verdicts.
  if (is_held_ && unheard_deletes_.empty() && env_.unordered_deletes != nullptr &&
      !env_.unordered_deletes->empty()) {
    Ask();
  }
}

void VerdictPoller::BeginRound() {
  is_held_ = false;
  verdict_id_.clear();
  failure_ = "none of the listed meta servers is the leader";
  const auto text = std::make_shared<Result<std::string>>();
  const std::string path = env_.config.meta_dir + "/client.json";
  const Task then = UnlessSuperseded([this, text, path] {
    servers_ = http::JsonTexts(http::ParseJsonObject(text->value_or("")), "MetaServers");
    std::erase_if(servers_, [](const std::string& each) { return !ParseHostPort(each); });
    if (servers_.empty()) {
      servers_ = env_.default_servers;
    } else if (!std::exchange(has_compared_lists_, true) && !env_.default_servers.empty() &&
               std::ranges::find_first_of(servers_, env_.default_servers) == servers_.end()) {
      log::Warn("-meta-servers names none of the node's meta servers; check it", {{"file", path}});
    }
    listed_ = servers_;
    PublishServers();
    if (servers_.empty()) {
      return PauseRound(*text ? path + " names no meta server; run add-data"
                              : "cannot read the node's meta servers: " + text->error().message);
    }
    std::ranges::reverse(servers_);
    // Its host may be off, and its timeout would then delay the next leader's first verdict.
    const auto lost = std::ranges::find(servers_, lost_leader_);
    if (lost != servers_.end()) std::rotate(servers_.begin(), lost, lost + 1);
    const auto leader = std::ranges::find(servers_, leader_.empty() ? hinted_ : leader_);
    if (leader != servers_.end()) std::iter_swap(leader, servers_.end() - 1);
    Ask();
  });
  const bool is_submitted = reader_.Submit([this, text, path, then] {
    *text = ReadNamedFile(env_.files, path, kServerListBytesMax);
    env_.run_at(env_.clock.Now(), then);
  });
  if (!is_submitted) PauseRound("an earlier read of " + path + " has not ended");
}

http::ClientRequest VerdictPoller::RequestTo(const std::string& server,
                                             const std::string& query) const {
  http::ClientRequest request;
  request.url = (env_.config.meta_tls ? "https://" : "http://") + server + "/read-verdict?" + query;
  request.deadline = env_.clock.Now() + kVerdictTimeout;
  request.max_response_bytes = kVerdictBytesMax;
  if (env_.config.has_long_pool()) request.headers.Add(std::string(wire::kLongPoolHeader), "true");
  if (env_.config.meta_auth) {
    request.headers.Add("Authorization", credentials::InternalAuthorization(env_.config.meta_secret,
                                                                            env_.clock.WallNow()));
  }
  return request;
}

void VerdictPoller::AskForDownMembers(const std::string& server) {
  if (!env_.on_down_members || lost_leader_.empty() || !leader_.empty()) return;
  const auto take = [this, server](const std::string& body) {
    if (!leader_.empty()) return;
    env_.on_down_members(DownMembersIn(http::ParseJsonObject(body)));
    env_.run_at(env_.clock.Now() + kBetweenPollRounds, [this, server, count = ++down_responses_] {
      if (count == down_responses_) AskForDownMembers(server);
    });
  };
  env_.sender.Send(
      RequestTo(server, "down-only=true"), [this, take](Result<http::ClientResponse> got) {
        if (!got || got->status != 200) return;
        env_.run_at(env_.clock.Now(), [take, body = std::move(got->body)] { take(body); });
      });
}

void VerdictPoller::Ask() {
  AskForDownMembers(servers_.back());
  const Instant now = env_.clock.Now();
  is_held_ = !verdict_id_.empty();
  http::ClientRequest request =
      RequestTo(servers_.back(), "node=" + http::Escape(env_.config.TcpAddress()) +
                                     "&start=" + start_ + "&known=" + http::Escape(verdict_id_));
  if (is_hurried_) request.deadline = now + kFirstVerdictTimeout;
  if (!verdict_id_.empty()) request.deadline += wire::kReadVerdictHold;
  // A shard that is damaged again during the request must be reported again.
  if (env_.damaged_shards != nullptr) unheard_.merge(std::exchange(*env_.damaged_shards, {}));
  if (!unheard_.empty()) {
    const auto named =
        unheard_ | std::views::take(kDamagedShardsMax) | std::ranges::to<std::vector>();
    request.headers.Add(std::string(wire::kDamagedWritesHeader), FormatList(named, " "));
  }
  if (env_.unordered_deletes != nullptr)
    unheard_deletes_.merge(std::exchange(*env_.unordered_deletes, {}));
  if (unheard_deletes_.size() > kUnheardDeletesMax) unheard_deletes_ = {""};
  if (!unheard_deletes_.empty()) {
    std::vector<std::string> words;
    words.reserve(unheard_deletes_.size());
    for (const std::string& name : unheard_deletes_) words.push_back("-" + HexEncode(name));
    request.headers.Add(wire::kUnorderedDeletesHeader, FormatList(words, " "));
  }
  if (env_.gate.is_refused()) request.headers.Add(wire::kNodeEndedHeader, "true");
  if (env_.routes != nullptr)
    request.headers.Add(wire::kRoutesHeader, std::to_string(env_.routes->id()));
  const auto response = std::make_shared<Result<http::ClientResponse>>();
  const Task then = UnlessSuperseded([this, response, now] { Receive(*response, now); });
  env_.sender.Send(std::move(request), [this, response, then](Result<http::ClientResponse> got) {
    *response = std::move(got);
    env_.run_at(env_.clock.Now(), then);
  });
}

void VerdictPoller::TakeReceipts(const boost::json::object& verdict) {
  for (const ShardId shard : SortedShardsIn(verdict, "recorded-damage")) unheard_.erase(shard);
  if (http::JsonFlag(verdict, "deletes-recorded")) unheard_deletes_.clear();
}

void VerdictPoller::Receive(const Result<http::ClientResponse>& response, Instant asked_at) {
  is_held_ = false;
  const boost::json::object body = http::ParseJsonObject(response ? response->body : "");
  verdict_id_ = response && response->status == 200 ? http::JsonText(body, "id") : "";
  if (verdict_id_.empty()) {
    // A follower redirects. The token goes only to the servers that this host names.
    if (!response) {
      failure_ = response.error().message;
    } else if (response->status / 100 != 3) {
      failure_ = servers_.back() + " responds with " + std::to_string(response->status) + ": " +
                 http::JsonText(body, "error");
    }
    if (servers_.back() == leader_) lost_leader_ = std::exchange(leader_, "");
    servers_.pop_back();
    return servers_.empty() ? PauseRound(failure_) : Ask();
  }
  leader_ = servers_.back();
  hinted_.clear();
  PublishServers();
  TakeReceipts(body);
  if (env_.on_dropped) env_.on_dropped(HexNamesIn(body, "dropped"));
  const Instant now = env_.clock.Now();
  // No request lasts this long, so the response has waited while this host was paused.
  if (now > asked_at + wire::kReadVerdictHold + kVerdictTimeout) return BeginRound();
  is_hurried_ = false;
  if (!std::exchange(logged_failure_, "").empty())
    log::Info("Got a verdict", {{"leader", leader_}});
  env_.gate.NoteVerdict(start_,
                        {SortedShardsIn(body, "behind"), SortedShardsIn(body, "covered"),
                         SortedShardsIn(body, "changing")},
                        asked_at, now);
  if (env_.routes != nullptr)
    env_.routes->NoteVerdict(RoutesIn(body, env_.routes->id()), asked_at, now);
  if (env_.on_down_members) env_.on_down_members(DownMembersIn(body));
  // The pause bounds the load if two gateways claim one node, and end each other's requests.
  env_.run_at(asked_at + kBetweenPollRounds / 5, UnlessSuperseded([this] { Ask(); }));
  env_.on_change();
}

void VerdictPoller::PublishServers() {
  if (env_.routes != nullptr) env_.routes->NoteServers({listed_, leader_});
}

void VerdictPoller::PauseRound(const std::string& why) {
  const Instant now = env_.clock.Now();
  is_hurried_ = false;
  if (env_.gate.VerdictAt(now) == nullptr && std::exchange(logged_failure_, why) != why) {
    log::Warn("No verdict from the leader; serving reads even if the node is behind",
              {{"error", why}});
  }
  env_.run_at(now + kBetweenPollRounds, UnlessSuperseded([this] { BeginRound(); }));
}

}  // namespace almanac::gateway
