// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sources and sinks.
//
// Layer: tsm.
#include "tsm/stream.h"

#include <algorithm>

#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

constexpr std::uint64_t kPieceBytes = 256 << 10;

}  // namespace

Result<std::size_t> MemorySource::Read(std::span<char> out) {
  const std::size_t size = rest_.copy(out.data(), out.size());
  rest_.remove_prefix(size);
  return size;
}

Result<std::size_t> FileSource::Read(std::span<char> out) {
  Result<std::size_t> size = file_.ReadAt(offset_, out);
  if (size) offset_ += *size;
  return size;
}

Sink AppendTo(std::string* out) {
  return [out](std::string_view bytes) {
    out->append(bytes);
    return Status();
  };
}

Status ReadExactly(Source& source, std::span<char> out) {
  while (!out.empty()) {
    const Result<std::size_t> size = source.Read(out);
    if (!size) return std::unexpected(size.error());
    if (*size == 0) return Corrupt("the data ends too early");
    out = out.subspan(*size);
  }
  return {};
}

Status ReadAppending(Source& source, std::uint64_t size, std::string* out) {
  while (size > 0) {
    const std::size_t piece = std::min(size, kPieceBytes);
    out->resize(out->size() + piece);
    if (Status read = ReadExactly(source, std::span(*out).last(piece)); !read) return read;
    size -= piece;
  }
  return {};
}

Status Copy(Source& source, std::uint64_t size, const Sink& sink) {
  std::string buffer(std::min(size, kPieceBytes), '\0');
  while (size > 0) {
    buffer.resize(std::min(size, kPieceBytes));
    if (Status read = ReadExactly(source, buffer); !read) return read;
    if (Status taken = sink(buffer); !taken) return taken;
    size -= buffer.size();
  }
  return {};
}

Status Skip(Source& source, std::uint64_t size) {
  return Copy(source, size, [](std::string_view) { return Status(); });
}

}  // namespace almanac::tsm
