// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/poll_barrier.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "base/os/await.h"
#include "http/url.h"

namespace almanac::server {
namespace {

/// A server that has vanished is asked again after this time.
constexpr std::chrono::seconds kAskTimeout{2};
constexpr std::size_t kReportBytesMax = 4 * limits::kKiB;

}  // namespace

void PollBarrier::Await(MetaIndex index) {
  const PollSurvey survey = env_.survey();
  if (survey.nodes == 0) return;
  Ticket ticket = 0;
  const Status passed = almanac::Await<void>(
      [&](const std::function<void(Status)>& done) {
        ticket = Add(index, survey, [done] { done(Status()); });
      },
      env_.clock.Now() + kPatience, "the polls of the data nodes");
  if (!passed) Expire(ticket);
}

void PollBarrier::Await(MetaIndex index, http::Loop& loop, Task done) {
  if (!loop.IsCurrent()) {
    return loop.Post([this, index, &loop, done = std::move(done)] { Await(index, loop, done); });
  }
  const PollSurvey survey = env_.survey();
  if (survey.nodes == 0) return done();
  const Ticket ticket = Add(index, survey, [&loop, done = std::move(done)] { loop.Post(done); });
  loop.PostAfter(kPatience, [this, ticket] { Expire(ticket); });
}

std::shared_ptr<OpenPoll> PollBarrier::NotePoll(MetaIndex seen) {
  auto poll = polls_->Open(seen, env_.clock.Now());
  Release();
  return poll;
}

void PollBarrier::Report(const PollCounts& known, http::Loop& loop,
                         std::function<void(std::string)> done) {
  std::unique_lock lock(mutex_);
  const Ticket ticket = next_ticket_++;
  readers_.emplace(ticket, Reader{FormatPollCounts(known), std::move(done)});
  lock.unlock();
  Release();
  loop.PostAfter(kReportTime, [this, ticket] { Expire(ticket); });
}

PollBarrier::Ticket PollBarrier::Add(MetaIndex index, const PollSurvey& survey, Task done) {
  std::unique_lock lock(mutex_);
  const Ticket ticket = next_ticket_++;
  waiters_.emplace(ticket, Waiter{index, survey.nodes, std::move(done)});
  std::erase_if(servers_, [&](const auto& server) {
    return !std::ranges::contains(survey.servers, server.first);
  });
  for (const std::string& address : survey.servers) servers_.try_emplace(address);
  lock.unlock();
  Release();
  for (const std::string& address : survey.servers) Ask(address);
  return ticket;
}

void PollBarrier::Expire(Ticket ticket) {
  std::unique_lock lock(mutex_);
  const auto waiter = waiters_.extract(ticket);
  const auto reader = readers_.extract(ticket);
  lock.unlock();
  if (waiter) waiter.mapped().done();
  if (reader) reader.mapped().done(FormatPollCounts(polls_->counts()));
}

void PollBarrier::Release() {
  std::unique_lock lock(mutex_);
  if (waiters_.empty() && readers_.empty()) return;
  PollCounts counts = polls_->counts();
  const std::string own = FormatPollCounts(counts);
  for (const auto& [address, server] : servers_) {
    for (const auto& [index, nodes] : server.counts) counts[index] += nodes;
  }
  std::vector<Task> due;
  std::erase_if(waiters_, [&](const auto& entry) {
    const Waiter& waiter = entry.second;
    const bool has_passed = CountFrom(counts, waiter.index) >= waiter.nodes;
    if (has_passed) due.push_back(waiter.done);
    return has_passed;
  });
  std::erase_if(readers_, [&](const auto& entry) {
    const bool has_news = entry.second.known != own;
    if (has_news) due.emplace_back([done = entry.second.done, &own] { done(own); });
    return has_news;
  });
  lock.unlock();
  for (const Task& task : due) task();
}

void PollBarrier::Ask(const std::string& address) {
  if (!http::ParseHostPort(address)) return;
  std::unique_lock lock(mutex_);
  const auto server = servers_.find(address);
  if (waiters_.empty() || server == servers_.end()) return;
  if (std::exchange(server->second.is_asked, true)) return;
  const std::string known = FormatPollCounts(server->second.counts);
  lock.unlock();
  http::ClientRequest request;
  request.url = env_.scheme + "://" + address + "/polls?known=" + known;
  request.headers.Set("User-Agent", kPeerUserAgent);
  env_.credential.AddTo(request.headers);
  request.deadline = env_.clock.Now() + kAskTimeout;
  request.max_response_bytes = kReportBytesMax;
  env_.peers.Send(
      std::move(request),
      [this, address](const Result<http::ClientResponse>& response) { Hear(address, response); });
}

void PollBarrier::Hear(const std::string& address, const Result<http::ClientResponse>& response) {
  const std::optional<PollCounts> counts =
      response && response->status == 200 ? ParsePollCounts(response->body) : std::nullopt;
  std::unique_lock lock(mutex_);
  const auto server = servers_.find(address);
  if (server == servers_.end()) return;
  server->second = Server{counts.value_or(PollCounts())};
  lock.unlock();
  // After a failure only the next waiter asks again, so a dead server causes no busy loop.
  if (!counts) return;
  Release();
  Ask(address);
}

}  // namespace almanac::server
