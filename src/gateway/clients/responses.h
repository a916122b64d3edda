// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The responses that the gateway writes or changes, and the access log.
//
// Layer: gateway.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/log_queue.h"
#include "base/os/event_loop.h"
#include "config/node_config.h"
#include "gateway/clients/request.h"

namespace almanac::gateway {

/// A forwarded query has this header. The next gateway authorizes it as any other, so a client
/// gains nothing from sending it.
inline constexpr std::string_view kForwardHeader = "Almanac-Forwarded-To";
/// Its value. A gateway refuses another value than its own, so no query reaches a node that has
/// taken over the address, or that checks less than the client's node.
[[nodiscard]] std::string ForwardMark(const std::string& tcp_address,
                                      const server::NodeConfig& config);

/// Whether a data node has written the response, and not its gateway or any other program.
[[nodiscard]] bool IsFromDataNode(const http::MessageHead& response);

/// A cluster answers 500 where a single node rejects a line with 400, so clients repeat the batch
/// forever. This corrects the status if the error shows that the other lines were stored.
void CorrectStatusOfWrite(http::MessageHead* response);

/// Writes a whole response in the node's form. A status of 200 gives an empty body.
void WriteOwnResponse(const ClientRequest& request, const Problem& problem, bool keeps_alive,
                      const http::ByteSink& sink);

/// Writes the response to statements without rows, each with its error or an empty text. `head` is
/// a node's, and names the format. Returns the status, which is 500 where a node would hide an
/// error.
[[nodiscard]] int WriteResults(const ClientRequest& request, http::MessageHead head,
                               const std::vector<std::string>& errors, const http::ByteSink& sink);

struct AccessRecord {
  std::string client{};
  Instant began{};
  int status = 0;                ///< 0 if the client has got no response.
  bool is_user_checked = false;  ///< A node has accepted the credentials, if it needs any.
  std::string node{};            ///< The other node that has answered.
  std::string error{};           ///< It must quote neither a statement nor a line of points.
};

/// The log of one thread. Confined to the loop; call Flush() on that thread at its end.
class AccessLog {
 public:
  /// The referenced objects must outlive the log.
  AccessLog(EventLoop& loop, const server::NodeConfig& config) : loop_(loop), config_(config) {}

  /// Omits successful writes and health checks.
  void Add(const ClientRequest& request, const AccessRecord& record);
  void Flush() { batch_.reset(); }

 private:
  EventLoop& loop_;
  const server::NodeConfig& config_;
  /// Waking the log's thread for each line would cost as much as a fifth of a small query.
  std::optional<log::LineBatch> batch_;
};

}  // namespace almanac::gateway
