// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Proves that a shard's cached points have been flushed to its files. BackupShard tries a flush,
// but silently skips it while another one runs. The proof therefore needs two flushes to end after
// it begins, because the first may have started earlier. A quick response shows that a flush has
// ended. On a slow node, so does a newly flushed file that the previous response did not have.
#include <algorithm>
#include <optional>
#include <utility>

#include "datanode/backup_response.h"
#include "datanode/throttle.h"

namespace almanac::datanode {
namespace {

constexpr int kFlushesNeeded = 2;
constexpr std::chrono::milliseconds kFlushRetryPause{250};
/// The proof also works on a node whose clock is this far behind.
constexpr Duration kFlushClockMargin = std::chrono::seconds(5);

using ResponseResult = Result<std::unique_ptr<BackupResponse>>;

class FlushProof {
 public:
  FlushProof(const Client& client, const std::string& address, ShardId shard,
             const StreamOptions& options)
      : client_(client), address_(address), shard_(shard), options_(options) {}

  /// Repeats the request while the node closes the connection without a byte.
  [[nodiscard]] ResponseResult Request(std::int64_t since) const {
    for (std::optional<Deadline> deadline;;) {
      auto response = BackupResponse::Request(
          client_, address_, shard_, since, since == kSinceNever ? std::nullopt : options_.excerpt);
      if (!response || *response) return response;
      if (!deadline) deadline = client_.clock().Now() + options_.flush_patience;
      const bool is_last = client_.clock().Now() >= *deadline;
      Status step = RequireListed();
      if (step && is_last) {
        step = Fail(ErrorCode::kPrecondition,
                    "cannot flush " + NameShardOnNode(shard_, address_) +
                        "; its disk may be full or failing, or it may be out of file descriptors, "
                        "so check its log, remove the cause, and restart it");
      }
      if (step) step = PauseUnlessStopped(client_.clock(), kFlushRetryPause, client_.stop());
      if (!step) return std::unexpected(step.error());
    }
  }

  /// On a quick node, the request for the caller's stream also serves as the second flush.
  [[nodiscard]] ResponseResult Run() {
    auto first = Request(options_.accepts_one_flush ? options_.since : kSinceNever);
    if (!first || (options_.accepts_one_flush && (*first)->is_quick())) return first;
    if (const Status read = (*first)->Discard(); !read) return std::unexpected(read.error());
    const bool has_flushed = (*first)->is_quick();
    if (has_flushed) {
      auto second = Request(options_.since);
      if (!second || (*second)->is_quick()) return second;
    }
    return AwaitFlushes(kFlushesNeeded - (has_flushed ? 1 : 0)).and_then([this] {
      return Request(options_.since);
    });
  }

 private:
  [[nodiscard]] Status AwaitFlushes(int count) const {
    const Deadline deadline = client_.clock().Now() + kSlowWorkMax;
    const std::int64_t since = client_.clock().WallNow().unix_nanos - kFlushClockMargin.count();
    std::optional<std::uint64_t> newest;  // The highest generation in the earlier responses.
    for (int requests = 0; count > 0; ++requests) {
      // The deadline applies only once the minimum number of requests for a proof has been sent.
      if (requests > kFlushesNeeded && client_.clock().Now() >= deadline) {
        return Fail(ErrorCode::kTimeout, "data node " + address_ +
                                             " is too slow to confirm a flush of shard " +
                                             std::to_string(shard_.value()) + "; check its load");
      }
      const auto response = Request(since);
      if (!response) return std::unexpected(response.error());
      const auto names = (*response)->ReadNames();
      if (!names) return std::unexpected(names.error());
      // A flush writes sequence 1; a compaction gives its files a higher one.
      const auto is_new_flush = [&](const tsm::FileName& name) {
        return newest && name.generation > *newest && name.sequence == 1;
      };
      if ((*response)->is_quick() || std::ranges::any_of(*names, is_new_flush)) --count;
      newest =
          std::max(newest.value_or(0), names->empty() ? 0 : std::ranges::max(*names).generation);
    }
    return {};
  }

  [[nodiscard]] Status RequireListed() const {
    const auto listing = client_.ListShards(address_, kSilenceMax);
    if (!listing) return std::unexpected(listing.error());
    if (listing->contains(shard_)) return {};
    return Fail(ErrorCode::kNotFound,
                "data node " + address_ + " does not list shard " + std::to_string(shard_.value()));
  }

  const Client& client_;
  const std::string& address_;
  const ShardId shard_;
  const StreamOptions& options_;
};

}  // namespace

ResponseResult RequestBackupAfterFlush(const Client& client, const std::string& address,
                                       ShardId shard, const StreamOptions& options) {
  FlushProof proof(client, address, shard, options);
  return options.proves_flush ? proof.Run() : proof.Request(options.since);
}

}  // namespace almanac::datanode
