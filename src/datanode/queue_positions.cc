// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/queue_positions.h"

#include <algorithm>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "http/json.h"

namespace almanac::datanode {
namespace {

const boost::json::array* ArrayAt(const boost::json::value& root, std::string_view pointer) {
  boost::system::error_code error;
  const boost::json::value* found = root.find_pointer(pointer, error);
  return found == nullptr ? nullptr : found->if_array();
}

/// Removes the last `separator` and the number after it from `text`.
std::optional<std::uint64_t> TakeLastNumber(std::string_view* text, char separator) {
  const std::size_t at = text->rfind(separator);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view digits = text->substr(at + 1);
  *text = text->substr(0, at);
  return ParseUnsigned(digits);
}

}  // namespace

// `head` is where the next delivery begins, and `tail` is the offset of the last file's descriptor.
// Both have the form DIRECTORY/NODE/SHARD/SEGMENT:OFFSET.
QueueSizes ParseSizesOfEmptyQueues(std::string_view response) {
  QueueSizes sizes;
  const auto root = http::ReadFirstJson(response, {});
  if (!root) return sizes;
  const boost::json::array* columns = ArrayAt(*root, "/results/0/series/0/columns");
  const boost::json::array* rows = ArrayAt(*root, "/results/0/series/0/values");
  if (columns == nullptr || rows == nullptr) return sizes;
  for (const boost::json::value& row : *rows) {
    const auto cell = [&](const char* name) {
      const auto column = std::find(columns->begin(), columns->end(), boost::json::value(name));
      if (column == columns->end() || !row.is_array()) return std::string_view();
      const boost::json::value* text =
          row.get_array().if_contains(static_cast<std::size_t>(column - columns->begin()));
      return text != nullptr && text->is_string() ? std::string_view(text->get_string())
                                                  : std::string_view();
    };
    std::string_view head = cell("head");
    if (head != cell("tail")) continue;
    const auto offset = TakeLastNumber(&head, ':');
    const auto segment = TakeLastNumber(&head, '/');
    const auto shard = TakeLastNumber(&head, '/');
    const auto node = TakeLastNumber(&head, '/');
    if (offset && segment && shard && node) {
      sizes[{NodeId(*node), ShardId(*shard)}] = *offset + kQueueFrameBytes;
    }
  }
  return sizes;
}

}  // namespace almanac::datanode
