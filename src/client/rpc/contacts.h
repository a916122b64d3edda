// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which addresses respond, and for which cluster. Every request reports its result here. Pings in
// the background cover the other addresses, so that no call has to wait at a silent one.
//
// Layer: client.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "http/client/client.h"
#include "model/cluster.h"

namespace almanac::client {

/// How long a ping may delay a request that has another way. A later response still counts.
inline constexpr std::chrono::milliseconds kProbeWait{250};

/// What the headers of a response say about its server.
struct Contact {
  std::string server;
  model::GroupId group{};  ///< Zero: it names no cluster.
  MetaIndex index{};
};

/// Thread-safe.
class Contacts {
 public:
  /// Starts a ping. `done` may run inside the call, or after this object is destroyed.
  using SendPing = std::function<void(const std::string& server, http::Client::Done done)>;

  struct Search {
    std::vector<std::string> servers;
    /// Whether these contacts end the search. Runs under a lock.
    std::function<bool(const std::vector<Contact>&)> is_enough;
    Instant since = Instant::min();  ///< Earlier responses do not count.
    Deadline deadline = Deadline::max();
    Duration patience = kProbeWait;  ///< For each ping, from its start.
  };

  /// `clock` outlives this object.
  Contacts(const Clock& clock, SendPing send_ping);

  /// Records the result of a request that has just ended.
  void Note(const std::string& server, const Result<http::ClientResponse>& response);
  /// Whether the last request to `server` ended without a response.
  [[nodiscard]] bool HasFailed(const std::string& server) const;
  /// The servers that responded to their last request, in the given order. If they are not enough,
  /// it first pings all the others at once, and waits for the responses that it needs.
  [[nodiscard]] std::vector<Contact> Find(const Search& search);

 private:
  struct Table;

  void Probe(const std::string& server, Instant since);

  const Clock& clock_;
  const SendPing send_ping_;
  const std::shared_ptr<Table> table_;  ///< Shared with the pings in flight.
};

}  // namespace almanac::client
