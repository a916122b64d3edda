// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps a repair from undoing a delete (see gateways/delete_desk.h).
//
// Layer: supervisor/gaps. No I/O.
#pragma once

#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "supervisor/gaps/environment.h"
#include "supervisor/gateways/delete_desk.h"

namespace almanac::supervisor::gaps {

/// Construct it with the state from which the repair has taken its limits. Thread-compatible.
class RepairClaim {
 public:
  /// `env`, `term` and `cluster` must outlive it.
  RepairClaim(const GapEnvironment& env, store::LeaderTerm& term, const model::Cluster& cluster,
              DeleteDesk::Work work);

  /// Why the repair must not begin, or must not write now; empty if it may.
  [[nodiscard]] std::string WhyStop() const;
  /// A delete or the end of the term triggers it.
  [[nodiscard]] std::stop_token stop() const { return stop_.get_token(); }

 private:
  const GapEnvironment& env_;
  const model::Gaps& earlier_;
  const std::shared_ptr<DeleteDesk> desk_;
  const DeleteDesk::Claim claim_;
  std::stop_source stop_;
  const std::stop_callback<std::function<void()>> at_delete_;
  const std::stop_callback<std::function<void()>> at_end_of_term_;
  std::string why_not_begin_;
};

}  // namespace almanac::supervisor::gaps
