// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Brings one request to a server that can answer it: every server in turn, redirects to members,
// a relay if the leader is out of reach, pauses between rounds, one deadline for all of it.
//
// Layer: client.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "almanac/error.h"
#include "base/clock.h"
#include "base/random.h"
#include "client/close_signal.h"
#include "client/rpc/authorization_header.h"
#include "client/rpc/contacts.h"
#include "client/rpc/server_list.h"
#include "client/rpc/transport.h"

namespace almanac::client {

/// What an answer means for the request that was asked.
enum class Verdict {
  kFinal,      ///< It is the answer.
  kNotDone,    ///< Certainly not carried out: ask again.
  kMaybeDone,  ///< Perhaps carried out: ask again, if that is safe.
  kFull,       ///< Certainly not carried out, nor would another server: ask again after a pause.
};

struct Ask {
  std::string method = "GET";
  std::string target;  ///< Path and query.
  std::string content_type;
  std::string body;
  std::size_t max_response_bytes = limits::kBodyBytesMax;
  Deadline deadline{};
  bool accepts_gzip = false;  ///< For large answers.
  /// Begin with the server that led last.
  bool prefers_leader = false;
  /// A server that says nothing gets this share of the time that is left, so that others get their
  /// turn.
  int attempt_share = 3;
  /// A lost answer leaves its outcome unknown, whatever the method.
  bool changes_something = false;
  /// After it was perhaps carried out, it may be sent again.
  bool is_repeatable = true;
  /// But not after this. Empty: whenever.
  std::optional<WallTime> repeatable_until;
  /// Give up after this many rounds over all servers, even before the deadline.
  std::optional<int> rounds_max;
  /// The servers to ask. Empty: all that are known.
  std::vector<std::string> servers;
  /// What kFull means, for people.
  std::string full_text;
  /// Of statuses that aren't redirects. Empty: JudgeRead.
  std::function<Verdict(const http::ClientResponse&)> judge;
};

/// 2xx, 400, 401, 403, 404, 409 and 413 are final.
[[nodiscard]] Verdict JudgeRead(const http::ClientResponse& response);

/// Our servers say with 503 whether a change may have been made (contracts 30), and name their
/// Index with every answer. What others say of it means nothing.
[[nodiscard]] bool SaysNotDone(const http::ClientResponse& response);

struct Answer {
  std::string server;  ///< host:port that gave it.
  http::ClientResponse response;
  /// An earlier attempt of the same request may have been carried out.
  bool may_have_run_before = false;
};

/// What a follower does with a request that needs the leader.
enum class AtFollower { kRedirect, kRelay };

/// Thread-safe; callers wait in Send().
class Router {
 public:
  struct Parts {
    const Clock& clock;
    Random& random;
    Transport& transport;
    ServerList& servers;
    CloseSignal& closing;
    const AuthorizationHeader& authorization;
    std::string scheme;
    /// Takes the state of this server, whose group our cluster has become.
    std::function<bool(const std::string& server, Deadline deadline)> follow;
    std::string origin = {};  ///< MetaClientOptions::origin.
  };
  /// The parts outlive the router.
  explicit Router(Parts parts);

  /// kUnavailable, kTimeout and kClosed: certainly not carried out. kUnknownOutcome otherwise, for
  /// what changes something. kUnauthorized: a server of a group says so, and no other does better.
  [[nodiscard]] Expected<Answer> Send(const Ask& ask);

  /// Whether `server`, which is at `index` of `group`, tells what has become of our group: it was
  /// recovered, or so many members have gone there that it can have no majority; and no member
  /// knows a leader of it. Asks the others where `group` is not ours. Else: whether `server` is a
  /// member.
  [[nodiscard]] bool IsSuccessor(const std::string& server, const model::GroupId& group,
                                 MetaIndex index, Deadline deadline);

  /// One request to one server, redirects not followed.
  [[nodiscard]] Result<http::ClientResponse> SendOnce(
      const Ask& ask, const std::string& server, Deadline deadline,
      AtFollower at_follower = AtFollower::kRedirect);

  [[nodiscard]] Contacts& contacts() { return contacts_; }

  /// A random span up to which a failed round, the `round`th from 0, is followed by the next.
  [[nodiscard]] Duration PauseAfter(int round);
  /// Uniform in [0, bound).
  [[nodiscard]] std::uint64_t RandomBelow(std::uint64_t bound);

  /// For a name server, the connection and TLS together: short, so that the next server has its
  /// turn, and longer while none is reached at all. It may be the way that takes its time.
  [[nodiscard]] Duration ConnectPatience() const;

 private:
  struct Progress;
  [[nodiscard]] http::ClientRequest RequestFor(const Ask& ask, const std::string& server,
                                               Deadline deadline) const;
  void SendProbe(const std::string& server, http::Client::Done done);
  /// Asks each server at most once. Nothing: another round may succeed.
  [[nodiscard]] std::optional<Expected<Answer>> TryRound(const Ask& ask, Progress& progress);
  /// The next of the round's remaining servers. Nothing: none of them is worth a wait.
  [[nodiscard]] std::optional<std::string> ChooseNext(const Ask& ask,
                                                      const std::vector<std::string>& remaining,
                                                      const Progress& progress);
  /// Whether `leader` does not respond to this client.
  [[nodiscard]] bool NeedsRelay(const Ask& ask, const std::string& leader);
  /// Records an attempt without a response. Returns whether it may have been carried out.
  bool NoteFailure(const Error& error, Instant began, Progress& progress) const;
  [[nodiscard]] std::optional<Expected<Answer>> TryChain(const Ask& ask, std::string server,
                                                         Progress& progress);
  /// What the caller gets for an answer that no other server would better.
  [[nodiscard]] Expected<Answer> FinalAnswer(const Ask& ask, Answer answer,
                                             const Progress& progress) const;
  /// Whether our own cluster refuses, which was recovered and has another id. Its state is taken
  /// then, and the same may be asked again.
  [[nodiscard]] bool FollowRecovery(const std::string& server, const http::ClientResponse& refusal,
                                    const Ask& ask, Progress& progress);
  [[nodiscard]] std::optional<std::string> RedirectTarget(const Ask& ask,
                                                          const http::ClientResponse& response,
                                                          Progress& progress) const;
  [[nodiscard]] std::vector<std::string> Order(const Ask& ask);
  /// Whether `server`, no member by its address, is none of our group at all.
  [[nodiscard]] bool IsStranger(const Ask& ask, const std::string& server);
  [[nodiscard]] Result<http::ClientResponse> Ping(const std::string& server, Deadline deadline);
  [[nodiscard]] ClientError GivingUp(const Ask& ask, const Progress& progress) const;

  void CountReached(bool is_reached);

  const Parts parts_;
  Contacts contacts_;
  /// How many more requests had no answer than had one, up to a few. Threads may miss each other's.
  std::atomic<int> unreached_{0};
};

}  // namespace almanac::client
