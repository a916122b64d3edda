// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The parameters of the routes for plans, jobs and labels.
//
// Layer: server/api.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/commands.h"
#include "server/api/call.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::server::routes {

/// Reads parameters one after the other, and keeps the first error. Confined to the call's loop.
class JobParameters {
 public:
  explicit JobParameters(CallPtr call);

  [[nodiscard]] bool Has(std::string_view name) { return call_->form().Get(name).has_value(); }
  /// "true" or "false"; false if absent. A mistyped `dry-run` must not start a job.
  [[nodiscard]] bool Flag(std::string_view name);
  [[nodiscard]] std::uint64_t Number(std::string_view name);
  [[nodiscard]] ShardId Shard();
  /// A data node, by its TCP address or its id.
  [[nodiscard]] NodeId Node(std::string_view name);
  [[nodiscard]] std::size_t Limit();
  [[nodiscard]] std::string RequestId();
  void Reject(std::string message);

  /// True if the request may proceed. Otherwise it has been redirected to the leader, whose
  /// metadata is current, or answered with the error.
  [[nodiscard]] bool Accept();

 private:
  const CallPtr call_;
  const std::shared_ptr<const model::Cluster> cluster_;
  std::optional<std::string> error_;
};

/// Reads the parameters that all plans have, and answers the call.
void SubmitOrder(const CallPtr& call, JobParameters* parameters, supervisor::ShardOrder order);

/// As Call::Fail(), but 409 for what the state of the cluster does not allow.
void FailJobRequest(const CallPtr& call, const Error& error);

/// `set` is a JSON object of strings and `remove` a JSON array of keys; either may be empty text.
[[nodiscard]] Result<model::SetNodeLabels> ParseLabelChange(std::string_view set,
                                                            std::string_view remove);

}  // namespace almanac::server::routes
