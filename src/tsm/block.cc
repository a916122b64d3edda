// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Columns, and their encoding as blocks. Times and integers are written uncompressed.
//
// Layer: tsm.
#include "tsm/block.h"

#include <algorithm>
#include <bit>

#include <libdeflate.h>
#include <snappy.h>

#include "base/check.h"
#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

/// The first byte of floats, booleans and strings, which each have one encoding.
constexpr char kOnlyEncoding = 0x10;

void PutVarint(std::uint64_t number, std::string* out) {
  for (; number >= 0x80; number >>= 7) out->push_back(static_cast<char>(number | 0x80));
  out->push_back(static_cast<char>(number));
}

/// Appends bits, the most significant first.
class BitWriter {
 public:
  explicit BitWriter(std::string* out) : out_(*out) {}
  void Put(std::uint64_t bits, int count) {
    while (count > 0) {
      if (free_ == 0) {
        out_.push_back('\0');
        free_ = 8;
      }
      const int taken = std::min(count, free_);
      count -= taken;
      free_ -= taken;
      const std::uint64_t part = (bits >> count) & ((1U << taken) - 1);
      out_.back() = static_cast<char>(static_cast<unsigned char>(out_.back()) | part << free_);
    }
  }

 private:
  std::string& out_;
  int free_ = 0;
};

void EncodeFloats(std::span<const std::uint64_t> values, std::string* out) {
  out->push_back(kOnlyEncoding);
  BitWriter bits(out);
  bits.Put(values[0], 64);
  for (std::size_t i = 1; i <= values.size(); ++i) {
    const std::uint64_t change = values[i - 1] ^ (i < values.size() ? values[i] : kFloatEndMark);
    if (change == 0) {
      bits.Put(0, 1);
      continue;
    }
    const int leading = std::min(std::countl_zero(change), 31);
    const int trailing = std::countr_zero(change);
    const int width = 64 - leading - trailing;
    bits.Put(3, 2);
    bits.Put(static_cast<std::uint64_t>(leading), 5);
    bits.Put(static_cast<std::uint64_t>(width % 64), 6);
    bits.Put(change >> trailing, width);
  }
}

void EncodeIntegers(std::span<const std::uint64_t> values, std::string* out) {
  out->push_back('\0');
  std::uint64_t previous = 0;
  for (const std::uint64_t value : values) {
    const std::uint64_t delta = value - previous;
    Store<std::uint64_t>(delta << 1 ^ (0 - (delta >> 63)), out);
    previous = value;
  }
}

void EncodeBooleans(std::span<const std::uint64_t> values, std::string* out) {
  out->push_back(kOnlyEncoding);
  PutVarint(values.size(), out);
  BitWriter bits(out);
  for (const std::uint64_t value : values) bits.Put(value != 0 ? 1 : 0, 1);
}

void EncodeStrings(const Column& column, std::size_t begin, std::size_t end, std::string* out) {
  std::string plain;
  for (std::size_t i = begin; i < end; ++i) {
    PutVarint(column.string_at(i).size(), &plain);
    plain += column.string_at(i);
  }
  std::string compressed;
  snappy::Compress(plain.data(), plain.size(), &compressed);
  out->push_back(kOnlyEncoding);
  *out += compressed;
}

template <typename Predicate>
void KeepTimesIf(Column* column, Predicate is_kept) {
  std::size_t kept = 0;
  for (std::size_t i = 0; i < column->size(); ++i) {
    if (!is_kept(column->times[i])) continue;
    column->times[kept] = column->times[i];
    column->values[kept++] = column->values[i];
  }
  column->times.resize(kept);
  column->values.resize(kept);
}

}  // namespace

void Column::Reset(ValueType new_type) {
  type = new_type;
  times.clear();
  values.clear();
  text.clear();
}

void Column::Add(std::int64_t time, std::uint64_t bits) {
  times.push_back(time);
  values.push_back(bits);
}

void Column::AddString(std::int64_t time, std::string_view value) {
  CHECK((text.size() + value.size()) >> 32 == 0);
  Add(time, std::uint64_t{text.size()} << 32 | value.size());
  text += value;
}

void Column::Remove(std::span<const TimeRange> ranges) {
  if (ranges.empty()) return;
  KeepTimesIf(this, [ranges](std::int64_t time) {
    const auto range = std::ranges::lower_bound(ranges, time, {}, &TimeRange::last);
    return range == ranges.end() || time < range->first;
  });
}

void Column::Keep(TimeRange range) {
  KeepTimesIf(this, [range](std::int64_t time) { return range.Contains(time); });
}

std::uint32_t Crc32(std::string_view bytes) {
  return libdeflate_crc32(0, bytes.data(), bytes.size());
}

void EncodeBlock(const Column& column, std::size_t begin, std::size_t end, std::string* out) {
  CHECK(begin < end && end <= column.size());
  out->push_back(static_cast<char>(column.type));
  PutVarint(1 + 8 * (end - begin), out);
  out->push_back('\0');
  std::uint64_t previous = 0;
  for (std::size_t i = begin; i < end; ++i) {
    const auto time = static_cast<std::uint64_t>(column.times[i]);
    Store<std::uint64_t>(time - previous, out);
    previous = time;
  }
  const auto values = std::span(column.values).subspan(begin, end - begin);
  switch (column.type) {
    case ValueType::kFloat:
      return EncodeFloats(values, out);
    case ValueType::kInteger:
    case ValueType::kUnsigned:
      return EncodeIntegers(values, out);
    case ValueType::kBoolean:
      return EncodeBooleans(values, out);
    case ValueType::kString:
      return EncodeStrings(column, begin, end, out);
  }
}

}  // namespace almanac::tsm
