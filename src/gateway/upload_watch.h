// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Notices that the sender of an upload has gone. A node holds the shard's lock until the upload
// ends, and sets no deadline. Once it creates any shard, its queries and writes wait as well.
//
// Layer: gateway. No I/O.
//
// A pause of the upload proves nothing, because a sender may check a file or wait for its source
// for minutes. But until its last byte, it also sends a *stall probe* twice a second on other
// connections (datanode::UploadGuard). The sender has gone only if those have stopped too.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace almanac::gateway {

/// The silence is counted in ticks, so that a pause of the gateway itself counts only once.
inline constexpr std::chrono::seconds kUploadTick{1};
/// This leaves time to end an upload within 30 s, and outlasts a brief outage of the network.
inline constexpr int kSilentUploadTicksMax = 20;

/// Whether the bytes begin with the record of a stall probe. A sender writes it in one piece.
[[nodiscard]] bool IsStallProbe(std::string_view bytes);

/// Follows the bytes that a caller sends, from the first one on. Thread-compatible.
class UploadWatch {
 public:
  void Add(std::string_view bytes);
  /// Whether the bytes are an upload whose archive lacks its end mark. After that mark the node
  /// indexes the files, and the sender only waits.
  [[nodiscard]] bool is_unfinished() const;
  /// Returns whether the sender has gone. `awaits_bytes` is false while the node takes none.
  /// `stall_probes` counts those of all connections.
  [[nodiscard]] bool Tick(bool awaits_bytes, std::uint64_t stall_probes);

 private:
  bool is_upload_ = true;  ///< As far as the bytes show.
  std::uint64_t bytes_ = 0;
  std::uint64_t trailing_zeroes_ = 0;
  std::uint64_t signs_ = 0;  ///< The bytes and the probes at the last tick.
  int silent_ticks_ = 0;
};

}  // namespace almanac::gateway
