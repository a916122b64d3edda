// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/meta_directory.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <sys/stat.h>

#include "base/log.h"
#include "base/os/real_path.h"
#include "consensus/state_files.h"
#include "store/node_file.h"
#include "store/recovery.h"

namespace almanac::store {
namespace {

constexpr std::string_view kMarkerText =
    "This is the meta directory of an Almanac metadata server, format 1.\n";
constexpr std::string_view kMarkerStart =
    "This is the meta directory of an Almanac metadata server";

/// What an empty directory may hold: files of an interrupted first start, files that a data node
/// keeps under the same path, and what a file system or a storage appliance puts into a volume.
constexpr std::array<std::string_view, 11> kHarmlessNames = {
    "almanac.lock",
    "almanac.meta.tmp",
    "node.json",
    "node.json.tmp",
    "node.json.sum",
    "node.json.sum.tmp",
    "client.json",
    "client.json.tmp",
    "lost+found",
    "$RECYCLE.BIN",
    "System Volume Information",
};

/// Volumes also come with .snapshot, .zfs, .nfs0001, ~snapshot, #recycle, @eaDir and the like.
bool IsHarmless(std::string_view name) {
  return name.find_first_of(".~#@") == 0 ||
         std::ranges::find(kHarmlessNames, name) != kHarmlessNames.end();
}

/// State of other metadata servers: to start empty beside it would look like losing it.
constexpr std::array<std::string_view, 4> kForeignState = {"raft.db", "snapshots", "meta.db",
                                                           "peers.json"};

/// The way back for a marker that is damaged or gone: what it guards against is a wrong `dir`.
constexpr std::string_view kMarkerAdvice =
    "; if this is the meta directory, copy almanac.meta from another server (it is the same on "
    "all servers)";

std::unexpected<Error> Refuse(std::string message) {
  return Fail(ErrorCode::kPrecondition, std::move(message));
}

std::string ParentOf(const std::string& path) {
  const std::size_t slash = path.find_last_of('/');
  return slash == std::string::npos ? std::string() : path.substr(0, slash);
}

/// Creates what is missing of `path`, durably, parents first.
Status MakeMissing(FileSystem& files, const std::string& path) {
  const auto status = files.Stat(path);
  if (!status) return std::unexpected(status.error());
  if (status->kind != FileKind::kNone) return {};
  const std::string parent = ParentOf(path);
  if (!parent.empty()) {
    if (auto made = MakeMissing(files, parent); !made) return made;
  }
  if (auto made = files.MakeDirectory(path); !made && made.error().code != ErrorCode::kExists) {
    return made;
  }
  if (parent.empty()) return files.SyncDirectory(path.starts_with('/') ? "/" : ".");
  const auto above = files.Stat(parent);
  if (!above) return std::unexpected(above.error());
  // What is above the meta directory may be a link, and only what it leads to can be synced.
  return files.SyncDirectory(above->kind == FileKind::kLink ? parent + "/." : parent);
}

Status CheckIsDirectory(FileSystem& files, const std::string& path) {
  const auto status = files.Stat(path);
  if (!status) return std::unexpected(status.error());
  if (status->kind == FileKind::kLink) {
    return Refuse(path + " is a symbolic link; replace it with a directory");
  }
  if (status->kind != FileKind::kDirectory) return Refuse(path + " is not a directory");
  return {};
}

/// Whether the marker is there; kPrecondition if something else has its name.
Result<bool> IsMarked(FileSystem& files, const std::string& path) {
  const std::string marker = JoinPath(path, MetaDirectory::kMarkerName);
  const auto text = ReadFile(files, marker, 4096);
  if (text && text->starts_with(kMarkerStart)) {
    if (*text == kMarkerText) return true;
    return Refuse(marker + " has an unsupported format version: " +
                  text->substr(0, text->find('\n')) + std::string(kMarkerAdvice));
  }
  if (!text && text.error().code == ErrorCode::kNotFound) return false;
  if (!text && text.error().code != ErrorCode::kCorrupt) return std::unexpected(text.error());
  return Refuse(marker + " is not the marker of a meta directory" + std::string(kMarkerAdvice));
}

}  // namespace

MetaDirectory::MetaDirectory(FileSystem& files, std::string path)
    : files_(files),
      path_(std::move(path)),
      raft_path_(JoinPath(path_, consensus::kRaftDirectoryName)) {}

Result<std::unique_ptr<MetaDirectory>> MetaDirectory::Open(FileSystem& files, std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  // Resolved once: a link that changes later cannot move a running server to other files.
  if (const auto status = files.Stat(path); status && status->kind == FileKind::kLink) {
    auto target = FollowLink(path);
    if (!target) return std::unexpected(target.error());
    path = std::move(*target);
  }
  if (path.empty() || path == "/") {
    return Refuse("\"" + path + "\" cannot be the meta directory; set dir in [meta]");
  }
  if (auto made = MakeMissing(files, path); !made) return std::unexpected(made.error());
  if (auto checked = CheckIsDirectory(files, path); !checked) {
    return std::unexpected(checked.error());
  }
  const auto is_marked = IsMarked(files, path);
  if (!is_marked) return std::unexpected(is_marked.error());
  if (!*is_marked) {
    if (auto checked = CheckAdoptable(files, path); !checked) {
      return std::unexpected(checked.error());
    }
  }
  std::unique_ptr<MetaDirectory> out(new MetaDirectory(files, std::move(path)));
  auto lock = files.Lock(JoinPath(out->path_, kLockName));
  if (!lock) {
    if (lock.error().code == ErrorCode::kDenied) {
      return Fail(ErrorCode::kDenied, lock.error().message +
                                          "; make the meta directory writable for the server's "
                                          "user or group");
    }
    if (lock.error().code != ErrorCode::kUnavailable) return std::unexpected(lock.error());
    return Fail(ErrorCode::kUnavailable,
                "another metadata server uses this meta directory: " + lock.error().message);
  }
  out->lock_ = std::move(*lock);
  if (auto adopted = out->Adopt(*is_marked); !adopted) return std::unexpected(adopted.error());
  if (auto finished = out->FinishWipe(); !finished) return std::unexpected(finished.error());
  return out;
}

bool MetaDirectory::IsAnotherUsers(FileSystem& files, const std::string& path) {
  const auto marker = files.Stat(JoinPath(path, kMarkerName));
  if (marker && marker->kind != FileKind::kNone) return !marker->owned_by_self;
  const auto directory = files.Stat(JoinPath(path, "."));  // Through a link, if it is one.
  const bool is_shared = directory && (directory->mode & (S_IWGRP | S_IWOTH)) != 0;
  return directory && directory->kind == FileKind::kDirectory && !directory->owned_by_self &&
         !is_shared;
}

Status MetaDirectory::CheckAdoptable(FileSystem& files, const std::string& path) {
  const auto listed = files.List(path);
  if (!listed) return std::unexpected(listed.error());
  for (const DirectoryEntry& entry : *listed) {
    if (IsHarmless(entry.name)) continue;
    const std::string there = JoinPath(path, entry.name);
    if (std::ranges::find(kForeignState, entry.name) != kForeignState.end()) {
      return Refuse(there +
                    " is the state of another metadata server; set dir in [meta] to an empty "
                    "directory and migrate the metadata with `influxd-meta import`");
    }
    return Refuse(there +
                  " is unexpected: the directory is neither empty nor an Almanac meta "
                  "directory (it has no file " +
                  std::string(kMarkerName) + ")" + std::string(kMarkerAdvice));
  }
  return {};
}

Status MetaDirectory::Adopt(bool is_marked) {
  if (!is_marked) {
    // The mode of a volume that root owns cannot be changed. The files in it are private anyway.
    if (auto restricted = files_.RestrictDirectory(path_);
        !restricted && restricted.error().code != ErrorCode::kDenied) {
      return restricted;
    }
    if (auto marked = ReplaceFile(files_, path_, kMarkerName, kMarkerText); !marked) return marked;
    log::Info("meta directory adopted", {{"directory", path_}});
  }
  const auto status = files_.Stat(raft_path_);
  if (!status) return std::unexpected(status.error());
  if (status->kind == FileKind::kNone) {
    if (auto made = files_.MakeDirectory(raft_path_); !made) return made;
  } else if (auto checked = CheckIsDirectory(files_, raft_path_); !checked) {
    return checked;
  }
  // Also for node.json: the last process may have ended between its rename and this.
  return files_.SyncDirectory(path_);
}

Result<std::vector<std::string>> MetaDirectory::RaftDirectories() const {
  std::vector<std::string> out;
  for (const std::string& directory :
       {raft_path_, JoinPath(raft_path_, consensus::kLogDirectoryName),
        JoinPath(raft_path_, consensus::kSnapshotDirectoryName)}) {
    const auto status = files_.Stat(directory);
    if (!status) return std::unexpected(status.error());
    if (status->kind == FileKind::kDirectory) {
      out.push_back(directory);
    } else if (status->kind != FileKind::kNone) {
      return Refuse(directory + " must be a directory, not a file or a symbolic link");
    }
  }
  return out;
}

Result<MetaDirectory::RaftFiles> MetaDirectory::ListRaftFiles() const {
  const auto directories = RaftDirectories();
  if (!directories) return std::unexpected(directories.error());
  RaftFiles out;
  for (const std::string& directory : *directories) {
    const auto listed = files_.List(directory);
    if (!listed) return std::unexpected(listed.error());
    for (const DirectoryEntry& entry : *listed) {
      if (!consensus::IsRaftStateFile(entry.name)) continue;
      out.all.push_back(JoinPath(directory, entry.name));
      out.has_log = out.has_log || consensus::ParseLogSegmentName(entry.name).has_value();
      out.has_snapshot = out.has_snapshot || consensus::ParseSnapshotName(entry.name).has_value();
      out.is_being_wiped = out.is_being_wiped || entry.name.ends_with(consensus::kWipeMarkSuffix);
    }
  }
  return out;
}

Status MetaDirectory::SyncRaftDirectories() {
  const auto directories = RaftDirectories();
  if (!directories) return std::unexpected(directories.error());
  for (const std::string& directory : *directories) {
    if (auto synced = files_.SyncDirectory(directory); !synced) return synced;
  }
  return {};
}

Status MetaDirectory::FinishWipe() {
  const auto found = ListRaftFiles();
  if (!found) return std::unexpected(found.error());
  if (!found->is_being_wiped) return {};
  const auto identity = NodeFile(files_, path_).Load();
  if (!identity) return {};  // Whoever starts with it says what is wrong.
  if (identity->value_or(NodeIdentity{}).state != NodeState::kMember) return WipeRaftState();
  // No wipe begins under that name: a member's directory was put back over what one had left.
  for (const std::string& path : found->all) {
    if (!path.ends_with(consensus::kWipeMarkSuffix)) continue;
    if (auto removed = files_.RemoveFile(path); !removed) return removed;
  }
  return SyncRaftDirectories();
}

bool MetaDirectory::IsGone() const {
  const auto marker = files_.Stat(JoinPath(path_, kMarkerName));
  if (marker && marker->kind == FileKind::kNone) return true;
  // A copy of it may stand there, with a marker, and with what was in it then.
  const auto is_copy = lock_->IsReplaced();
  return is_copy && *is_copy;
}

Status MetaDirectory::CheckStart(const NodeIdentity& identity) const {
  const auto recovery = RecoveryFile(files_, path_).Load();
  if (!recovery) return std::unexpected(recovery.error());
  if (*recovery) {
    return Refuse("the recovery of this node was interrupted; run `influxd-meta recover` again");
  }
  if (identity.state != NodeState::kMember) return {};
  const auto found = ListRaftFiles();
  if (!found) return std::unexpected(found.error());
  if (found->has_log && found->has_snapshot) return {};
  const std::string_view what = found->has_log        ? "has no snapshot any more"
                                : found->has_snapshot ? "has no log any more"
                                                      : "holds no Raft state";
  return Refuse("this node is a member of a cluster (raft id " +
                std::to_string(identity.raft_id.value()) + " in " +
                JoinPath(path_, NodeFile::kName) + "), but " + raft_path_ + " " +
                std::string(what) + "; " + std::string(consensus::kRejoinAdvice));
}

Status MetaDirectory::WipeRaftState() {
  const auto status = files_.Stat(path_);
  if (!status) return std::unexpected(status.error());
  if (!status->owned_by_self && IsAnotherUsers(files_, path_)) {
    return Fail(ErrorCode::kDenied, path_ + " belongs to another user; nothing was deleted");
  }
  auto found = ListRaftFiles();
  if (!found) return std::unexpected(found.error());
  // What is left of a log or of snapshots can't be told from damage, or from a member's state. A
  // new name needs no space: a wipe may be what makes some.
  if (!found->is_being_wiped && !found->all.empty()) {
    const std::string path = found->all.front();
    found->all.front() += consensus::kWipeMarkSuffix;
    if (auto renamed = files_.Rename(path, found->all.front()); !renamed) return renamed;
  }
  if (auto synced = SyncRaftDirectories(); !synced) return synced;
  for (const bool is_mark : {false, true}) {
    for (const std::string& path : found->all) {
      if (path.ends_with(consensus::kWipeMarkSuffix) != is_mark) continue;
      if (auto removed = files_.RemoveFile(path);
          !removed && removed.error().code != ErrorCode::kNotFound) {
        return removed;
      }
    }
    if (auto synced = SyncRaftDirectories(); !synced) return synced;
  }
  log::Info("Raft state deleted", {{"directory", raft_path_}, {"files", found->all.size()}});
  return {};
}

}  // namespace almanac::store
