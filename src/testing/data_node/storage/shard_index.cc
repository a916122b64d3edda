// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/storage/shard_index.h"

#include <sstream>

#include "base/text/hex.h"
#include "testing/data_node/storage/plain_files.h"

namespace almanac::testing {
namespace {

// The paths of a real node, so that one test can damage both kinds.
constexpr std::string_view kSeriesFile = "index/0/L0-00000001.tsl";
constexpr std::string_view kFieldsFile = "fields.idx";

std::pair<std::string, std::string> MeasurementAndField(const std::string& key) {
  auto [series, field] = SplitKey(key);
  return {ParseSeries(series).measurement, std::move(field)};
}

}  // namespace

ShardIndex::ShardIndex(FileSystem& files, std::string directory, bool is_persistent)
    : files_(files), directory_(std::move(directory)), is_persistent_(is_persistent) {
  if (!is_persistent_) return;
  std::istringstream series(ContentOf(files_, JoinPath(directory_, kSeriesFile)));
  for (std::string hex; series >> hex;) series_.insert(HexDecode(hex).value_or(""));
  std::istringstream fields(ContentOf(files_, JoinPath(directory_, kFieldsFile)));
  int type = 0;
  for (std::string measurement, field; fields >> measurement >> field >> type;) {
    types_[{HexDecode(measurement).value_or(""), HexDecode(field.substr(1)).value_or("")}] =
        static_cast<tsm::ValueType>(type);
  }
}

Status ShardIndex::Add(const KeyedValues& values) {
  decltype(types_) added;
  for (const auto& [key, by_time] : values) {
    const auto name = MeasurementAndField(key);
    for (const auto& [time, value] : by_time) {
      auto known = types_.find(name);
      if (known == types_.end()) known = added.emplace(name, value.type).first;
      if (known->second == value.type) continue;
      return Fail(ErrorCode::kRejected, "partial write: field type conflict: input field \"" +
                                            name.second + "\" on measurement \"" + name.first +
                                            "\" already exists as another type");
    }
  }
  is_changed_ |= !added.empty();
  types_.merge(added);
  for (const auto& entry : values)
    is_changed_ |= series_.insert(SplitKey(entry.first).first).second;
  return {};
}

void ShardIndex::Hide(const std::set<std::string>& series) {
  for (const std::string& key : series) is_changed_ |= series_.erase(key) > 0;
}

Status ShardIndex::Save() {
  if (!is_persistent_ || !std::exchange(is_changed_, false)) return {};
  std::ostringstream series;
  for (const std::string& key : series_) series << HexEncode(key) << '\n';
  std::ostringstream fields;
  for (const auto& [name, type] : types_) {
    // The dot keeps an empty field name a word.
    fields << HexEncode(name.first) << " ." << HexEncode(name.second) << ' ';
    fields << static_cast<int>(type) << '\n';
  }
  return MakeWhereMissing(files_, JoinPath(directory_, "index"))
      .and_then([&] { return MakeWhereMissing(files_, JoinPath(directory_, "index/0")); })
      .and_then(
          [&] { return OverwriteFile(files_, JoinPath(directory_, kSeriesFile), series.str()); })
      .and_then(
          [&] { return OverwriteFile(files_, JoinPath(directory_, kFieldsFile), fields.str()); });
}

std::optional<tsm::ValueType> ShardIndex::TypeOf(const std::string& measurement,
                                                 const std::string& field) const {
  const auto found = types_.find({measurement, field});
  return found == types_.end() ? std::nullopt : std::optional(found->second);
}

bool ShardIndex::Shows(const std::string& key) const {
  return series_.contains(SplitKey(key).first) && types_.contains(MeasurementAndField(key));
}

}  // namespace almanac::testing
