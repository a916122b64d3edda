// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lets the probes that wait for one data node's readiness share one question to the leader.
//
// Layer: supervisor/fitness.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "base/os/thread.h"
#include "supervisor/fitness/readiness_question.h"

namespace almanac::supervisor::fitness {

/// Thread-safe.
class ReadinessDesk {
 public:
  using Done = std::function<void(Readiness)>;

  [[nodiscard]] LastVerdicts& last_verdicts() { return last_verdicts_; }

  /// `done` gets the answer to a question that was put after this call, by the deadline of
  /// `question`. It runs on a worker of `pool`, which must stop before the desk is destroyed, or
  /// inside this call.
  void Ask(const std::string& node, ReadinessQuestion question, WorkerPool& pool, Done done);

 private:
  struct Probe {
    ReadinessQuestion question;
    Done done;
  };

  /// Answers the node's probes until none waits.
  void Serve(const std::string& node, bool may_block);

  LastVerdicts last_verdicts_;
  std::mutex mutex_;
  std::map<std::string, std::vector<Probe>> waiting_;  ///< Has each node that is being served.
};

}  // namespace almanac::supervisor::fitness
