// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/local_group.h"

#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <utility>

#include <unistd.h>

#include "base/check.h"
#include "base/limits.h"
#include "bench/raw_connection.h"
#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::bench {
namespace {

constexpr std::chrono::seconds kPatience{60};

std::string TextOf(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

/// The number behind `key` in a text of lines "key value ..."; 0 if it isn't there.
double NumberBehind(const std::string& text, const std::string& key) {
  const std::size_t at = text.find(key);
  if (at == std::string::npos) return 0;
  std::istringstream words(text.substr(at + key.size(), 64));
  double number = 0;
  words >> number;
  return number;
}

/// By the process's own clock: /proc counts in hundredths of a second, of which an idle server uses
/// a handful in a whole run.
double ProcessorSeconds(pid_t pid) {
  clockid_t clock{};
  timespec used{};
  CHECK(::clock_getcpuclockid(pid, &clock) == 0 && ::clock_gettime(clock, &used) == 0,
        "a server that is measured has ended");
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

}  // namespace

std::shared_ptr<const model::Cluster> StateWithGroups(int groups) {
  auto cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089");
  const auto apply = [&](const model::Command& command) {
    cluster = model::Apply(cluster, command, model::EntryContext{}).next;
  };
  for (const std::string node : {"d1:8086", "d2:8086", "d3:8086"}) {
    apply(model::CreateDataNode{node, node});
  }
  apply(model::CreateUser{kUser, std::string(60, 'h'), false});
  apply(model::CreateDatabase{kDatabase, model::RetentionPolicySpec{kPolicy, 0, model::kHour, 2}});
  for (int i = 0; i < groups; ++i) {
    apply(model::CreateShardGroup{kDatabase, kPolicy, i * model::kHour});
  }
  return cluster;
}

Result<std::unique_ptr<LocalGroup>> LocalGroup::Start(const std::string& program, int servers,
                                                      const testing::MetaSettings& settings) {
  auto group = std::make_unique<testing::MetaGroup>(program, servers, settings);
  if (!group->Form() || !group->Leader()) {
    return Fail(ErrorCode::kUnavailable, "the servers didn't form a group");
  }
  return std::unique_ptr<LocalGroup>(new LocalGroup(std::move(group)));
}

Result<std::size_t> LocalGroup::Leader() {
  const auto leader = group_->Leader(kPatience);
  if (!leader) return Fail(ErrorCode::kUnavailable, "no leader in time");
  return *leader;
}

Status LocalGroup::Execute(std::string_view command) {
  const auto leader = Leader();
  if (!leader) return std::unexpected(leader.error());
  RawConnection connection(port(*leader), kPatience);
  const auto answer = connection.Ask(ExecuteRequest(command), kPatience);
  if (!answer || answer->status != 200) {
    return almanac::Fail(ErrorCode::kUnavailable,
                         "execute: " + (answer ? answer->body : std::string("no answer")));
  }
  const auto response = wire::DecodeResponse(answer->body);
  if (!response) return std::unexpected(response.error());
  if (response->error) return almanac::Fail(ErrorCode::kRejected, *response->error);
  return {};
}

Status LocalGroup::Fill(int groups) {
  const auto leader = Leader();
  if (!leader) return std::unexpected(leader.error());
  auto state = State(*leader);
  if (!state) return std::unexpected(state.error());
  const auto filled = StateWithGroups(groups);
  const model::PublicState& from = filled->public_state();
  state->data_nodes = from.data_nodes;
  state->databases = from.databases;
  state->users = from.users;
  state->max_node_id = std::max(state->max_node_id, NodeId(from.max_node_id.value() + 10));
  state->max_shard_group_id = from.max_shard_group_id;
  state->max_shard_id = from.max_shard_id;
  return Execute(wire::EncodeCommand(
      model::SetData{std::make_shared<const model::PublicState>(std::move(*state))}));
}

Status LocalGroup::RestartWith(const std::string& key, const std::string& value) {
  for (std::size_t i = 0; i < group_->size(); ++i) {
    if (!group_->server(i).Stop()) return Fail(ErrorCode::kTimeout, "a server doesn't stop");
    group_->server(i).Set(key, value);
  }
  for (std::size_t i = 0; i < group_->size(); ++i) group_->server(i).Start();
  const auto leader = Leader();
  if (!leader) return std::unexpected(leader.error());
  return {};
}

Result<model::PublicState> LocalGroup::State(std::size_t server) {
  RawConnection connection(port(server), kPatience);
  const auto answer = connection.Ask(GetRequest("/?index=0"), kPatience);
  if (!answer || answer->status != 200) return Fail(ErrorCode::kUnavailable, "no state");
  return wire::DecodeData(answer->body);
}

double LocalGroup::SnapshotsTaken(std::size_t server) {
  RawConnection connection(port(server), kPatience);
  const auto answer = connection.Ask(GetRequest("/metrics"), kPatience);
  return answer ? NumberBehind(answer->body, "snapshots_total{event=\"taken\"}") : 0;
}

ProcessUse LocalGroup::Use(std::size_t server) {
  const pid_t pid = group_->server(server).pid();
  const std::string of = "/proc/" + std::to_string(pid);
  ProcessUse use;
  use.cpu_seconds = ProcessorSeconds(pid);
  const std::string status = TextOf(of + "/status");
  use.resident_mb = NumberBehind(status, "VmRSS:") / 1024;
  use.resident_peak_mb = NumberBehind(status, "VmHWM:") / 1024;
  use.written_bytes = NumberBehind(TextOf(of + "/io"), "\nwrite_bytes:");
  return use;
}

double LocalGroup::Wakeups(std::size_t server) {
  const std::string threads = "/proc/" + std::to_string(group_->server(server).pid()) + "/task";
  double count = 0;
  for (const auto& thread : std::filesystem::directory_iterator(threads)) {
    count += NumberBehind(TextOf(thread.path() / "status"), "\nvoluntary_ctxt_switches:");
  }
  return count;
}

void LocalGroup::ForgetPeak(std::size_t server) {
  std::ofstream("/proc/" + std::to_string(group_->server(server).pid()) + "/clear_refs") << "5";
}

std::string ProgramBeside(const std::string& name) {
  return (std::filesystem::read_symlink("/proc/self/exe").parent_path() / name).string();
}

}  // namespace almanac::bench
