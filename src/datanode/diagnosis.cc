// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/diagnosis.h"

#include <utility>

#include "http/client/identify.h"
#include "http/url.h"

namespace almanac::datanode {

Status CheckDataNodeAddress(const std::string& address) {
  if (http::ParseHostPort(address.starts_with(':') ? "localhost" + address : address)) return {};
  return Fail(ErrorCode::kRejected, "address \"" + address + "\" is not host:port");
}

std::unexpected<Error> Diagnose(Error error, const Clock& clock, const std::string& address,
                                bool use_tls, const std::stop_token& stop) {
  using http::Service;
  // A port without TLS can leave a handshake unanswered; any other timeout is a slow node.
  if (error.code == ErrorCode::kClosed || (error.code == ErrorCode::kTimeout && !use_tls)) {
    return std::unexpected(std::move(error));
  }
  const http::Listener found = http::Identify(clock, address, stop);
  if (found.service == Service::kNotHttp) {
    error.message += "; " + http::DescribeWrongPort(address, found.service, Service::kDataTcp);
  } else if (found.service != Service::kDataTcp && found.service != Service::kNone) {
    error.message = http::DescribeWrongPort(address, found.service, Service::kDataTcp);
  } else if (found.service == Service::kDataTcp && found.uses_tls != use_tls) {
    error.message = "data node " + address +
                    (found.uses_tls ? " uses TLS, but data-use-tls is off; set data-use-tls = true"
                                    : " does not use TLS, but data-use-tls is on; set "
                                      "data-use-tls = false") +
                    " in [meta] on every meta node and restart them";
  } else if (found.uses_tls) {
    error.message +=
        "; if the certificate is the cause, set https-ca-certificate or data-insecure-tls in "
        "[meta]";
  }
  return std::unexpected(std::move(error));
}

}  // namespace almanac::datanode
