// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One request on its way through the middle layers: request ids, index and version headers, gzip,
// error bodies, the redirect to the leader, and the line in the log.
//
// Layer: server/api. Source of the headers and their order of evaluation: the recorded reference.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "http/form.h"
#include "http/server/exchange.h"
#include "server/api/api_context.h"

namespace almanac::server {

class OpenPoll;

/// A request with its middle layers. Shared by whoever will answer it; answered exactly once, from
/// any thread.
class Call : public std::enable_shared_from_this<Call> {
 public:
  /// `metaindex`: the Index when the request began.
  Call(const ApiContext& context, std::shared_ptr<http::Exchange> exchange, MetaIndex metaindex);

  [[nodiscard]] const ApiContext& context() const { return context_; }
  [[nodiscard]] const http::Request& request() const { return exchange_->request(); }
  [[nodiscard]] http::Exchange& exchange() { return *exchange_; }
  /// Who asks; known before the route is called.
  [[nodiscard]] const Principal& principal() const { return principal_; }
  /// Who asks and from where, for the events that the request causes. Any thread.
  [[nodiscard]] model::Origin origin() const;
  /// From now on it is known who asks; `level` is that of the line in the log.
  void Admit(Principal principal, log::Level level);
  /// A 200 with a body will go out compressed.
  [[nodiscard]] bool WantsGzip() const;
  /// Parameters of body and query.
  [[nodiscard]] const http::Form& form();

  /// Null unless the request is the poll of a data node.
  [[nodiscard]] OpenPoll* poll() { return poll_.get(); }
  void set_poll(std::shared_ptr<OpenPoll> poll) { poll_ = std::move(poll); }

  /// One of them; "" where it is missing.
  [[nodiscard]] std::string Parameter(std::string_view name) {
    return std::string(form().Get(name).value_or(""));
  }

  void Reply(int status, std::string_view content_type, std::string body);
  /// A body that others share, plain or packed by gzip: only the one that is wanted is asked for.
  void ReplyShared(int status, std::string_view content_type, const std::function<Rope()>& plain,
                   const std::function<Rope()>& packed);
  /// A 200 whose body is `first`, followed by what `rest` delivers. It is never compressed.
  void ReplyStreamed(std::string_view content_type, std::string first, http::BodySource rest);
  /// JSON with the final newline that the reference writes.
  void Json(std::string body) { Reply(200, "application/json", std::move(body) + "\n"); }
  void Empty(int status) { Reply(status, "", ""); }
  /// {"error": message} with its headers.
  void Fail(int status, std::string_view message);
  /// The one table from error codes to statuses; kNotLeader becomes the redirect.
  void Fail(const Error& error);
  /// 307 to the leader with path, query and body kept; 503 where no leader is known.
  void RedirectToLeader() { RedirectToLeader(request().target); }
  /// The same with another path and query.
  void RedirectToLeader(std::string_view target);
  /// 307 to the member at `leader`, or that member's response if the caller asks for a relay.
  void RedirectTo(const std::string& leader, std::string_view target);
  /// One more header on the answer.
  void SetHeader(std::string_view name, std::string value);
  /// Whether this server belongs to the group of that id, in the form of the header Almanac-Group.
  [[nodiscard]] bool IsOfGroup(std::string_view group) const;

 private:
  [[nodiscard]] http::Response Start(int status, std::string_view content_type) const;
  /// Ends the call, with its line in the log.
  void Send(http::Response response, http::BodySource rest = nullptr);

  const ApiContext& context_;
  std::shared_ptr<http::Exchange> exchange_;
  MetaIndex metaindex_;
  const Instant began_;
  std::string request_id_;
  std::vector<std::pair<std::string, std::string>> extra_headers_;
  std::unique_ptr<http::Form> form_;
  std::shared_ptr<OpenPoll> poll_;
  Principal principal_;
  log::Level log_level_ = log::Level::kDebug;  ///< Who is not let in can't fill a log.
};

using CallPtr = std::shared_ptr<Call>;

/// The HTTP status of an error that a route passes on.
[[nodiscard]] int StatusOf(ErrorCode code);

}  // namespace almanac::server
