// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A replicated state with a clock, for the tests of supervisor/gaps.
//
// Layer: testing.
#pragma once

#include <memory>
#include <string>

#include "base/check.h"
#include "model/apply/apply.h"
#include "model/conditions/gaps.h"
#include "supervisor/gaps/times.h"

namespace almanac::supervisor::gaps {

/// Nodes 1 and 2 own shard 1, which is in db.rp and has the whole week around `now`.
struct GapState {
  /// With `sees_deletes`, the record has had every delete since before the shard's creation.
  explicit GapState(unsigned nodes, bool sees_deletes = false) {
    for (unsigned id = 1; id <= nodes; ++id) {
      Apply(model::CreateDataNode{"d" + std::to_string(id) + ":8086",
                                  "d" + std::to_string(id) + ":8088"});
      if (sees_deletes) Apply(model::NoteDeletes{.ports = {{NodeId(id), true}}});
      if (id != 2) continue;
      Apply(model::CreateDatabase{"db", std::nullopt});
      Apply(model::CreateRetentionPolicy{"db", {"rp", 0, 7 * kDay, 2}, true});
      Apply(model::CreateShardGroup{"db", "rp", now});
    }
  }

  void Apply(const model::Command& command) {
    model::EntryContext entry;
    entry.log_index = index = index.Next();
    entry.wall_now = {now};
    const model::Applied applied = model::Apply(cluster, command, entry);
    CHECK(applied.outcome.ok());
    cluster = applied.next;
  }
  [[nodiscard]] const model::Gaps& record() const { return model::GapsOf(*cluster); }

  UnixNanos now = 20'825 * kDay + 10 * kHour;  ///< A Thursday, 2027-01-07T10:00:00Z.
  LogIndex index{10};
  std::shared_ptr<const model::Cluster> cluster =
      model::BootstrapCluster({}, "m:8091", "m:8089", model::kSupportedLevel);
};

}  // namespace almanac::supervisor::gaps
