// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/store/bucket_store.h"

#include <algorithm>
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
constexpr std::size_t kPartSizeCount = 5;
/// S3 cannot append, so the whole journal is rewritten periodically. The pause is ten times the
/// duration of the last rewrite, within these limits. If the process is killed, the records since
/// the last rewrite are lost, and the next backup copies their archives again.
constexpr std::chrono::seconds kJournalPauseMin{1};
constexpr std::chrono::seconds kJournalPauseMax{60};

s3::Body BodyOf(std::string_view bytes) {
  return [bytes] { return std::string(bytes); };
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
                               .memory_bytes_max = options.part_bytes};
  MemoryBudget budget{options.part_bytes << (kPartSizeCount - 1)};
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
      Result<s3::Range> next = client_.Get(key_, position_, kRangeBytes);
      if (!next) return tl::unexpected(next.error());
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
  ObjectWriter(Bucket& bucket, std::string key) : bucket_(bucket), key_(std::move(key)) {}
  ~ObjectWriter() override {
    // If this fails, the next run aborts the upload.
    if (upload_) static_cast<void>(bucket_.client->AbortUpload(*upload_, {.retries = false}));
  }
  ObjectWriter(const ObjectWriter&) = delete;
  ObjectWriter& operator=(const ObjectWriter&) = delete;

  Status Append(std::string_view bytes) override {
    while (!bytes.empty()) {
      if (part_->size() == PartBytes()) {
        if (Status sent = SendPart().and_then([this] { return BeginPart(); }); !sent) return sent;
      }
      const std::string_view piece = bytes.substr(0, PartBytes() - part_->size());
      if (Status added = part_->Append(piece); !added) return added;
      bytes.remove_prefix(piece.size());
      size_ += piece.size();
    }
    return {};
  }

  Status Commit() override {
    s3::Client& client = *bucket_.client;
    if (!upload_) return client.Put(key_, [this] { return ReadPart(); }, bucket_.write_options);
    return SendPart()
        .and_then(
            [&] { return client.CompleteUpload(*upload_, etags_, size_, bucket_.write_options); })
        .map([this] { upload_.reset(); });
  }

 private:
  [[nodiscard]] std::size_t PartBytes() const {
    return bucket_.options.part_bytes << (etags_.size() / bucket_.options.parts_of_one_size);
  }

  Status BeginPart() {
    if (etags_.size() == kPartSizeCount * bucket_.options.parts_of_one_size) {
      return Fail(ErrorCode::kExhausted, bucket_.client->UrlOf(key_) + " exceeds the limit of " +
                                             FormatBytes(size_) +
                                             " for one archive; back this shard up to a directory");
    }
    part_ = std::make_unique<SpooledFile>(bucket_.spool);
    return part_->Begin(PartBytes());
  }

  [[nodiscard]] Result<std::string> ReadPart() const {
    std::string bytes(part_->size(), '\0');
    return tsm::ReadExactly(*part_->ReadFrom(0), bytes).map([&] { return std::move(bytes); });
  }

  Status SendPart() {
    if (!upload_) {
      Result<s3::Upload> begun = bucket_.client->BeginUpload(key_);
      if (!begun) return tl::unexpected(begun.error());
      upload_ = std::move(*begun);
    }
    Result<std::string> etag = bucket_.budget.RunWithReserved(part_->size(), [this] {
      return bucket_.client->PutPart(
          *upload_, etags_.size() + 1, [this] { return ReadPart(); }, bucket_.write_options);
    });
    if (!etag) return tl::unexpected(etag.error());
    etags_.push_back(std::move(*etag));
    return {};
  }

  Bucket& bucket_;
  const std::string key_;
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
    if (!listing) return tl::unexpected(listing.error());
    StoredFiles files;
    for (const s3::Object& object : listing->objects) {
      files.push_back({object.key.substr(prefix.size()), FileKind::kFile, object.size});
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
    return files;
  }

  Result<std::unique_ptr<StoreReader>> Open(const std::string& name) override {
    Result<s3::Range> first = bucket_.client->Get(KeyOf(name), 0, kRangeBytes);
    if (!first) return tl::unexpected(first.error());
    return std::make_unique<ObjectReader>(*bucket_.client, KeyOf(name), std::move(*first));
  }

  // Checks with a listing that the bucket exists. A write cannot check that, because some servers
  // create a missing bucket at the first write, even if its name was mistyped.
  Status Prepare() override {
    return bucket_.client->List(KeyOf(std::string(kJournalName))).map([](auto&&) {});
  }

  Status Lock() override {
    if (Status exists = Prepare(); !exists) return exists;
    auto lock = BucketLock::Acquire(*bucket_.client, KeyOf(""), [this] {
      bucket_.options.warn(location() +
                           " is locked; waiting, because the lock of an interrupted backup expires "
                           "after " +
                           std::to_string(kBucketLockExpiry.count()) + "s");
    });
    if (!lock) return tl::unexpected(lock.error());
    bucket_.lock = std::move(*lock);
    if (const Status aborted = AbortUploads(); !aborted) {
      bucket_.options.warn(aborted.error().message +
                           "; the uploads of interrupted backups may still take up space");
    }
    return {};
  }

  Result<std::unique_ptr<StoreWriter>> Create(const std::string& name) override {
    return std::make_unique<ObjectWriter>(bucket_, KeyOf(name));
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

  /// Aborts the uploads of interrupted runs, but not those of other programs or in other folders.
  Status AbortUploads() {
    const auto uploads = bucket_.client->ListUploads(KeyOf(""));
    if (!uploads) return tl::unexpected(uploads.error());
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
};

}  // namespace

std::shared_ptr<Store> OpenBucket(std::unique_ptr<s3::Client> client, BucketOptions options) {
  return std::make_shared<BucketStore>(std::move(client), std::move(options));
}

}  // namespace almanac::backup
