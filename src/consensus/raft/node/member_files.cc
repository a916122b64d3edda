// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/node/member_files.h"

#include <algorithm>
#include <utility>

#include "consensus/raft/log/log_recovery.h"
#include "consensus/raft/log/segmented_log.h"
#include "consensus/raft/snapshot/file_snapshot_store.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

Status EnsureDirectory(FileSystem& files, const std::string& path) {
  const auto status = files.Stat(path);
  if (!status) return std::unexpected(status.error());
  if (status->kind == FileKind::kDirectory) return {};
  if (status->kind != FileKind::kNone) {
    return Fail(ErrorCode::kPrecondition, path + " exists and is not a directory");
  }
  return files.MakeDirectory(path);
}

Status WriteSnapshot(SnapshotStore& snapshots, RaftId self, LogIndex index, Term term,
                     const StateCapture& state) {
  SnapshotMeta meta;
  meta.index = index;
  meta.term = term;
  meta.configuration.voters = {self};
  auto writer = snapshots.Create(meta);
  if (!writer) return std::unexpected(writer.error());
  if (Status written =
          state.WriteTo([&](std::string_view bytes) { return (*writer)->Append(bytes); });
      !written) {
    return written;
  }
  return (*writer)->Finish();
}

Status EnsureDirectories(FileSystem& files, const std::string& directory) {
  for (const std::string_view name : {kLogDirectoryName, kSnapshotDirectoryName}) {
    if (Status made = EnsureDirectory(files, JoinPath(directory, name)); !made) return made;
  }
  return files.SyncDirectory(directory);
}

Result<OpenedLog> OpenLog(FileSystem& files, const std::string& directory,
                          const MemberFileOptions& options, LogIndex snapshot_index,
                          Term snapshot_term) {
  SegmentedLogOptions log;
  log.nonce = options.nonce;
  log.segment_bytes = options.segment_bytes;
  log.background = options.background;
  return SegmentedLog::Open(files, JoinPath(directory, kLogDirectoryName), log, snapshot_index,
                            snapshot_term);
}

struct FilesRead {
  std::unique_ptr<SnapshotStore> snapshots;
  SnapshotMeta newest;  ///< Index 0: there is no snapshot.
  LogRecovery log;
};

/// Without opening the log: that would begin one where there is none, and a member that has
/// forgotten its votes would start again.
Result<FilesRead> ReadFiles(FileSystem& files, const std::string& directory) {
  if (Status made = EnsureDirectories(files, directory); !made)
    return std::unexpected(made.error());
  auto snapshots = FileSnapshotStore::Load(files, JoinPath(directory, kSnapshotDirectoryName));
  if (!snapshots) return std::unexpected(snapshots.error());
  const SnapshotMeta newest = (*snapshots)->newest().value_or(SnapshotMeta{});
  auto log = RecoverLog(files, JoinPath(directory, kLogDirectoryName), newest.index, newest.term);
  if (!log) return std::unexpected(log.error());
  return FilesRead{std::move(*snapshots), newest, std::move(*log)};
}

bool HasRun(const FilesRead& read) {
  if (read.log.segments.empty()) return read.newest.index > LogIndex(1);
  return read.log.last_index > LogIndex(1) || read.log.hard_state.term > Term(1) ||
         read.log.hard_state.vote != RaftId();
}

}  // namespace

Result<MemberFiles> OpenMemberFiles(FileSystem& files, const std::string& directory,
                                    const MemberFileOptions& options) {
  if (Status made = EnsureDirectories(files, directory); !made) {
    return std::unexpected(made.error());
  }
  auto snapshots = FileSnapshotStore::Load(files, JoinPath(directory, kSnapshotDirectoryName));
  if (!snapshots) return std::unexpected(snapshots.error());
  const SnapshotMeta newest = (*snapshots)->newest().value_or(SnapshotMeta{});
  auto log = OpenLog(files, directory, options, newest.index, newest.term);
  if (!log) return std::unexpected(log.error());
  MemberFiles out;
  out.snapshots = std::move(*snapshots);
  out.log = std::move(log->log);
  out.recovered = std::move(log->recovered);
  return out;
}

Result<bool> HasMemberRun(FileSystem& files, const std::string& directory) {
  const auto read = ReadFiles(files, directory);
  if (!read) return std::unexpected(read.error());
  return HasRun(*read);
}

Status BootstrapMemberFiles(FileSystem& files, const std::string& directory, RaftId self,
                            const StateCapture& state, std::uint64_t nonce,
                            std::uint64_t segment_bytes) {
  MemberFileOptions options;
  options.nonce = nonce;
  options.segment_bytes = segment_bytes;
  const auto read = ReadFiles(files, directory);
  if (!read) return std::unexpected(read.error());
  // Our own first step, cut off before the second, leaves a snapshot at index 1 and no entries.
  if (HasRun(*read) || read->newest.index > LogIndex(1))
    return Fail(ErrorCode::kExists, "a member has already run in " + directory);
  if (Status written = WriteSnapshot(*read->snapshots, self, LogIndex(1), Term(1), state); !written)
    return written;
  auto log = OpenLog(files, directory, options, LogIndex(1), Term(1));
  if (!log) return std::unexpected(log.error());
  LogWrite first;
  first.hard_state = HardState{Term(1), RaftId(), LogIndex(1)};
  Status outcome = Fail(ErrorCode::kInternal, "the log writer did not respond");
  log->log->Write(first, [&outcome](Status status) { outcome = std::move(status); });
  return outcome;
}

Result<StoppedMember> ReadStoppedMember(FileSystem& files, const std::string& directory,
                                        StateMachine& state_machine) {
  const auto read = ReadFiles(files, directory);
  if (!read) return std::unexpected(read.error());
  const RecoveredLog& log = read->log.recovered;
  StoppedMember out;
  out.snapshot = read->newest;
  out.has_log = !read->log.segments.empty();
  if (out.snapshot.index == LogIndex()) return out;
  out.last_index = out.snapshot.index;
  out.last_term = out.snapshot.term;
  out.known_commit = std::max(log.hard_state.commit, out.snapshot.index);
  const auto reader = read->snapshots->Open(out.snapshot.index, out.snapshot.term);
  if (!reader) return std::unexpected(reader.error());
  if (Status restored = state_machine.RestoreSnapshot(
          out.snapshot.index, out.snapshot.term, [&reader = **reader] { return reader.Next(); });
      !restored) {
    return std::unexpected(restored.error());
  }
  for (const StoredEntry& entry : log.entries) {
    out.last_index = entry.index;
    out.last_term = entry.term;
    if (entry.type != EntryType::kNormal) {
      out.has_configuration_entries = true;
    } else if (!entry.data.empty()) {
      const CommittedEntry committed{entry.index, entry.term, entry.data, /*is_replayed=*/true};
      state_machine.OnCommitted({&committed, 1});
    }
  }
  out.term = std::max(log.hard_state.term, out.last_term);
  return out;
}

Status WriteLoneSnapshot(FileSystem& files, const std::string& directory, RaftId self,
                         LogIndex index, Term term, const StateCapture& state) {
  const auto snapshots =
      FileSnapshotStore::Load(files, JoinPath(directory, kSnapshotDirectoryName));
  if (!snapshots) return std::unexpected(snapshots.error());
  return WriteSnapshot(**snapshots, self, index, term, state);
}

}  // namespace almanac::consensus::raft
