// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/spare_segment.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "base/limits.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

/// What a write of the log may have to wait for.
constexpr std::uint64_t kStepBytes = 256 * limits::kKiB;

}  // namespace

/// The making of one file. The mutex is held for as long as a step takes: who wants the file has to
/// wait for it anyway.
class SpareSegment::Preparation {
 public:
  struct Paths {
    std::string temporary;
    std::string old;  ///< A segment to be made this one; empty: none.
  };
  Preparation(FileSystem& files, Paths paths, std::uint64_t number, std::uint64_t bytes)
      : files_(files), paths_(std::move(paths)), number_(number), bytes_(bytes) {}

  [[nodiscard]] bool IsOf(std::uint64_t number, std::uint64_t bytes) const {
    return number_ == number && bytes_ >= bytes;
  }

  /// Says how much there should be by now; whether work on that is due, and the caller's to order.
  [[nodiscard]] bool Claim(std::uint64_t wanted) {
    wanted_.store(std::min(wanted, bytes_));
    return made_.load() < wanted_.load() && !is_claimed_.exchange(true);
  }
  /// It could not be ordered.
  void Unclaim() { is_claimed_.store(false); }

  /// In the background. After a failure the claim stays: Complete() will tell.
  void CatchUp() {
    for (;;) {
      const std::lock_guard lock(mutex_);  // For one step each: somebody may want the file.
      if (is_disowned_) return;
      if (!MakeUntil(std::min(made_.load() + kStepBytes, bytes_))) return;
      if (made_.load() < wanted_.load()) continue;
      is_claimed_.store(false);
      return;
    }
  }

  /// The whole file. Steps do nothing any more afterwards.
  [[nodiscard]] Result<std::unique_ptr<File>> Complete() {
    const std::lock_guard lock(mutex_);
    is_disowned_ = true;
    if (const Status made = MakeUntil(bytes_); !made) return std::unexpected(made.error());
    return std::move(file_);
  }

  /// The same, if nobody wants it.
  void Drop() {
    const std::lock_guard lock(mutex_);
    is_disowned_ = true;
    if (file_ != nullptr) static_cast<void>(files_.RemoveFile(paths_.temporary));
    if (!paths_.old.empty()) static_cast<void>(files_.RemoveFile(paths_.old));
    file_.reset();
  }

 private:
  Status MakeUntil(std::uint64_t end) {
    if (file_ != nullptr && made_.load() >= end) return {};
    Status status;
    if (file_ == nullptr) status = Begin();
    if (status) status = file_->WriteZeroes(made_.load(), end);
    if (status && end == bytes_) status = file_->Sync();
    if (status) {
      made_.store(end);
      return {};
    }
    // A half-made file on a full disk would keep the space that somebody needs.
    static_cast<void>(files_.RemoveFile(paths_.temporary));
    file_.reset();
    made_.store(0);
    return status;
  }

  Status Begin() {
    if (auto removed = files_.RemoveFile(paths_.temporary);
        !removed && removed.error().code != ErrorCode::kNotFound) {
      return removed;
    }
    if (TakeOld()) return {};
    auto created = files_.Open(paths_.temporary, OpenMode::kCreate);
    if (!created) return std::unexpected(created.error());
    file_ = std::move(*created);
    return file_->Reserve(bytes_);
  }

  /// A power cut may bring back the old name, with zeroes inside: no start reads it.
  bool TakeOld() {
    const std::string old = std::exchange(paths_.old, {});
    if (old.empty() || !files_.Rename(old, paths_.temporary)) return false;
    auto opened = files_.Open(paths_.temporary, OpenMode::kReadWrite);
    if (opened && (*opened)->Size().value_or(0) == bytes_) {
      file_ = std::move(*opened);
      return true;
    }
    static_cast<void>(files_.RemoveFile(paths_.temporary));
    return false;
  }

  FileSystem& files_;
  Paths paths_;
  const std::uint64_t number_;
  const std::uint64_t bytes_;
  std::atomic<std::uint64_t> wanted_{0};
  std::atomic<std::uint64_t> made_{0};
  std::atomic<bool> is_claimed_{false};
  std::mutex mutex_;
  bool is_disowned_ = false;    ///< Guarded by mutex_.
  std::unique_ptr<File> file_;  ///< Guarded by mutex_; null: not begun.
};

SpareSegment::SpareSegment(FileSystem& files, std::string directory, RunInBackground background)
    : files_(files), directory_(std::move(directory)), background_(std::move(background)) {}

SpareSegment::~SpareSegment() {
  if (preparation_ != nullptr) preparation_->Drop();
}

bool SpareSegment::Keep(std::uint64_t number) {
  if (!background_ || !kept_.empty()) return false;
  std::string path = JoinPath(directory_, LogSegmentTemporaryName(number));
  if (!files_.Rename(JoinPath(directory_, LogSegmentName(number)), path)) return false;
  kept_ = std::move(path);
  return true;
}

std::shared_ptr<SpareSegment::Preparation> SpareSegment::NewPreparation(std::uint64_t number,
                                                                        std::uint64_t bytes) {
  return std::make_shared<Preparation>(
      files_,
      Preparation::Paths{JoinPath(directory_, LogSegmentTemporaryName(number)),
                         std::exchange(kept_, {})},
      number, bytes);
}

void SpareSegment::Prepare(std::uint64_t number, std::uint64_t bytes, std::uint64_t wanted) {
  if (!background_) return;
  if (preparation_ == nullptr) preparation_ = NewPreparation(number, bytes);
  if (!preparation_->Claim(wanted)) return;
  if (!background_([preparation = preparation_] { preparation->CatchUp(); }))
    preparation_->Unclaim();
}

Result<std::unique_ptr<File>> SpareSegment::Take(std::uint64_t number, std::uint64_t bytes) {
  auto preparation = std::exchange(preparation_, nullptr);
  if (preparation != nullptr && !preparation->IsOf(number, bytes)) {
    std::exchange(preparation, nullptr)->Drop();
  }
  if (preparation == nullptr) preparation = NewPreparation(number, bytes);
  auto made = preparation->Complete();
  // An old one may have come since, which needs no room on a full disk.
  if (made || made.error().code != ErrorCode::kExhausted || kept_.empty()) return made;
  return NewPreparation(number, bytes)->Complete();
}

}  // namespace almanac::consensus::raft
