// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/current_metadata.h"

#include <algorithm>
#include <utility>

#include "client/cache/snapshot_answer.h"
#include "client/json_answers.h"
#include "http/url.h"
#include "wire/data_codec.h"

namespace almanac::ctl {
namespace {

std::expected<CurrentMetadata, CommandError> ReadCopyOf(Invocation& invocation,
                                                        const std::string& address) {
  Question question;
  question.address = address;
  question.path = "/?index=0&consistent=true";
  question.max_response_bytes = client::kSnapshotBytesMax;
  auto response = invocation.Send(question);
  if (!response) return Failed(invocation, response.error());
  const std::string server = invocation.ServerAt(address);
  auto state = wire::DecodeData(response->body);
  if (!state) {
    return OperationError(server + " did not send cluster metadata: " + state.error().message);
  }
  const bool is_almanac = response->headers.Get("Almanac-Group").has_value();
  return CurrentMetadata{std::move(response->body), std::move(*state), server, is_almanac,
                         is_almanac};
}

const model::Node* MetaNodeAt(const model::PublicState& state, const std::string& raft_address) {
  const auto& nodes = state.meta_nodes->nodes;
  const auto found = std::ranges::find(nodes, raft_address, &model::Node::tcp_address);
  return found == nodes.end() ? nullptr : &*found;
}

}  // namespace

std::expected<CurrentMetadata, CommandError> ReadCurrentMetadata(Invocation& invocation) {
  const std::string& bind = invocation.flags().bind;
  auto copy = ReadCopyOf(invocation, kCluster);
  if (!copy || copy->is_almanac) return copy;
  const auto body = invocation.Get(bind, "/status");
  if (!body) return Failed(invocation, body.error());
  const auto status = client::ParseStatus(*body);
  if (!status) return OperationError(bind + " is not a meta server: " + status.error().message);
  const model::Node* leader = MetaNodeAt(copy->state, status->leader);
  if (leader == nullptr || !http::ParseHostPort(leader->http_address)) return copy;
  auto current =
      ReadCopyOf(invocation, status->leader == status->raft_address ? bind : leader->http_address);
  if (current) current->is_confirmed = true;
  return current;
}

std::expected<std::string, CommandError> ReadBackupExtras(Invocation& invocation,
                                                          const CurrentMetadata& current) {
  if (!current.is_almanac) return "";
  Question question;
  question.address = current.address();
  question.path = "/backup-extras";
  question.or_expected = 404;
  auto response = invocation.Send(question);
  if (!response) return Failed(invocation, response.error());
  return response->status == 200 ? std::move(response->body) : std::string();
}

}  // namespace almanac::ctl
