// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "offline/import_source.h"

#include <algorithm>
#include <chrono>

#include "base/numbers.h"
#include "base/os/await.h"
#include "http/url.h"
#include "offline/import.h"
#include "wire/backup_codec.h"

namespace almanac::apps {
namespace {

constexpr std::chrono::seconds kSourceTimeout{60};
constexpr std::chrono::seconds kProbeTimeout{3};
/// A leader notices that it has lost its quorum after about one election timeout.
constexpr std::chrono::seconds kStepDownTimeout{10};
constexpr std::chrono::milliseconds kStepDownInterval{100};

std::string AdviceFor(const http::ClientResponse& response) {
  switch (response.status) {
    case 400:
      return "; if the server uses HTTPS, add -from-tls";
    case 401:
    case 403:
      return "; set internal-shared-secret to the old cluster's, or pass -secret-file";
    case 404:
      return "; -from needs the HTTP port of a meta server, usually 8091";
    default:
      return "";
  }
}

tl::unexpected<Error> StillWritable(const std::string& reason) {
  return Fail(ErrorCode::kPrecondition,
              "the old cluster can still accept writes, which the import would lose: " + reason +
                  "; stop every old meta server except the leader, then import from the leader. If "
                  "it has only one, stop the data nodes and pass -force");
}

}  // namespace

Result<http::ClientResponse> ImportSource::Send(const std::string& address, const std::string& path,
                                                Duration timeout) {
  if (const auto parsed = http::ParseHostPort(address); !parsed) {
    return Fail(ErrorCode::kInvalid,
                "\"" + address + "\" is not an address; use host:port, such as meta1:8091");
  }
  http::ClientRequest request;
  request.url = (options_.uses_tls ? "https://" : "http://") + address + path;
  if (!options_.authorization.empty()) request.headers.Set("Authorization", options_.authorization);
  request.deadline = clock_.Now() + timeout;
  request.max_response_bytes = kImportBytesMax;
  return http::Fetch(sender_, std::move(request));
}

Result<std::string> ImportSource::Get(const std::string& path) {
  auto response = Send(options_.address, path, kSourceTimeout);
  if (!response) return tl::unexpected(response.error());
  if (response->status == 200) return std::move(response->body);
  std::string message = options_.address + " responded to GET " + path + " with status " +
                        std::to_string(response->status);
  if (const auto cause = response->headers.Get("X-Influxdb-Error")) {
    message += " (" + std::string(*cause) + ")";
  }
  return Fail(ErrorCode::kUnavailable, message + AdviceFor(*response));
}

Result<model::PublicState> ImportSource::Read() {
  const auto body = Get("/?index=0");
  if (!body) return tl::unexpected(body.error());
  return wire::DecodeBackup(*body, "the response of " + options_.address);
}

Result<std::string> ImportSource::Leader(const model::NodeList& servers) {
  auto raft_address = Get("/ping");
  if (!raft_address || raft_address->empty()) return raft_address;
  const auto listed = std::ranges::find(servers.nodes, *raft_address, &model::Node::tcp_address);
  return listed == servers.nodes.end() ? *raft_address : listed->http_address;
}

ImportSource::Survey ImportSource::Probe(const model::NodeList& servers) {
  Survey survey;
  for (const model::Node& server : servers.nodes) {
    const auto response = Send(server.http_address, "/ping", kProbeTimeout);
    if (!response) continue;
    ++survey.running;
    const MetaIndex index(
        ParseUnsigned(response->headers.Get("Influxdb-Metaindex").value_or("")).value_or(0));
    if (index > survey.newest_index) {
      survey.newest_index = index;
      survey.newest_server = server.http_address;
    }
  }
  return survey;
}

Result<model::PublicState> ImportSource::ReadFinal() {
  const auto first = Read();
  if (!first) return tl::unexpected(first.error());
  const model::NodeList& servers = *first->meta_nodes;
  // A majority without a leader is in an election, and will accept writes again.
  const Survey survey = Probe(servers);
  if (2 * survey.running > servers.nodes.size()) {
    return StillWritable(std::to_string(survey.running) + " of its " +
                         std::to_string(servers.nodes.size()) + " meta servers are running");
  }
  Result<std::string> leader;
  const bool has_ended = PollUntil(clock_, clock_.Now() + kStepDownTimeout, kStepDownInterval, [&] {
    leader = Leader(servers);
    return !leader || leader->empty();
  });
  if (!leader) return tl::unexpected(leader.error());
  if (!has_ended) return StillWritable(*leader + " is its leader");
  // The first read may predate the last write.
  auto state = Read();
  if (state && survey.newest_index > state->index) {
    return Fail(ErrorCode::kPrecondition, survey.newest_server + " has newer metadata than " +
                                              options_.address + "; import from that server");
  }
  return state;
}

}  // namespace almanac::apps
