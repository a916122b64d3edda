// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "offline/import_source.h"

#include <algorithm>
#include <chrono>
#include <string_view>

#include "base/numbers.h"
#include "base/os/await.h"
#include "http/client/identify.h"
#include "http/json.h"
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

constexpr std::string_view kFindLeader =
    "start the other old servers, and find the leader with -dry-run";

const model::Node* ServerAt(const model::NodeList& servers, const std::string& raft_address) {
  const auto listed = std::ranges::find(servers.nodes, raft_address, &model::Node::tcp_address);
  return listed == servers.nodes.end() ? nullptr : &*listed;
}

/// Returns `raft_address` if no server has it.
std::string HttpAddressOf(const model::NodeList& servers, const std::string& raft_address) {
  const model::Node* server = ServerAt(servers, raft_address);
  return server == nullptr ? raft_address : server->http_address;
}

std::string CountRunning(std::size_t running, const model::NodeList& servers) {
  if (servers.nodes.size() == 1 && running == 1) return "its only meta server is running";
  return std::to_string(running) + " of its " + std::to_string(servers.nodes.size()) +
         " meta servers " + (running == 1 ? "is" : "are") + " running";
}

std::string UnconfirmedWarning(const std::string& source, MetaIndex index) {
  return "warning: cannot confirm that " + source +
         " was the last leader, because a server without a quorum forgets its leader. Its Index "
         "is " +
         std::to_string(index.value()) +
         ". If an earlier dry run named another leader or a higher Index, this metadata is out of "
         "date: do not start Almanac, empty its meta directory, " +
         std::string(kFindLeader) + ".";
}

std::unexpected<Error> StillWritable(const std::string& reason) {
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

std::string ImportSource::Explain(const std::string& failure) const {
  using http::Service;
  const http::Listener found = http::Identify(clock_, options_.address);
  if (found.service == Service::kNone) return failure;
  if (found.service != Service::kMeta) {
    const std::string port =
        http::DescribeWrongPort(options_.address, found.service, Service::kMeta);
    return http::IsWrongPort(found.service, Service::kMeta) ? port : failure + "; " + port;
  }
  if (found.uses_tls == options_.uses_tls) return failure;
  return failure + (found.uses_tls ? "; the server uses HTTPS, so add -from-tls"
                                   : "; the server uses HTTP, so add -from-tls=false");
}

Result<std::string> ImportSource::Get(const std::string& path) {
  auto response = Send(options_.address, path, kSourceTimeout);
  if (!response) return Fail(response.error().code, Explain(response.error().message));
  is_almanac_ = response->headers.Get("Almanac-Group").has_value();
  const bool is_meta = http::ServiceOf(*response) == http::Service::kMeta;
  // The TCP port of a data node responds to every unknown path with an empty 200.
  if (response->status == 200 && (is_meta || !response->body.empty())) {
    return std::move(response->body);
  }
  std::string message = options_.address + " responded to GET " + path + " with status " +
                        std::to_string(response->status);
  const auto cause = response->headers.Get("X-Influxdb-Error");
  if (cause) message += " (" + std::string(*cause) + ")";
  if (response->status == 401 || response->status == 403) {
    message += "; set internal-shared-secret to the old cluster's, or pass -secret-file";
  }
  return Fail(response->status == 401 ? ErrorCode::kUnauthenticated : ErrorCode::kUnavailable,
              is_meta ? message : Explain(message));
}

Result<model::PublicState> ImportSource::Read() {
  const auto body = Get("/?index=0");
  if (!body) return std::unexpected(body.error());
  auto backup = wire::DecodeBackup(*body, "the response of " + options_.address);
  if (!backup) return std::unexpected(backup.error());
  return std::move(backup->state);
}

Result<wire::Backup> ImportSource::WithExtras(model::PublicState state) {
  std::string bytes;
  if (is_almanac_) {
    auto response = Send(options_.address, "/backup-extras", kSourceTimeout);
    if (!response) return std::unexpected(response.error());
    if (response->status != 200 && response->status != 404) {
      return Fail(ErrorCode::kUnavailable, options_.address +
                                               " responded to GET /backup-extras with status " +
                                               std::to_string(response->status));
    }
    if (response->status == 200) bytes = std::move(response->body);
  }
  auto extras = wire::DecodeBackupExtras(bytes);
  if (!extras) return Annotate(extras.error(), options_.address);
  wire::Backup backup{std::move(state), std::move(*extras)};
  const Status fits = wire::RehearseBackup(backup, "the response of " + options_.address);
  if (!fits) return std::unexpected(fits.error());
  return backup;
}

Result<ImportSource::Role> ImportSource::ReadRole() {
  const auto body = Get("/status");
  if (!body) return std::unexpected(body.error());
  const auto status = http::ReadFirstJson(*body, {});
  if (!status || !status->is_object() ||
      http::JsonText(status->get_object(), "nodeType") != "meta") {
    return Fail(ErrorCode::kInvalid,
                Explain(options_.address + " did not send the status of a meta server"));
  }
  return Role{http::JsonText(status->get_object(), "raftAddr"),
              http::JsonText(status->get_object(), "leader")};
}

Result<ImportSource::Survey> ImportSource::Probe() {
  // Read the role first: a server forgets its leader about a second after the last contact.
  auto role = ReadRole();
  if (!role) return std::unexpected(role.error());
  auto state = Read();
  if (!state) return std::unexpected(state.error());
  Survey survey;
  survey.state = std::move(*state);
  survey.role = std::move(*role);
  const model::NodeList& servers = *survey.state.meta_nodes;
  const model::Node* source = ServerAt(servers, survey.role.self);
  const auto note_leader = [&](const std::string& raft_address) {
    const model::Node* leader = ServerAt(servers, raft_address);
    if (source == nullptr || leader == nullptr || leader == source) return;
    survey.other_leader = leader->http_address;
  };
  note_leader(survey.role.leader);
  for (const model::Node& server : servers.nodes) {
    const auto response = Send(server.http_address, "/ping", kProbeTimeout);
    if (!response) continue;
    ++survey.running;
    note_leader(response->body);
    const MetaIndex index(
        ParseUnsigned(response->headers.Get("Influxdb-Metaindex").value_or("")).value_or(0));
    if (index > survey.newest_index) {
      survey.newest_index = index;
      survey.newest_server = server.http_address;
    }
  }
  return survey;
}

Status ImportSource::CheckIsNewest(const Survey& survey) const {
  if (!survey.other_leader.empty()) {
    return Fail(ErrorCode::kPrecondition,
                options_.address + " is a follower and can lack acknowledged changes; the last " +
                    "known leader is " + survey.other_leader + "; " + std::string(kFindLeader) +
                    ", or pass -force to accept the loss");
  }
  if (survey.newest_index <= survey.state.index) return {};
  return Fail(ErrorCode::kPrecondition, survey.newest_server + " has newer metadata than " +
                                            options_.address + "; import from that server");
}

Result<ImportSource::Reading> ImportSource::Preview() {
  auto survey = Probe();
  if (!survey) return std::unexpected(survey.error());
  const model::NodeList& servers = *survey->state.meta_nodes;
  const std::string leader = HttpAddressOf(servers, survey->role.leader);
  std::string advice;
  if (servers.nodes.size() == 1) {
    advice =
        "The old cluster has one meta server, which always accepts writes. Stop the data nodes, "
        "then import with -force.";
  } else if (2 * survey->running <= servers.nodes.size()) {
    if (const Status newest = CheckIsNewest(*survey); !newest) {
      return std::unexpected(newest.error());
    }
    advice = "The old cluster has no quorum: " + CountRunning(survey->running, servers) + ".";
    if (survey->role.leader != survey->role.self) {
      advice += " " + UnconfirmedWarning(options_.address, survey->state.index);
    }
  } else if (leader.empty()) {
    advice = "The source knows no leader, although " + CountRunning(survey->running, servers) +
             ". Wait for the election, then repeat the dry run.";
  } else {
    advice = "The old cluster still accepts writes, and is at Index " +
             std::to_string(survey->newest_index.value()) + ". Its leader is " + leader +
             ". Stop its other meta servers, then import -from " + leader + ".";
  }
  return Reading{std::move(survey->state), std::move(advice)};
}

Result<ImportSource::Reading> ImportSource::ReadFinal() {
  auto survey = Probe();
  if (!survey) return std::unexpected(survey.error());
  const model::NodeList servers = *survey->state.meta_nodes;
  // A majority without a leader is in an election, and will accept writes again.
  if (2 * survey->running > servers.nodes.size()) {
    return StillWritable(CountRunning(survey->running, servers));
  }
  if (survey->other_leader.empty()) {
    Result<Role> role;
    const bool has_ended =
        PollUntil(clock_, clock_.Now() + kStepDownTimeout, kStepDownInterval, [&] {
          role = ReadRole();
          return !role || role->leader.empty();
        });
    if (!role) return std::unexpected(role.error());
    if (!has_ended) return StillWritable(HttpAddressOf(servers, role->leader) + " is its leader");
    // The first read may predate the last write.
    auto state = Read();
    if (!state) return std::unexpected(state.error());
    survey->state = std::move(*state);
  }
  if (const Status newest = CheckIsNewest(*survey); !newest) return std::unexpected(newest.error());
  const bool was_leader = survey->role.leader == survey->role.self;
  std::string advice = was_leader ? "" : UnconfirmedWarning(options_.address, survey->state.index);
  return Reading{std::move(survey->state), std::move(advice)};
}

}  // namespace almanac::apps
