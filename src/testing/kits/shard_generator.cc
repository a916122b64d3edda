// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/shard_generator.h"

#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "tsm/file_writer.h"
#include "tsm/tombstones.h"

namespace almanac::testing {
namespace {

using enum tsm::ValueType;

/// The fields are sorted by name, as their keys must be in a TSM file.
constexpr std::array<std::pair<std::string_view, tsm::ValueType>, kGeneratedFields> kFields{{
    {"busy", kBoolean},
    {"load", kFloat},
    {"packets", kUnsigned},
    {"state", kString},
    {"uptime", kInteger},
}};
/// The number of timestamps at the start of a generation that get an overwritten or a deleted
/// value.
constexpr std::uint64_t kAlteredTimes = 3;

std::uint64_t Scramble(std::uint64_t number) {
  number = (number + 1) * 0x9E3779B97F4A7C15ULL;
  number = (number ^ (number >> 29)) * 0xD6E8FEB86659FD93ULL;
  return number ^ (number >> 32);
}

void AddValue(tsm::Column& column, std::int64_t time, std::uint64_t seed) {
  const std::uint64_t random = Scramble(seed);
  if (column.type == kString) {
    column.AddString(time, "state " + std::to_string(random % 100));
  } else if (column.type == kFloat) {
    column.Add(time, std::bit_cast<std::uint64_t>(static_cast<double>(random % 10'000) / 100));
  } else {
    column.Add(time, random % (column.type == kBoolean ? 2 : 1'000'000));
  }
}

class GenerationWriter {
 public:
  GenerationWriter(const ShardContent& content, const ShardLayout& layout, tsm::FileName name,
                   const std::function<tsm::Sink(const tsm::FileName&)>& create)
      : content_(content), layout_(layout), name_(name), create_(create) {}

  /// Writes the timestamps with the indexes [begin, end) for all series. For those in [end,
  /// stale_end), it writes old values that the next generation overwrites.
  Result<std::uint64_t> Write(std::uint64_t begin, std::uint64_t end, std::uint64_t stale_end) {
    std::vector<std::uint64_t> places;
    for (std::uint64_t place = begin; place < stale_end; ++place) {
      if (Scramble(place) % 1000 >= layout_.missing_per_mille) places.push_back(place);
    }
    for (std::uint64_t column = 0; column < content_.series * kGeneratedFields; ++column) {
      const auto& [field, type] = kFields[column % kGeneratedFields];
      const std::string host = std::to_string(100'000'000 + column / kGeneratedFields);
      const std::string key = "cpu,host=server-" + host + ",region=west#!~#" + std::string(field);
      column_.Reset(type);
      for (const std::uint64_t place : places) {
        const std::int64_t time =
            content_.start + static_cast<std::int64_t>(place) * content_.interval;
        const std::uint64_t seed = column * content_.times + place;
        AddValue(column_, time, place < end ? seed : ~seed);
        if (layout_.has_tombstones && column % 7 == 0 && place < begin + kAlteredTimes) {
          AddValue(column_, time + 1, seed);
          tombstones_.Add(key, {time + 1, time + 1});
        }
        if (column_.size() < layout_.block_values) continue;
        if (Status added = AddBlock(key); !added) return std::unexpected(added.error());
      }
      if (Status added = AddBlock(key); !added) return std::unexpected(added.error());
    }
    const auto shown =
        static_cast<std::uint64_t>(std::ranges::lower_bound(places, end) - places.begin());
    return EndFile().transform([&] { return shown * content_.series * kGeneratedFields; });
  }

 private:
  Status AddBlock(const std::string& key) {
    if (column_.empty()) return {};
    if (writer_ == nullptr) writer_ = std::make_unique<tsm::FileWriter>(create_(name_));
    Status added = writer_->Add(key, column_, column_.size());
    values_ += column_.size();
    column_.Reset(column_.type);
    return added && values_ >= layout_.file_values_max ? EndFile() : added;
  }

  Status EndFile() {
    if (writer_ == nullptr) return {};
    Status step = writer_->Finish().transform([](std::uint64_t) {});
    writer_.reset();
    if (step && !tombstones_.empty()) {
      step = create_({name_.generation, name_.sequence, true})(tombstones_.Encode());
    }
    tombstones_ = {};
    values_ = 0;
    ++name_.sequence;
    return step;
  }

  const ShardContent& content_;
  const ShardLayout& layout_;
  tsm::FileName name_;
  const std::function<tsm::Sink(const tsm::FileName&)>& create_;
  std::unique_ptr<tsm::FileWriter> writer_;
  tsm::Tombstones tombstones_;
  tsm::Column column_;
  std::uint64_t values_ = 0;
};

}  // namespace

ShardLayout WeeklyLayout(std::uint64_t variant) {
  return {{{128 + 7 * variant, 4},
           {128 - 5 * variant, 4},
           {32 + variant, 3},
           {8, 2},
           {8, 2},
           {1, 1},
           {1, 1}}};
}

Result<std::uint64_t> GenerateShard(const ShardContent& content, const ShardLayout& layout,
                                    const std::function<tsm::Sink(const tsm::FileName&)>& create) {
  std::uint64_t weights = 0;
  for (const ShardLayout::Generation& generation : layout.generations) weights += generation.weight;
  if (weights == 0) return 0;
  std::uint64_t passed = 0;
  std::uint64_t values = 0;
  for (const ShardLayout::Generation& generation : layout.generations) {
    if (generation.weight == 0) continue;
    const std::uint64_t begin = content.times * passed / weights;
    passed += generation.weight;
    const std::uint64_t end = content.times * passed / weights;
    const std::uint64_t stale_end =
        layout.has_overwrites ? std::min(end + kAlteredTimes, content.times) : end;
    // A compaction names its output after the last flush in it.
    const auto written = GenerationWriter(content, layout, {passed, generation.sequence}, create)
                             .Write(begin, end, stale_end);
    if (!written) return written;
    values += *written;
  }
  return values;
}

}  // namespace almanac::testing
