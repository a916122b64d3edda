// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/transfer.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <system_error>
#include <utility>

#include <openssl/crypto.h>

#include "http/client/environment.h"
#include "http/client/tls.h"
#include "tls/expiry.h"

namespace almanac::http {
namespace {

constexpr long kRedirectsMax = 10;
/// Kept of a streamed body, to tell what kind of server sent it.
constexpr std::size_t kStreamedStartBytes = 4 * limits::kKiB;
/// With the timeout in open_sockets.cc, this ends idle connections and held polls to an address
/// that has vanished.
constexpr long kKeepAliveSeconds = 3;

/// OpenSSL frees what it has when the process exits, and clients that are global variables use it
/// until they end. What is registered first runs last: so this comes before all such variables.
[[gnu::constructor(101)]] void LetOpenSslEndLast() {
  // Any option would do, but without one it does nothing at all.
  ::OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CRYPTO_STRINGS, nullptr);
}

template <typename Value>
void Set(CURL* easy, CURLoption option, Value value) {
  // Fails only for options that this libcurl doesn't know; all of them are there since 7.87.
  curl_easy_setopt(easy, option, value);
}

long MillisRoundedUp(Duration duration) {
  const auto millis = std::chrono::ceil<std::chrono::milliseconds>(duration).count();
  return static_cast<long>(std::clamp<std::int64_t>(millis, 1, 24 * 3600 * 1000));
}

bool BreaksOut(std::string_view text) {
  return text.find_first_of(std::string_view("\r\n\0", 3)) != text.npos;
}

/// The URL as it may be shown: without credentials, query and fragment.
std::string PublicUrl(std::string_view url) {
  url = url.substr(0, url.find_first_of("?#"));
  const std::size_t scheme = url.find("://");
  if (scheme == std::string_view::npos) return std::string(url);
  const std::size_t authority = scheme + 3;
  const std::size_t path = std::min(url.find('/', authority), url.size());
  const std::size_t user = url.substr(0, path).rfind('@');
  if (user == std::string_view::npos || user < authority) return std::string(url);
  return std::string(url.substr(0, authority)).append(url.substr(user + 1));
}

/// Empty for a direct connection.
std::string ProxyFor(const std::string& url) {
  const Proxies& proxies = AdoptedProxies();
  if (proxies.http.empty() && proxies.https.empty()) return "";
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
  if (curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK) return "";
  const auto part = [&](CURLUPart which) {
    char* text = nullptr;
    curl_url_get(parsed.get(), which, &text, CURLU_DEFAULT_PORT);
    std::string value = text == nullptr ? "" : text;
    curl_free(text);
    return value;
  };
  const auto port =
      static_cast<std::uint16_t>(std::strtoul(part(CURLUPART_PORT).c_str(), nullptr, 10));
  return ChooseProxy(proxies, part(CURLUPART_SCHEME) == "https", {part(CURLUPART_HOST), port});
}

std::string LowerFirst(std::string text) {
  if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z')
    text[0] = static_cast<char>(text[0] - 'A' + 'a');
  return text;
}

}  // namespace

bool InitializeLibrary() {
  static const bool is_initialized = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
  return is_initialized;
}

Status CheckRequest(const ClientRequest& request) {
  const auto bad = [&](std::string_view why) {
    return Fail(ErrorCode::kInvalid, DescribeFailure(request, why));
  };
  if (request.deadline == Deadline{}) return bad("no deadline");
  if (request.method.empty() || BreaksOut(request.method)) return bad("bad method");
  if (BreaksOut(request.url) || request.url.find(' ') != std::string::npos) return bad("bad URL");
  for (const Header& field : request.headers) {
    if (field.name.empty() || BreaksOut(field.name) || BreaksOut(field.value))
      return bad("bad header");
  }
  return {};
}

std::string DescribeFailure(const ClientRequest& request, std::string_view cause) {
  std::string text = request.method;
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i] >= 'A' && text[i] <= 'Z') text[i] = static_cast<char>(text[i] - 'A' + 'a');
  }
  return text.append(" \"").append(PublicUrl(request.url)).append("\": ").append(cause);
}

std::optional<WallTime> PeerCertificateExpiry(CURL* easy) {
  curl_tlssessioninfo* session = nullptr;
  curl_easy_getinfo(easy, CURLINFO_TLS_SSL_PTR, &session);
  if (session == nullptr || session->backend != CURLSSLBACKEND_OPENSSL) return std::nullopt;
  const auto expiry = tls::EarliestPeerExpiry(static_cast<const ssl_st*>(session->internals));
  if (!expiry) return std::nullopt;
  // Certificates can outlast the year 2262, and WallTime cannot.
  const auto last = std::chrono::duration_cast<std::chrono::seconds>(Duration::max());
  return WallTime{Duration(std::clamp(expiry->time_since_epoch(), -last, last)).count()};
}

Transfer::Transfer(ClientRequest request, Client::Done done)
    : request_(std::move(request)), done_(std::move(done)), error_text_(CURL_ERROR_SIZE, '\0') {}

Status Transfer::Prepare(const ClientOptions& options, Duration remaining, OpenSockets& sockets) {
  easy_.reset(curl_easy_init());
  header_list_.reset();
  met_dead_connection_ = false;
  if (easy_ == nullptr || !BuildHeaderList()) {
    return Fail(ErrorCode::kExhausted, DescribeFailure(request_, "out of memory"));
  }
  CURL* handle = easy_.get();
  Set(handle, CURLOPT_PRIVATE, this);
  sockets_ = &sockets;
  sockets.Attach(handle);
  // An address without a host, as servers listen on it, is one of this machine.
  std::string url = request_.url;
  if (const std::size_t at = url.find("://:"); at != std::string::npos)
    url.insert(at + 3, "localhost");
  // Both are set, so that libcurl does not read the environment by its own rules.
  Set(handle, CURLOPT_PROXY, ProxyFor(url).c_str());
  Set(handle, CURLOPT_NOPROXY, "");
  SetUrl(std::move(url));
  Set(handle, CURLOPT_PROTOCOLS_STR, "http,https");
  Set(handle, CURLOPT_REDIR_PROTOCOLS_STR, "http,https");
  Set(handle, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  // Each new connection resolves the name again: a restarted container has a new address.
  Set(handle, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
  Set(handle, CURLOPT_NOSIGNAL, 1L);
  if (!options.local_address.empty()) {
    Set(handle, CURLOPT_INTERFACE, ("host!" + options.local_address).c_str());
  }
  Set(handle, CURLOPT_QUICK_EXIT, 1L);  // Stop() doesn't wait for a name server.
  Set(handle, CURLOPT_TCP_KEEPALIVE, 1L);
  Set(handle, CURLOPT_TCP_KEEPIDLE, kKeepAliveSeconds);
  Set(handle, CURLOPT_TCP_KEEPINTVL, kKeepAliveSeconds);
  Set(handle, CURLOPT_MAXLIFETIME_CONN, static_cast<long>(options.connection_age_max.count()));
  Set(handle, CURLOPT_FRESH_CONNECT, request_.needs_own_connection ? 1L : 0L);
  Set(handle, CURLOPT_FORBID_REUSE, request_.needs_own_connection ? 1L : 0L);
  Set(handle, CURLOPT_FOLLOWLOCATION, request_.follow_redirects ? 1L : 0L);
  Set(handle, CURLOPT_MAXREDIRS, kRedirectsMax);
  Set(handle, CURLOPT_POSTREDIR, static_cast<long>(CURL_REDIR_POST_ALL));
  Set(handle, CURLOPT_HTTPHEADER, header_list_.get());
  Set(handle, CURLOPT_ERRORBUFFER, error_text_.data());
  Set(handle, CURLOPT_TIMEOUT_MS, MillisRoundedUp(remaining));
  Set(handle, CURLOPT_CONNECTTIMEOUT_MS,
      MillisRoundedUp(
          std::min(remaining, request_.connect_timeout.value_or(options.connect_timeout))));
  Set(handle, CURLOPT_WRITEFUNCTION, &Transfer::OnBody);
  Set(handle, CURLOPT_WRITEDATA, this);
  Set(handle, CURLOPT_HEADERFUNCTION, &Transfer::OnHeader);
  Set(handle, CURLOPT_HEADERDATA, this);
  Set(handle, CURLOPT_PREREQFUNCTION, &Transfer::OnReady);
  Set(handle, CURLOPT_PREREQDATA, this);
  ApplyTls(handle, {options.tls.insecure || request_.accept_any_certificate, options.tls.ca_file});
  SetMethodAndBody();
  return {};
}

// With a Host header, the URL gives only the address to connect to, and TLS verifies the header's
// name.
void Transfer::SetUrl(std::string url) {
  constexpr std::string_view kHttps = "https://";
  if (const auto host = request_.headers.Get("Host"); host && url.starts_with(kHttps)) {
    const std::string address =
        url.substr(kHttps.size(), url.find('/', kHttps.size()) - kHttps.size());
    connect_to_.reset(curl_slist_append(nullptr, ("::" + address).c_str()));
    Set(easy_.get(), CURLOPT_CONNECT_TO, connect_to_.get());
    url.replace(kHttps.size(), address.size(), *host);
  }
  Set(easy_.get(), CURLOPT_URL, url.c_str());
}

void Transfer::SetMethodAndBody() {
  CURL* handle = easy_.get();
  if (request_.method == "HEAD") {
    Set(handle, CURLOPT_NOBODY, 1L);
  } else if (request_.method != "GET" || !request_.body.empty()) {
    Set(handle, CURLOPT_POST, 1L);
    Set(handle, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
    Set(handle, CURLOPT_POSTFIELDS,
        request_.body.data());  // Not copied: the request outlives the handle's use.
    if (request_.method != "POST") Set(handle, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
  }
}

bool Transfer::BuildHeaderList() {
  const auto append = [this](const std::string& line) {
    curl_slist* longer = curl_slist_append(header_list_.get(), line.c_str());
    if (longer == nullptr) return false;
    if (header_list_ == nullptr) header_list_.reset(longer);
    return true;
  };
  for (const Header& field : request_.headers) {
    // "Name:" would mean to libcurl that the field is left out; "Name;" sends it empty.
    if (!append(field.name + (field.value.empty() ? ";" : ": " + field.value))) return false;
  }
  // Fields that libcurl would add by itself are left out unless the caller gives them.
  for (const char* name : {"Accept", "Content-Type", "Expect"}) {
    if (!request_.headers.Get(name) && !append(std::string(name) + ":")) return false;
  }
  return true;
}

std::size_t Transfer::OnBody(char* bytes, std::size_t size, std::size_t count, void* transfer) {
  auto& self = *static_cast<Transfer*>(transfer);
  const std::size_t length = size * count;
  long status = 0;
  if (self.request_.on_body) curl_easy_getinfo(self.easy_.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) {
    std::string& start = self.response_.body;
    start.append(bytes, std::min(length, kStreamedStartBytes - start.size()));
    return self.request_.on_body({bytes, length}) ? length : CURL_WRITEFUNC_ERROR;
  }
  if (length > self.request_.max_response_bytes - self.response_.body.size()) {
    self.is_too_large_ = true;
    return CURL_WRITEFUNC_ERROR;
  }
  self.response_.body.append(bytes, length);
  return length;
}

std::size_t Transfer::OnHeader(char* bytes, std::size_t size, std::size_t count, void* transfer) {
  static_cast<Transfer*>(transfer)->AddHeaderLine({bytes, size * count});
  return size * count;
}

void Transfer::AddHeaderLine(std::string_view line) {
  while (line.ends_with('\n') || line.ends_with('\r')) line.remove_suffix(1);
  if (line.starts_with("HTTP/")) {
    response_ = {};  // What came before belongs to an interim answer or a redirect.
    if (request_.describes_peer) {
      char* ip = nullptr;
      curl_easy_getinfo(easy_.get(), CURLINFO_PRIMARY_IP, &ip);
      response_.peer_ip = ip == nullptr ? "" : ip;
      response_.certificate_expiry = PeerCertificateExpiry(easy_.get());
    }
    return;
  }
  const std::size_t colon = line.find(':');
  if (colon != std::string_view::npos) {
    response_.headers.Add(line.substr(0, colon), TrimSpace(line.substr(colon + 1)));
  }
}

int Transfer::OnReady(void* transfer, char* peer_ip, char* /*local_ip*/, int peer_port,
                      int local_port) {
  auto& self = *static_cast<Transfer*>(transfer);
  const bool is_over =
      self.sockets_->IsOver(local_port, {peer_ip, static_cast<std::uint16_t>(peer_port)});
  if (is_over && self.times_sent_ == 0) {
    self.met_dead_connection_ = true;
    return CURL_PREREQFUNC_ABORT;
  }
  long redirects = 0;
  curl_easy_getinfo(self.easy_.get(), CURLINFO_REDIRECT_COUNT, &redirects);
  // libcurl sends again by itself where a kept connection ends without an answer, whatever the
  // method; but the first one may have been carried out.
  const bool is_repeat = self.times_sent_++ > redirects;
  return is_repeat && !self.IsReadOnly() ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
}

std::string Transfer::Cause(CURLcode code) const {
  if (is_too_large_) {
    return "the response is larger than " + std::to_string(request_.max_response_bytes) + " bytes";
  }
  if (request_.stop.stop_requested()) return "stopped waiting for the response";
  switch (code) {
    case CURLE_COULDNT_RESOLVE_PROXY:  // libcurl's text may quote the proxy's password.
      return "cannot use the proxy; check HTTP_PROXY, HTTPS_PROXY and NO_PROXY";
    case CURLE_COULDNT_CONNECT: {
      if (!ProxyFor(request_.url).empty()) {
        return "cannot connect to the proxy; check HTTP_PROXY, HTTPS_PROXY and NO_PROXY";
      }
      long os_error = 0;
      curl_easy_getinfo(easy_.get(), CURLINFO_OS_ERRNO, &os_error);
      if (os_error == 0) break;
      return LowerFirst(std::generic_category().message(static_cast<int>(os_error)));
    }
    case CURLE_OPERATION_TIMEDOUT:
      return times_sent_ > 0 ? "timed out waiting for the response" : "timed out connecting";
    case CURLE_ABORTED_BY_CALLBACK:
    case CURLE_GOT_NOTHING:
      return "the connection was closed without a response";
    default:
      break;
  }
  if (const auto cause = TlsCause(easy_.get(), code, error_text_.c_str())) return *cause;
  const std::string_view detail = error_text_.c_str();
  return LowerFirst(detail.empty() ? curl_easy_strerror(code) : std::string(detail));
}

ErrorCode Transfer::CodeOf(CURLcode code) const {
  if (is_too_large_) return ErrorCode::kExhausted;
  // Before all else: an answer that is no HTTP counts as an unsupported protocol, too.
  if (times_sent_ > 0 && !IsReadOnly()) return ErrorCode::kUnknownOutcome;
  if (code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL) return ErrorCode::kInvalid;
  return code == CURLE_OPERATION_TIMEDOUT ? ErrorCode::kTimeout : ErrorCode::kUnavailable;
}

Result<ClientResponse> Transfer::Outcome(CURLcode code) {
  if (code == CURLE_COULDNT_CONNECT && request_.on_refusal && ProxyFor(request_.url).empty()) {
    long os_error = 0;
    curl_easy_getinfo(easy_.get(), CURLINFO_OS_ERRNO, &os_error);
    if (os_error == ECONNREFUSED) request_.on_refusal();
  }
  if (code != CURLE_OK) return Fail(CodeOf(code), DescribeFailure(request_, Cause(code)));
  long status = 0;
  curl_easy_getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &status);
  response_.status = static_cast<int>(status);
  return std::move(response_);
}

}  // namespace almanac::http
