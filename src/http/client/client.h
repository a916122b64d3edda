// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// An HTTP client: many requests in flight over kept connections, driven by one thread.
//
// Layer: http/client. The library behind it is known to this folder only.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"
#include "base/limits.h"
#include "http/message.h"

namespace almanac::http {

struct ClientRequest {
  std::string method = "GET";
  std::string url;  ///< http or https.
  Headers headers;
  std::string body;
  /// For everything from the name look-up to the last byte of the answer. A request without one is
  /// refused.
  Deadline deadline{};
  /// For name look-up, connection and TLS together; nothing: ClientOptions::connect_timeout.
  std::optional<Duration> connect_timeout = {};
  /// A larger answer is kExhausted.
  std::size_t max_response_bytes = limits::kBodyBytesMax;
  /// A GET counts as one that may be repeated, and has no outcome, unless this is set.
  bool changes_something = false;
  /// Off: a redirect is an answer like any other. On: at most 10, and credentials stay with the
  /// first host.
  bool follow_redirects = false;
  /// As ClientTls::insecure, for this request alone.
  bool accept_any_certificate = false;
  /// Takes the body of a 200 as it arrives, on the client's thread, whatever its size. While it
  /// runs, the client reads nothing; false ends the request with an error. The response then has
  /// only the start of the body. Optional.
  std::function<bool(std::string_view)> on_body = nullptr;
  /// The request gets a new connection, which no other request uses.
  bool needs_own_connection = false;
  /// Runs before `done`, on the client's thread, if the host has refused the connection. Optional.
  std::function<void()> on_refusal = nullptr;
  bool describes_peer = false;  ///< Sets the last two fields of the response.
  /// A stop closes the connection, and ends the request as a lost connection does. Optional.
  std::stop_token stop{};
};

struct ClientResponse {
  int status = 0;
  Headers headers;
  std::string body;  ///< As sent: a Content-Encoding is the caller's to undo.
  std::string peer_ip{};
  /// The earliest expiry among the server's certificates; nothing without TLS.
  std::optional<WallTime> certificate_expiry{};
};

/// How https servers prove who they are.
struct ClientTls {
  /// Accepts any certificate: whoever sits between can then read and change everything.
  bool insecure = false;
  /// PEM file of authorities to trust besides the system's. Empty: the system's alone.
  std::string ca_file;
};

struct ClientOptions {
  ClientTls tls;
  Duration connect_timeout = std::chrono::seconds(5);
  /// Idle connections kept for later requests.
  std::size_t connections_kept_max = 64;
  /// An older connection is not used again, so that a name that leads elsewhere by now is noticed.
  /// Whole seconds.
  std::chrono::seconds connection_age_max{60};
  /// The IP address that connections come from, on a machine with several. Empty: the system's
  /// choice.
  std::string local_address;
  /// In the thread's name.
  std::string name = "http-client";
};

/// Sends requests: a Client, or whatever stands in its place in tests. Thread-safe.
class Sender {
 public:
  using Done = std::function<void(Result<ClientResponse>)>;
  virtual ~Sender() = default;

  /// `done` runs exactly once, on the sender's thread, never inside this call; it must not block. A
  /// request that can't be sent at all (kInvalid), or comes after Stop() (kClosed), is the
  /// exception: its `done` runs at once, inside this call.
  virtual void Send(ClientRequest request, Done done) = 0;

  /// Ends what is in flight with kClosed; when it returns, every `done` has run. Idempotent; never
  /// called from a `done`, nor by two threads at once.
  virtual void Stop() = 0;
};

/// Over real sockets. Thread-safe.
///
/// Proxies are used only after AdoptEnvironment(), and no protocol but http and https is
/// spoken. An error names method, URL (without query and credentials) and cause, in the form `Get
/// "http://h:1/status": connection refused`. Its code says whether the request may have been
/// carried out: kUnknownOutcome only for methods other than GET and HEAD, and only if it may have
/// been sent. Such a request is never sent twice.
class Client final : public Sender {
 public:
  /// `clock` outlives the client. kInvalid where tls.ca_file can't be read or holds no certificate;
  /// kExhausted where no thread can be started.
  [[nodiscard]] static Result<std::unique_ptr<Client>> Create(const Clock& clock,
                                                              ClientOptions options = {});
  /// Stops.
  ~Client() override;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  void Send(ClientRequest request, Done done) override;
  void Stop() override;

 private:
  struct State;
  explicit Client(std::unique_ptr<State> state);
  const std::unique_ptr<State> state_;
};

/// Until when to wait for the outcome of a request with that deadline. Its sender keeps the
/// deadline itself; but after a fork() the child has the sender without its thread.
[[nodiscard]] Deadline OutcomeBy(Deadline deadline);

/// Send, and wait for the outcome. For worker threads only: never on a loop, nor in a `done`.
[[nodiscard]] Result<ClientResponse> Fetch(Sender& sender, ClientRequest request);

}  // namespace almanac::http
