// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tar streams in which data nodes send and receive shards, and the names of the files in them.
//
// Layer: tsm.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "tsm/stream.h"

namespace almanac::tsm {

/// The longest PAX header or GNU long name. A node's paths have under 600 bytes.
inline constexpr std::size_t kTarExtensionBytesMax = 64 << 10;

struct TarEntry {
  std::string path;  ///< As sent: never use it as a path on disk.
  std::uint64_t size = 0;
  /// Since 1970. A node rounds it to the nearest second.
  std::int64_t modified_ns = 0;
  bool is_file = true;  ///< False for a directory, a link or a device.

  friend bool operator==(const TarEntry&, const TarEntry&) = default;
};

/// Reads ustar, PAX and GNU archives. As a Source it yields the content of the current entry. It
/// has no buffer, and never reads past the end mark.
class TarReader final : public Source {
 public:
  explicit TarReader(Source& source) : source_(source) {}

  /// Skips the rest of the current entry and returns the next, or nothing after the end mark.
  /// A stream that ends without the mark is kCorrupt.
  [[nodiscard]] Result<std::optional<TarEntry>> Next();
  /// Returns 0 at the end of the entry; kCorrupt if the stream ends inside it.
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;
  /// The rest of the current entry; kExhausted if it is longer than `bytes_max`.
  [[nodiscard]] Result<std::string> ReadAll(std::uint64_t bytes_max);
  /// Bytes taken from the source. It is 0 after a failed Next if the stream was empty.
  [[nodiscard]] std::uint64_t position() const { return position_; }

 private:
  [[nodiscard]] Status Fill(std::span<char> out);
  [[nodiscard]] Status SkipEntry();

  Source& source_;
  std::uint64_t position_ = 0;
  std::uint64_t unread_ = 0;
  std::size_t padding_ = 0;
  bool has_ended_ = false;
};

/// An archive is, for each file, TarHeader, the content and TarPadding; then TarEndMark. The header
/// has a PAX record if the path or size needs one, and keeps whole seconds of the time.
[[nodiscard]] std::string TarHeader(std::string_view path, std::uint64_t size,
                                    std::int64_t modified_ns = 0);
[[nodiscard]] std::string_view TarPadding(std::uint64_t size);
[[nodiscard]] std::string_view TarEndMark();

/// `<generation>-<sequence>.tsm` or `.tombstone`. Where files hold the same key and time, the value
/// of the greater name counts.
struct FileName {
  std::uint64_t generation = 0;
  std::uint64_t sequence = 0;
  bool is_tombstone = false;

  friend auto operator<=>(const FileName&, const FileName&) = default;
};

/// Parses the last component of `path`; nothing if it names another kind of file.
[[nodiscard]] std::optional<FileName> ParseFileName(std::string_view path);
/// Such as "000000004-000000002.tsm".
[[nodiscard]] std::string FormatFileName(const FileName& name);

}  // namespace almanac::tsm
