// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sources that the readers of this folder pull bytes from, and the sinks of its writers.
//
// Layer: tsm. Every reader here fails with kCorrupt for malformed or truncated input and with
// kExhausted past a limit. The error of a source or sink is passed on with its code. After an
// error, a reader or writer must not be used again. All classes are thread-compatible.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::tsm {

class Source {
 public:
  virtual ~Source() = default;
  /// Reads at least one byte into `out`, which is not empty. Returns 0 at the end.
  [[nodiscard]] virtual Result<std::size_t> Read(std::span<char> out) = 0;
};

/// Takes all of the bytes, or fails.
using Sink = std::function<Status(std::string_view)>;

/// Reads from `bytes`, which must outlive it.
class MemorySource final : public Source {
 public:
  explicit MemorySource(std::string_view bytes) : rest_(bytes) {}
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;

 private:
  std::string_view rest_;
};

/// Reads `file` from `offset` to its end.
class FileSource final : public Source {
 public:
  explicit FileSource(File& file, std::uint64_t offset = 0) : file_(file), offset_(offset) {}
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;

 private:
  File& file_;
  std::uint64_t offset_;
};

/// Adapts a function with the contract of Source::Read.
class FunctionSource final : public Source {
 public:
  using Function = std::function<Result<std::size_t>(std::span<char>)>;
  explicit FunctionSource(Function read) : read_(std::move(read)) {}
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override { return read_(out); }

 private:
  Function read_;
};

/// A sink that appends to `*out`.
[[nodiscard]] Sink AppendTo(std::string* out);

/// Fills `out`; kCorrupt if the source ends first.
[[nodiscard]] Status ReadExactly(Source& source, std::span<char> out);
/// Appends `size` bytes to `*out`, which grows only as they arrive; kCorrupt if they do not.
[[nodiscard]] Status ReadAppending(Source& source, std::uint64_t size, std::string* out);
/// Passes the next `size` bytes to `sink` in pieces; kCorrupt if the source ends first.
[[nodiscard]] Status Copy(Source& source, std::uint64_t size, const Sink& sink);
/// Discards the next `size` bytes; kCorrupt if the source ends first.
[[nodiscard]] Status Skip(Source& source, std::uint64_t size);

}  // namespace almanac::tsm
