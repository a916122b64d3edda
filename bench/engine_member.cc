// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/engine_member.h"

#include <chrono>
#include <cstdio>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>

#include "base/check.h"
#include "base/log.h"
#include "base/os/await.h"
#include "base/os/posix_file_system.h"
#include "bench/load.h"
#include "bench/workload.h"
#include "consensus/raft/node/member_files.h"
#include "consensus/raft/node/raft_node.h"

namespace almanac::bench {
namespace {

namespace raft = consensus::raft;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kStepTimeout{30};
constexpr milliseconds kPollInterval{2};

class Member {
 public:
  explicit Member(std::unique_ptr<Workload> workload) : workload_(std::move(workload)) {}

  [[nodiscard]] Status Listen() {
    auto listener = raft::PeerListener::Open("127.0.0.1:0", "bench", clock_, random_);
    if (!listener) return tl::unexpected(listener.error());
    listener_ = std::move(*listener);
    return {};
  }

  Result<std::string> Answer(const std::string& line);

 private:
  [[nodiscard]] Deadline Soon() const { return clock_.Now() + kStepTimeout; }
  Status Start(std::istream& words);
  Status SetPeers(std::istream& words);
  Status Lead();
  Status Add(RaftId id);
  Result<std::string> Run(std::istream& words);
  Status Wait(const std::string& what, const std::function<bool()>& holds);
  Status Change(const std::string& what, const std::function<void(consensus::StatusDone)>& change);

  SystemClock clock_;
  SystemRandom random_;
  PosixFileSystem files_;
  WorkerPool workers_{"bench", 2, 64};
  std::unique_ptr<Workload> workload_;
  std::unique_ptr<raft::PeerListener> listener_;
  std::shared_ptr<raft::RaftNode> node_;
};

Result<std::string> Member::Answer(const std::string& line) {
  std::istringstream words(line);
  std::string verb;
  words >> verb;
  Status status;
  if (verb == "port") return std::to_string(listener_->port());
  if (verb == "run") return Run(words);
  if (verb == "start") {
    status = Start(words);
  } else if (verb == "peers") {
    status = SetPeers(words);
  } else if (verb == "lead") {
    status = Lead();
  } else if (verb == "add") {
    std::uint64_t id = 0;
    words >> id;
    status = Add(RaftId(id));
  } else {
    status = Fail(ErrorCode::kInvalid, "unknown command");
  }
  if (!status) return tl::unexpected(status.error());
  return std::string();
}

Status Member::Start(std::istream& words) {
  std::uint64_t id = 0;
  raft::RaftNodeOptions options;
  bool is_new = false;
  words >> id >> options.directory >> is_new;
  options.self = RaftId(id);
  if (is_new) {
    const Status made = raft::BootstrapMemberFiles(files_, options.directory, options.self,
                                                   *workload_->InitialState(), random_.Next());
    if (!made) return made;
  }
  const raft::RaftNodeEnvironment environment{
      clock_,
      random_,
      files_,
      workers_,
      workers_,
      *listener_,
      workload_->state_machine(),
      [](RaftId) -> std::optional<raft::Refusal> { return std::nullopt; },
      [](const Error& error) { PANIC(error.message); },
      {}};
  auto node = raft::RaftNode::Start(options, environment);
  if (!node) return tl::unexpected(node.error());
  node_ = std::move(*node);
  workload_->Attach(node_);
  if (is_new) node_->Campaign();
  return {};
}

Status Member::SetPeers(std::istream& words) {
  std::map<RaftId, std::string> peers;
  std::string word;
  while (words >> word) {
    const std::size_t equals = word.find('=');
    peers[RaftId(std::stoull(word.substr(0, equals)))] = word.substr(equals + 1);
  }
  node_->SetPeerAddresses(std::move(peers));
  return {};
}

Status Member::Wait(const std::string& what, const std::function<bool()>& holds) {
  if (PollUntil(clock_, Soon(), kPollInterval, holds)) return {};
  return Fail(ErrorCode::kTimeout, what + ": not in time");
}

Status Member::Lead() {
  return Wait("lead", [&] { return node_->leadership().is_serving; });
}

Status Member::Change(const std::string& what,
                      const std::function<void(consensus::StatusDone)>& change) {
  const auto answer = std::make_shared<std::promise<Status>>();
  std::future<Status> future = answer->get_future();
  change([answer](Status status) { answer->set_value(std::move(status)); });
  if (future.wait_until(Soon()) == std::future_status::ready) return future.get();
  return Fail(ErrorCode::kTimeout, what + ": not in time");
}

Status Member::Add(RaftId id) {
  Status status = Change(
      "add learner", [&](consensus::StatusDone done) { node_->AddLearner(id, std::move(done)); });
  if (!status) return status;
  status = Wait("catch up", [&] {
    const consensus::MemberStatus now = node_->status();
    for (const consensus::PeerProgress& peer : now.peers) {
      if (peer.id == id) return peer.matched >= now.commit;
    }
    return false;
  });
  if (!status) return status;
  return Change("promote",
                [&](consensus::StatusDone done) { node_->Promote(id, std::move(done)); });
}

Result<std::string> Member::Run(std::istream& words) {
  unsigned in_flight = 0;
  std::int64_t millis = 0;
  words >> in_flight >> millis;
  const auto load = std::make_shared<Load>(*workload_, clock_, in_flight);
  const LoadResult result = load->Run(milliseconds(millis));
  if (result.failures > 0) return Fail(ErrorCode::kUnavailable, "commands failed");
  const auto micros = [](Duration d) { return static_cast<double>(d.count()) / 1000.0; };
  std::ostringstream out;
  out << result.commits << ' ' << std::chrono::duration<double>(result.span).count() << ' '
      << micros(result.p50) << ' ' << micros(result.p99) << ' ' << micros(result.cpu);
  return out.str();
}

}  // namespace

int RunEngineMember(const std::string& state_machine) {
  log::Configure({log::Level::kWarn, log::Format::kLogfmt});
  SystemClock clock;
  SystemRandom random;
  auto workload = MakeWorkload(state_machine, clock, random);
  if (!workload) return 2;
  Member member(std::move(*workload));
  if (Status listening = member.Listen(); !listening) {
    std::cerr << listening.error().message << '\n';
    return 1;
  }
  std::string line;
  while (std::getline(std::cin, line)) {
    const Result<std::string> answer = member.Answer(line);
    std::cout << (answer ? "ok " + *answer : "error " + answer.error().message) << std::endl;
  }
  return 0;
}

}  // namespace almanac::bench
