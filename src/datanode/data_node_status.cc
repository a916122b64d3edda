// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/data_node_status.h"

#include <atomic>
#include <memory>
#include <utility>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "datanode/diagnosis.h"
#include "http/date.h"
#include "http/json.h"
#include "http/json_fields.h"
#include "wire/gateway_protocol.h"

namespace almanac::datanode {
namespace {

namespace json = boost::json;

constexpr std::chrono::seconds kStatusTimeout{5};

/// A node that is being added is also "disjoined" for a moment, but already has its servers.
Pong PongOf(const Clock& clock, const http::ClientResponse& response) {
  const json::object fields = http::ParseJsonObject(response.body);
  Pong pong{http::JsonText(fields, "nodeStatus") == "disjoined" &&
                http::JsonTexts(fields, "metaAddrs").empty(),
            ParseUnsigned(response.headers.Get(wire::kGatewayHeader).value_or("")),
            http::DateOffset(response.headers, clock.WallNow()).value_or(Duration())};
  for (std::size_t at = 0; at < pong.disks.size(); ++at) {
    const std::string name =
        std::string(wire::kDiskHeaderPrefix) + std::string(wire::kNodeDirectories.at(at));
    pong.disks.at(at) = wire::ParseDiskHeader(response.headers.Get(name).value_or(""));
  }
  const auto port = ParseUnsigned(response.headers.Get(wire::kClientPortHeader).value_or(""));
  if (port && *port <= std::to_underlying(wire::ClientPort::kGuarded)) {
    pong.client_port = static_cast<wire::ClientPort>(*port);
  }
  return pong;
}

}  // namespace

// A node that leaves its cluster keeps its open connections, and serves them with its old services.
// Those say "disjoined" even after it has joined again, so only a new connection can confirm that.
Result<http::ClientResponse> HttpDataNodeProbe::FetchStatus(const std::string& address,
                                                            bool needs_own_connection,
                                                            std::function<void()> on_refusal) {
  http::ClientRequest request;
  request.url = scheme_ + "://" + address + "/status";
  request.deadline = clock_.Now() + kStatusTimeout;
  request.needs_own_connection = needs_own_connection;
  request.on_refusal = std::move(on_refusal);
  return http::Fetch(client_, std::move(request));
}

PingResult HttpDataNodeProbe::Ping(const std::string& address) {
  if (Status parsed = CheckDataNodeAddress(address); !parsed)
    return {std::unexpected(parsed.error())};
  const auto is_refused = std::make_shared<std::atomic<bool>>(false);
  const auto on_refusal = [is_refused] { *is_refused = true; };
  const auto pong_of = [this](const http::ClientResponse& response) {
    return PongOf(clock_, response);
  };
  Result<Pong> pong =
      FetchStatus(address, /*needs_own_connection=*/false, on_refusal).transform(pong_of);
  if (!pong || !pong->is_detached) return {std::move(pong), *is_refused};
  return {FetchStatus(address, /*needs_own_connection=*/true).transform(pong_of)};
}

void HttpDataNodeProbe::SendLeaderHint(const std::string& address, const std::string& leader) {
  if (!CheckDataNodeAddress(address)) return;
  http::ClientRequest request;
  request.url = scheme_ + "://" + address + "/status";
  request.deadline = clock_.Now() + kStatusTimeout;
  request.headers.Add(std::string(wire::kLeaderHintHeader), leader);
  client_.Send(std::move(request), [](const Result<http::ClientResponse>&) {});
}

Result<DataNodeStatus> HttpDataNodeProbe::GetStatus(const std::string& address) {
  // The address goes into a URL.
  if (const auto parsed = CheckDataNodeAddress(address); !parsed) {
    return Fail(ErrorCode::kRejected, parsed.error().message);
  }
  const auto answer = FetchStatus(address, /*needs_own_connection=*/true);
  const auto explained = [&](const Error& error) {
    return Diagnose(error, clock_, address, scheme_ == "https");
  };
  if (!answer) return explained(answer.error());
  boost::system::error_code error;
  const json::value value = json::parse(answer->body, error);
  if (answer->status != 200 || error || !value.is_object()) {
    return explained({ErrorCode::kRejected, address +
                                                " did not return the status of a data node (HTTP " +
                                                std::to_string(answer->status) + ")"});
  }
  const json::object& fields = value.as_object();
  if (http::JsonText(fields, "nodeType") != "data") {
    return explained({ErrorCode::kRejected, address + " is not the TCP address of a data node"});
  }
  DataNodeStatus status{http::JsonText(fields, "nodeStatus") == "joined",
                        http::JsonText(fields, "httpAddr"), http::JsonText(fields, "tcpAddr")};
  if (status.http_address.empty() || status.tcp_address.empty()) {
    return Fail(ErrorCode::kRejected, address + " did not report its TCP and HTTP addresses");
  }
  return status;
}

}  // namespace almanac::datanode
