// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Transports on loopback for tests: each peer with a loop, a listener and a store of its own; and a
// raw caller that keeps to the protocol only as far as a test wants it to.
//
// Layer: consensus/raft/transport, tests only.
#pragma once

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <poll.h>

#include "base/os/await.h"
#include "base/os/event_loop.h"
#include "consensus/raft/transport/pool_runner.h"
#include "consensus/raft/transport/tcp_transport.h"
#include "testing/kits/certificate_test_kit.h"
#include "testing/patience.h"

namespace almanac::consensus::raft {

inline constexpr std::chrono::seconds kPatience{30};
inline constexpr RaftId kOne(1);
inline constexpr RaftId kTwo(2);

/// Snapshots in memory. Appends can be held back or made to fail. Thread-safe.
class MemorySnapshotStore final : public SnapshotStore {
 public:
  void Put(const SnapshotMeta& meta, std::string bytes) {
    const std::lock_guard lock(mutex_);
    stored_[meta.index] = {meta, std::move(bytes)};
  }
  [[nodiscard]] std::optional<std::string> Get(LogIndex index) const {
    const std::lock_guard lock(mutex_);
    const auto it = stored_.find(index);
    return it == stored_.end() ? std::nullopt : std::optional(it->second.bytes);
  }
  void SetAppendsFail(bool fail) { fails_ = fail; }
  void HoldAppends(bool hold) {
    {
      const std::lock_guard lock(mutex_);
      holds_ = hold;
    }
    released_.notify_all();
  }
  [[nodiscard]] int writers() const { return writers_; }
  [[nodiscard]] int appends() const { return appends_; }

  [[nodiscard]] std::optional<SnapshotMeta> newest() const override { return std::nullopt; }
  [[nodiscard]] std::uint64_t newest_bytes() const override { return 0; }
  [[nodiscard]] Result<std::unique_ptr<SnapshotWriter>> Create(const SnapshotMeta& meta) override {
    return std::make_unique<Writer>(*this, meta);
  }
  [[nodiscard]] Result<std::unique_ptr<SnapshotReader>> Open(LogIndex index, Term) override {
    const std::lock_guard lock(mutex_);
    const auto it = stored_.find(index);
    if (it == stored_.end()) return Fail(ErrorCode::kNotFound, "no such snapshot");
    return std::make_unique<Reader>(it->second);
  }
  void Prune(std::size_t) override {}

 private:
  struct Stored {
    SnapshotMeta meta;
    std::string bytes;
  };
  class Writer final : public SnapshotWriter {
   public:
    Writer(MemorySnapshotStore& store, const SnapshotMeta& meta) : store_(store), meta_(meta) {
      ++store_.writers_;
    }
    ~Writer() override { --store_.writers_; }
    [[nodiscard]] Status Append(std::string_view bytes) override {
      ++store_.appends_;
      std::unique_lock lock(store_.mutex_);
      store_.released_.wait(lock, [&] { return !store_.holds_; });
      if (store_.fails_) return Fail(ErrorCode::kExhausted, "the disk of the test is full");
      bytes_ += bytes;
      return {};
    }
    [[nodiscard]] Status Finish() override {
      store_.Put(meta_, std::move(bytes_));
      return {};
    }

   private:
    MemorySnapshotStore& store_;
    const SnapshotMeta meta_;
    std::string bytes_;
  };
  class Reader final : public SnapshotReader {
   public:
    explicit Reader(Stored stored) : stored_(std::move(stored)) {}
    [[nodiscard]] const SnapshotMeta& meta() const override { return stored_.meta; }
    [[nodiscard]] std::uint64_t size() const override { return stored_.bytes.size(); }
    [[nodiscard]] Result<std::string_view> Next() override {
      const std::string_view left = std::string_view(stored_.bytes).substr(at_);
      const std::string_view chunk = left.substr(0, limits::kSnapshotChunkBytes);
      at_ += chunk.size();
      return chunk;
    }

   private:
    const Stored stored_;
    std::size_t at_ = 0;
  };

  mutable std::mutex mutex_;
  std::condition_variable released_;
  std::map<LogIndex, Stored> stored_;  ///< Guarded by mutex_, as holds_ is.
  bool holds_ = false;
  std::atomic<bool> fails_{false};
  std::atomic<int> writers_{0};
  std::atomic<int> appends_{0};
};

/// What a transport told, for the test thread to look at and wait for. Thread-safe.
class RecordedEvents final : public TransportEvents {
 public:
  struct Log {
    std::vector<std::pair<RaftId, std::string>> frames;
    std::vector<std::string> snapshots;
    std::vector<ErrorCode> not_kept;
    std::vector<bool> sent;
    std::vector<Refusal> refusals;
    int unreachable = 0;
    int gone = 0;
  };
  using Condition = std::function<bool(const Log&)>;

  [[nodiscard]] std::optional<Refusal> Admit(RaftId) override {
    const std::lock_guard lock(mutex_);
    return admits_;
  }
  [[nodiscard]] FrameVerdict OnFrame(RaftId from, std::string_view message, Burst) override {
    Change([&](Log& log) { log.frames.emplace_back(from, message); });
    return message == "poison" ? FrameVerdict::kDropConnection : FrameVerdict::kAccepted;
  }
  [[nodiscard]] FrameVerdict OnSnapshotReceived(RaftId, std::string_view message,
                                                const SnapshotMeta&) override {
    Change([&](Log& log) { log.snapshots.emplace_back(message); });
    return message == "poison" ? FrameVerdict::kDropConnection : FrameVerdict::kAccepted;
  }
  void OnSnapshotNotKept(RaftId, const Error& why) override {
    Change([&](Log& log) { log.not_kept.push_back(why.code); });
  }
  void OnPeerUnreachable(RaftId) override {
    Change([](Log& log) { ++log.unreachable; });
  }
  void OnPeerGone(RaftId) override {
    Change([](Log& log) { ++log.gone; });
  }
  void OnSnapshotSent(RaftId, const Status& outcome) override {
    Change([&](Log& log) { log.sent.push_back(outcome.has_value()); });
  }
  void OnRefused(RaftId, const Refusal& refusal) override {
    Change([&](Log& log) { log.refusals.push_back(refusal); });
  }

  void SetAdmits(std::optional<Refusal> refusal) {
    const std::lock_guard lock(mutex_);
    admits_ = std::move(refusal);
  }
  [[nodiscard]] bool Wait(const Condition& holds) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, Patiently(kPatience), [&] { return holds(log_); });
  }
  [[nodiscard]] Log log() const {
    const std::lock_guard lock(mutex_);
    return log_;
  }

 private:
  void Change(const std::function<void(Log&)>& change) {
    {
      const std::lock_guard lock(mutex_);
      change(log_);
    }
    changed_.notify_all();
  }
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  Log log_;  ///< Guarded by mutex_, as the next.
  std::optional<Refusal> admits_;
};

/// Whether this run of the tests speaks TLS between peers (ALMANAC_TEST_TLS in the environment).
inline bool PeersSpeakTls() { return std::getenv("ALMANAC_TEST_TLS") != nullptr; }

/// TLS as one authority makes it: its certificate for this machine, and trust in it alone.
inline PeerTls MakePeerTls(const std::string& authority) {
  static const SystemClock clock;
  const tls::CertificateDirectory directory;
  tls::TestAuthority signer(directory, authority);
  const tls::PairFiles files = signer.Issue("peer");
  return {tls::ServerContext::Load({files.certificate, files.key, {}}, clock).value(),
          tls::ClientContext::Load({false, signer.file()}).value()};
}

/// The same for all peers of a run; none if they speak none.
inline PeerTls SharedPeerTls() {
  static const PeerTls shared = PeersSpeakTls() ? MakePeerTls("shared") : PeerTls();
  return shared;
}

struct PeerSetup {
  RaftId id;
  std::string secret = "secret";
  GroupId group{{'g'}};
  std::string bind = "127.0.0.1:0";
  std::size_t queue_bytes_max = limits::kPeerQueueBytesMax;
  Duration snapshot_progress_timeout = std::chrono::seconds(20);
  bool is_member = true;  ///< Else the listener has nobody behind it.
  PeerTls tls = SharedPeerTls();
};

/// One side. Everything of the transport runs on the peer's own loop.
class TestPeer {
 public:
  explicit TestPeer(const PeerSetup& setup)
      : listener_(PeerListener::Open(setup.bind, setup.secret, clock_, random_, setup.tls).value()),
        loop_(EventLoop::Create(clock_).value()),
        background_(workers_, loop_) {
    TcpTransportOptions options;
    options.group = setup.group;
    options.self = setup.id;
    options.boot = random_.Next();
    options.queue_bytes_max = setup.queue_bytes_max;
    options.snapshot_progress_timeout = setup.snapshot_progress_timeout;
    transport_ = std::make_unique<TcpTransport>(
        options, DialEnvironment{loop_, listener_->secret(), random_, workers_, setup.tls.client},
        store, background_, events);
    loop_->SetTurnEnd([this] {
      if (!transport_) return;
      transport_->SendQueued();
      transport_->ReportDeferred();
    });
    if (setup.is_member) {
      listener_->Attach([this](std::shared_ptr<AuthenticatedLink> link) {
        loop_->Post([this, link = std::move(link)] {
          if (transport_) transport_->OnAuthenticated(*link);
        });
      });
    }
    thread_ = std::make_unique<Thread>("peer", [this] { loop_->Run(); });
  }
  ~TestPeer() {
    Leave();
    loop_->Post([this] { background_.Stop([this] { loop_->Stop(); }); });
    thread_.reset();
  }
  TestPeer(const TestPeer&) = delete;
  TestPeer& operator=(const TestPeer&) = delete;

  /// Closes every connection, and takes no new one. The store and its work stay.
  void Leave() {
    listener_->Detach();
    std::promise<void> done;
    loop_->Post([&] {
      transport_.reset();
      done.set_value();
    });
    done.get_future().wait();
  }

  /// Runs `work` on the peer's loop, and waits for it.
  void On(const std::function<void(TcpTransport&)>& work) {
    std::promise<void> done;
    loop_->Post([&] {
      work(*transport_);
      done.set_value();
    });
    done.get_future().wait();
  }
  void Knows(RaftId peer, const std::string& address) {
    addresses_[peer] = address;
    On([&](TcpTransport& transport) { transport.SetPeerAddresses(addresses_); });
  }
  void Send(RaftId to, const std::string& message) {
    On([&](TcpTransport& transport) { transport.Send(to, message); });
  }
  void SendSnapshot(RaftId to, const std::string& message, const SnapshotMeta& meta) {
    On([&](TcpTransport& transport) { transport.SendSnapshot(to, message, meta); });
  }
  [[nodiscard]] std::string address() const {
    return "127.0.0.1:" + std::to_string(listener_->port());
  }

  MemorySnapshotStore store;
  RecordedEvents events;

 private:
  SystemClock clock_;
  SystemRandom random_;
  WorkerPool workers_{"peer", 2, 64};
  std::unique_ptr<PeerListener> listener_;
  std::shared_ptr<EventLoop> loop_;
  PoolRunner background_;
  std::unique_ptr<TcpTransport> transport_;
  std::map<RaftId, std::string> addresses_;
  std::unique_ptr<Thread> thread_;
};

/// A socket in the test's hand, with the caller's half of the handshake at its disposal.
class RawCaller {
 public:
  explicit RawCaller(const std::string& address, const PeerTls& tls = SharedPeerTls()) {
    UniqueFd socket = StartConnectTcp(*ParseNumeric(ParseHostPort(address).value())).value();
    fd_ = socket.get();
    EXPECT_TRUE(WaitFor(POLLOUT));
    if (tls.client == nullptr) {
      stream_ = std::make_unique<TcpStream>(std::move(socket));
      return;
    }
    auto session = tls.client->Connect(fd_, "127.0.0.1");
    auto stream = std::make_unique<TlsStream>(std::move(socket), std::move(session));
    ShakeTlsHands(stream->session());
    stream_ = std::move(stream);
  }
  void Write(std::string_view bytes) {
    while (!bytes.empty()) {
      const IoOutcome io = stream_->Write(std::array{bytes});
      if (io.kind == IoOutcome::Kind::kWouldBlock && WaitFor(POLLOUT)) continue;
      if (io.kind != IoOutcome::Kind::kMoved) return;
      bytes.remove_prefix(io.bytes);
    }
  }
  /// The next `count` bytes; fewer where the other side closed.
  [[nodiscard]] std::string Read(std::size_t count) {
    std::string out;
    while (out.size() < count) {
      std::string part(count - out.size(), '\0');
      const IoOutcome io = stream_->Read(part);
      if (io.kind == IoOutcome::Kind::kWouldBlock && WaitFor(POLLIN)) continue;
      if (io.kind != IoOutcome::Kind::kMoved) break;
      out.append(part, 0, io.bytes);
    }
    return out;
  }
  /// The other side has closed, with nothing left to read.
  [[nodiscard]] bool IsClosedByPeer() { return Read(1).empty(); }

  /// The whole handshake; true if it was accepted.
  [[nodiscard]] bool ShakeHands(const PeerSecret& secret, const Hello& hello, Random& random) {
    CallerHandshake handshake(secret, hello, random);
    handshake.BindTo(channel);
    HandshakeStep step = HandshakeStep::kNeedBytes;
    while (step == HandshakeStep::kNeedBytes) {
      Write(handshake.TakeOutput());
      const std::string bytes = Read(handshake.needed());
      if (bytes.size() < handshake.needed()) return false;
      step = handshake.Feed(bytes);
    }
    refusal = handshake.refusal();
    return step == HandshakeStep::kAccepted;
  }
  void SendFrame(FrameType type, std::string_view payload) {
    FrameQueue queue;
    queue.Append(type, payload);
    Write(FrontOf(queue));
  }
  [[nodiscard]] static std::string FrontOf(const FrameQueue& queue) {
    std::array<std::string_view, 1> parts;
    EXPECT_EQ(queue.Front(parts), 1U);
    return std::string(parts[0]);
  }

  Refusal refusal;
  std::string channel;      ///< What the proofs are tied to.
  std::string tls_failure;  ///< Why there is no TLS session.

 private:
  void ShakeTlsHands(tls::Session& session) {
    for (;;) {
      switch (session.Handshake()) {
        case tls::Session::Step::kDone:
          channel = session.ExportSecret(kChannelLabel, kChannelBytes).value();
          return;
        case tls::Session::Step::kFailed:
          tls_failure = session.failure();
          return;
        default:
          if (!WaitFor(POLLIN)) return;
      }
    }
  }
  [[nodiscard]] bool WaitFor(short events) {
    pollfd ready{fd_, events, 0};
    const auto millis =
        std::chrono::duration_cast<std::chrono::milliseconds>(Patiently(kPatience)).count();
    return ::poll(&ready, 1, static_cast<int>(millis)) == 1;
  }
  int fd_ = -1;
  std::unique_ptr<ByteStream> stream_;
};

}  // namespace almanac::consensus::raft
