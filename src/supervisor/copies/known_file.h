// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the leader knows about a file that it has read. A TSM file never changes.
//
// Layer: supervisor/copies.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "base/error.h"
#include "supervisor/copies/memory_budget.h"
#include "tsm/tar.h"
#include "tsm/tombstones.h"

namespace almanac::supervisor::copies {

/// This limit allows about 250,000 deleted keys. With more, an operation waits until the node has
/// compacted the file.
inline constexpr std::size_t kParsedTombstoneBytesMax = 48 << 20;

/// The part of a file that is in memory.
struct KeptBytes {
  enum class Form : std::uint8_t { kNothing, kPackedEnd, kWhole };
  Form form = Form::kNothing;
  /// For kPackedEnd, the file offset at which the compressed `bytes` begin. It is at or before the
  /// index.
  std::uint64_t from = 0;
  std::string_view bytes;  ///< Points into `pages`.
  Pages pages;
  MemoryBudget::Charge charge;
};

/// A tombstone file. Thread-compatible.
class TombstoneFile {
 public:
  /// Keeps the contents of a tombstone file. Fails with kExhausted if `budget` has too little left.
  [[nodiscard]] static Result<std::shared_ptr<TombstoneFile>> Keep(std::string file,
                                                                   MemoryBudget& budget);
  /// Parses the file on the first call.
  [[nodiscard]] Result<const tsm::Tombstones*> Parsed(MemoryBudget& budget);
  [[nodiscard]] const std::string& file() const { return file_; }

 private:
  std::string file_;
  std::optional<tsm::Tombstones> parsed_;
  MemoryBudget::Charge charge_;
};

/// A TSM file together with its tombstone file.
struct KnownFile {
  tsm::FileName name;
  std::uint64_t tsm_size = 0;
  std::uint64_t tombstone_size = 0;
  /// When it was last written, by its node's clock. A stream rounds that time to a second.
  tsm::TimeRange modified{};
  Digest tsm_digest{};
  Digest content{};                ///< The digest of the TSM file and the tombstone file.
  std::uint64_t index_offset = 0;  ///< 0 if the footer is damaged.
  /// A compaction may have removed the file, and no scan has streamed it since.
  bool may_be_gone = false;
  /// Null unless the current task has read the file.
  std::shared_ptr<const KeptBytes> kept{};
  std::shared_ptr<TombstoneFile> deletions{};

  [[nodiscard]] std::uint64_t size() const { return tsm_size + tombstone_size; }
  [[nodiscard]] bool lacks_deletions() const { return tombstone_size > 0 && deletions == nullptr; }
  /// `tombstones` is null if the file has no tombstone file.
  void SetDeletions(std::shared_ptr<TombstoneFile> tombstones);
};

/// Sorted by name. If two files have a value for the same key and time, the later file wins.
using KnownFiles = std::vector<KnownFile>;

[[nodiscard]] std::uint64_t TotalBytes(const KnownFiles& files);
/// Null if no file has that name.
[[nodiscard]] const KnownFile* FindFile(const KnownFiles& files, const tsm::FileName& name);
/// Returns the files' tsm::CopyDigest.
[[nodiscard]] Digest DigestOfFiles(const KnownFiles& files);
[[nodiscard]] std::set<Digest> ContentsOf(const KnownFiles& files);
/// Returns a string that identifies the contents and the order of the files.
[[nodiscard]] std::string VersionOf(const KnownFiles& files);

}  // namespace almanac::supervisor::copies
