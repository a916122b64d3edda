// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/rope_gzip.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <zlib.h>

#include "base/check.h"
#include "base/limits.h"

namespace almanac::http {
namespace {

/// Packed as one piece at most, unless it is a single string: large enough to pack well, small
/// enough to be packed anew after each change.
constexpr std::size_t kChunkBytesMax = 64 * limits::kKiB;
/// A smaller piece is packed together with its neighbours and not remembered.
constexpr std::size_t kChunkBytesMin = 8 * limits::kKiB;

/// "Deflated, no name, no time, fastest, Unix".
constexpr std::string_view kHead("\x1f\x8b\x08\0\0\0\0\0\x04\x03", 10);
/// A last block of nothing.
constexpr std::string_view kEnd("\x03\0", 2);

uLong Crc(uLong crc, std::string_view bytes) {
  return ::crc32_z(crc, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
}

/// Makes blocks that end at a byte and refer to nothing before them: they can stand in any stream.
class Deflater {
 public:
  Deflater() { CHECK(::deflateInit2(&stream_, 1, Z_DEFLATED, -15, 8, Z_DEFAULT_STRATEGY) == Z_OK); }
  ~Deflater() { ::deflateEnd(&stream_); }
  Deflater(const Deflater&) = delete;
  Deflater& operator=(const Deflater&) = delete;

  [[nodiscard]] std::string Deflate(std::string_view bytes) {
    CHECK(::deflateReset(&stream_) == Z_OK);
    std::string out(::deflateBound(&stream_, bytes.size()) + kFlushBytesMax, '\0');
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
    stream_.avail_in = static_cast<uInt>(bytes.size());
    stream_.next_out = reinterpret_cast<Bytef*>(out.data());
    stream_.avail_out = static_cast<uInt>(out.size());
    CHECK(::deflate(&stream_, Z_FULL_FLUSH) == Z_OK);
    CHECK(stream_.avail_in == 0 && stream_.avail_out > 0);
    out.resize(out.size() - stream_.avail_out);
    out.shrink_to_fit();
    return out;
  }

 private:
  static constexpr std::size_t kFlushBytesMax = 16;
  z_stream stream_{};
};

Deflater& OwnDeflater() {
  thread_local Deflater deflater;  // 256 KiB, which cost more to prepare than a chunk to pack.
  return deflater;
}

struct Packed final : Rope::Note {
  explicit Packed(std::string_view bytes)
      : blocks(OwnDeflater().Deflate(bytes)), crc(Crc(0, bytes)) {}
  const Rope blocks;
  const uLong crc;
};

const Packed& PackedOf(const Rope& rope) {
  const Rope::Note* note = rope.note();
  if (note == nullptr) {
    note = rope.parts().empty() ? &rope.Leave(std::make_unique<Packed>(rope.bytes()))
                                : &rope.Leave(std::make_unique<Packed>(rope.ToString()));
  }
  const auto* packed = dynamic_cast<const Packed*>(note);
  CHECK(packed != nullptr, "a rope has an annotation of an unknown type");
  return *packed;
}

class Packer {
 public:
  void Add(const Rope& rope) {
    if (rope.size() > kChunkBytesMax && !rope.parts().empty()) {
      for (const Rope& part : rope.parts()) Add(part);
    } else if (rope.size() < kChunkBytesMin) {
      loose_ += rope.parts().empty() ? std::string(rope.bytes()) : rope.ToString();
      if (loose_.size() >= kChunkBytesMax) PackLoose();
    } else {
      PackLoose();
      Append(PackedOf(rope), rope.size());
    }
  }

  [[nodiscard]] Rope Finish() {
    PackLoose();
    std::string tail(kEnd);
    AppendNumber(static_cast<std::uint32_t>(crc_), tail);
    AppendNumber(static_cast<std::uint32_t>(bytes_), tail);
    parts_.emplace_back(std::move(tail));
    return Rope(std::move(parts_));
  }

 private:
  void PackLoose() {
    if (loose_.empty()) return;
    Append(Packed(loose_), loose_.size());
    loose_.clear();
  }

  void Append(const Packed& packed, std::size_t bytes) {
    parts_.push_back(packed.blocks);
    crc_ = ::crc32_combine(crc_, packed.crc, static_cast<z_off_t>(bytes));
    bytes_ += bytes;
  }

  static void AppendNumber(std::uint32_t number, std::string& out) {
    for (unsigned shift = 0; shift < 32; shift += 8) {
      out += static_cast<char>((number >> shift) & 0xFFU);
    }
  }

  std::vector<Rope> parts_{Rope(std::string(kHead))};
  std::string loose_;
  uLong crc_ = Crc(0, {});
  std::size_t bytes_ = 0;
};

}  // namespace

Rope GzipRope(const Rope& plain) {
  Packer packer;
  packer.Add(plain);
  return packer.Finish();
}

}  // namespace almanac::http
