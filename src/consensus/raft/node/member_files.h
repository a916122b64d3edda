// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A member's files: where they are, how they are opened, and how the first member's come to be.
//
// Layer: consensus/raft/node. The only place that knows the names below the Raft directory.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "base/strong_id.h"
#include "consensus/raft/log_storage.h"
#include "consensus/raft/snapshot_store.h"
#include "consensus/state_machine.h"

namespace almanac::consensus::raft {

inline constexpr std::uint64_t kLogSegmentBytes = 32 * 1024 * 1024;

struct MemberFileOptions {
  /// Random, fresh at each start: tells this start's log segments from those of others.
  std::uint64_t nonce = 0;
  /// Makes and deletes log segments away from the loop (WorkerPool::Submit); empty: on it.
  std::function<bool(Task)> background;
  /// Of a new log segment.
  std::uint64_t segment_bytes = kLogSegmentBytes;
};

struct MemberFiles {
  std::unique_ptr<SnapshotStore> snapshots;
  std::unique_ptr<LogStorage> log;
  RecoveredLog recovered;
};

/// Opens what is in `directory`, which exists; creates the two directories below it where they are
/// missing. An empty directory is a member that joins.
[[nodiscard]] Result<MemberFiles> OpenMemberFiles(FileSystem& files, const std::string& directory,
                                                  const MemberFileOptions& options);

/// Whether there is more in `directory` than a founding leaves that was cut off: entries, or votes.
/// kCorrupt where that can't be read. Changes no file of a member.
[[nodiscard]] Result<bool> HasMemberRun(FileSystem& files, const std::string& directory);

/// Makes `self` the only voter of a new group: a snapshot at index 1, term 1 with `state` (engine
/// trap 6), then the log behind it, each durable before the next. Cut off in between, it may be
/// done again with the same arguments; kExists where a member has already run.
[[nodiscard]] Status BootstrapMemberFiles(FileSystem& files, const std::string& directory,
                                          RaftId self, const StateCapture& state,
                                          std::uint64_t nonce,
                                          std::uint64_t segment_bytes = kLogSegmentBytes);

/// What the files of a member hold that does not run.
struct StoppedMember {
  SnapshotMeta snapshot;  ///< The newest; index 0: there is none, and nothing was restored.
  bool has_log = false;   ///< Else only the snapshot is left.
  LogIndex last_index;    ///< Of the newest entry, committed or not.
  Term last_term;         ///< That entry's.
  Term term;              ///< The newest that it has heard of.
  LogIndex known_commit;  ///< May lag behind: what a leader told it last, as far as it was noted.
  /// Entries change the configuration that the snapshot has.
  bool has_configuration_entries = false;
};

/// Gives everything in `directory` to `state_machine`: the newest snapshot, then every entry behind
/// it, whether it is known to be committed or not. Changes no file of theirs. For recoveries only.
[[nodiscard]] Result<StoppedMember> ReadStoppedMember(FileSystem& files,
                                                      const std::string& directory,
                                                      StateMachine& state_machine);

/// Writes a snapshot at `index`, beyond everything in `directory`, whose only voter is `self`. The
/// next opening of the files starts the log anew behind it; until then nothing else has changed.
[[nodiscard]] Status WriteLoneSnapshot(FileSystem& files, const std::string& directory, RaftId self,
                                       LogIndex index, Term term, const StateCapture& state);

}  // namespace almanac::consensus::raft
