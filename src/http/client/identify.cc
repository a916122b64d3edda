// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/identify.h"

#include <chrono>
#include <string_view>
#include <utility>

#include "http/client/byte_stream.h"
#include "http/json.h"

namespace almanac::http {
namespace {

constexpr std::chrono::seconds kIdentifyStepTimeout{2};

std::string_view DescribeService(Service service) {
  switch (service) {
    case Service::kNone:
      return "nothing responds there";
    case Service::kNotHttp:
      return "it closes the connection, as the Raft port of a meta node does";
    case Service::kOtherHttp:
      return "it is some other web server";
    case Service::kMeta:
      return "it is the HTTP port of a meta node";
    case Service::kAdmin:
      return "it is the admin service of a meta node";
    case Service::kDataTcp:
      return "it is the TCP port of a data node";
    case Service::kDataHttp:
      return "it is the HTTP port of a data node";
  }
  return {};
}

Result<ClientResponse> FetchStatus(Client& client, const Clock& clock, const std::string& origin) {
  ClientRequest request;
  request.url = origin + "/status";
  request.deadline = clock.Now() + kIdentifyStepTimeout;
  request.accept_any_certificate = true;  // Nothing secret is sent, and nothing is trusted.
  return Fetch(client, std::move(request));
}

}  // namespace

Service ServiceOf(const ClientResponse& response) {
  if (response.headers.Get("Influxdb-Metaindex")) return Service::kMeta;
  if (response.headers.Get("X-Influxdb-Build")) return Service::kDataHttp;
  if (const auto body = ReadFirstJson(response.body, {}); body && body->is_object()) {
    const std::string type = JsonText(body->get_object(), "nodeType");
    if (type == "meta") return Service::kMeta;
    if (type == "data") return Service::kDataTcp;
  }
  return response.headers.Get("X-Influxdb-Version") ? Service::kAdmin : Service::kOtherHttp;
}

Listener Identify(const Clock& clock, const std::string& address, const std::stop_token& stop) {
  if (!ByteStream::Connect(clock, address, {false, {}, kIdentifyStepTimeout}, stop)) return {};
  const auto client = Client::Create(clock);
  if (!client) return {};
  const std::stop_callback on_stop(stop, [&client] { (*client)->Stop(); });
  // HTTP goes first: a port without TLS may wait for the end of a line that a handshake lacks.
  const auto plain = FetchStatus(**client, clock, "http://" + address);
  // A TLS port closes the connection, or responds with a bare 400.
  if (plain && (plain->status != 400 || ServiceOf(*plain) != Service::kOtherHttp)) {
    return {ServiceOf(*plain), false};
  }
  if (!plain && plain.error().code == ErrorCode::kTimeout) return {};
  if (const auto secure = FetchStatus(**client, clock, "https://" + address)) {
    return {ServiceOf(*secure), true};
  }
  if (stop.stop_requested()) return {};
  return {plain ? Service::kOtherHttp : Service::kNotHttp, false};
}

bool IsWrongPort(Service found, Service wanted) {
  return found != wanted && found != Service::kNone && found != Service::kNotHttp &&
         found != Service::kOtherHttp;
}

std::string DescribeWrongPort(const std::string& address, Service found, Service wanted) {
  const std::string there(DescribeService(found));
  if (wanted == Service::kDataTcp && found == Service::kNotHttp) {
    // A Raft port and the backup port of a single node both close the connection without a word.
    return "if " + address +
           " is a single-node InfluxDB, it cannot join a cluster: run the influxd of "
           "chengshiwen/influxdb-cluster; otherwise use the data node's TCP port (default 8088)";
  }
  if (wanted == Service::kDataTcp) {
    return address + " is not the TCP port of a data node: " + there +
           "; use the port of the data node's bind-address (default 8088)";
  }
  if (wanted == Service::kAdmin) {
    return address + " is not an admin service: " + there +
           "; use the port of [admin] bind-address (default 8084)";
  }
  return address + " is not a meta node: " + there +
         "; use the HTTP port of a meta node (default 8091)";
}

}  // namespace almanac::http
