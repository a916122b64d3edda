// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/node/raft_node.h"

#include <future>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "consensus/raft/node/inbox.h"
#include "consensus/raft/node/member_loop.h"
#include "consensus/raft/reads.h"

namespace almanac::consensus::raft {
namespace {

void Ignore(const Status&) {}

}  // namespace

Result<std::unique_ptr<RaftNode>> RaftNode::Start(const RaftNodeOptions& options,
                                                  const RaftNodeEnvironment& environment) {
  auto loop = EventLoop::Create(environment.clock);
  if (!loop) return std::unexpected(loop.error());
  std::unique_ptr<RaftNode> node(new RaftNode(options, environment, std::move(*loop)));
  std::promise<Status> started;
  node->thread_ = std::make_unique<Thread>("raft", [&started, raw = node.get()] {
    raw->Run([&started](Status status) { started.set_value(std::move(status)); });
  });
  if (Status status = started.get_future().get(); !status) {
    node->thread_.reset();
    return std::unexpected(status.error());
  }
  return node;
}

RaftNode::RaftNode(const RaftNodeOptions& options, const RaftNodeEnvironment& environment,
                   std::shared_ptr<EventLoop> loop)
    : options_(options),
      environment_(environment),
      loop_(std::move(loop)),
      inbox_(std::make_unique<Inbox>()),
      published_(std::make_unique<PublishedStatus>()) {}

RaftNode::~RaftNode() { Stop({}); }

void RaftNode::Run(const std::function<void(Status)>& started) {
  auto member = MemberLoop::Open(options_, environment_, loop_, *inbox_, *published_);
  if (!member) {
    started(std::unexpected(member.error()));
    return;
  }
  started({});
  loop_->Run();
}

void RaftNode::Stop(const StopOptions& options) {
  if (thread_ == nullptr) return;
  CHECK(!loop_->IsCurrent(), "the raft loop can't wait for its own end");
  if (options.hands_over && leadership().role == Role::kLeader) HandOver(options.deadline);
  Request([](MemberLoop& member, const StatusDone&) { member.BeginStop(); }, Ignore);
  thread_.reset();
}

void RaftNode::HandOver(Deadline deadline) {
  const auto promise = std::make_shared<std::promise<Status>>();
  std::future<Status> outcome = promise->get_future();
  TransferLeadership(RaftId(), [promise](Status status) { promise->set_value(std::move(status)); });
  if (outcome.wait_until(deadline) != std::future_status::ready) {
    log::Warn("leadership transfer failed", {{"error", "no outcome before the deadline"}});
  } else if (const Status status = outcome.get(); !status) {
    log::Warn("leadership transfer failed", {{"error", status.error().message}});
  }
}

template <typename Waiting>
void RaftNode::SubmitUnlessStalled(Waiting waiting, Error (*too_many)()) {
  if (!published_->stall_watch().IsStalled(environment_.clock.Now())) {
    return Submit(std::move(waiting), too_many);
  }
  waiting.done(Fail(ErrorCode::kUnavailable, "the disk of this member is not responding"));
}

template <typename Waiting>
void RaftNode::Submit(Waiting waiting, Error (*too_many)()) {
  switch (inbox_->Add(waiting)) {
    case Inbox::Verdict::kTaken:
      return loop_->Wake();
    case Inbox::Verdict::kFull:
      return waiting.done(std::unexpected(too_many()));
    case Inbox::Verdict::kClosed:
      return waiting.done(Fail(ErrorCode::kClosed, "the member has stopped"));
  }
}

void RaftNode::Request(std::function<void(MemberLoop&, StatusDone)> run, StatusDone done) {
  Submit(WaitingRequest{std::move(run), std::move(done)}, TooManyReads);
}

void RaftNode::Propose(std::string payload, ProposeDone done) {
  SubmitUnlessStalled(WaitingProposal{std::move(payload), std::move(done)}, TooManyProposals);
}

void RaftNode::ReadBarrier(StatusDone done) {
  SubmitUnlessStalled(WaitingRequest{[](MemberLoop& member, StatusDone then) {
                                       member.core().ReadBarrier(std::move(then));
                                     },
                                     std::move(done), /*is_read=*/true},
                      TooManyReads);
}

void RaftNode::AddLearner(RaftId id, StatusDone done) {
  Request(
      [id](MemberLoop& member, StatusDone then) { member.core().AddLearner(id, std::move(then)); },
      std::move(done));
}

void RaftNode::Promote(RaftId id, StatusDone done) {
  Request([id](MemberLoop& member, StatusDone then) { member.core().Promote(id, std::move(then)); },
          std::move(done));
}

void RaftNode::RemoveMember(RaftId id, StatusDone done) {
  Request([id](MemberLoop& member,
               StatusDone then) { member.core().RemoveMember(id, std::move(then)); },
          std::move(done));
}

void RaftNode::TransferLeadership(RaftId target, StatusDone done) {
  Request([target](MemberLoop& member,
                   StatusDone then) { member.core().TransferLeadership(target, std::move(then)); },
          std::move(done));
}

void RaftNode::SetPeerAddresses(std::map<RaftId, std::string> addresses) {
  Request([addresses = std::move(addresses)](
              MemberLoop& member, const StatusDone&) { member.SetPeerAddresses(addresses); },
          Ignore);
}

void RaftNode::SetTieBreakers(const std::set<RaftId>& members) {
  Request(
      [members](MemberLoop& member, const StatusDone&) { member.core().SetTieBreakers(members); },
      Ignore);
}

void RaftNode::Campaign() {
  Request([](MemberLoop& member, const StatusDone&) { member.core().Campaign(); }, Ignore);
}

void RaftNode::RequestSnapshot() {
  Request([](MemberLoop& member, const StatusDone&) { member.core().RequestSnapshot(); }, Ignore);
}

Leadership RaftNode::leadership() const { return published_->leadership(environment_.clock.Now()); }

MemberStatus RaftNode::status() const { return published_->status(environment_.clock.Now()); }

}  // namespace almanac::consensus::raft
