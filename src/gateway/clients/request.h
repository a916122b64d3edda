// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a client's request as its node will.
//
// Layer: gateway. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <set>
#include <string>

#include "http/server/message_stream.h"
#include "influxql/deletes.h"

namespace almanac::gateway {

/// The largest body of a query. A node reads no larger form.
inline constexpr std::size_t kQueryBodyBytesMax = std::size_t{10} << 20U;

/// Why the gateway answers a request itself.
struct Problem {
  int status = 0;
  std::string text{};
};
using Checked = std::expected<void, Problem>;

struct ClientRequest {
  enum class Kind : std::uint8_t {
    kInfluxQl,
    kFlux,
    kRemoteRead,
    kWrite,
    kPing,
    kReady,
    kDebug,
    kOther,
  };

  Kind kind = Kind::kOther;
  http::MessageHead head{};  ///< What the node gets.
  std::string body{};        ///< Only of a query. Other bodies are streamed.
  std::string path{};
  std::string user{};  ///< Whom the credentials name. Nobody has checked them.
  std::string database{};
  std::string text{};        ///< Of InfluxQL.
  std::string parameters{};  ///< Its bound parameters, as JSON.
  bool is_async = false;
  bool is_chunked = false;
  bool is_pretty = false;
  std::set<std::string> buckets{};  ///< The databases that a Flux query plainly names.
  bool needs_own_node = false;      ///< It has `node_id` or `async`.
  bool names_node = false;          ///< It has `node_id`.

  [[nodiscard]] bool is_query() const { return kind <= Kind::kRemoteRead; }
};

/// Sets all members from `head`, except those that need the body of a query.
[[nodiscard]] Checked ReadHead(ClientRequest* request);

/// Call it for a query, once `body` is complete. Parameters can be spelled in many ways, so it
/// gives an InfluxQL request one value for each, in the plainest form. The node then reads what the
/// gateway has read.
[[nodiscard]] Checked ReadQuery(ClientRequest* request);

/// A request that runs `statements` with the credentials of `request`.
[[nodiscard]] ClientRequest WithCredentialsOf(const ClientRequest& request,
                                              const std::string& statements);
/// The same, with its database and its bound parameters too.
[[nodiscard]] ClientRequest InPlaceOf(const ClientRequest& request, const std::string& statements);

/// The request's bound parameters. It omits those that a delete cannot use.
[[nodiscard]] influxql::Parameters BoundParametersOf(const ClientRequest& request);

}  // namespace almanac::gateway
