// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Blocks, TSM files and tombstone files. The first byte says which the rest is.
#include <algorithm>
#include <string>
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"
#include "tsm/file_writer.h"

namespace almanac::fuzz {
namespace {

void RunBlock(std::string_view bytes) {
  tsm::Column column;
  if (!tsm::DecodeBlock(bytes, &column)) return;
  CHECK(!column.empty() && column.values.size() == column.size());
  const std::size_t count = std::min(column.size(), tsm::kBlockValuesUsual);
  std::string encoded;
  tsm::EncodeBlock(column, 0, count, &encoded);
  tsm::Column again;
  CHECK(tsm::DecodeBlock(encoded, &again) && again.size() == count);
  for (std::size_t i = 0; i < count; ++i) {
    CHECK(again.times[i] == column.times[i]);
    CHECK(column.type == tsm::ValueType::kString ? again.string_at(i) == column.string_at(i)
                                                 : again.values[i] == column.values[i]);
  }
}

Result<tsm::FileSummary> Summarize(Result<tsm::FileReader> reader) {
  if (!reader) return std::unexpected(reader.error());
  return tsm::Check(*reader, tsm::CheckDepth::kValues);
}

void RunFile(std::string_view bytes) {
  const Result<tsm::FileSummary> whole = Summarize(tsm::FileReader::Open(bytes));
  if (bytes.size() < tsm::kFooterBytes) return;
  const auto offset =
      tsm::ParseFooter(bytes.substr(bytes.size() - tsm::kFooterBytes), bytes.size());
  if (!offset) return;
  tsm::MemorySource blocks(bytes);
  tsm::MemorySource index(bytes.substr(*offset));
  const auto streamed = Summarize(tsm::FileReader::Open(blocks, index, bytes.size(), *offset));
  CHECK(whole.has_value() == streamed.has_value());
  if (!whole || whole->blocks == 0) return;
  CHECK(whole->values == streamed->values);
  std::string cut;
  tsm::FileWriter writer(tsm::AppendTo(&cut));
  Result<tsm::FileReader> reader = tsm::FileReader::Open(bytes);
  const tsm::TimeRange first{whole->times.first, whole->times.first};
  CHECK(tsm::Rewrite(*reader, {}, first, writer));
  const Result<tsm::FileSummary> rest = Summarize(tsm::FileReader::Open(cut));
  CHECK(rest && rest->times == first);
}

void RunTombstones(std::string_view bytes) {
  const Result<tsm::Tombstones> parsed = tsm::Tombstones::Parse(bytes, 1 << 20);
  if (parsed) CHECK(tsm::Tombstones::Parse(parsed->Encode()) == parsed);
}

}  // namespace

void RunOne(std::string_view input) {
  Pieces pieces(input);
  const int kind = pieces.Byte() % 3;
  if (kind == 0) RunBlock(pieces.Rest());
  if (kind == 1) RunFile(pieces.Rest());
  if (kind == 2) RunTombstones(pieces.Rest());
}

}  // namespace almanac::fuzz
