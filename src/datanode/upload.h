// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Creates a shard on a data node from TSM files, without stalling the node's other writes.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"
#include "datanode/client.h"
#include "tsm/tar.h"

namespace almanac::datanode {

class UploadInterrupter;

/// Takes the files of one upload. A node ignores tombstone files, so apply them first.
class UploadWriter {
 public:
  virtual ~UploadWriter() = default;
  /// Begins a file. The previous one must be complete.
  [[nodiscard]] virtual Status AddFile(const tsm::FileName& name, std::uint64_t size) = 0;
  /// The next bytes of the current file.
  [[nodiscard]] virtual Status Write(std::string_view bytes) = 0;
  /// Triggered when the client is stopped, or the upload must be aborted. Every wait in `send` must
  /// observe it, because the node's writes may be stalled until `send` returns.
  [[nodiscard]] virtual std::stop_token stop() const = 0;
};

/// If a node creates or deletes any shard during an upload, all its writes wait for the upload. A
/// probe detects that, and aborts the upload. A node that is only slow or paused is not affected.
/// The probes also show the node's gateway that the sender is running (gateway/upload_watch.h).
struct UploadGuard {
  Duration probe_interval = std::chrono::milliseconds(500);
  Duration stall_max = std::chrono::seconds(2);
  /// From this size on, a listing confirms the upload. A smaller one is streamed back, because the
  /// cost of a listing grows with the node's shards.
  std::uint64_t listed_bytes = 1 << 20;
  UploadInterrupter* interrupter = nullptr;  ///< If set, it can cut the upload too.
};

/// How often the guard may cut the uploads of one copy before the caller gives up. A cut is no
/// fault of the node, but it delays the node's writes, and the next upload starts from its first
/// byte.
inline constexpr unsigned kCutUploadsMax = 20;

/// What an upload does if the node already has a copy that streams no file. One stream does not
/// prove that a copy is empty, so kFill needs other evidence too.
enum class EmptyCopy : std::uint8_t { kRefuse, kFill };

/// Creates the shard, sends what `send` writes, and confirms that the node has indexed the files
/// and reopened the shard with all of them. Run one upload or removal at a time on a node, and
/// first create the shards that it will soon need.
///
/// An error of `send` is passed on. After any error but the first two below, remove the copy.
///   kExists          the node already has a copy, which was not touched
///   kUnknownOutcome  the node has hung after the upload; a removal would hang too
///   kPrecondition    the node did not create the shard or take the files in, as on a full disk
///   kExhausted       the guard cut the upload, because the node's writes stalled
///   kTimeout         also: the upload was cut, because the node froze
///   kClosed          also: the guard's interrupter cut the upload
[[nodiscard]] Status UploadShard(const Client& client, const std::string& address,
                                 const ShardPath& shard,
                                 const std::function<Status(UploadWriter&)>& send,
                                 const UploadGuard& guard = {},
                                 EmptyCopy empty = EmptyCopy::kRefuse);

/// Makes the node reopen its copy, by an upload without files. Returns once the node has closed the
/// connection, which it also does after a failure. The deadline grows with the copy's `series`.
[[nodiscard]] Status ReopenShard(const Client& client, const std::string& address, ShardId shard,
                                 std::uint64_t series = 0);

/// After kPrecondition, and before the copy is removed: whether the node fails to store even a
/// small file. It gives no reason; see kStorageFailureText. Takes up to two seconds on a healthy
/// node.
[[nodiscard]] bool CannotStoreFiles(const Client& client, const std::string& address,
                                    const ShardPath& shard);

}  // namespace almanac::datanode
