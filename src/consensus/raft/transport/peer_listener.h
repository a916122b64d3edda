// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Listens where other members connect, from the process's start to its end, whether this node is a
// member or not.
//
// Layer: consensus/raft/transport. Strangers are dealt with on a thread of its own: however many
// there are and however slowly they talk, the raft loop sees only connections whose other side has
// proved the shared secret.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <string>

#include "base/os/event_loop.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "consensus/raft/transport/byte_stream.h"
#include "consensus/raft/transport/handshake_io.h"

namespace almanac::consensus::raft {

/// A connection whose caller proved the secret; `handshake` waits for Accept() or Refuse(), and its
/// output for sending.
struct AuthenticatedLink {
  std::unique_ptr<ByteStream> stream;  ///< Null before the caller's first bytes.
  CalleeHandshake handshake;
};

/// Thread-safe. Outlives every RaftNode of the process.
class PeerListener {
 public:
  /// Takes over a connection. Runs on the listener's thread: it posts.
  using Sink = std::function<void(std::shared_ptr<AuthenticatedLink>)>;

  /// Listens on `bind_address` ("host:port", "[v6]:port" or ":port"; port 0 takes a free one).
  /// `clock` and `random` (thread-safe) are borrowed. With `tls`, nobody connects without it.
  [[nodiscard]] static Result<std::unique_ptr<PeerListener>> Open(
      const std::string& bind_address, std::string_view shared_secret, const Clock& clock,
      Random& random, PeerTls tls = {}, const std::vector<std::string>& previous_secrets = {});
  ~PeerListener();
  PeerListener(const PeerListener&) = delete;
  PeerListener& operator=(const PeerListener&) = delete;

  /// From now on `sink` gets the connections. Without one, all are refused as kNotJoined.
  void Attach(Sink sink);
  /// The sink isn't called any more once this returns.
  void Detach();
  /// `on_called` hears of callers while there is no sink: with false at their hello or when what
  /// began like a peer's handshake fails, and with true once they have proved the secret. The
  /// previous function is not called once this returns.
  void SetOnCalled(std::function<void(bool)> on_called);

  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] const PeerSecret& secret() const { return secret_; }
  [[nodiscard]] Random& random() const { return random_; }
  [[nodiscard]] const PeerTls& tls() const { return tls_; }

 private:
  struct Stranger {
    Stranger(UniqueFd fd, std::shared_ptr<AuthenticatedLink> from)
        : socket(std::move(fd)), link(std::move(from)) {}
    [[nodiscard]] int fd() const {
      return link->stream == nullptr ? socket.get() : link->stream->fd();
    }
    UniqueFd socket;  ///< Until the link has a stream over it.
    std::shared_ptr<AuthenticatedLink> link;
    TlsStream* tls_stream = nullptr;  ///< The link's stream, while TLS is being agreed upon.
    bool looks_like_peer = false;     ///< Judged by its first bytes.
    HandshakeIo io;
    Deadline deadline;
  };
  using Strangers = std::list<Stranger>;

  PeerListener(std::shared_ptr<EventLoop> loop, UniqueFd socket, std::uint16_t port,
               PeerSecret secret, Random& random, PeerTls tls);
  void OnAcceptable();
  void Admit(UniqueFd socket);
  [[nodiscard]] Strangers::iterator FirstToGo();
  void OnReady(Strangers::iterator stranger);
  /// False: the stranger waits, or is gone.
  [[nodiscard]] bool OpenStream(Strangers::iterator stranger);
  [[nodiscard]] bool ContinueTls(Strangers::iterator stranger);
  void Refuse(Strangers::iterator stranger, const std::string& reason);
  void Drop(Strangers::iterator stranger);
  void HandOver(std::shared_ptr<AuthenticatedLink> link);
  void NoteHello();
  void DropLate();

  const std::shared_ptr<EventLoop> loop_;
  const UniqueFd socket_;
  const std::uint16_t port_;
  const PeerSecret secret_;
  Random& random_;
  const PeerTls tls_;
  /// In order of arrival, which is the order of their deadlines.
  Strangers strangers_;
  bool is_drop_due_ = false;  ///< A timer runs for DropLate(); always, while there are strangers.
  Instant next_refusal_line_{};
  std::uint64_t unreported_refusals_ = 0;
  std::mutex mutex_;
  Sink sink_;                            ///< Guarded by mutex_.
  std::function<void(bool)> on_called_;  ///< Guarded by mutex_.
  std::unique_ptr<Thread> thread_;
};

}  // namespace almanac::consensus::raft
