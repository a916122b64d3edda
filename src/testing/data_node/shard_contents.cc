// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/shard_contents.h"

#include <boost/json.hpp>

#include <algorithm>

#include "base/bytes.h"
#include "base/text/hex.h"
#include "wire/protobuf/backward_writer.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;

std::string StreamRecord(char type, std::string_view message) {
  std::string record(1, type);
  for (int shift = 56; shift >= 0; shift -= 8) {
    record += static_cast<char>(std::uint64_t{message.size()} >> shift & 0xFF);
  }
  return record.append(message);
}

/// A record whose one frame is all that `out` holds.
std::string FrameRecord(std::uint32_t kind, wire::BackwardWriter& out) {
  out.CloseMessage(kind, 0);
  out.CloseMessage(1, 0);
  return StreamRecord(1, out.view());
}

/// For JSON. A real node replaces only the bytes that are not UTF-8.
std::string AsciiOnly(std::string name) {
  std::ranges::replace_if(name, [](char byte) { return (byte & 0x80) != 0; }, '?');
  return name;
}

template <typename Word>
std::string PackedWords(const std::vector<Word>& words) {
  std::string packed;
  for (const Word word : words) ByteWriter(&packed).U64(static_cast<std::uint64_t>(word));
  return packed;
}

}  // namespace

std::string ColumnRecord(const dn::Column& column) {
  std::map<std::string, std::string> tags(column.tags.begin(), column.tags.end());
  tags["_measurement"] = column.measurement;
  tags["_field"] = column.field;
  wire::BackwardWriter out;
  for (auto tag = tags.rbegin(); tag != tags.rend(); ++tag) {
    const std::size_t mark = out.size();
    if (!tag->second.empty()) out.BytesField(2, tag->second);
    out.BytesField(1, tag->first);
    out.CloseMessage(1, mark);
  }
  return FrameRecord(1, out);
}

std::string ValuesRecord(const dn::ValueChunk& chunk) {
  wire::BackwardWriter out;
  if (chunk.type == dn::ValueType::kString) {
    for (std::size_t at = chunk.strings.size(); at-- > 0;) out.BytesField(2, chunk.strings[at]);
  } else if (chunk.type == dn::ValueType::kFloat) {
    out.BytesField(2, PackedWords(chunk.numbers));
  } else {
    for (std::size_t at = chunk.numbers.size(); at-- > 0;) out.Varint(chunk.numbers[at]);
    out.CloseMessage(2, 0);
  }
  out.BytesField(1, PackedWords(chunk.times));
  return FrameRecord(static_cast<std::uint32_t>(chunk.type), out);
}

std::string TrailerRecord() {
  return StreamRecord(2, R"({"scanned-bytes":["0"],"scanned-values":["0"]})");
}

Status ShardContents::Add(const Point& point) {
  const auto values = ValuesOf(point);
  if (!values) return tl::unexpected(values.error());
  for (const auto& [column, value] : *values) {
    const auto known = types_.find({column.measurement, column.field});
    if (known != types_.end() && known->second != value.type) {
      return Fail(ErrorCode::kRejected, "partial write: field type conflict: input field \"" +
                                            column.field + "\" on measurement \"" +
                                            column.measurement + "\" already has another type");
    }
  }
  for (const auto& [column, value] : *values) {
    types_[{column.measurement, column.field}] = value.type;
    columns_[column][point.time] = value;
  }
  return {};
}

std::set<std::string> ShardContents::Measurements() const {
  std::set<std::string> names;
  for (const auto& entry : types_) names.insert(entry.first.first);
  return names;
}

std::string ShardContents::TagKeysJson() const {
  std::map<std::string, std::set<std::string>> keys;
  for (const auto& [column, values] : columns_) {
    for (const dn::Tag& tag : column.tags) {
      keys[AsciiOnly(column.measurement)].insert(AsciiOnly(tag.first));
    }
  }
  boost::json::array measurements;
  for (const auto& [name, of_name] : keys) {
    measurements.push_back(boost::json::object{
        {"Measurement", name}, {"Keys", boost::json::array(of_name.begin(), of_name.end())}});
  }
  return keys.empty() ? "null" : boost::json::serialize(measurements);
}

std::string ShardContents::EncodeStream(dn::TimeSpan span, std::size_t frame_values) const {
  std::string stream;
  for (const auto& [column, values] : columns_) {
    auto next = values.lower_bound(span.first);
    const auto is_in_span = [&, end = values.end()] {
      return next != end && next->first <= span.last;
    };
    if (is_in_span()) stream += ColumnRecord(column);
    while (is_in_span()) {
      dn::ValueChunk chunk;
      chunk.type = next->second.type;
      for (; is_in_span() && chunk.times.size() < frame_values; ++next) {
        chunk.times.push_back(next->first);
        if (chunk.type == dn::ValueType::kString) {
          chunk.strings.push_back(next->second.text);
        } else {
          chunk.numbers.push_back(next->second.number);
        }
      }
      stream += ValuesRecord(chunk);
    }
  }
  return stream + TrailerRecord();
}

}  // namespace almanac::testing
