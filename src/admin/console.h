// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The web console under /ui/: its embedded files, and a read-only gateway to the meta API.
//
// Layer: admin. The gateway sends the caller's own credentials, so the meta API decides what the
// caller may see.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "admin/login_tokens.h"
#include "base/clock.h"
#include "http/client/client.h"
#include "http/server/exchange.h"

namespace almanac::admin {

inline constexpr std::string_view kConsolePath = "/ui/";
inline constexpr std::string_view kConsoleApiPath = "/ui/api";
inline constexpr std::string_view kConsoleSignOutPath = "/ui/sign-out";

struct ConsoleFile {
  std::string_view name;
  std::string_view content;
};

/// The files of src/admin/ui. The build generates the definition.
[[nodiscard]] std::span<const ConsoleFile> ConsoleFiles();

/// The response to a GET of "/ui" or of a path below it. The files contain no cluster data.
[[nodiscard]] http::Response ConsoleFileResponse(std::string_view path);

/// A request to the gateway, with a login token replaced by the credentials that it stands for.
struct ConsoleRequest {
  http::Request request;
  std::string next_token;  ///< For the response. Empty if the caller sent no password or token.
  std::uint64_t login_id = 0;
};

/// A token that does not open counts as no credentials.
[[nodiscard]] ConsoleRequest ResolveLogin(const http::Request& request, LoginTokens& tokens,
                                          Instant now);

/// Borrowed until `sender` has stopped.
struct ConsoleGateway {
  http::Sender& sender;
  const Clock& clock;
  std::string meta_url;  ///< Scheme and address of this process's meta server.

  /// Answers GET /ui/api?view=NAME with the meta API's response. Never blocks.
  void Forward(const std::shared_ptr<http::Exchange>& exchange,
               const ConsoleRequest& admitted) const;
};

}  // namespace almanac::admin
