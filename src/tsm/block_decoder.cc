// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decodes a block: its type, the length of its times, the times, and as many values.
//
// Layer: tsm. The high four bits of the first byte of times and of values select the encoding. All
// arithmetic is unsigned, and wraps as the node's does.
#include <array>
#include <optional>
#include <utility>

#include <snappy.h>

#include "tsm/big_endian.h"
#include "tsm/block.h"

namespace almanac::tsm {
namespace {

enum class NumberEncoding { kPlain = 0, kSimple8b = 1, kRunLength = 2 };

/// Snappy's longest copy makes 64 bytes from 3.
constexpr std::size_t kSnappyRatioMax = 22;

std::optional<std::uint64_t> TakeVarint(std::string_view* bytes) {
  std::uint64_t number = 0;
  for (std::size_t i = 0; i < bytes->size() && i < 10; ++i) {
    const auto byte = static_cast<unsigned char>((*bytes)[i]);
    number |= std::uint64_t{byte & 0x7fU} << (7 * i);
    if (byte < 0x80) {
      bytes->remove_prefix(i + 1);
      return number;
    }
  }
  return std::nullopt;
}

/// By a Simple8b word's high four bits: how many numbers its other 60 bits hold.
constexpr std::array<std::size_t, 16> kSimple8bCounts = {240, 120, 60, 30, 20, 15, 12, 10,
                                                         8,   7,   6,  5,  4,  3,  2,  1};

/// Times and integers are both a first number and deltas. They differ in how a stored number
/// becomes a delta, and in whether a run counts the first number.
struct TimeDeltas {
  static constexpr std::uint64_t kRunOmits = 0;
  std::uint64_t scale = 1;
  static std::uint64_t First(std::uint64_t stored) { return stored; }
  [[nodiscard]] std::uint64_t Delta(std::uint64_t stored) const { return stored * scale; }
};
struct IntegerDeltas {
  static constexpr std::uint64_t kRunOmits = 1;
  static std::uint64_t First(std::uint64_t stored) { return stored >> 1 ^ (0 - (stored & 1)); }
  static std::uint64_t Delta(std::uint64_t stored) { return First(stored); }
};

template <typename Number, typename Deltas>
bool DecodeSimple8b(std::uint64_t sum, std::string_view words, Deltas deltas,
                    std::vector<Number>* out) {
  if (words.size() % 8 != 0) return false;
  std::size_t total = 1;
  for (std::size_t at = 0; at < words.size(); at += 8) {
    total += kSimple8bCounts[static_cast<unsigned char>(words[at]) >> 4];
  }
  if (total > kBlockValuesMax) return false;
  out->resize(total);
  Number* next = out->data();
  *next++ = static_cast<Number>(sum);
  for (std::size_t at = 0; at < words.size(); at += 8) {
    auto word = Load<std::uint64_t>(words.data() + at);
    const std::size_t count = kSimple8bCounts[word >> 60];
    const std::size_t width = 60 / count;
    if (width == 0) word = 1;  // A run of ones.
    const std::uint64_t mask = width == 0 ? 1 : (std::uint64_t{1} << width) - 1;
    for (std::size_t i = 0; i < count; ++i, word >>= width) {
      sum += deltas.Delta(word & mask);
      *next++ = static_cast<Number>(sum);
    }
  }
  return true;
}

template <typename Number, typename Deltas>
bool DecodeNumbers(std::string_view bytes, Deltas deltas, std::vector<Number>* out) {
  if (bytes.size() < 9) return false;
  const auto encoding = static_cast<NumberEncoding>(static_cast<unsigned char>(bytes[0]) >> 4);
  std::uint64_t sum = Deltas::First(Load<std::uint64_t>(bytes.data() + 1));
  bytes.remove_prefix(9);
  switch (encoding) {
    case NumberEncoding::kPlain:
      if (bytes.size() % 8 != 0 || bytes.size() / 8 >= kBlockValuesMax) return false;
      out->resize(1 + bytes.size() / 8);
      (*out)[0] = static_cast<Number>(sum);
      for (std::size_t i = 1; i < out->size(); ++i) {
        sum += Deltas::First(Load<std::uint64_t>(bytes.data() + 8 * (i - 1)));
        (*out)[i] = static_cast<Number>(sum);
      }
      return true;
    case NumberEncoding::kSimple8b:
      return DecodeSimple8b(sum, bytes, deltas, out);
    case NumberEncoding::kRunLength: {
      const std::optional<std::uint64_t> stored = TakeVarint(&bytes);
      const std::optional<std::uint64_t> count = TakeVarint(&bytes);
      if (!stored || !count || *count > kBlockValuesMax - Deltas::kRunOmits) return false;
      out->resize(*count + Deltas::kRunOmits);
      const std::uint64_t delta = deltas.Delta(*stored);
      for (Number& number : *out) number = static_cast<Number>(std::exchange(sum, sum + delta));
      return !out->empty();
    }
  }
  return false;
}

bool DecodeTimes(std::string_view bytes, std::vector<std::int64_t>* out) {
  if (bytes.empty()) return false;
  TimeDeltas deltas;
  for (int exponent = bytes[0] & 0xf; exponent > 0; --exponent) deltas.scale *= 10;
  return DecodeNumbers(bytes, deltas, out);
}

/// Reads bits, the most significant first. Past the end it yields zeroes.
class BitReader {
 public:
  static constexpr unsigned kPeekBits = 57;
  explicit BitReader(std::string_view bytes) : bytes_(bytes) {}
  /// At least kPeekBits bits, in the high end of the result.
  [[nodiscard]] std::uint64_t Peek() const {
    const std::size_t at = position_ / 8;
    if (at + 8 <= bytes_.size()) [[likely]] {
      return Load<std::uint64_t>(bytes_.data() + at) << position_ % 8;
    }
    std::array<char, 8> padded{};
    if (at < bytes_.size()) bytes_.copy(padded.data(), padded.size(), at);
    return Load<std::uint64_t>(padded.data()) << position_ % 8;
  }
  void Drop(unsigned count) { position_ += count; }
  /// `count` is 1 to 64.
  std::uint64_t Take(unsigned count) {
    std::uint64_t high = 0;
    if (count > kPeekBits) {
      count -= 32;
      high = Peek() >> 32 << count;
      Drop(32);
    }
    const std::uint64_t low = Peek() >> (64 - count);
    Drop(count);
    return high | low;
  }
  [[nodiscard]] bool has_overrun() const { return position_ > 8 * bytes_.size(); }

 private:
  std::string_view bytes_;
  std::size_t position_ = 0;
};

/// Gorilla: after the first value, "0" repeats the last one, "10" flips bits within the current
/// window, and "11" first sets the window from 5 bits of leading zeroes and 6 bits of width.
bool DecodeFloats(std::string_view bytes, std::span<std::uint64_t> out) {
  BitReader bits(bytes);
  std::uint64_t value = bits.Take(64);
  unsigned width = 64;
  unsigned trailing = 0;
  for (std::uint64_t& slot : out) {
    if (value == kFloatEndMark) return false;
    slot = value;
    const std::uint64_t head = bits.Peek();
    if (head >> 63 == 0) {
      bits.Drop(1);
      continue;
    }
    if (head >> 62 == 3) {
      const auto leading = static_cast<unsigned>(head >> 57 & 31);
      width = static_cast<unsigned>(head >> 51 & 63);
      if (leading + width > 64) return false;
      trailing = width == 0 ? 0 : 64 - leading - width;
      if (width == 0) width = 64;
      bits.Drop(11);
    }
    bits.Drop(2);
    value ^= bits.Take(width) << trailing;
  }
  return value == kFloatEndMark && !bits.has_overrun();
}

bool DecodeBooleans(std::string_view bytes, std::span<std::uint64_t> out) {
  if (TakeVarint(&bytes) != out.size() || bytes.size() * 8 < out.size()) return false;
  for (std::size_t i = 0; i < out.size(); ++i) {
    out[i] =
        static_cast<std::uint64_t>(static_cast<unsigned char>(bytes[i / 8])) >> (7 - i % 8) & 1;
  }
  return true;
}

/// Snappy's raw format around strings that each follow their length.
Status DecodeStrings(std::string_view bytes, Column* out) {
  std::size_t size = 0;
  if (!snappy::GetUncompressedLength(bytes.data(), bytes.size(), &size) ||
      size / kSnappyRatioMax > bytes.size()) {
    return Corrupt("the strings of a block are damaged");
  }
  if (size > kBlockBytesMax) {
    return Fail(ErrorCode::kExhausted, "the strings of a block exceed 256 MiB");
  }
  out->text.resize(size);
  if (!snappy::RawUncompress(bytes.data(), bytes.size(), out->text.data())) {
    return Corrupt("the strings of a block are damaged");
  }
  std::string_view rest = out->text;
  for (std::uint64_t& place : out->values) {
    const std::optional<std::uint64_t> length = TakeVarint(&rest);
    if (!length || *length > rest.size()) return Corrupt("a block has fewer strings than times");
    place = std::uint64_t{size - rest.size()} << 32 | *length;
    rest.remove_prefix(*length);
  }
  if (!rest.empty()) return Corrupt("a block has more strings than times");
  return {};
}

Status DecodeColumn(std::string_view block, Column* out) {
  if (block.empty() || static_cast<unsigned char>(block[0]) > 4) {
    return Corrupt("a block has an unknown type");
  }
  out->type = static_cast<ValueType>(block[0]);
  block.remove_prefix(1);
  const std::optional<std::uint64_t> time_bytes = TakeVarint(&block);
  if (!time_bytes || *time_bytes >= block.size() ||
      !DecodeTimes(block.substr(0, *time_bytes), &out->times)) {
    return Corrupt("the times of a block are damaged");
  }
  block.remove_prefix(*time_bytes);
  out->values.resize(out->size());
  bool is_valid = false;
  switch (out->type) {
    case ValueType::kFloat:
      is_valid = DecodeFloats(block.substr(1), out->values);
      break;
    case ValueType::kInteger:
    case ValueType::kUnsigned:
      is_valid =
          DecodeNumbers(block, IntegerDeltas(), &out->values) && out->values.size() == out->size();
      break;
    case ValueType::kBoolean:
      is_valid = DecodeBooleans(block.substr(1), out->values);
      break;
    case ValueType::kString:
      return DecodeStrings(block.substr(1), out);
  }
  if (!is_valid) return Corrupt("the values of a block are damaged");
  return {};
}

}  // namespace

Status DecodeBlock(std::string_view block, Column* out) {
  out->text.clear();
  Status status = DecodeColumn(block, out);
  if (!status) out->Reset(ValueType::kFloat);
  return status;
}

}  // namespace almanac::tsm
