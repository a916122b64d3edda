// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the leader remembers about the copies that it has read. Losing it costs time, or keeps a
// copy that could have been deleted.
//
// Layer: server/shards.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "datanode/data_node_rpc.h"
#include "tsm/tar.h"

namespace almanac::server::copies {

/// A TSM file together with its tombstone file.
struct KnownFile {
  tsm::FileName name;
  std::uint64_t size = 0;
  std::int64_t modified_ns = 0;
  Digest content;
  friend bool operator==(const KnownFile&, const KnownFile&) = default;
};

/// In ascending order, so a later file's value counts.
using KnownFiles = std::vector<KnownFile>;

[[nodiscard]] std::uint64_t TotalBytes(const KnownFiles& files);

/// Whether `files` has one of that name and content.
[[nodiscard]] bool HasFile(const KnownFiles& files, const KnownFile& file);

/// A short pass asks for the files modified after `since`, and assumes that `files` still exist.
struct Omission {
  std::int64_t since = std::numeric_limits<std::int64_t>::min();
  KnownFiles files{};
};

/// The result of a pass over a copy.
struct LastPass {
  KnownFiles files;
  bool is_large = false;
  bool is_whole = false;  ///< No file was left out and assumed to be as before.
  /// From before the flush. While the node lists the copy like this, `files` hold all its values.
  std::optional<datanode::HeldShard> listing;
  /// From a time when the copy was at rest, so that its listing gave the time of its last file.
  Omission at_rest;
};

/// Where the next tail begins.
struct TailMark {
  std::uint64_t generation = 0;  ///< The last that the destination has.
  std::int64_t since = 0;
};

/// A node's address and a shard.
using CopyKey = std::pair<std::string, ShardId>;

/// Forgets the copies that were used longest ago. Thread-safe.
class CopyNotes {
 public:
  [[nodiscard]] LastPass PassOf(const CopyKey& copy);
  void SetPass(const CopyKey& copy, LastPass pass);

  [[nodiscard]] std::optional<TailMark> TailOf(const CopyKey& copy);
  void SetTail(const CopyKey& copy, TailMark mark);

  /// The tombstone files that passes have seen, also those that have been compacted since.
  [[nodiscard]] std::vector<std::string> TombstonesOf(const CopyKey& copy);
  void AddTombstones(const CopyKey& copy, const std::string& file);

  void Forget(const CopyKey& copy);

 private:
  struct Note {
    LastPass pass;
    std::optional<TailMark> tail;
    std::vector<std::string> tombstones;
    std::uint64_t used = 0;
  };

  Note& Use(const CopyKey& copy);
  void DropTombstones(Note& note);

  std::mutex mutex_;
  std::map<CopyKey, Note> notes_;
  std::uint64_t uses_ = 0;
  std::size_t tombstone_bytes_ = 0;
};

}  // namespace almanac::server::copies
