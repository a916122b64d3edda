// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/disk_rate.h"

#include <atomic>
#include <cerrno>
#include <memory>
#include <numeric>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/os/socket.h"
#include "base/os/thread.h"

namespace almanac::bench {
namespace {

constexpr std::size_t kWriteBytes = 272;
constexpr std::size_t kFileBytes = 32 * limits::kMiB;

Error DiskError(const std::string& path) {
  return {ErrorCode::kUnavailable, path + ": " + std::generic_category().message(errno)};
}

Result<UniqueFd> MakeFile(const std::string& path, bool is_growing) {
  UniqueFd file(::open(path.c_str(), O_CREAT | O_RDWR | O_TRUNC | O_CLOEXEC, 0600));
  if (!file.valid()) return std::unexpected(DiskError(path));
  if (is_growing) return file;
  const std::string zeroes(limits::kMiB, '\0');
  for (std::size_t at = 0; at < kFileBytes; at += zeroes.size()) {
    const ssize_t put = ::pwrite(file.get(), zeroes.data(), zeroes.size(), static_cast<off_t>(at));
    if (put != static_cast<ssize_t>(zeroes.size())) return std::unexpected(DiskError(path));
  }
  if (::fsync(file.get()) != 0) return std::unexpected(DiskError(path));
  return file;
}

/// Writes until `until`; returns how often, or 0 where the disk refused.
std::uint64_t WriteUntil(int file, Deadline until, const Clock& clock) {
  const std::string bytes(kWriteBytes, 'w');
  std::uint64_t count = 0;
  for (std::size_t at = 0; clock.Now() < until; at = (at + kWriteBytes) % (kFileBytes / 2)) {
    const ssize_t put = ::pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(at));
    if (put != static_cast<ssize_t>(bytes.size()) || ::fdatasync(file) != 0) return 0;
    ++count;
  }
  return count;
}

Result<double> Measure(const std::string& directory, bool is_growing, unsigned writers,
                       Duration span, const Clock& clock) {
  std::vector<std::string> paths;
  std::vector<UniqueFd> files;
  for (unsigned i = 0; i < writers; ++i) {
    paths.push_back(directory + "/disk_rate." + std::to_string(i));
    Result<UniqueFd> file = MakeFile(paths.back(), is_growing);
    if (!file) return std::unexpected(file.error());
    files.push_back(std::move(*file));
  }
  std::vector<std::uint64_t> counts(writers);
  {
    const Deadline until = clock.Now() + span;
    std::vector<std::unique_ptr<Thread>> threads;
    for (unsigned i = 0; i < writers; ++i) {
      threads.push_back(std::make_unique<Thread>(
          "disk-rate", [&, i] { counts[i] = WriteUntil(files[i].get(), until, clock); }));
    }
  }
  for (const std::string& path : paths) ::unlink(path.c_str());
  const double all = static_cast<double>(std::accumulate(counts.begin(), counts.end(), 0ULL));
  if (all == 0) return Fail(ErrorCode::kUnavailable, "the disk takes no writes");
  return all / writers / std::chrono::duration<double>(span).count();
}

}  // namespace

Result<DiskRates> MeasureDiskRates(const std::string& directory, unsigned writers, Duration span,
                                   const Clock& clock) {
  const auto in_place = Measure(directory, /*is_growing=*/false, writers, span, clock);
  if (!in_place) return std::unexpected(in_place.error());
  const auto growing = Measure(directory, /*is_growing=*/true, writers, span, clock);
  if (!growing) return std::unexpected(growing.error());
  return DiskRates{*growing, *in_place};
}

}  // namespace almanac::bench
