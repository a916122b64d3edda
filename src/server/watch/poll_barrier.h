// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Delays the response to a committed command until the running data nodes have its Index.
//
// Layer: server/watch. The barrier adds up the polls of all servers (node_polls.h). It gives up
// after kPatience and reports nothing, so no step that needs certainty may rely on it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/clock.h"
#include "http/client/client.h"
#include "http/server/exchange.h"
#include "server/auth/internal_credential.h"
#include "server/watch/node_polls.h"

namespace almanac::server {

/// What a barrier waits for.
struct PollSurvey {
  std::size_t nodes = 0;               ///< The running data nodes. With 0, nothing waits.
  std::vector<std::string> servers{};  ///< The HTTP addresses of the other meta servers.
};

/// The referenced objects outlive the barrier. Stop `peers` and the loops before destroying it.
struct PollBarrierEnvironment {
  std::function<PollSurvey()> survey;  ///< Called on any thread. Must not block.
  http::Sender& peers;
  std::string scheme;
  const InternalCredential& credential;
  const Clock& clock;
};

/// Thread-safe.
class PollBarrier {
 public:
  /// With the timers' inaccuracy, a slow node then costs less than a quarter of a second.
  static constexpr std::chrono::milliseconds kPatience{240};
  /// How long a server holds a request for its counts. A server that stops waits for this.
  static constexpr std::chrono::milliseconds kReportTime{500};

  explicit PollBarrier(PollBarrierEnvironment environment) : env_(std::move(environment)) {}

  /// Returns when the running data nodes have polled with `index` or a later one, or else after
  /// kPatience. For worker threads only.
  void Await(MetaIndex index);
  /// The same without blocking. `done` runs once: inside this call if there is nothing to wait for
  /// and the caller is on `loop`, and otherwise later on `loop`.
  void Await(MetaIndex index, http::Loop& loop, Task done);

  /// A data node has polled this server with `seen`. See NodePolls::Open().
  [[nodiscard]] std::shared_ptr<OpenPoll> NotePoll(MetaIndex seen);
  /// Serves another server's barrier. `done` gets this server's counts, as text, once they differ
  /// from `known`, or else after kReportTime. It runs once, on any thread.
  void Report(const PollCounts& known, http::Loop& loop, std::function<void(std::string)> done);

 private:
  using Ticket = std::uint64_t;
  struct Waiter {
    MetaIndex index;
    std::size_t nodes = 0;
    Task done;
  };
  struct Reader {
    std::string known;
    std::function<void(std::string)> done;
  };
  /// All waiters share one request to each server. Old counts do no harm: a node keeps its Index.
  struct Server {
    PollCounts counts;
    bool is_asked = false;
  };

  [[nodiscard]] Ticket Add(MetaIndex index, const PollSurvey& survey, Task done);
  /// Ends the waiter or the reader, if it is still there.
  void Expire(Ticket ticket);
  /// Ends the waiters and the readers that the present counts satisfy.
  void Release();
  /// Asks the server for its counts, if there are waiters and no request is under way.
  void Ask(const std::string& address);
  void Hear(const std::string& address, const Result<http::ClientResponse>& response);

  const PollBarrierEnvironment env_;
  const std::shared_ptr<NodePolls> polls_ = std::make_shared<NodePolls>();

  std::mutex mutex_;  ///< Guards the fields below. No callback runs under it.
  Ticket next_ticket_ = 1;
  std::map<Ticket, Waiter> waiters_;
  std::map<Ticket, Reader> readers_;
  std::map<std::string, Server> servers_;
};

}  // namespace almanac::server
