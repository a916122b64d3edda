// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/upload.h"

#include <algorithm>
#include <array>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include "base/go/go_time.h"
#include "base/os/await.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "datanode/backup_response.h"
#include "datanode/shard_stream.h"
#include "datanode/upload_interrupter.h"
#include "tsm/file_reader.h"

namespace almanac::datanode {
namespace {

constexpr std::string_view kUploadRequest = "\x03\x07";
/// After the last byte, the node syncs the last file, indexes every series and reopens the shard.
/// It shows no progress meanwhile, so it gets a minute, and time for that work at rates far below
/// the usual ones. A node that takes longer has hung.
constexpr std::chrono::seconds kIndexingPatienceMin{60};
constexpr std::uint64_t kIndexBytesPerSecondMin = 250'000;
constexpr std::uint64_t kSyncedBytesPerSecondMin = 20'000'000;
/// Reopening rebuilds the shard's index.
constexpr std::chrono::minutes kReopenPatience{10};
constexpr std::chrono::milliseconds kReopenPatiencePerSeries{1};
/// How long sending one piece may take. The node syncs each file, of up to 2 GB, before it reads
/// the next one.
constexpr std::chrono::minutes kPiecePatience{10};
constexpr std::size_t kTarBlockBytes = 512;
/// See Markers(). Each other stream of the shard before the confirmation uses up one marker.
constexpr int kMarkerCount = 8;
/// The bytes that CannotStoreFiles() sends: more than a failed upload leaves free on a full disk.
constexpr std::size_t kSpaceProbeBytes = 1 << 20;
/// How long it then waits for the node to fail. The node holds the shard's lock meanwhile.
constexpr std::chrono::seconds kSpaceProbePatience{1};

std::string UploadRequest(ShardId shard) {
  std::string request(kUploadRequest);
  for (int shift = 56; shift >= 0; shift -= 8) request += static_cast<char>(shard.value() >> shift);
  return request;
}

std::string DirectoryHeader(const std::string& path) {
  constexpr std::size_t kModeAt = 100;
  constexpr std::size_t kChecksumAt = 148;
  constexpr std::size_t kChecksumBytes = 8;
  constexpr std::size_t kTypeAt = 156;
  std::string header = tsm::TarHeader(path, 0);
  const std::size_t block = header.size() - kTarBlockBytes;
  header[block + kTypeAt] = '5';
  // The node applies this mode, and unless it is root, must be able to enter the directory.
  header.replace(block + kModeAt, 7, "0000700");
  header.replace(block + kChecksumAt, kChecksumBytes, kChecksumBytes, ' ');
  unsigned sum = 0;
  for (const char byte : std::string_view(header).substr(block)) {
    sum += static_cast<unsigned char>(byte);
  }
  header[block + kChecksumAt + 6] = '\0';
  for (std::size_t digit = 6; digit-- > 0; sum >>= 3) {
    header[block + kChecksumAt + digit] = static_cast<char>('0' + (sum & 7));
  }
  return header;
}

/// Tar entries that make a failed upload detectable, since the node sends no response. They create
/// the directories `1.tmp`, `2.tmp` and so on, which a new shard needs for its first streams. Only
/// the reopening after a successful upload removes them, so a stream that works proves success. The
/// names end in "tsm", because the node skips all other entries.
std::string Markers(const ShardPath& shard) {
  std::string entries;
  for (int i = 1; i <= kMarkerCount; ++i) {
    entries += DirectoryHeader(shard.Directory() + std::to_string(i) + ".tmp/tsm");
  }
  return entries;
}

enum class CutCause : std::uint8_t { kNone, kStalledWrites, kSilence };

/// Until it is destroyed, triggers `cut` if the node's writes stall or the node stays silent. Read
/// `cause` after the destruction.
class UploadWatch {
 public:
  UploadWatch(const Client& client, const std::string& address, const UploadGuard& guard,
              std::stop_source cut, CutCause* cause)
      : thread_("upload-guard", [this, client, address, guard, cut, cause]() mutable {
          *cause = FindCause(client.With(ended_.get_token()), address, guard);
          if (*cause != CutCause::kNone) cut.request_stop();
        }) {}
  ~UploadWatch() {
    const std::lock_guard lock(mutex_);
    ended_.request_stop();
    changed_.NotifyAll();
  }
  UploadWatch(const UploadWatch&) = delete;
  UploadWatch& operator=(const UploadWatch&) = delete;

 private:
  /// kNone if the watch has ended.
  CutCause FindCause(const Client& client, const std::string& address, const UploadGuard& guard) {
    const Clock& clock = client.clock();
    for (Instant heard = clock.Now(); !AwaitEnd(clock.Now() + guard.probe_interval);) {
      const auto is_stalled = client.AreWritesStalled(address, guard.stall_max);
      if (is_stalled.value_or(false)) return CutCause::kStalledWrites;
      if (is_stalled) heard = clock.Now();
      if (clock.Now() - heard >= kPauseMax) return CutCause::kSilence;
    }
    return CutCause::kNone;
  }
  bool AwaitEnd(Deadline until) {
    std::unique_lock lock(mutex_);
    return changed_.WaitUntil(lock, until, [this] { return ended_.stop_requested(); });
  }

  std::mutex mutex_;
  Condition changed_;
  std::stop_source ended_;
  Thread thread_;  ///< Last, so that it is joined first.
};

class TarUpload final : public UploadWriter {
 public:
  TarUpload(Connection& connection, const ShardPath& shard, std::stop_token stop)
      : connection_(connection), shard_(shard), stop_(std::move(stop)) {}

  [[nodiscard]] Status AddFile(const tsm::FileName& name, std::uint64_t size) override {
    Status ended = EndFile(tsm::TarHeader(shard_.Directory() + tsm::FormatFileName(name), size));
    size_ = size;
    unwritten_ = size;
    files_.Add(size, 0);
    return ended;
  }
  [[nodiscard]] Status Write(std::string_view bytes) override {
    if (bytes.size() > unwritten_) return WrongSize();
    unwritten_ -= bytes.size();
    footer_.append(bytes.substr(bytes.size() - std::min(bytes.size(), tsm::kFooterBytes)));
    footer_.erase(0, footer_.size() - std::min(footer_.size(), tsm::kFooterBytes));
    // Hold the last byte back: a node would accept an upload that is cut between two files.
    if (unwritten_ == 0 && !bytes.empty()) {
      withheld_ = bytes.back();
      bytes.remove_suffix(1);
    }
    // The patience applies to each piece, so that a slow link can carry a large buffer.
    constexpr std::size_t kPieceBytes = 1 << 20;
    for (std::size_t at = 0; at < bytes.size(); at += kPieceBytes) {
      if (Status sent = Send(bytes.substr(at, kPieceBytes)); !sent) return sent;
    }
    return {};
  }
  [[nodiscard]] std::stop_token stop() const override { return stop_; }

  [[nodiscard]] Status EndFile(std::string_view then) {
    if (unwritten_ != 0) return WrongSize();
    index_bytes_ += size_ - tsm::ParseFooter(footer_, size_).value_or(0);
    return Send(std::exchange(withheld_, {}).append(tsm::TarPadding(size_)).append(then));
  }
  /// The node closes the connection as soon as it fails to store a file.
  [[nodiscard]] bool was_closed_by_node() const { return was_closed_by_node_; }
  [[nodiscard]] const FileTally& files() const { return files_; }
  [[nodiscard]] std::chrono::seconds IndexingPatience() const {
    const std::chrono::seconds work(index_bytes_ / kIndexBytesPerSecondMin +
                                    size_ / kSyncedBytesPerSecondMin);
    return kIndexingPatienceMin + work;
  }

 private:
  static Status WrongSize() {
    return Fail(ErrorCode::kInternal, "an uploaded file does not have its announced size");
  }
  Status Send(std::string_view bytes) {
    Status sent = connection_.Write(bytes, kPiecePatience);
    was_closed_by_node_ = !sent && sent.error().code == ErrorCode::kUnavailable;
    return sent;
  }

  Connection& connection_;
  const ShardPath& shard_;
  const std::stop_token stop_;
  std::uint64_t size_ = 0;
  std::uint64_t unwritten_ = 0;
  std::string withheld_;  ///< The last byte of the file, until something follows it.
  std::string footer_;    ///< The last bytes that were written.
  FileTally files_;
  std::uint64_t index_bytes_ = 0;
  bool was_closed_by_node_ = false;
};

std::unexpected<Error> NotTakenIn(const std::string& address, const ShardPath& shard) {
  return Fail(ErrorCode::kPrecondition,
              "data node " + address + " did not accept the files of shard " +
                  std::to_string(shard.id.value()) + "; its log has the cause");
}

/// Call this after closing an unfinished upload. The node keeps the copy disabled until it has read
/// the rest. A removal meanwhile would fail, and leave the copy's files open but unlisted.
void AwaitEnabled(const Client& client, const std::string& address, ShardId shard) {
  constexpr std::chrono::milliseconds kBetweenListings{500};
  const Clock& clock = client.clock();
  const auto ends_wait = [&] {
    const auto listed = client.ListShards(address, kSilenceMax);
    if (!listed || !listed->contains(shard)) return true;
    // The node lists a disabled copy with the time that is not set.
    const auto modified = ParseGoTime(listed->at(shard).last_modified);
    return !modified || modified->has_value();
  };
  static_cast<void>(PollUntil(clock, clock.Now() + kSilenceMax, kBetweenListings, ends_wait));
}

/// Returns the files once the node has closed the connection, which it does after a failure too.
Result<FileTally> Transfer(const Client& client, const std::string& address, const ShardPath& shard,
                           const std::function<Status(UploadWriter&)>& send,
                           const UploadGuard& guard) {
  std::stop_source cut;
  std::stop_source end;
  const auto request_end = [&end] { end.request_stop(); };
  const std::stop_callback on_stop(client.stop(), request_end);
  const std::stop_callback on_cut(cut.get_token(), request_end);
  auto lease = guard.interrupter != nullptr ? guard.interrupter->BeginUpload(cut) : nullptr;

  auto connection =
      client.With(end.get_token()).Send(address, UploadRequest(shard.id) + Markers(shard));
  if (!connection) return std::unexpected(connection.error());
  TarUpload upload(**connection, shard, end.get_token());
  Status sent;
  CutCause cause = CutCause::kNone;
  try {
    // The node's indexing cannot be interrupted, so the watch ends when the last byte is sent.
    const UploadWatch watch(client, address, guard, cut, &cause);
    sent = send(upload).and_then([&] { return upload.EndFile(tsm::TarEndMark()); });
  } catch (const std::system_error& error) {
    return Fail(ErrorCode::kUnavailable, std::string("cannot start a thread: ") + error.what());
  }
  const auto abandon = [&] {
    connection->reset();
    lease = nullptr;
    if (!client.stop().stop_requested()) AwaitEnabled(client, address, shard.id);
  };
  if (sent) lease = nullptr;
  if (cut.stop_requested() && !client.stop().stop_requested()) {
    const bool is_silent = cause == CutCause::kSilence;
    if (!is_silent) abandon();
    if (cause == CutCause::kNone) return Fail(ErrorCode::kClosed, "the upload was interrupted");
    return Fail(is_silent ? ErrorCode::kTimeout : ErrorCode::kExhausted,
                "the upload of shard " + std::to_string(shard.id.value()) +
                    " was cut, because data node " + address +
                    (is_silent ? " stopped responding" : " stopped accepting writes"));
  }
  if (upload.was_closed_by_node() &&
      client.AreWritesStalled(address, guard.stall_max).has_value()) {
    return NotTakenIn(address, shard);
  }
  if (!sent) {
    if (!upload.was_closed_by_node()) abandon();
    return std::unexpected(sent.error());
  }
  std::array<char, 1> unused{};
  const std::chrono::seconds patience = upload.IndexingPatience();
  const auto closed = client.AwaitResponse(address, **connection, unused, patience, kPauseMax);
  if (closed || closed.error().code == ErrorCode::kUnavailable) return upload.files();
  if (closed.error().code != ErrorCode::kTimeout) return std::unexpected(closed.error());
  return Fail(ErrorCode::kUnknownOutcome,
              "data node " + address + " has not opened shard " + std::to_string(shard.id.value()) +
                  " within " + std::to_string(patience.count()) +
                  "s after the upload, and has probably hung; check its log, and restart it");
}

/// The files that the node streams now. Nothing if it sends no stream.
Result<std::optional<FileTally>> StreamedFiles(const Client& client, const std::string& address,
                                               ShardId shard,
                                               std::int64_t since = StreamOptions().since) {
  const auto response = BackupResponse::Request(client, address, shard, since);
  if (!response) return std::unexpected(response.error());
  if (!*response) return std::nullopt;
  FileTally files;
  return (*response)->ReadNames(&files).transform(
      [&](const auto&) { return std::optional(files); });
}

/// Whether the node has reopened the shard (see Markers()), and has found all files. It ignores an
/// error in reading the directory, and then opens the shard without them.
Result<bool> HasOpened(const Client& client, const std::string& address, ShardId shard,
                       const FileTally& sent, const UploadGuard& guard) {
  if (sent.tsm_bytes < guard.listed_bytes) {
    return StreamedFiles(client, address, shard)
        .transform([&](const std::optional<FileTally>& files) {
          return files && files->tsm_bytes == sent.tsm_bytes;
        });
  }
  const Result<bool> is_reopened = StreamsShard(client, address, shard);
  if (!is_reopened.value_or(false)) return is_reopened;
  return client.ListShards(address, kSilenceMax).transform([&](const auto& listing) {
    return listing.contains(shard) && IsExactSize(listing.at(shard).size_bytes, sent.tsm_bytes);
  });
}

/// Sends the start of a file that never ends, and so is never indexed. A node that can store those
/// bytes waits for the rest; one that cannot closes the connection.
bool RefusesBytes(const Client& client, const std::string& address, const ShardPath& shard) {
  const std::string name = tsm::FormatFileName({999'999'999, 1, false});
  const auto connection =
      client.Send(address, UploadRequest(shard.id) +
                               tsm::TarHeader(shard.Directory() + name, 2 * kSpaceProbeBytes));
  if (!connection) return false;
  std::array<char, 1> unused{};
  const auto read =
      (*connection)->Write(std::string(kSpaceProbeBytes, 'x'), kSpaceProbePatience).and_then([&] {
        return (*connection)->ReadSome(unused, kSpaceProbePatience);
      });
  return read ? *read == 0 : read.error().code == ErrorCode::kUnavailable;
}

}  // namespace

bool CannotStoreFiles(const Client& client, const std::string& address, const ShardPath& shard) {
  const Status created = client.CreateShard(address, shard);
  if (!created) return created.error().code == ErrorCode::kPrecondition;
  if (!RefusesBytes(client, address, shard)) {
    AwaitEnabled(client, address, shard.id);
    return false;
  }
  // A node also closes the connection if it stops, or if the shard is dropped or not open.
  const auto listed = client.ListShards(address, kSilenceMax);
  return listed && listed->contains(shard.id) && listed->at(shard.id).error.empty();
}

Status UploadShard(const Client& client, const std::string& address, const ShardPath& shard,
                   const std::function<Status(UploadWriter&)>& send, const UploadGuard& guard,
                   EmptyCopy empty) {
  const bool fills = empty == EmptyCopy::kFill;
  const auto earlier =
      StreamedFiles(client, address, shard.id, fills ? StreamOptions().since : kSinceNever);
  if (!earlier) return std::unexpected(earlier.error());
  const std::optional<FileTally>& copy = *earlier;
  if (copy && (!fills || copy->count > 0)) {
    return Fail(ErrorCode::kExists, "data node " + address + " already has a copy of shard " +
                                        std::to_string(shard.id.value()));
  }
  if (Status created = copy ? Status() : client.CreateShard(address, shard); !created) {
    if (created.error().code == ErrorCode::kRejected) {
      created.error().code = ErrorCode::kPrecondition;
    }
    return created;
  }
  const Result<bool> has_opened =
      Transfer(client, address, shard, send, guard).and_then([&](const FileTally& sent) {
        return HasOpened(client, address, shard.id, sent, guard);
      });
  if (!has_opened) return std::unexpected(has_opened.error());
  if (!*has_opened) return NotTakenIn(address, shard);
  return {};
}

Status ReopenShard(const Client& client, const std::string& address, ShardId shard,
                   std::uint64_t series) {
  const Duration patience = kReopenPatience + TimeForSeries(series, kReopenPatiencePerSeries);
  const auto connection = client.Send(address, UploadRequest(shard).append(tsm::TarEndMark()));
  if (!connection) return std::unexpected(connection.error());
  std::array<char, 1> unused{};
  const auto closed = client.AwaitResponse(address, **connection, unused, patience);
  if (!closed) return std::unexpected(closed.error());
  return {};
}

}  // namespace almanac::datanode
