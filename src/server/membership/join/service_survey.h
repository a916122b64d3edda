// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps an emptied Kubernetes pod without a join list from passing for new while cached DNS answers
// lead the members to its previous address. The pod asks the other addresses of its own Service.
//
// No operator named those addresses. They get no credential, and their responses can only make this
// server wait: it joins nothing through them.
//
// Layer: server/membership.
#pragma once

#include <mutex>
#include <optional>
#include <string>

#include "http/client/client.h"
#include "server/membership/join/reachability.h"
#include "server/membership/member.h"

namespace almanac::server {

/// The headless Service of a StatefulSet's pod, if `address` has the form `NAME-N.SERVICE:PORT` or
/// `NAME-N.SERVICE.NAMESPACE.svc[.DOMAIN]:PORT`. The parent of any other name may be a stranger's.
[[nodiscard]] std::optional<HostPort> ServiceOfPod(const std::string& address);

/// Thread-safe.
class ServiceSurvey {
 public:
  struct Environment {
    Member& member;
    http::Sender& client;
    std::string scheme;
    ResolveHost resolve;
    WorkerPool& pool;
    const Clock& clock;
  };

  /// Construct it before the member starts.
  explicit ServiceSurvey(Environment environment);

  /// Surveys once a second, until the server has joined or is known to be new. Never blocks.
  void Tick();
  /// One survey, on one thread at a time. Blocks.
  [[nodiscard]] JoinList Survey(const HostPort& service);

 private:
  [[nodiscard]] JoinList Ask(const SocketAddress& address);

  const Environment env_;
  const Instant began_;
  bool has_seen_meta_server_ = false;  ///< Confined to the survey that runs.

  std::mutex mutex_;                 ///< Leaf: guards what follows.
  std::optional<HostPort> service_;  ///< Nothing: there is no more to ask.
  Errand errand_;
};

}  // namespace almanac::server
