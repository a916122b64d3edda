// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The replicated store, as far as shard jobs use it.
//
// Layer: supervisor/jobs.
#pragma once

#include <memory>

#include "base/clock.h"
#include "base/error.h"
#include "model/cluster.h"
#include "model/commands.h"
#include "store/leader_term.h"
#include "store/pending_outcomes.h"

namespace almanac::supervisor {

/// Thread-safe.
class JobStore {
 public:
  virtual ~JobStore() = default;
  [[nodiscard]] virtual std::shared_ptr<const model::Cluster> cluster() const = 0;
  /// As store::TermWatch::current().
  [[nodiscard]] virtual std::shared_ptr<store::LeaderTerm> term() const = 0;
  /// Blocks, and fails as store::ExecuteAndWait does.
  [[nodiscard]] virtual Result<store::Executed> Execute(const model::Command& command) = 0;
};

class ReplicatedJobStore final : public JobStore {
 public:
  ReplicatedJobStore(store::Store& store, store::TermWatch& terms, const Clock& clock)
      : store_(store), terms_(terms), clock_(clock) {}
  [[nodiscard]] std::shared_ptr<const model::Cluster> cluster() const override;
  [[nodiscard]] std::shared_ptr<store::LeaderTerm> term() const override {
    return terms_.current();
  }
  [[nodiscard]] Result<store::Executed> Execute(const model::Command& command) override;

 private:
  store::Store& store_;
  store::TermWatch& terms_;
  const Clock& clock_;
};

}  // namespace almanac::supervisor
