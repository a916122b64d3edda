// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/datanode/data_node_status.h"

#include <boost/json.hpp>

#include "base/os/socket.h"
#include "http/json.h"

namespace almanac::server {
namespace {

namespace json = boost::json;

constexpr std::chrono::seconds kStatusTimeout{5};

}  // namespace

Result<DataNodeStatus> HttpDataNodeProbe::GetStatus(const std::string& address) {
  // The address goes into a URL.
  if (const auto parsed = ParseHostPort(address); !parsed) {
    return Fail(ErrorCode::kRejected, parsed.error().message);
  }
  http::ClientRequest request;
  request.url = scheme_ + "://" + address + "/status";
  request.deadline = clock_.Now() + kStatusTimeout;
  const auto answer = http::Fetch(client_, std::move(request));
  if (!answer) return tl::unexpected(answer.error());
  boost::system::error_code error;
  const json::value value = json::parse(answer->body, error);
  if (answer->status != 200 || error || !value.is_object()) {
    return Fail(ErrorCode::kRejected, address + " answers /status with " +
                                          std::to_string(answer->status) +
                                          " and no status of a data node");
  }
  const json::object& fields = value.as_object();
  if (http::JsonText(fields, "nodeType") != "data") {
    return Fail(ErrorCode::kRejected, address + " is not the TCP address of a data node");
  }
  DataNodeStatus status{http::JsonText(fields, "nodeStatus") == "joined",
                        http::JsonText(fields, "httpAddr"), http::JsonText(fields, "tcpAddr")};
  if (status.http_address.empty() || status.tcp_address.empty()) {
    return Fail(ErrorCode::kRejected, address + " does not say at which addresses it is reached");
  }
  return status;
}

}  // namespace almanac::server
