// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/upload_watch.h"

#include <string>
#include <utility>

#include "wire/data_node_codec.h"

namespace almanac::gateway {
namespace {

/// An upload begins with these bytes, and with the shard's id. A tar archive follows.
constexpr std::string_view kUploadStart = "\x03\x07";
constexpr std::uint64_t kUploadHeadBytes = kUploadStart.size() + 8;
/// An archive consists of whole blocks, and ends with two blocks of zeroes.
constexpr std::uint64_t kArchiveBlockBytes = 512;

}  // namespace

bool IsStallProbe(std::string_view bytes) {
  // The names of the measurements of a database that cannot exist. Every release sends this.
  static const std::string kProbe =
      wire::data_node::EncodeRequest(wire::data_node::MeasurementNamesRequest{"almanac/probe"});
  return bytes.starts_with(kProbe);
}

void UploadWatch::Add(std::string_view bytes) {
  if (bytes_ < kUploadStart.size() &&
      !kUploadStart.substr(bytes_).starts_with(bytes.substr(0, kUploadStart.size() - bytes_))) {
    is_upload_ = false;
  }
  if (!is_upload_) return;
  bytes_ += bytes.size();
  const std::size_t last = bytes.find_last_not_of('\0');
  trailing_zeroes_ =
      last == std::string_view::npos ? trailing_zeroes_ + bytes.size() : bytes.size() - last - 1;
}

bool UploadWatch::is_unfinished() const {
  if (!is_upload_ || bytes_ < kUploadHeadBytes) return false;
  return (bytes_ - kUploadHeadBytes) % kArchiveBlockBytes != 0 ||
         trailing_zeroes_ < 2 * kArchiveBlockBytes;
}

bool UploadWatch::Tick(bool awaits_bytes, std::uint64_t stall_probes) {
  const bool has_sign = std::exchange(signs_, bytes_ + stall_probes) != bytes_ + stall_probes;
  silent_ticks_ = has_sign || !awaits_bytes || !is_unfinished() ? 0 : silent_ticks_ + 1;
  return silent_ticks_ >= kSilentUploadTicksMax;
}

}  // namespace almanac::gateway
