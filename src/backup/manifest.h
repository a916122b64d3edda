// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The manifest of a portable backup: InfluxDB 1.x's JSON, and the keys that Almanac adds to it.
//
// Layer: backup. Pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "tsm/block.h"
#include "tsm/stream.h"

namespace almanac::backup {

/// About 400,000 shards.
inline constexpr std::uint64_t kManifestBytesMax = 128 << 20;

/// The size and time with which a data node listed its copy of a shard. The next backup compares
/// them with a new listing to find the shards that have changed.
struct CopyStamp {
  std::uint64_t bytes = 0;
  WallTime modified;
  friend bool operator==(const CopyStamp&, const CopyStamp&) = default;
};
using CopyStamps = std::map<NodeId, CopyStamp>;

/// How it is known that an archive holds all files of the copies that it was read from.
enum class Proof : std::uint8_t {
  kUnrecorded,  ///< InfluxDB or an earlier release wrote it. It may be short, or have type
                ///< conflicts.
  kNone,        ///< A node could not confirm its stream.
  kStream,      ///< The nodes confirmed the streams.
  kSize,        ///< It was kUnrecorded, and a confirmed stream later had exactly its size.
};
/// The values of "proof" in a manifest, in the order of Proof.
inline constexpr std::array<std::string_view, 4> kProofNames{"", "none", "stream", "size"};

/// One shard's archive. File names are plain names within the backup's directory.
struct ArchiveEntry {
  /// InfluxDB leaves these two empty if -shard is given without them.
  std::string database;
  std::string policy;
  ShardId shard;
  std::string file_name;
  std::uint64_t tar_bytes = 0;
  WallTime copied_at;  ///< "lastModified". InfluxDB restores each shard's latest archive.
  // Empty or 0 in a backup by InfluxDB.
  std::string sha256 = {};
  std::uint64_t tsm_bytes = 0;   ///< The sum of the TSM files; 0 for an emptied shard.
  CopyStamps copies = {};        ///< Empty if the next backup must not reuse the archive.
  std::uint64_t file_bytes = 0;  ///< Of the archive itself.
  /// The values whose field has another type in this archive, in one archive for each type.
  std::vector<ArchiveEntry> set_aside = {};
  std::optional<tsm::ValueType> type = {};  ///< Only within `set_aside`.
  Proof proof = Proof::kUnrecorded;
  /// It holds one replica that was not compared with the others, as -skip-compare allows.
  bool is_uncompared = false;

  [[nodiscard]] bool is_proved() const { return proof >= Proof::kStream; }
  friend bool operator==(const ArchiveEntry&, const ArchiveEntry&) = default;
};

/// The entry itself, and those in its `set_aside`.
[[nodiscard]] std::vector<const ArchiveEntry*> PartsOf(const ArchiveEntry& entry);

/// The archives whose union is one shard, newest first. Not empty.
using ShardArchives = std::vector<ArchiveEntry>;
[[nodiscard]] std::uint64_t TarBytesOf(const ShardArchives& archives);

struct MetaEntry {
  std::string file_name;
  std::uint64_t bytes = 0;  ///< Of the metadata inside the file.
  std::string sha256;       ///< Empty in a backup by InfluxDB.
  friend bool operator==(const MetaEntry&, const MetaEntry&) = default;
};

/// What a backup was limited to. The default is everything. The `.meta` file is never limited.
struct Selection {
  std::string database;
  std::string policy;
  ShardId shard;
  tsm::TimeRange times;
  friend bool operator==(const Selection&, const Selection&) = default;
};
/// As flags, such as "-db telegraf -rp autogen"; empty for everything.
[[nodiscard]] std::string Describe(const Selection& selection);

/// "shard 3" or "shards 3, 5, 8"; a long list ends with the number of the others.
[[nodiscard]] std::string NameShardIds(const std::vector<ShardId>& shards);

/// Shards, by the name of a manifest.
using ShardsByBackup = std::map<std::string, std::set<ShardId>>;

struct Manifest {
  std::string name;  ///< Its file's name, such as "20261224T081400Z.manifest".
  MetaEntry meta;
  /// By rising shard id. In Almanac's backups, a selected shard without an entry and without a
  /// doubt was never written. InfluxDB lists only the shards that one run copied.
  std::vector<ArchiveEntry> files;
  /// Only in Almanac's backups, whose archives have no tombstones.
  std::optional<std::uint64_t> cluster_id;
  Selection selection;  ///< InfluxDB does not record the times.
  /// Why a shard may lack points that were acknowledged before the backup began.
  std::map<ShardId, std::vector<std::string>> doubts;
  /// The data nodes that did not show their handoff queues.
  std::vector<std::string> unseen_queues;
  /// The data nodes that could not confirm that they had sent all files of a shard.
  std::vector<std::string> unconfirmed_nodes;
  /// The leader could not be asked for lost shards, so a shard without a doubt may lack points.
  bool may_miss_loss = false;
  /// The shards whose loss an operator has accepted, by the newest backup with their earlier
  /// points.
  ShardsByBackup earlier_points;
  /// The time of the last event that was searched for such losses, by the leader's clock.
  WallTime events_until;

  [[nodiscard]] bool is_almanacs() const { return cluster_id.has_value(); }
  friend bool operator==(const Manifest&, const Manifest&) = default;
};

/// The shards whose archives are uncompared, in ascending order.
[[nodiscard]] std::vector<ShardId> UncomparedShards(const Manifest& manifest);

/// The shard's entry, or null if it has none.
[[nodiscard]] const ArchiveEntry* FindArchive(const Manifest& manifest, ShardId shard);

/// The doubt about a lost shard. Manifests store doubts only as text, so it must not change.
inline constexpr std::string_view kLostShardDoubt = "the cluster has recorded its files as lost";
[[nodiscard]] bool WasLost(const Manifest& manifest, ShardId shard);

/// Whether the backup could not check something, so that shards without a doubt may lack points.
[[nodiscard]] inline bool IsUnchecked(const Manifest& manifest) {
  return manifest.may_miss_loss || !manifest.unseen_queues.empty() ||
         !manifest.unconfirmed_nodes.empty();
}

// The next texts follow the name of the backup in a message.

/// What Manifest::may_miss_loss means.
inline constexpr std::string_view kMayMissLossText =
    "could not ask the leader for lost shards, so any of its shards may lack points";
/// What Manifest::unseen_queues means.
[[nodiscard]] std::string DescribeUnseenQueues(const Manifest& manifest);
/// Each reason, other than its doubts, why the backup may lack points.
[[nodiscard]] std::vector<std::string> DescribeCaveats(const Manifest& manifest);
/// What ArchiveEntry::is_uncompared means for `shards`.
[[nodiscard]] std::string DescribeUncompared(const std::vector<ShardId>& shards);

/// Begins with a checksum of the rest, so that an edit is noticed. `cluster_id` must be set.
[[nodiscard]] std::string EncodeManifest(const Manifest& manifest);
/// Reads Almanac's manifests and InfluxDB 1.x's, in UTF-8 or UTF-16 and with any white space.
/// kInvalid for one of InfluxDB 2.x. kCorrupt for anything else, for an edited one of Almanac's,
/// for a shard listed twice, and for a file name that is not a plain name with the right ending.
/// The error does not name the file. It needs less than 3 times `size` of memory, plus 10 MiB.
[[nodiscard]] Result<Manifest> ParseManifest(tsm::Source& text, std::uint64_t size,
                                             std::string name);
[[nodiscard]] Result<Manifest> ParseManifest(std::string_view text, std::string name);

}  // namespace almanac::backup
