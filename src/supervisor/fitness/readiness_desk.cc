// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/readiness_desk.h"

#include <utility>

namespace almanac::supervisor::fitness {

void ReadinessDesk::Ask(const std::string& node, ReadinessQuestion question, WorkerPool& pool,
                        Done done) {
  {
    const std::lock_guard lock(mutex_);
    const auto [entry, is_new] = waiting_.try_emplace(node);
    entry->second.push_back({std::move(question), std::move(done)});
    if (!is_new) return;
  }
  if (!pool.Submit([this, node] { Serve(node, /*may_block=*/true); }))
    Serve(node, /*may_block=*/false);
}

void ReadinessDesk::Serve(const std::string& node, bool may_block) {
  while (true) {
    std::vector<Probe> probes;
    {
      const std::lock_guard lock(mutex_);
      probes.swap(waiting_.at(node));
      if (probes.empty()) {
        waiting_.erase(node);
        return;
      }
    }
    // The oldest probe has the earliest deadline.
    const ReadinessQuestion& question = probes.front().question;
    const Readiness answer = may_block ? question.Await() : question.OwnAnswer();
    for (const Probe& probe : probes) probe.done(answer);
  }
}

}  // namespace almanac::supervisor::fitness
