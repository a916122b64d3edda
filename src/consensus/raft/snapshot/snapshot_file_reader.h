// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads one snapshot file, chunk by chunk, and checks each.
//
// Layer: consensus/raft/snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"
#include "consensus/raft/snapshot/snapshot_format.h"
#include "consensus/raft/snapshot_store.h"

namespace almanac::consensus::raft {

/// Thread-compatible.
class SnapshotFileReader final : public SnapshotReader {
 public:
  /// Checks header and trailer. kNotFound if there is no file.
  [[nodiscard]] static Result<std::unique_ptr<SnapshotFileReader>> Open(FileSystem& files,
                                                                        const std::string& path);

  [[nodiscard]] const SnapshotMeta& meta() const override { return header_.meta; }
  [[nodiscard]] std::uint64_t size() const override { return state_bytes_; }
  [[nodiscard]] Result<std::string_view> Next() override;

 private:
  explicit SnapshotFileReader(std::unique_ptr<File> file) : file_(std::move(file)) {}

  [[nodiscard]] Status ReadEnds();
  /// Exactly `size` bytes at `offset`, or an error.
  [[nodiscard]] Result<std::string> Read(std::uint64_t offset, std::uint64_t size);
  [[nodiscard]] std::unexpected<Error> Corrupt(std::uint64_t offset, const std::string& what) const;

  std::unique_ptr<File> file_;
  SnapshotHeader header_;
  std::uint64_t state_bytes_ = 0;
  std::uint64_t end_ = 0;     ///< Where the trailer starts.
  std::uint64_t offset_ = 0;  ///< Of the next chunk.
  std::uint64_t number_ = 0;  ///< Of the next chunk.
  std::uint64_t given_ = 0;   ///< Bytes of the state that Next() returned.
  std::string chunk_;
};

}  // namespace almanac::consensus::raft
