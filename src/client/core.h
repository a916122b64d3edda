// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a MetaClient is made of, and its life: opening, following, closing.
//
// Layer: client.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include <unistd.h>

#include "almanac/meta_client.h"
#include "almanac/options.h"
#include "base/clock.h"
#include "base/os/file_system.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "client/cache/auth_cache.h"
#include "client/cache/change_follower.h"
#include "client/cache/delta_sync.h"
#include "client/cache/poller.h"
#include "client/cache/saved_state.h"
#include "client/cache/snapshot_cell.h"
#include "client/close_signal.h"
#include "client/rpc/authorization_header.h"
#include "client/rpc/command_runner.h"
#include "client/rpc/router.h"
#include "client/rpc/server_list.h"
#include "client/rpc/session.h"
#include "client/rpc/transport.h"

namespace almanac::client {

/// The outside world of one client. Thread-safe implementations only.
struct Effects {
  std::shared_ptr<const Clock> clock;
  std::shared_ptr<Random> random;
  std::shared_ptr<FileSystem> files;
  std::unique_ptr<Transport> transport;
};

/// How requests of a client with these options go out.
[[nodiscard]] http::ClientOptions HttpOptions(const TlsOptions& tls);

/// The machine's. kInternal if the HTTP library doesn't start, kInvalid for TLS options that can't
/// be used.
[[nodiscard]] Result<Effects> MachineEffects(const MetaClientOptions& options);

/// kInvalid names what is wrong.
[[nodiscard]] Status CheckOptions(const MetaClientOptions& options);

/// Thread-safe. The public class has one method for each thing that callers want; here is what
/// those methods share.
class Core {
 public:
  /// Options that CheckOptions() accepts.
  Core(MetaClientOptions options, Effects effects);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  /// This process is a child of the one that made the client.
  [[nodiscard]] bool is_inherited() const { return process_ != ::getpid(); }

  [[nodiscard]] Expected<void> Open(Timeout timeout);
  void Close();

  [[nodiscard]] Deadline DeadlineOf(Timeout timeout) const {
    const Timeout usual(options_.call_timeout);  // As a Timeout it is never too long to be added.
    return clock().Now() + timeout.Or(usual.Or({}));
  }
  /// kClosed unless the client is open in this process; kInternal while the cache has changes that
  /// the servers lost.
  [[nodiscard]] Expected<void> CheckOpen() const;
  /// The same, but a client that was never opened passes. Takes no lock.
  [[nodiscard]] Expected<void> CheckNotClosed() const;
  /// Brings the cache up to the leader's state, before a call answers from it. kUnavailable if no
  /// leader has confirmed it by `deadline`. The reference's servers cannot, so their cache passes.
  [[nodiscard]] Expected<void> ConfirmCache(Deadline deadline);
  /// The deadline for that, in a call that can also end without a leader.
  [[nodiscard]] Deadline BriefDeadline(Deadline deadline) const;

  /// The version in which the command shows.
  [[nodiscard]] Expected<Metadata> Execute(const model::Command& command, Deadline deadline);
  /// Some request other than a command; works before Open(), too.
  [[nodiscard]] Expected<Answer> Request(const Ask& ask);
  [[nodiscard]] Expected<Metadata> ReadConsistent(Deadline deadline);
  [[nodiscard]] Expected<Metadata> Await(const std::function<bool(const model::Cluster&)>& holds,
                                         Deadline deadline, const std::stop_token& stop = {});

  [[nodiscard]] Metadata metadata() const { return Metadata(cell_.Load()); }
  [[nodiscard]] const SnapshotCell& cell() const { return cell_; }
  [[nodiscard]] Freshness freshness() const;
  [[nodiscard]] ServerList& servers() { return servers_; }
  [[nodiscard]] const ServerList& servers() const { return servers_; }
  [[nodiscard]] AuthCache& auth_cache() { return auth_cache_; }
  [[nodiscard]] Random& random() { return *effects_.random; }
  [[nodiscard]] const Clock& clock() const { return *effects_.clock; }
  /// They name no group: servers of another make, or none has answered yet.
  [[nodiscard]] bool has_foreign_servers() const { return metadata().group().empty(); }
  /// A user's name and password: servers hide the hashes of passwords from those.
  [[nodiscard]] bool is_user() const {
    return options_.auth.internal_shared_secret.empty() && !options_.auth.username.empty();
  }
  [[nodiscard]] std::string own_tcp_address() const;
  void SetOwnTcpAddress(std::string address);

 private:
  enum class State { kNew, kOpen, kClosed };
  /// A decoded response, and the server that sent it.
  struct Fetched {
    std::string server;
    SnapshotAnswer snapshot;
  };

  [[nodiscard]] Status LoadSaved();
  [[nodiscard]] Expected<void> FirstSnapshot(Deadline deadline);
  /// Asks for the whole state: each server once, or until the deadline. Asks all servers if `only`
  /// is empty.
  [[nodiscard]] Expected<Fetched> AskForState(Deadline deadline, std::optional<int> rounds_max,
                                              const std::vector<std::string>& only = {});
  /// Replaces the saved version if the leader of its group confirms that it has an older one.
  void DropSavedIfRolledBack(Deadline deadline);
  /// For the router: takes the state of `server`, whose group our cluster has become.
  [[nodiscard]] bool Follow(const std::string& server, Deadline deadline);
  /// All of its threads or, where the machine has too few, none.
  [[nodiscard]] Expected<void> StartFollowing();
  /// Whether this client has the directory to itself; tries to get it.
  [[nodiscard]] bool MaySave();
  /// False: to be tried again.
  bool Save(const ClusterPtr& cluster);
  /// Offers a server's state to the cell. The version that is current afterwards.
  [[nodiscard]] Expected<ClusterPtr> TakeSnapshot(const Fetched& fetched, Deadline deadline);
  /// The leader's state after a read barrier.
  [[nodiscard]] Expected<Fetched> AskLeaderForState(const DeltaOffer& offer, Deadline deadline,
                                                    std::optional<int> rounds_max);
  /// Brings the cell up to that state, or finds a rollback.
  [[nodiscard]] Expected<ClusterPtr> SyncWithLeader(Deadline deadline,
                                                    std::optional<int> rounds_max = std::nullopt);

  const pid_t process_ = ::getpid();
  const MetaClientOptions options_;
  const Effects effects_;
  const AuthorizationHeader authorization_;
  CloseSignal closing_;
  SnapshotCell cell_;
  DeltaSync deltas_;
  ServerList servers_;
  Session session_;
  AuthCache auth_cache_;
  Router router_;
  CommandRunner runner_;
  Poller poller_;

  std::once_flag stopped_;
  WaitableMutex life_mutex_;  ///< One Open() or Close() at a time.
  std::atomic<State> state_{State::kNew};

  mutable std::mutex mutex_;
  std::string own_tcp_address_;            ///< Guarded by mutex_, as all below.
  std::optional<WallTime> restored_from_;  ///< When what was restored was saved.

  // Made by Open(), under life_mutex_; saved_ is used by one thread at a time.
  std::unique_ptr<SavedState> saved_;
  std::vector<std::string> servers_on_disk_;
  bool has_told_lock_ = false;
  bool has_save_failed_ = false;
  std::unique_ptr<ChangeFollower> saver_;
  std::unique_ptr<ChangeFollower> notifier_;
};

}  // namespace almanac::client
