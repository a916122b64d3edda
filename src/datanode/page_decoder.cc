// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/page_decoder.h"

#include <array>
#include <utility>

#include <zlib.h>

#include "base/check.h"

namespace almanac::datanode {
namespace {

/// No JSON text begins with it.
constexpr char kFirstGzipByte = '\x1f';
constexpr uInt kInflatedPieceBytes = 16 * 1024;

}  // namespace

PageDecoder::PageDecoder(Sink sink)
    : sink_(std::move(sink)), stream_(std::make_unique<z_stream>()) {
  CHECK(inflateInit2(stream_.get(), 16 + MAX_WBITS) == Z_OK);
}

PageDecoder::~PageDecoder() { inflateEnd(stream_.get()); }

bool PageDecoder::Add(std::string_view piece) {
  if (piece.empty()) return true;
  if (state_ == State::kEmpty) {
    state_ = piece.front() == kFirstGzipByte ? State::kInflating : State::kPlain;
  }
  if (state_ == State::kPlain) return sink_(piece);
  return state_ == State::kInflating && Inflate(piece);
}

bool PageDecoder::Inflate(std::string_view piece) {
  stream_->next_in = reinterpret_cast<Bytef*>(const_cast<char*>(piece.data()));
  stream_->avail_in = static_cast<uInt>(piece.size());
  std::array<char, kInflatedPieceBytes> text{};
  do {
    stream_->next_out = reinterpret_cast<Bytef*>(text.data());
    stream_->avail_out = kInflatedPieceBytes;
    const int result = inflate(stream_.get(), Z_NO_FLUSH);
    // Z_BUF_ERROR only asks for more input.
    if (result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR) return false;
    const std::size_t size = text.size() - stream_->avail_out;
    if (size > 0 && !sink_({text.data(), size})) return false;
    if (result == Z_STREAM_END) state_ = State::kEnded;
  } while (state_ == State::kInflating && stream_->avail_out == 0);
  return stream_->avail_in == 0;
}

}  // namespace almanac::datanode
