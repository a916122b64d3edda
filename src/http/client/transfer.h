// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One request on its way through libcurl, and what its outcome means.
//
// Layer: http/client. Of all files only this one, client.cc and open_sockets.cc know libcurl.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <curl/curl.h>

#include "base/clock.h"
#include "http/client/client.h"
#include "http/client/open_sockets.h"

namespace almanac::http {

struct FreeEasy {
  void operator()(CURL* easy) const { curl_easy_cleanup(easy); }
};
using EasyHandle = std::unique_ptr<CURL, FreeEasy>;

/// Before the first handle; any number of times. Thread-safe.
[[nodiscard]] bool InitializeLibrary();

/// Why a request can't be sent at all: no deadline, or bytes in it that would break out of their
/// field.
[[nodiscard]] Status CheckRequest(const ClientRequest& request);

/// `Get "http://h:1/status": cause`.
[[nodiscard]] std::string DescribeFailure(const ClientRequest& request, std::string_view cause);

/// The earliest expiry among the certificates of the handle's open connection; nothing without TLS.
[[nodiscard]] std::optional<WallTime> PeerCertificateExpiry(CURL* easy);

/// Confined to the client's thread. libcurl keeps pointers into it: neither copied nor moved.
class Transfer {
 public:
  Transfer(ClientRequest request, Client::Done done);
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  /// Makes a handle for this request, `remaining` before its deadline. Never one that was used
  /// before: libcurl 7.83 to 8.1.0 then writes to freed memory where an answer begins with a folded
  /// field. Connections are the multi handle's, so they are kept nevertheless.
  /// `sockets` outlives the connections.
  [[nodiscard]] Status Prepare(const ClientOptions& options, Duration remaining,
                               OpenSockets& sockets);

  [[nodiscard]] CURL* easy() const { return easy_.get(); }
  [[nodiscard]] const ClientRequest& request() const { return request_; }

  /// libcurl is done with it, and nothing was sent: the kept connection that it chose was over.
  /// Prepare() begins anew.
  [[nodiscard]] bool is_to_start_anew() const { return met_dead_connection_; }
  /// The outcome once libcurl is done with it. Once.
  [[nodiscard]] Result<ClientResponse> Outcome(CURLcode code);
  void Complete(Result<ClientResponse> outcome) { done_(std::move(outcome)); }

 private:
  struct FreeList {
    void operator()(curl_slist* list) const { curl_slist_free_all(list); }
  };
  static std::size_t OnBody(char* bytes, std::size_t size, std::size_t count, void* transfer);
  static std::size_t OnHeader(char* bytes, std::size_t size, std::size_t count, void* transfer);
  static int OnReady(void* transfer, char* peer_ip, char* local_ip, int peer_port, int local_port);

  [[nodiscard]] bool BuildHeaderList();
  void SetUrl(std::string url);
  void SetMethodAndBody();
  void AddHeaderLine(std::string_view line);
  [[nodiscard]] std::string Cause(CURLcode code) const;
  [[nodiscard]] ErrorCode CodeOf(CURLcode code) const;
  [[nodiscard]] bool IsReadOnly() const {
    const bool is_question = request_.method == "GET" || request_.method == "HEAD";
    return is_question && !request_.changes_something;
  }

  const ClientRequest request_;
  const Client::Done done_;
  EasyHandle easy_;
  std::unique_ptr<curl_slist, FreeList> header_list_;
  std::unique_ptr<curl_slist, FreeList> connect_to_;
  ClientResponse response_;
  std::string error_text_;  ///< CURL_ERROR_SIZE bytes that libcurl writes to.
  long times_sent_ = 0;     ///< How often the request was about to go out; redirects count.
  bool is_too_large_ = false;
  OpenSockets* sockets_ = nullptr;
  bool met_dead_connection_ = false;
};

}  // namespace almanac::http
