// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/survey.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/text/lists.h"
#include "base/text/shell_word.h"
#include "ctl/connection/shard_reader.h"
#include "datanode/fixed_texts.h"
#include "http/json_fields.h"

namespace almanac::ctl {

Question ProbeQuestion(const std::string& address, std::string path) {
  Question question;
  question.address = address;
  question.path = std::move(path);
  question.patience = kProbePatience;
  question.is_probe = true;
  return question;
}

Question NodesQuestion(const std::string& address) {
  Question question{"GET", address, "/show-cluster", {}};
  question.awaits_leader = true;
  question.is_blank = [](std::string_view body) {
    const auto cluster = ParseCluster(body);
    return cluster && cluster->meta.empty();
  };
  return question;
}

std::expected<bool, CommandError> AwaitLeaderAt(Invocation& invocation,
                                                const std::string& address) {
  Question question = ProbeQuestion(address, "/status");
  question.awaits_leader = true;
  const Sent sent = invocation.Send(question);
  if (!sent) return Failed(invocation, sent.error());
  if (!IsLeaderless(sent->headers)) return !GroupIn(sent->headers).empty();
  const std::string raft = http::JsonText(http::ParseJsonObject(sent->body), "raftAddr");
  return std::unexpected(CommandError{
      false, address + " is still a member of its cluster, but has no leader, so it cannot leave",
      "if the other members have a leader, remove it there: " +
          invocation.Run("<another:8091>", "remove-meta -force -tcpAddr " + ShellWord(raft) + " " +
                                               ShellWord(address))});
}

std::expected<ShownState, Refusal> AskState(Invocation& invocation, const std::string& address,
                                            std::string_view query) {
  const auto body = invocation.Ask(ProbeQuestion(address, "/debug/state" + std::string(query)));
  if (!body) return std::unexpected(body.error());
  auto state = ParseState(*body);
  if (!state)
    return std::unexpected(Refusal{200, state.error().message, invocation.ServerAt(address)});
  return std::move(*state);
}

Answer AskStatus(Invocation& invocation, const std::string& address, std::string_view type,
                 Duration patience) {
  Question question = ProbeQuestion(address, "/status");
  question.patience = patience;
  question.is_probe = patience < kRequestPatience;
  if (type != "data") return invocation.Ask(question);
  question.is_anonymous = true;
  // HTTP first: who speaks TLS refuses it at once. Asked the other way round, a node without TLS
  // may say nothing at all: it waits for the end of a line.
  const bool is_tls = invocation.flags().bind_tls;
  question.has_other_scheme = is_tls;
  auto plain = invocation.Ask(question);
  // What stands before a node may refuse plain HTTP in words of its own.
  const bool may_speak_tls =
      !plain && (is_tls || plain.error().status == 0) && plain.error().code != ErrorCode::kTimeout;
  if (!may_speak_tls) return plain;
  question.has_other_scheme = !is_tls;
  auto encrypted = invocation.Ask(question);
  return encrypted || is_tls ? std::move(encrypted) : std::move(plain);
}

std::expected<ShownStatus, std::string> Probe(Invocation& invocation, const std::string& address,
                                              std::string_view type) {
  const auto body = AskStatus(invocation, address, type, kProbePatience);
  if (!body && body.error().is_wrong_port) return std::unexpected(body.error().message);
  const auto wanted = type == "data" ? http::Service::kDataTcp : http::Service::kMeta;
  if (!body && body.error().code != ErrorCode::kTimeout) {
    const http::Service found = http::Identify(invocation.environment().clock, address).service;
    if (http::IsWrongPort(found, wanted)) {
      return std::unexpected(http::DescribeWrongPort(address, found, wanted));
    }
    if (found == http::Service::kNotHttp && wanted == http::Service::kDataTcp) {
      return std::unexpected(address + " is unreachable: " + body.error().message + "; " +
                             http::DescribeWrongPort(address, found, wanted));
    }
  }
  if (!body) return std::unexpected(address + " is unreachable: " + body.error().message);
  auto status = ParseStatus(*body);
  if (!status || status->node_type != type) {
    return std::unexpected(
        http::DescribeWrongPort(address, http::ServiceOf({200, {}, *body}), wanted));
  }
  return std::move(*status);
}

const ShownNode* Survey::FindMeta(const std::string& http_address) const {
  const auto found = std::ranges::find(cluster.meta, http_address, &ShownNode::address);
  return found == cluster.meta.end() ? nullptr : &*found;
}

const ShownNode* Survey::FindData(const std::string& tcp_address) const {
  const auto found = std::ranges::find(cluster.data, tcp_address, &ShownNode::tcp_address);
  return found == cluster.data.end() ? nullptr : &*found;
}

std::string Survey::HintAtPort(const std::string& address, bool is_meta) const {
  for (const ShownNode& node : is_meta ? cluster.meta : cluster.data) {
    const std::string& registered = is_meta ? node.address : node.tcp_address;
    const std::string& other = is_meta ? node.tcp_address : node.address;
    if (other == address && registered != address)
      return "this host is registered as " + registered;
  }
  return "";
}

std::string Survey::HintAtHost(const std::string& address, bool is_meta) const {
  if ((is_meta ? FindMeta(address) : FindData(address)) != nullptr) return "";
  const std::string host = address.substr(0, address.rfind(':') + 1);
  std::vector<std::string> on_host;
  for (const ShownNode& node : is_meta ? cluster.meta : cluster.data) {
    const std::string& registered = is_meta ? node.address : node.tcp_address;
    if (registered.starts_with(host)) on_host.push_back(registered);
  }
  return on_host.size() == 1 ? "this host is registered as " + on_host[0] : "";
}

const ShownMember* Survey::Leader() const {
  if (!state || state->leader.empty()) return nullptr;
  const auto found = std::ranges::find(state->members, state->leader, &ShownMember::raft_address);
  return found == state->members.end() ? nullptr : &*found;
}

bool Survey::IsWithoutLeader() const { return state && state->is_member && state->leader.empty(); }

std::string HasNoLeader(const std::string& asked) {
  return "the cluster of " + asked + " has no leader: a majority of its voters must be up";
}

std::string WhyNotTheSame(const ShownState& state, const std::string& http_address,
                          const std::string& raft_address) {
  const auto& members = state.members;
  const auto named = std::ranges::find(members, http_address, &ShownMember::http_address);
  if (named == members.end() || named->raft_address == raft_address) return "";
  const auto other = std::ranges::find(members, raft_address, &ShownMember::raft_address);
  return "the Raft address of " + http_address + " is " + named->raft_address + "; " +
         raft_address + " belongs to " +
         (other == members.end() ? "no member" : other->http_address);
}

std::expected<Survey, CommandError> Look(Invocation& invocation, const std::string& address) {
  Survey survey;
  const auto body = invocation.uses_admin() ? invocation.Get(invocation.flags().admin, "/show")
                                            : invocation.Ask(NodesQuestion(address));
  survey.asked = invocation.uses_admin() ? invocation.flags().admin : invocation.ServerAt(address);
  if (!body) return Failed(invocation, body.error());
  auto cluster = ParseCluster(*body);
  if (!cluster) return OperationError(survey.asked + ": " + cluster.error().message);
  survey.cluster = std::move(*cluster);
  if (invocation.uses_admin()) return survey;
  if (auto state = AskState(invocation, address)) survey.state = std::move(*state);
  return survey;
}

CommandResult VisitShards(Invocation& invocation, const std::string& address,
                          std::function<void(const ShownShard&)> visit) {
  ShardReader reader(std::move(visit));
  Question question{"GET", address, "/show-shards", {}, 200};
  question.on_body = [&reader](std::string_view bytes) {
    reader.Feed(bytes);
    return true;
  };
  if (const Answer answer = invocation.Ask(question); !answer)
    return Failed(invocation, answer.error());
  if (const Status read = reader.Finish(); !read) return OperationError(read.error().message);
  return {};
}

std::string ListOf(const std::vector<std::uint64_t>& ids) {
  constexpr std::size_t kShown = 10;
  return FormatList(std::span(ids).first(std::min(ids.size(), kShown))) +
         (ids.size() > kShown ? ", .." : "");
}

std::string NameShards(const std::vector<std::uint64_t>& ids) {
  return (ids.size() == 1 ? "shard " : "shards ") + ListOf(ids);
}

CommandResult CheckCopiesElsewhere(Invocation& invocation, const std::string& meta,
                                   const std::string& address, std::uint64_t shard) {
  // Almanac asks the owners itself.
  if (const auto nodes = invocation.Send(NodesQuestion(meta));
      nodes && nodes->headers.Get("Almanac-Group")) {
    return {};
  }
  const auto answer = invocation.Send(Question{"GET", meta, "/show-shards", {}});
  if (!answer) {
    // Who may not ask, or asks a server that has no such page, hears of it from the change itself.
    const int status = answer.error().status;
    if (status == 401 || status == 403 || status == 404) return {};
    return Failed(invocation, answer.error());
  }
  const auto shards = ParseShards(answer->body);
  if (!shards) return OperationError(shards.error().message);
  std::vector<std::uint64_t> ids;
  for (const ShownShard& shown : *shards) {
    const bool is_meant =
        shard == 0 ? shown.database != datanode::kMonitorDatabaseName : shown.id == shard;
    const bool is_alone = shown.owners.size() == 1 && shown.owners[0].tcp_address == address;
    if (is_meant && is_alone) ids.push_back(shown.id);
  }
  if (ids.empty()) return {};
  return std::unexpected(
      CommandError{false, address + " holds the only copy of " + NameShards(ids),
                   "list the owners: " + invocation.Run(meta, "show-shards") +
                       "; copy the shards with copy-shard first, or discard them with -force"});
}

std::string Count(std::size_t number, std::string_view what) {
  return (number == 0 ? "no" : std::to_string(number)) + " " + std::string(what) +
         (number == 1 ? "" : "s");
}

Answer AskToLeave(Invocation& invocation, const std::string& address) {
  const auto state = AskState(invocation, address);
  if (!state || !state->is_member || state->members.size() != 1) {
    return invocation.Post(address, "/leave", {}, 204);
  }
  return invocation.Post(address, "/remove", {{"httpAddr", state->members[0].http_address}}, 204);
}

}  // namespace almanac::ctl
