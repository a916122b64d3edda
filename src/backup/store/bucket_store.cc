// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/store/bucket_store.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "backup/directory.h"
#include "backup/spooled_file.h"
#include "backup/store/bucket_lock.h"
#include "base/text/quantities.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kRangeBytes = 7 << 20;
constexpr std::size_t kUploadMemoryBytes = 80 << 20;
/// An upload has room for this multiple of the expected size, because a shard can grow between its
/// listing and its stream.
constexpr std::uint64_t kUploadGrowthFactor = 4;
/// MinIO reliably lists an upload only by its whole key. An object named
/// "almanac.upload.<file>.pending" therefore tells the next run which keys to ask for.
constexpr std::string_view kUploadMarkerStem = "almanac.upload.";
/// S3 cannot append, so the whole journal is rewritten periodically. The pause is ten times the
/// duration of the last rewrite, within these limits. If the process is killed, the records since
/// the last rewrite are lost, and the next backup copies their archives again.
constexpr std::chrono::seconds kJournalPauseMin{1};
constexpr std::chrono::seconds kJournalPauseMax{60};

s3::Body BodyOf(std::string_view bytes) {
  return [bytes] { return std::string(bytes); };
}

std::size_t ChoosePartBytes(const BucketOptions& options,
                            std::optional<std::uint64_t> expected_bytes) {
  if (!expected_bytes) return options.part_bytes_max;
  return std::clamp<std::uint64_t>((*expected_bytes / options.parts_max + 1) * kUploadGrowthFactor,
                                   options.part_bytes_min, options.part_bytes_max);
}

/// Limits the bytes that the requests of all uploads hold in memory. Thread-safe.
class MemoryBudget {
 public:
  explicit MemoryBudget(std::uint64_t bytes) : free_(bytes) {}

  /// Waits until `bytes` are free, and reserves them while `use` runs.
  template <typename Use>
  auto RunWithReserved(std::uint64_t bytes, const Use& use) {
    std::unique_lock lock(mutex_);
    freed_.Wait(lock, [&] { return free_ >= bytes; });
    free_ -= bytes;
    lock.unlock();
    auto result = use();
    lock.lock();
    free_ += bytes;
    freed_.NotifyAll();
    return result;
  }

 private:
  std::mutex mutex_;
  Condition freed_;
  std::uint64_t free_;
};

/// What the store shares with its writers.
struct Bucket {
  const std::unique_ptr<s3::Client> client;
  const BucketOptions options;
  const ShardFileOptions spool{.files = options.files,
                               .scratch_directory = options.scratch_directory,
                               .memory_bytes_max = options.part_bytes_min};
  MemoryBudget budget{std::max(kUploadMemoryBytes, options.part_bytes_max)};
  std::unique_ptr<BucketLock> lock{};
  /// The options for requests that change the bucket: each attempt first checks that the lock is
  /// still held. `lock` is null for a backup of only the metadata.
  const s3::CallOptions write_options{[this] { return lock ? lock->Check() : Status(); }};
};

class ObjectReader final : public StoreReader {
 public:
  ObjectReader(s3::Client& client, std::string key, s3::Range first)
      : client_(client), key_(std::move(key)), range_(std::move(first)) {}

  [[nodiscard]] std::uint64_t size() const override { return size_; }

  Result<std::size_t> Read(std::span<char> out) override {
    if (position_ == size_) return 0;
    if (position_ == range_offset_ + range_.bytes.size()) {
      range_offset_ = position_;
      std::string().swap(range_.bytes);
      Result<s3::Range> next =
          client_.Get(key_, position_, std::min<std::uint64_t>(kRangeBytes, size_ - position_));
      if (!next) return std::unexpected(next.error());
      if (next->object_size != size_ || next->etag != range_.etag) {
        return Fail(ErrorCode::kUnavailable, client_.UrlOf(key_) + " changed while it was read");
      }
      range_ = std::move(*next);
    }
    const std::size_t count = range_.bytes.copy(out.data(), out.size(), position_ - range_offset_);
    position_ += count;
    return count;
  }

 private:
  s3::Client& client_;
  const std::string key_;
  s3::Range range_;
  const std::uint64_t size_ = range_.object_size;
  std::uint64_t range_offset_ = 0;
  std::uint64_t position_ = 0;
};

/// Sends a file that fits into one part with a single request, and a larger one as a multipart
/// upload under its final name.
class ObjectWriter final : public StoreWriter {
 public:
  ObjectWriter(Bucket& bucket, const std::string& name, std::size_t part_bytes)
      : bucket_(bucket),
        key_(bucket.options.prefix + name),
        marker_(bucket.options.prefix + std::string(kUploadMarkerStem) + name +
                std::string(kPendingEnding)),
        part_bytes_(part_bytes) {}
  ~ObjectWriter() override {
    // If this fails, the next run aborts the upload.
    if (upload_ && bucket_.client->AbortUpload(*upload_, {.retries = false})) ForgetUpload();
  }
  ObjectWriter(const ObjectWriter&) = delete;
  ObjectWriter& operator=(const ObjectWriter&) = delete;

  Status Append(std::string_view bytes) override {
    while (!bytes.empty()) {
      if (part_->size() == part_bytes_) {
        if (Status sent = SendPart().and_then([this] { return BeginPart(); }); !sent) return sent;
      }
      const std::string_view piece = bytes.substr(0, part_bytes_ - part_->size());
      if (Status added = part_->Append(piece); !added) return added;
      bytes.remove_prefix(piece.size());
      size_ += piece.size();
    }
    return {};
  }

  Status Commit() override {
    s3::Client& client = *bucket_.client;
    if (!upload_) {
      return bucket_.budget.RunWithReserved(size_, [&] {
        return client.Put(key_, [this] { return ReadPart(); }, bucket_.write_options);
      });
    }
    return SendPart()
        .and_then(
            [&] { return client.CompleteUpload(*upload_, etags_, size_, bucket_.write_options); })
        .transform([this] { ForgetUpload(); });
  }

 private:
  void ForgetUpload() {
    upload_.reset();
    // If this fails, the next run deletes the marker.
    static_cast<void>(bucket_.client->Delete(marker_, bucket_.write_options));
  }

  Status BeginPart() {
    if (etags_.size() == bucket_.options.parts_max) {
      return Fail(ErrorCode::kExhausted,
                  bucket_.client->UrlOf(key_) + " exceeds the limit of " + FormatBytes(size_) +
                      (part_bytes_ == bucket_.options.part_bytes_max
                           ? " for one archive; back this shard up to a directory"
                           : " for this upload, because the shard has grown during the backup"));
    }
    part_ = std::make_unique<SpooledFile>(bucket_.spool);
    return part_->Begin(part_bytes_);
  }

  [[nodiscard]] Result<std::string> ReadPart() const {
    std::string bytes(part_->size(), '\0');
    return tsm::ReadExactly(*part_->ReadFrom(0), bytes).transform([&] { return std::move(bytes); });
  }

  Status SendPart() {
    if (!upload_) {
      Result<s3::Upload> begun =
          bucket_.client
              ->Put(marker_, BodyOf("an upload of influxd-ctl backup\n"), bucket_.write_options)
              .and_then([this] { return bucket_.client->BeginUpload(key_); });
      if (!begun) return std::unexpected(begun.error());
      upload_ = std::move(*begun);
    }
    Result<std::string> etag = bucket_.budget.RunWithReserved(part_->size(), [this] {
      return bucket_.client->PutPart(
          *upload_, etags_.size() + 1, [this] { return ReadPart(); }, bucket_.write_options);
    });
    if (!etag) return std::unexpected(etag.error());
    etags_.push_back(std::move(*etag));
    return {};
  }

  Bucket& bucket_;
  const std::string key_;
  const std::string marker_;
  const std::size_t part_bytes_;
  std::unique_ptr<SpooledFile> part_ = std::make_unique<SpooledFile>(bucket_.spool);
  std::optional<s3::Upload> upload_;  ///< Set while an upload is open.
  std::vector<std::string> etags_;
  std::uint64_t size_ = 0;
};

class ObjectJournal final : public JournalWriter {
 public:
  ObjectJournal(Store& store, const Clock& clock, std::string text)
      : store_(store), clock_(clock), text_(std::move(text)) {}

  Status Append(std::string_view line) override {
    text_ += line;
    return clock_.Now() >= due_ ? Sync() : Status();
  }

  Status Sync() override {
    const Instant began = clock_.Now();
    Status written = store_.Write(std::string(kJournalName), text_);
    due_ = clock_.Now() +
           std::clamp<Duration>(10 * (clock_.Now() - began), kJournalPauseMin, kJournalPauseMax);
    return written;
  }

 private:
  Store& store_;
  const Clock& clock_;
  std::string text_;
  Instant due_ = clock_.Now() + kJournalPauseMin;
};

class BucketStore final : public Store {
 public:
  BucketStore(std::unique_ptr<s3::Client> client, BucketOptions options)
      : Store(options.location), bucket_{std::move(client), std::move(options)} {}

  [[nodiscard]] bool is_local() const override { return false; }

  Result<StoredFiles> ListFolder(const std::string& folder) override {
    const std::string prefix = KeyOf(folder.empty() ? "" : folder + "/");
    const Result<s3::Listing> listing = bucket_.client->List(prefix);
    if (!listing) return std::unexpected(listing.error());
    StoredFiles files;
    for (const s3::Object& object : listing->objects) {
      files.push_back(
          {object.key.substr(prefix.size()), FileKind::kFile, object.size, object.storage_class});
    }
    for (const std::string& inner : listing->folders) {
      const std::string name = inner.substr(prefix.size());
      files.push_back({name.substr(0, name.find('/')), FileKind::kDirectory});
    }
    // Some tools represent a folder by an object that has the folder's name.
    std::erase_if(files, [](const StoredFile& file) { return file.name.empty(); });
    if (files.empty()) {
      return Fail(ErrorCode::kNotFound, bucket_.client->UrlOf(prefix) + " has no objects");
    }
    std::ranges::stable_sort(files, {}, &StoredFile::name);
    if (folder.empty()) {
      const std::lock_guard lock(mutex_);
      listed_ = files;
    }
    return files;
  }

  Result<std::unique_ptr<StoreReader>> Open(const std::string& name) override {
    Result<s3::Range> first = bucket_.client->Get(KeyOf(name), 0, FirstRangeBytes(name));
    if (!first) return std::unexpected(first.error());
    return std::make_unique<ObjectReader>(*bucket_.client, KeyOf(name), std::move(*first));
  }

  Result<bool> IsCold(const StoredFile& file) override {
    Result<bool> is_cold = bucket_.client->IsCold(KeyOf(file.name), file.storage_class);
    if (is_cold.value_or(false) && !has_warned_of_cold_.exchange(true)) {
      bucket_.options.warn("archives such as " + PathOf(file.name) +
                           " have moved to cold storage, so their shards must be copied again; "
                           "exclude this prefix from the bucket's rule that moves them");
    }
    return is_cold;
  }

  // Checks with a listing that the bucket exists. A write cannot check that, because some servers
  // create a missing bucket at the first write, even if its name was mistyped.
  Status Prepare() override {
    return bucket_.client->List(KeyOf(std::string(kJournalName))).transform([](auto&&) {});
  }

  Status Lock() override {
    if (Status exists = Prepare(); !exists) return exists;
    auto lock = BucketLock::Acquire(*bucket_.client, KeyOf(""), [this] {
      bucket_.options.warn(location() +
                           " is locked; waiting, because the lock of an interrupted backup expires "
                           "after " +
                           std::to_string(kBucketLockExpiry.count()) + "s");
    });
    if (!lock) return std::unexpected(lock.error());
    bucket_.lock = std::move(*lock);
    if (const Status aborted = CleanUpUploads(); !aborted) {
      bucket_.options.warn(aborted.error().message +
                           "; the uploads of interrupted backups may still take up space");
    }
    return {};
  }

  Result<std::unique_ptr<StoreWriter>> Create(
      const std::string& name, std::optional<std::uint64_t> expected_bytes) override {
    return std::make_unique<ObjectWriter>(bucket_, name,
                                          ChoosePartBytes(bucket_.options, expected_bytes));
  }

  Status Write(const std::string& name, std::string_view bytes) override {
    return bucket_.client->Put(KeyOf(name), BodyOf(bytes), bucket_.write_options);
  }

  Result<std::unique_ptr<JournalWriter>> OpenJournal(std::string kept) override {
    return std::make_unique<ObjectJournal>(*this, bucket_.client->clock(), std::move(kept));
  }

  Status Rename(const std::string& from, const std::string& to) override {
    return Read(from, kManifestBytesMax)
        .and_then([&](const std::string& bytes) { return Write(to, bytes); })
        .and_then([&] { return Remove(from); });
  }

  Status Remove(const std::string& name) override {
    return bucket_.client->Delete(KeyOf(name), bucket_.write_options);
  }

  // Every change is already durable. A sync precedes each commit and the deletion of archives, so
  // this is where a lock that was deleted by hand is noticed.
  Status Sync() override { return bucket_.lock ? bucket_.lock->Confirm() : Status(); }

 private:
  [[nodiscard]] std::string KeyOf(const std::string& name) const {
    return bucket_.options.prefix + name;
  }

  /// Keeps the first range within the object. If the object was not listed, the response to a range
  /// of one byte gives its size.
  [[nodiscard]] std::size_t FirstRangeBytes(const std::string& name) {
    const std::lock_guard lock(mutex_);
    const StoredFile* const file = FindStoredFile(listed_, name);
    return file == nullptr ? 1 : std::clamp<std::uint64_t>(file->size.value_or(1), 1, kRangeBytes);
  }

  Status CleanUpUploads() {
    const std::string stem = KeyOf(std::string(kUploadMarkerStem));
    const Result<s3::Listing> markers = bucket_.client->List(stem);
    if (!markers) return std::unexpected(markers.error());
    for (const s3::Object& marker : markers->objects) {
      std::string name = marker.key.substr(stem.size());
      if (!name.ends_with(kPendingEnding)) continue;
      name.resize(name.size() - kPendingEnding.size());
      Status status = AbortUploads(KeyOf(name));
      if (status) status = bucket_.client->Delete(marker.key, bucket_.write_options);
      if (!status) return status;
    }
    // An upload has no marker if release 0.5.0 began it, or a request whose response was lost.
    return AbortUploads(KeyOf(""));
  }

  /// Aborts the uploads of interrupted runs, but not those of other programs or in other folders.
  Status AbortUploads(const std::string& prefix) {
    const auto uploads = bucket_.client->ListUploads(prefix);
    if (!uploads) return std::unexpected(uploads.error());
    for (const s3::Upload& upload : *uploads) {
      const std::string name = upload.key.substr(bucket_.options.prefix.size());
      if (name.find('/') != name.npos || !TimeInFileName(name) || !name.ends_with(".tar.gz"))
        continue;
      if (Status aborted = bucket_.client->AbortUpload(upload, bucket_.write_options); !aborted)
        return aborted;
    }
    return {};
  }

  Bucket bucket_;
  std::atomic<bool> has_warned_of_cold_{false};
  std::mutex mutex_;
  StoredFiles listed_;  ///< The last result of List(). Guarded by mutex_.
};

}  // namespace

std::shared_ptr<Store> OpenBucket(std::unique_ptr<s3::Client> client, BucketOptions options) {
  return std::make_shared<BucketStore>(std::move(client), std::move(options));
}

}  // namespace almanac::backup
