// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "admin/remove_meta_node.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "credentials/token.h"

namespace almanac::admin {
namespace {

constexpr std::chrono::seconds kPingTimeout{2};
/// A leader that died a moment ago has a successor by then.
constexpr std::chrono::seconds kLookUpTimeout{10};
/// Leadership may have to move first, and a new leader to be found.
constexpr std::chrono::seconds kRemoveTimeout{40};
/// The node asks its former fellows before it believes that it is out.
constexpr std::chrono::seconds kWipeTimeout{15};
constexpr std::chrono::milliseconds kWipePause{100};

/// Of an answer, in a message.
constexpr std::size_t kShownBytes = 300;
constexpr std::string_view kGroupHeader = "Almanac-Group";

/// One removal on its way. Thread-compatible.
class Removal {
 public:
  Removal(const RemovalRequest& request, const RemovalEnvironment& environment)
      : request_(request), environment_(environment) {}

  [[nodiscard]] std::expected<Removed, RemovalError> Run() {
    bool is_alive = true;
    if (const Status pinged = Ping(); !pinged) {
      if (!request_.force) {
        return Refuse(502, "Meta node " + request_.address + " could not be connected",
                      pinged.error().message);
      }
      is_alive = false;
      removed_.warnings.push_back(pinged.error().message);
    } else {
      removed_.steps.emplace_back("answers");
    }
    if (auto out = TakeOut(); !out) return std::unexpected(std::move(out.error()));
    if (!is_alive) {
      removed_.warnings.push_back(
          "the files of " + request_.address +
          " were not deleted; the node deletes them itself if it starts again");
      return std::move(removed_);
    }
    if (const Status wiped = Wipe(); !wiped) {
      const std::string text =
          "Removed meta node from raft cluster, but remove meta data dir failed. " +
          wiped.error().message;
      if (!request_.force) return Refuse(500, text, "", http::ErrorKind::kRemoved);
      removed_.warnings.push_back(text);
    } else {
      removed_.steps.emplace_back("wiped");
    }
    return std::move(removed_);
  }

 private:
  [[nodiscard]] static std::unexpected<RemovalError> Refuse(
      int status, std::string message, std::string cause,
      http::ErrorKind kind = http::ErrorKind::kOther) {
    return std::unexpected(RemovalError{status, std::move(message), std::move(cause), kind});
  }

  [[nodiscard]] Result<http::ClientResponse> Ask(std::string_view path, bool with_credential,
                                                 Deadline deadline) {
    http::ClientRequest request;
    request.url = environment_.scheme + "://" + request_.address + std::string(path);
    request.headers.Set("User-Agent", "InfluxDB Cluster Client");
    if (path == "/ping") request.headers.Set("Almanac-Ping", "alive");
    if (with_credential && !environment_.internal_secret.empty()) {
      request.headers.Set("Authorization",
                          credentials::InternalAuthorization(environment_.internal_secret,
                                                             environment_.clock.WallNow()));
    }
    request.deadline = deadline;
    return http::Fetch(environment_.client, std::move(request));
  }

  /// Somebody answers there, and it is nobody of another cluster.
  [[nodiscard]] Status Ping() {
    const auto answer = Ask("/ping", false, environment_.clock.Now() + kPingTimeout);
    if (!answer) return std::unexpected(answer.error());
    if (answer->status / 100 != 2) {
      return Fail(ErrorCode::kUnavailable, request_.address + " responded to /ping with " +
                                               http::StatusText(answer->status));
    }
    const auto group = answer->headers.Get(kGroupHeader);
    const std::string ours = environment_.metadata.metadata().group();
    if (group && !ours.empty() && *group != ours) {
      return Fail(ErrorCode::kUnavailable,
                  "a server of another cluster is listening at " + request_.address);
    }
    return {};
  }

  /// Out of the Raft group and of the metadata.
  [[nodiscard]] std::expected<void, RemovalError> TakeOut() {
    MetaClient& client = environment_.metadata;
    const auto latest = client.ReadConsistent(kLookUpTimeout);
    // Asked to remove all the same, servers without a quorum may leave open whether they did.
    if (!latest && HasReachedNoLeader(latest.error())) return NothingDone(latest.error());
    // Servers of another make have no such read: this copy has to do.
    const Metadata metadata = latest ? *latest : client.metadata();
    const NodeView node = metadata.MetaNodeByHttpAddress(request_.address);
    if (!node) return Unknown();
    // Before it is out. Anybody may have listed a meta node that is none.
    const std::vector<std::string> servers = client.meta_servers();
    is_member_ = std::find(servers.begin(), servers.end(), request_.address) != servers.end();
    removed_.steps.emplace_back("found as meta node " + std::to_string(node.id()));
    if (auto out = RemoveMember(client, node.id()); !out) {
      if (out.error().code != ClientErrorCode::kNotYetVisible) return Explain(out.error());
      removed_.warnings.push_back(out.error().message);
    }
    removed_.steps.emplace_back("removed from the cluster");
    log::Info("Meta node removed", {{"addr", request_.address}, {"force", request_.force}});
    return {};
  }

  [[nodiscard]] Expected<void> RemoveMember(MetaClient& client, std::uint64_t id) {
    const auto out = client.RemoveMetaNode(request_.address, request_.force, kRemoveTimeout);
    if (out) {
      if (!out->warning.empty()) removed_.warnings.push_back(out->warning);
      return {};
    }
    if (out.error().code != ClientErrorCode::kNotFound) return out.error();
    // Listed, and no member of the group: only the list changes.
    return client.DeleteMetaNode(id, kRemoveTimeout);
  }

  [[nodiscard]] std::unexpected<RemovalError> Unknown() const {
    return Refuse(404, "Meta node " + request_.address + " does not exist in cluster", "");
  }

  [[nodiscard]] static bool HasReachedNoLeader(const ClientError& error) {
    return error.code == ClientErrorCode::kUnavailable || error.code == ClientErrorCode::kTimeout;
  }

  [[nodiscard]] std::unexpected<RemovalError> NothingDone(const ClientError& error) const {
    return Refuse(503,
                  request_.address +
                      " was not removed: no leader could be reached, and nothing has changed; "
                      "start the other servers first, or, if they are permanently lost, stop the "
                      "server with the newest state and run `influxd-meta recover` on it",
                  error.message, http::ErrorKind::kNotDone);
  }

  [[nodiscard]] std::unexpected<RemovalError> Explain(const ClientError& error) const {
    switch (error.code) {
      case ClientErrorCode::kNotFound:
        return Unknown();
      case ClientErrorCode::kRejected:
      case ClientErrorCode::kInvalid:
      case ClientErrorCode::kExists:
        return Refuse(409, error.message, "");
      // Of a removal with several steps the first may have been recorded before the leader was
      // lost.
      case ClientErrorCode::kUnavailable:
      case ClientErrorCode::kTimeout:
      case ClientErrorCode::kUnknownOutcome:
        return Refuse(503,
                      "the removal of " + request_.address +
                          " could not be confirmed; if it was recorded, it continues once the "
                          "cluster has a leader; check with `influxd-ctl show` before you retry",
                      error.message, http::ErrorKind::kUnknownOutcome);
      default:
        return Refuse(503, error.message, "");
    }
  }

  /// Until the node says that it deleted its state, or shows that it belongs to no cluster: it may
  /// refuse this caller, and still go by itself.
  [[nodiscard]] Status Wipe() {
    const Deadline deadline = environment_.clock.Now() + kWipeTimeout;
    Error last;
    do {
      const auto answer = Ask("/remove-meta", is_member_, deadline);
      if (!answer) {
        // An answer before says more than that the deadline has passed now.
        if (last.message.empty()) last = answer.error();
        continue;
      }
      if (answer->status / 100 == 2) return {};
      last = Error{ErrorCode::kRejected, request_.address + " answers " +
                                             std::to_string(answer->status) + " " +
                                             answer->body.substr(0, kShownBytes)};
      const bool is_refused = answer->status == 401 || answer->status == 403;
      if (is_refused && BelongsToNobody(deadline)) return {};
      // Not yet sure that it is out, not open yet, or going by itself; anything else is final.
      if (!is_refused && answer->status != 409 && answer->status != 503) break;
    } while (environment_.clock.Now() < deadline && environment_.pause(kWipePause));
    return std::unexpected(last);
  }

  [[nodiscard]] bool BelongsToNobody(Deadline deadline) {
    const auto ping = Ask("/ping", false, deadline);
    return ping && ping->status / 100 == 2 && !ping->headers.Get(kGroupHeader);
  }

  const RemovalRequest& request_;
  const RemovalEnvironment& environment_;
  /// By the group's own list: it may be shown the cluster's token.
  bool is_member_ = false;
  Removed removed_;
};

}  // namespace

std::expected<Removed, RemovalError> RemoveMetaNode(const RemovalRequest& request,
                                                    const RemovalEnvironment& environment) {
  return Removal(request, environment).Run();
}

}  // namespace almanac::admin
