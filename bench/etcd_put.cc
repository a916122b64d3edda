// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/etcd_put.h"

namespace almanac::bench {
namespace {

using std::string_view_literals::operator""sv;

// RFC 9113.
enum FrameType : char { kData = 0, kHeaders = 1, kReset = 3, kSettings = 4, kWindowUpdate = 8 };
constexpr char kEndStream = 1;
constexpr char kAck = 1;
constexpr char kEndHeaders = 4;
constexpr std::size_t kFrameHeadBytes = 9;

// RFC 7541: POST and http from the static table. The first call adds its other four headers to the
// dynamic table, and later calls refer to them.
constexpr std::string_view kFirstHeaders =
    "\x83\x86\x44\x14/etcdserverpb.KV/Put\x41\x04"
    "etcd\x5f\x10"
    "application/grpc\x40\x02te\x08trailers";
constexpr std::string_view kLaterHeaders = "\x83\x86\xc1\xc0\xbf\xbe";

/// `payload` has less than 256 bytes.
void AppendFrame(std::string& out, FrameType type, char flags, std::uint32_t stream,
                 std::string_view payload) {
  out += {0, 0, static_cast<char>(payload.size()), type, flags};
  for (const int shift : {24, 16, 8, 0}) out += static_cast<char>(stream >> shift);
  out += payload;
}

}  // namespace

std::string EtcdPutRequest(bool value, std::uint32_t earlier) {
  std::string out;
  if (earlier == 0) {
    out = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    AppendFrame(out, kSettings, 0, 0, "");
    AppendFrame(out, kWindowUpdate, 0, 0, "\x40\0\0\0"sv);
  }
  if (earlier == 1) AppendFrame(out, kSettings, kAck, 0, "");
  const std::uint32_t stream = 2 * earlier + 1;
  AppendFrame(out, kHeaders, kEndHeaders, stream, earlier == 0 ? kFirstHeaders : kLaterHeaders);
  // Not compressed, eight bytes: the key and the value.
  std::string message("\0\0\0\0\x08\x0a\x03key\x12\x01"sv);
  message += value ? '1' : '0';
  AppendFrame(out, kData, kEndStream, stream, message);
  return out;
}

std::optional<int> GrpcStatusOf(std::string_view bytes) {
  const auto byte = [&](std::size_t at) -> std::size_t {
    return static_cast<unsigned char>(bytes[at]);
  };
  bool has_message = false;
  bool has_ended = false;
  while (!bytes.empty()) {
    if (bytes.size() < kFrameHeadBytes) return std::nullopt;
    const std::size_t size = kFrameHeadBytes + (byte(0) << 16 | byte(1) << 8 | byte(2));
    if (bytes.size() < size) return std::nullopt;
    has_message |= bytes[3] == kData;
    has_ended |= bytes[3] == kReset || (bytes[3] == kHeaders && (bytes[4] & kEndStream) != 0);
    bytes.remove_prefix(size);
  }
  if (!has_ended) return std::nullopt;
  return has_message ? 200 : 500;
}

}  // namespace almanac::bench
