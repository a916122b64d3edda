// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// PeerApi over HTTP.
//
// Layer: server/membership.
#pragma once

#include <string>

#include "http/client/client.h"
#include "server/auth/internal_credential.h"
#include "server/membership/peer/peer_api.h"

namespace almanac::server {

/// Shows the internal credential to whoever it is told to ask, and to members that those name;
/// never to a stranger at the end of a redirect.
///
/// Thread-safe.
class HttpPeerApi final : public PeerApi {
 public:
  /// `scheme`: http or https, the same on all meta nodes of a cluster.
  HttpPeerApi(http::Sender& client, std::string scheme, const InternalCredential& credential)
      : client_(client), scheme_(std::move(scheme)), credential_(credential) {}

  [[nodiscard]] Result<std::string> Ping(const std::string& address, Deadline deadline) override;
  [[nodiscard]] Result<RemoteStatus> GetStatus(const std::string& address,
                                               Deadline deadline) override;
  [[nodiscard]] Result<RemoteStatus> GetStatusAs(const std::string& address,
                                                 const std::string& name,
                                                 Deadline deadline) override;
  [[nodiscard]] Status Enlist(const std::string& address, const EnlistRequest& request,
                              Deadline deadline) override;
  [[nodiscard]] Status Join(const std::string& address, const std::string& joining,
                            Deadline deadline) override;
  [[nodiscard]] Status Remove(const std::string& address, const RemovalRequest& request,
                              Deadline deadline) override;
  [[nodiscard]] Status ExpectDataNode(const std::string& address, const std::string& tcp_address,
                                      const model::Origin& origin, Deadline deadline) override;
  [[nodiscard]] Result<std::string> DataNodeReadiness(const std::string& address,
                                                      const std::string& node,
                                                      Deadline deadline) override;
  [[nodiscard]] Result<Candidacy> AskCandidacy(const std::string& address,
                                               const std::set<RaftId>& voters,
                                               Deadline deadline) override;
  [[nodiscard]] Status ConfirmRemoval(const std::string& address,
                                      const ConfirmRemovalRequest& request,
                                      Deadline deadline) override;
  [[nodiscard]] Result<std::vector<MemberAddress>> Readdress(const std::string& address,
                                                             const ReaddressRequest& request,
                                                             Deadline deadline) override;
  [[nodiscard]] Result<MetaIndex> BarrierIndex(const std::string& address,
                                               Deadline deadline) override;
  [[nodiscard]] Result<RaftId> WhoIsAt(const std::string& address, Deadline deadline) override;

 private:
  struct Ask {
    std::string method;
    std::string path;
    std::string content_type;
    std::string body;
    int redirects =
        0;  ///< How many 307 to follow; each must lead to a plain host:port of the same scheme.
    std::string group = {};   ///< If set, servers of others refuse.
    std::string host = {};    ///< If set, the name under which the server is addressed.
    std::string origin = {};  ///< If set, the value of kOriginHeader.
  };
  [[nodiscard]] Result<http::ClientResponse> SendOnce(const std::string& address, const Ask& ask,
                                                      Deadline deadline);
  /// Whether the member list of `who` has `address`.
  [[nodiscard]] bool IsMemberAccordingTo(const std::string& who, const std::string& address,
                                         Deadline deadline);
  /// The answer if its status is 2xx, else an error with the other side's text.
  [[nodiscard]] Result<http::ClientResponse> Send(const std::string& address, const Ask& ask,
                                                  Deadline deadline);

  http::Sender& client_;
  const std::string scheme_;
  const InternalCredential& credential_;
};

}  // namespace almanac::server
