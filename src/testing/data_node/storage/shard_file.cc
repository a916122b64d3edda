// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/storage/shard_file.h"

#include <sstream>

#include "base/text/hex.h"
#include "tsm/file_reader.h"
#include "tsm/file_writer.h"

namespace almanac::testing {

Result<std::string> EncodeShardFile(const KeyedValues& values) {
  std::string file;
  tsm::FileWriter writer(tsm::AppendTo(&file));
  tsm::Column column;
  for (const auto& [key, by_time] : values) {
    if (by_time.empty()) continue;
    column.Reset(by_time.begin()->second.type);
    for (const auto& [time, value] : by_time) {
      if (value.type != column.type) return Fail(ErrorCode::kInvalid, key + " has two types");
      if (value.type == tsm::ValueType::kString) {
        column.AddString(time, value.text);
      } else {
        column.Add(time, value.number);
      }
    }
    if (const Status added = writer.Add(key, column); !added) return std::unexpected(added.error());
  }
  if (const auto size = writer.Finish(); !size) return std::unexpected(size.error());
  return file;
}

Status DecodeShardFile(std::string_view file, const tsm::Tombstones& deleted, KeyedValues* out) {
  auto reader = tsm::FileReader::Open(file);
  if (!reader) return std::unexpected(reader.error());
  tsm::Column column;
  for (;;) {
    const auto block = reader->Next();
    if (!block) return std::unexpected(block.error());
    if (*block == nullptr) return {};
    if (Status decoded = tsm::Decode(**block, &column); !decoded) return decoded;
    column.Remove(deleted.Of((*block)->key));
    if (column.empty()) continue;
    auto& by_time = (*out)[std::string((*block)->key)];
    for (std::size_t at = 0; at < column.size(); ++at) {
      by_time[column.times[at]] =
          column.type == tsm::ValueType::kString
              ? StoredValue{column.type, 0, std::string(column.string_at(at))}
              : StoredValue{column.type, column.values[at], ""};
    }
  }
}

std::string EncodeLogEntries(const KeyedValues& values) {
  std::ostringstream log;
  for (const auto& [key, by_time] : values) {
    const std::string hex_key = HexEncode(key);
    for (const auto& [time, value] : by_time) {
      log << '\n' << hex_key << ' ' << time << ' ' << static_cast<int>(value.type) << ' ';
      log << value.number << ' ' << HexEncode(value.text) << '.';
    }
  }
  return log.str();
}

KeyedValues DecodeLogEntries(const std::string& log) {
  KeyedValues values;
  std::istringstream entries(log);
  for (std::string entry; std::getline(entries, entry);) {
    if (!entry.ends_with('.')) continue;
    entry.pop_back();
    std::string key;
    std::string text;
    std::int64_t time = 0;
    int type = 0;
    std::uint64_t number = 0;
    std::istringstream(entry) >> key >> time >> type >> number >> text;
    values[HexDecode(key).value_or("")][time] = {static_cast<tsm::ValueType>(type), number,
                                                 HexDecode(text).value_or("")};
  }
  return values;
}

}  // namespace almanac::testing
