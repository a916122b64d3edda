// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/byte_stream.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <utility>

#include <poll.h>

#include <curl/curl.h>

#include "http/client/tls.h"
#include "http/client/transfer.h"

namespace almanac::http {
namespace {

using std::chrono::milliseconds;

/// How long a wait goes on before it looks whether it should stop.
constexpr milliseconds kStopLook{100};
/// Memory is taken as bytes arrive, not as the other side announces them.
constexpr std::size_t kReadChunkBytes = 64 * 1024;

int OnProgress(void* stop, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::stop_token*>(stop)->stop_requested() ? 1 : 0;
}

std::string ConnectFailure(CURL* easy, CURLcode code, std::string_view detail) {
  if (auto cause = TlsCause(easy, code, detail)) return std::move(*cause);
  long os_error = 0;
  curl_easy_getinfo(easy, CURLINFO_OS_ERRNO, &os_error);
  if (code == CURLE_COULDNT_CONNECT && os_error == ECONNREFUSED) return "connection refused";
  return std::string(detail.empty() ? curl_easy_strerror(code) : detail);
}

std::unexpected<Error> Stopped() { return Fail(ErrorCode::kClosed, "this server is stopping"); }

}  // namespace

struct ByteStream::State {
  State(const Clock& clock_in, std::string address_in, std::stop_token stop_in)
      : clock(clock_in), address(std::move(address_in)), stop(std::move(stop_in)) {}

  /// Waits until the socket may be read or written, in slices.
  [[nodiscard]] Status Await(short events, Deadline deadline);
  [[nodiscard]] std::unexpected<Error> Broken(std::string_view doing, CURLcode code) const {
    return Fail(ErrorCode::kUnavailable,
                std::string(doing) + " " + address + ": " + curl_easy_strerror(code));
  }

  const Clock& clock;
  const std::string address;
  std::stop_token stop;
  EasyHandle easy;
  std::array<char, CURL_ERROR_SIZE> error_text{};
  curl_socket_t socket = CURL_SOCKET_BAD;
};

Status ByteStream::State::Await(short events, Deadline deadline) {
  for (;;) {
    if (stop.stop_requested()) return Stopped();
    const Duration left = deadline - clock.Now();
    if (left <= Duration::zero()) {
      return Fail(ErrorCode::kTimeout, address + " timed out");
    }
    const auto slice = std::min(std::chrono::ceil<milliseconds>(left), kStopLook);
    pollfd watched{socket, events, 0};
    const int ready = ::poll(&watched, 1, static_cast<int>(slice.count()));
    if (ready > 0) return {};
    if (ready < 0 && errno != EINTR) {
      return Fail(ErrorCode::kUnavailable, address + ": poll failed on the connection");
    }
  }
}

ByteStream::ByteStream(std::unique_ptr<State> state) : state_(std::move(state)) {}
ByteStream::~ByteStream() = default;

std::optional<WallTime> ByteStream::CertificateExpiry() const {
  return PeerCertificateExpiry(state_->easy.get());
}

Result<std::unique_ptr<ByteStream>> ByteStream::Connect(const Clock& clock,
                                                        const std::string& address,
                                                        const ByteStreamOptions& options,
                                                        std::stop_token stop) {
  // The file may be on its way to be renewed; nothing has been sent.
  if (const Status usable = CheckTls(options.tls); !usable) {
    return Fail(ErrorCode::kUnavailable, usable.error().message);
  }
  if (!InitializeLibrary()) return Fail(ErrorCode::kExhausted, "cannot initialize libcurl");
  auto state = std::make_unique<State>(clock, address, std::move(stop));
  state->easy.reset(curl_easy_init());
  CURL* easy = state->easy.get();
  if (easy == nullptr) return Fail(ErrorCode::kExhausted, "no memory for a connection");
  const std::string url = (options.use_tls ? "https://" : "http://") +
                          std::string(address.starts_with(':') ? "localhost" : "") + address;
  curl_easy_setopt(easy, CURLOPT_URL, url.c_str());
  curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(easy, CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(easy, CURLOPT_SSL_ENABLE_ALPN, 0L);  // What follows is no HTTP.
  curl_easy_setopt(easy, CURLOPT_PROXY, "");
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);  // Nobody waits for a name server that is late.
  curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, state->error_text.data());
  curl_easy_setopt(
      easy, CURLOPT_CONNECTTIMEOUT_MS,
      static_cast<long>(std::chrono::ceil<milliseconds>(options.connect_timeout).count()));
  curl_easy_setopt(easy, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(easy, CURLOPT_XFERINFOFUNCTION, &OnProgress);
  curl_easy_setopt(easy, CURLOPT_XFERINFODATA, &state->stop);
  ApplyTls(easy, options.tls);
  const CURLcode code = curl_easy_perform(easy);
  if (state->stop.stop_requested()) return Stopped();
  if (code != CURLE_OK) {
    const std::string_view text = state->error_text.data();
    return Fail(ErrorCode::kUnavailable,
                "connect to " + address + ": " + ConnectFailure(easy, code, text));
  }
  curl_easy_getinfo(easy, CURLINFO_ACTIVESOCKET, &state->socket);
  if (state->socket == CURL_SOCKET_BAD) {
    return Fail(ErrorCode::kUnavailable, "connect to " + address + ": the connection was closed");
  }
  return std::unique_ptr<ByteStream>(new ByteStream(std::move(state)));
}

Status ByteStream::Write(std::string_view bytes, Deadline deadline) {
  while (!bytes.empty()) {
    std::size_t sent = 0;
    const CURLcode code = curl_easy_send(state_->easy.get(), bytes.data(), bytes.size(), &sent);
    if (code == CURLE_OK) {
      bytes.remove_prefix(sent);
    } else if (code == CURLE_AGAIN) {
      if (Status ready = state_->Await(POLLOUT, deadline); !ready) return ready;
    } else {
      return state_->Broken("write to", code);
    }
  }
  return {};
}

Result<std::string> ByteStream::Read(std::size_t bytes, Deadline deadline) {
  std::string out;
  while (out.size() < bytes) {
    const std::size_t have = out.size();
    out.resize(have + std::min(bytes - have, kReadChunkBytes));
    const auto got = ReadSome(std::span(out).subspan(have), deadline);
    if (!got) return std::unexpected(got.error());
    if (*got == 0) return Fail(ErrorCode::kUnavailable, state_->address + " closed the connection");
    out.resize(have + *got);
  }
  return out;
}

Result<std::size_t> ByteStream::ReadSome(std::span<char> into, Deadline deadline) {
  for (;;) {
    std::size_t got = 0;
    const CURLcode code = curl_easy_recv(state_->easy.get(), into.data(), into.size(), &got);
    if (code == CURLE_OK) return got;
    if (code != CURLE_AGAIN) return state_->Broken("read from", code);
    if (const Status ready = state_->Await(POLLIN, deadline); !ready) {
      return std::unexpected(ready.error());
    }
  }
}

}  // namespace almanac::http
