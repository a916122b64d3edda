// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/loader.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <stop_token>
#include <utility>

#include "backup/restore/prepared_shard.h"
#include "backup/restore/target_nodes.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "datanode/fixed_texts.h"

namespace almanac::backup {
namespace {

/// Each prepares one shard, in up to 25 MB of memory and twice the shard's size on disk.
constexpr std::size_t kLoadThreadsMax = 4;
/// The uploads that the guard cuts do not count; they have their own limit.
constexpr int kLoadAttempts = 5;
constexpr std::chrono::milliseconds kLoadRetryPause{500};
constexpr std::chrono::milliseconds kLoadSupervisionInterval{200};
/// A removal begins only if it will reach the node before the hold ends.
constexpr std::chrono::seconds kLoadHoldMargin{3};

class ShardLoad {
 public:
  ShardLoad(const datanode::Client& client, Store& store, const ShardFileOptions& options,
            std::vector<ShardToLoad>& shards, std::vector<SkippedCopy>* skipped,
            datanode::UploadInterrupter* interrupter)
      : client_(client.With(stop_.get_token())),
        store_(store),
        options_(options),
        shards_(shards),
        guard_{.interrupter = interrupter},
        skipped_(skipped) {
    for (const ShardToLoad& shard : shards) {
      for (const std::string& owner : shard.owners) is_busy_[owner] = false;
    }
  }

  Status Run(const LoadSupervisor& supervise) {
    // One more than the nodes, so that the next shard is prepared during an upload.
    working_ = std::min({shards_.size(), is_busy_.size() + 1, kLoadThreadsMax});
    std::vector<std::unique_ptr<Thread>> threads(working_);
    for (auto& thread : threads) thread = std::make_unique<Thread>("restore", [this] { Work(); });
    std::unique_lock lock(mutex_);
    while (working_ > 0 && status_) {
      const LoadProgress progress = progress_;
      lock.unlock();
      const Result<Deadline> held_until = supervise(progress);
      if (!held_until) Stop(held_until.error());
      lock.lock();
      held_until_ = held_until.value_or(Deadline());
      changed_.NotifyAll();
      static_cast<void>(changed_.WaitUntil(lock, client_.clock().Now() + kLoadSupervisionInterval,
                                           [this] { return working_ == 0; }));
    }
    lock.unlock();
    threads.clear();
    return status_;
  }

 private:
  void Stop(const Error& error) {
    {
      const std::lock_guard lock(mutex_);
      if (status_) status_ = std::unexpected(error);
    }
    stop_.request_stop();
    changed_.NotifyAll();
  }

  void Work() {
    std::unique_lock lock(mutex_);
    while (status_ && next_ < shards_.size()) {
      ShardToLoad& shard = shards_[next_++];
      lock.unlock();
      if (const Status loaded = Load(shard); !loaded) Stop(loaded.error());
      lock.lock();
      ++progress_.shards;
      progress_.bytes += TarBytesOf(*shard.archives);
    }
    --working_;
    changed_.NotifyAll();
  }

  Status Load(ShardToLoad& shard) {
    PreparedShard prepared(options_);
    if (!shard.is_skipped) {
      Status read = prepared.Read(store_, *shard.archives, stop_.get_token());
      shard.is_skipped = !read && IsArchiveFault(read.error()) && Skip(shard, "", read.error());
      if (!read && !shard.is_skipped) return read;
    }
    shard.is_empty = shard.is_skipped || prepared.empty();
    if (shard.is_empty && !shard.is_skipped) return {};
    for (std::vector<std::string> waiting = shard.owners; !waiting.empty();) {
      const Result<std::string> node = Claim(waiting);
      if (!node) return std::unexpected(node.error());
      const Status loaded =
          shard.is_skipped ? Remove(*node, shard.path.id) : LoadCopy(*node, shard.path, prepared);
      const bool is_refused =
          !loaded && !shard.is_skipped && loaded.error().code == ErrorCode::kPrecondition;
      if (!loaded && !(is_refused && Skip(shard, *node, loaded.error()))) {
        return Fail(is_refused ? ErrorCode::kPrecondition : ErrorCode::kUnavailable,
                    "could not load " + shard.archives->front().file_name + " on " + *node + ": " +
                        loaded.error().message);
      }
      const std::lock_guard lock(mutex_);
      is_busy_[*node] = false;
      changed_.NotifyAll();
    }
    return {};
  }

  /// Returns whether the load may continue without the copy.
  bool Skip(const ShardToLoad& shard, const std::string& node, const Error& error) {
    if (skipped_ == nullptr) return false;
    const std::lock_guard lock(mutex_);
    skipped_->push_back({&shard.archives->front(), node, error.message});
    return true;
  }

  /// Takes the first of `nodes` that becomes idle out of the list.
  Result<std::string> Claim(std::vector<std::string>& nodes) {
    std::unique_lock lock(mutex_);
    auto idle = nodes.end();
    changed_.Wait(lock, [&] {
      idle = std::ranges::find_if(nodes, [&](const std::string& node) { return !is_busy_[node]; });
      return !status_ || idle != nodes.end();
    });
    if (!status_) return std::unexpected(status_.error());
    const std::string node = *idle;
    nodes.erase(idle);
    is_busy_[node] = true;
    return node;
  }

  /// Another process may have finished the restore once the hold has ended, and then a removal
  /// would delete live points. The supervisor either renews the hold or stops the load.
  Status AwaitHold() {
    std::unique_lock lock(mutex_);
    changed_.Wait(
        lock, [this] { return !status_ || client_.clock().Now() + kLoadHoldMargin < held_until_; });
    return status_;
  }

  Status Remove(const std::string& node, ShardId shard) {
    return AwaitHold().and_then([&] { return client_.EnsureRemoved(node, shard); });
  }

  /// After a failure, before a removal.
  Status CheckListing(const std::string& node) const {
    const auto listing = client_.ListShards(node, datanode::kSilenceMax);
    if (listing) return {};
    const bool has_hung = listing.error().code == ErrorCode::kTimeout;
    return std::unexpected(has_hung ? HungNode(node, listing.error()) : listing.error());
  }

  /// kPrecondition only if the node has refused the files, and keeps no copy.
  Status LoadCopy(const std::string& node, const datanode::ShardPath& path, PreparedShard& files) {
    const auto send = [&files](datanode::UploadWriter& writer) { return files.Send(writer); };
    const auto has_hung = [](const Status& status) {
      return !status && status.error().code == ErrorCode::kUnknownOutcome;
    };
    Status listed;
    int failures = 0;
    unsigned cuts = 0;
    for (int attempt = 1;; ++attempt) {
      Status uploaded = listed.and_then([&] { return Remove(node, path.id); }).and_then([&] {
        return datanode::UploadShard(client_, node, path, send, guard_);
      });
      if (uploaded || stop_.stop_requested() || has_hung(uploaded)) return uploaded;
      const ErrorCode code = uploaded.error().code;
      const bool is_last = code == ErrorCode::kExhausted
                               ? ++cuts == datanode::kCutUploadsMax
                               : code != ErrorCode::kClosed && ++failures == kLoadAttempts;
      if (!is_last) {
        std::unique_lock lock(mutex_);
        static_cast<void>(changed_.WaitUntil(
            lock, client_.clock().Now() + attempt * kLoadRetryPause, [this] { return !status_; }));
      }
      listed = CheckListing(node);
      if (has_hung(listed)) return listed;
      if (is_last) {
        return listed.and_then([&] { return GiveUp(node, path, uploaded.error()); });
      }
    }
  }

  /// Removes what the last attempt has left, because the disk may be full. Always fails.
  Status GiveUp(const std::string& node, const datanode::ShardPath& path, Error error) {
    if (error.code == ErrorCode::kPrecondition && AwaitHold() &&
        datanode::CannotStoreFiles(client_, node, path)) {
      error.message = "the node cannot store it: " + std::string(datanode::kStorageFailureText);
    }
    if (!Remove(node, path.id)) error.code = ErrorCode::kUnavailable;
    return std::unexpected(std::move(error));
  }

  std::stop_source stop_;
  const datanode::Client client_;
  Store& store_;
  const ShardFileOptions& options_;
  std::vector<ShardToLoad>& shards_;
  const datanode::UploadGuard guard_;

  std::mutex mutex_;  ///< Guards the rest.
  std::vector<SkippedCopy>* const skipped_;
  Condition changed_;
  Status status_;
  std::map<std::string, bool> is_busy_;
  std::size_t next_ = 0;
  std::size_t working_ = 0;
  LoadProgress progress_;
  Deadline held_until_;
};

}  // namespace

Status LoadShards(const datanode::Client& client, Store& store, const ShardFileOptions& options,
                  std::vector<ShardToLoad>& shards, const LoadControl& control,
                  std::vector<SkippedCopy>* skipped) {
  return ShardLoad(client, store, options, shards, skipped, control.interrupter)
      .Run(control.supervise);
}

}  // namespace almanac::backup
