// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One HTTP thread: its sockets, its posted tasks, and the coarse clock that connections measure by.
//
// Layer: http/server.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <list>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include "http/server/handshake_gate.h"
#include "http/server/request_reader.h"
#include "http/server/server.h"

namespace almanac::http {

class Connection;

/// What all loops of one server share. Thread-safe.
struct ServerCore {
  ServerCore(const ServerOptions& server_options, const Clock& server_clock,
             Handler server_handler);

  const ServerOptions options;
  const ReaderLimits reader_limits;
  const Clock& clock;
  /// How often connections look whether their time is up: no timer is set or cancelled for a
  /// request.
  const Duration tick;
  /// Called on the loops only, so that it may be dropped once they have ended.
  Handler handler;

  /// Set before the listener goes, so that whoever is refused knows that every answer from now on
  /// closes its connection.
  std::atomic<bool> is_stopping{false};
  std::atomic<std::size_t> open_connections{0};
  // Charged; see BodyCharge.
  std::atomic<std::size_t> bodies_bytes{0};
  std::atomic<std::size_t> answers_bytes{0};  ///< That wait for their readers.
  void ConnectionClosed();
  /// Waits until no connection is open; false if one still is at `deadline`.
  [[nodiscard]] bool AwaitNoConnection(Deadline deadline);

 private:
  std::mutex mutex_;
  std::condition_variable none_open_;
};

/// Confined to its thread, but for Post, PostAfter, IsCurrent and what says otherwise.
///
/// Exchanges keep their loop alive beyond its end: what is posted to it then is destroyed unrun.
class ServerLoop final : public Loop {
 public:
  using Connections = std::list<std::shared_ptr<Connection>>;

  explicit ServerLoop(std::shared_ptr<ServerCore> core);
  ~ServerLoop() override;

  void Post(Task task) override;
  void PostAfter(Duration delay, Task task) override;
  [[nodiscard]] bool IsCurrent() const override;

  /// The body of the loop's thread; returns some time after End().
  void Run();
  /// Lets Run() return once every connection is closed.
  void End();

  /// Closes idle connections; the others when they have answered. The core says already that the
  /// server is stopping.
  void BeginStop();
  void CutConnections();
  /// From Server::Stop on, for every loop at once.
  [[nodiscard]] bool is_stopping() const { return core_->is_stopping.load(); }

  [[nodiscard]] Connections::iterator Add(std::shared_ptr<Connection> connection);
  void Remove(Connections::iterator connection);
  /// For a TLS handshake; see HandshakeGate. One that waits is told by ContinueHandshake().
  [[nodiscard]] HandshakeGate::Place EnterHandshake(Connection* connection) {
    return handshakes_.Enter(connection, coarse_now_ + core_->tick);  // Not before it has begun.
  }
  void LeaveHandshake(HandshakeGate::Place place);

  [[nodiscard]] ServerCore& core() { return *core_; }
  /// Thread-safe.
  [[nodiscard]] boost::asio::io_context& context() { return context_; }

  /// A point that lies at least `timeout` ahead, and at most two ticks more.
  [[nodiscard]] Instant After(Duration timeout) const {
    return coarse_now_ + timeout + core_->tick;
  }
  /// For the Date header.
  [[nodiscard]] std::string_view date() const { return date_; }

  /// Scratch space that every connection uses for the length of one call.
  [[nodiscard]] std::span<char> read_buffer() { return read_buffer_; }
  [[nodiscard]] std::string& head_buffer() { return head_buffer_; }
  [[nodiscard]] std::vector<std::string_view>& pieces_buffer() { return pieces_buffer_; }

 private:
  struct Delayed {
    boost::asio::steady_timer timer;
    Task task;
  };
  void RunPosted();
  void ReadClock();
  void Tick();
  void ArmTick();
  void Delay(Duration delay, Task task);

  const std::shared_ptr<ServerCore> core_;
  boost::asio::io_context context_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  boost::asio::steady_timer tick_timer_;
  std::atomic<std::thread::id> thread_{};

  std::mutex mutex_;
  std::vector<Task> posted_;  ///< Guarded by mutex_.
  bool wake_posted_ = false;  ///< Guarded by mutex_: RunPosted is on its way.
  bool has_ended_ = false;    ///< Guarded by mutex_.

  std::vector<Task> running_;  ///< The batch being run; kept for its capacity.
  std::list<Delayed> delayed_;
  Connections connections_;
  HandshakeGate handshakes_;  ///< Each is in connections_ as well.
  /// Only connections look at the next two: a loop that has none doesn't wake to renew them.
  bool is_ticking_ = false;
  Instant coarse_now_;
  std::string date_;
  bool is_ending_ = false;

  std::vector<char> read_buffer_;
  std::string head_buffer_;
  std::vector<std::string_view> pieces_buffer_;
};

}  // namespace almanac::http
