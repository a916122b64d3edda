// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/job_store.h"

#include "store/execute_and_wait.h"

namespace almanac::supervisor {

std::shared_ptr<const model::Cluster> ReplicatedJobStore::cluster() const {
  return store_.view()->cluster;
}

Result<store::Executed> ReplicatedJobStore::Execute(const model::Command& command) {
  return store::ExecuteAndWait(store_, clock_, command);
}

}  // namespace almanac::supervisor
