// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/poll_loop.h"

#include <utility>

namespace almanac::testing {
namespace {

/// After a failure, and before looking again for a list.
constexpr std::chrono::seconds kPollPause{1};

}  // namespace

void PollLoop::Start() {
  is_starting_ = is_saved_ = !parts_.servers.empty();
  Next();
}

void PollLoop::Restart() {
  ++generation_;
  at_ = 0;
  Next();
}

void PollLoop::NextAfterPause() {
  parts_.effects.RunAfter(kPollPause, [this, generation = generation_] {
    if (generation == generation_) Next();
  });
}

void PollLoop::Next() {
  if (parts_.servers.empty()) return NextAfterPause();
  if (at_ >= parts_.servers.size()) at_ = 0;
  MetaRequest request;
  request.server = parts_.servers[at_];
  request.target = "/?index=" + std::to_string(parts_.view.index().value());
  ++outstanding_;
  parts_.caller.Send(std::move(request),
                     [this, generation = generation_](const Result<http::ClientResponse>& answer) {
                       --outstanding_;
                       if (generation != generation_) return OnAbandonedAnswer(answer);
                       OnAnswer(answer);
                     });
}

void PollLoop::OnAnswer(const Result<http::ClientResponse>& answer) {
  if (const Status taken = Take(answer); !taken) {
    parts_.journal.push_back("poll: " + taken.error().message);
    ++at_;
    return NextAfterPause();
  }
  at_ = 0;
  ++snapshots_taken_;
  // Only now, so that a join or a command returns after client.json is written.
  parts_.view.WakeWaiters();
  taken_();
  Next();
}

void PollLoop::OnAbandonedAnswer(const Result<http::ClientResponse>& answer) {
  MetadataView abandoned("");
  if (answer && answer->status == 200 && abandoned.Take(answer->body)) {
    Save(abandoned.MetaServers());
  }
}

void PollLoop::Save(const std::vector<std::string>& servers) {
  if (const Status saved = parts_.disk.SaveServers(servers); !saved) {
    parts_.journal.push_back("client.json: " + saved.error().message);
  }
}

Status PollLoop::Take(const Result<http::ClientResponse>& answer) {
  if (!answer) return std::unexpected(answer.error());
  if (answer->status != 200) {
    return Fail(ErrorCode::kUnavailable,
                "meta server returned non-200: " + std::to_string(answer->status));
  }
  if (Status taken = parts_.view.Take(answer->body); !taken) return taken;
  if (std::exchange(is_starting_, false)) return {};
  std::vector<std::string> servers = parts_.view.MetaServers();
  if (is_saved_ && servers == parts_.servers) return {};
  parts_.servers = std::move(servers);
  is_saved_ = true;
  Save(parts_.servers);
  return {};
}

}  // namespace almanac::testing
