// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/merge/shard_values.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "datanode/point_encoder.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kJoinedTextBytesMax = 1 << 20;

class ValueCursor {
 public:
  explicit ValueCursor(PreparedShard::OpenFile file) : file_(std::move(file)) {}

  /// Returns the next block to decode, or null at the end of the file.
  [[nodiscard]] const tsm::Block* block() const { return block_; }
  [[nodiscard]] bool is_at(std::string_view key) const {
    return block_ != nullptr && block_->key == key;
  }
  [[nodiscard]] Status NextBlock() {
    return file_.reader.Next().transform([this](const tsm::Block* next) { block_ = next; });
  }

  [[nodiscard]] bool has_value() const { return at_ < column_.size(); }
  [[nodiscard]] std::int64_t time() const { return column_.times[at_]; }
  /// Decodes blocks until a value is available, or until the key has no more values within `times`.
  [[nodiscard]] Status DecodeUntilValue(std::string_view key, tsm::TimeRange times) {
    while (!has_value() && is_at(key)) {
      if (times.Overlaps(block_->times)) {
        if (const Status decoded = tsm::Decode(*block_, &column_); !decoded) {
          return Annotate(decoded.error(), datanode::DescribeKey(key));
        }
        if (!times.Contains(block_->times)) column_.Keep(times);
        at_ = 0;
      }
      if (Status moved = NextBlock(); !moved) return moved;
    }
    return {};
  }

  void SkipValue() { ++at_; }
  void CopyValue(tsm::Column* out) const {
    out->type = column_.type;
    if (column_.type == tsm::ValueType::kString) {
      out->AddString(time(), column_.string_at(at_));
    } else {
      out->Add(time(), column_.values[at_]);
    }
  }
  /// Consumes all decoded values at once. Call it only directly after DecodeUntilValue().
  [[nodiscard]] tsm::Column& TakeColumn() {
    at_ = column_.size();
    return column_;
  }

 private:
  PreparedShard::OpenFile file_;
  const tsm::Block* block_ = nullptr;
  tsm::Column column_;
  std::size_t at_ = 0;  ///< The index of the current value in `column_`.
};

Status ReadKeyOfOneFile(std::string_view key, ValueCursor& cursor, const ValueQuery& query) {
  while (true) {
    if (Status filled = cursor.DecodeUntilValue(key, query.times); !filled) return filled;
    if (!cursor.has_value()) return {};
    if (Status visited = query.visit(key, cursor.TakeColumn()); !visited) return visited;
  }
}

/// Merges the values of `key` from several files in time order. If several files have a value for
/// the same time, the file that is last in `cursors_at_key` wins.
Status ReadKeyOfSeveralFiles(std::string_view key, const std::vector<ValueCursor*>& cursors_at_key,
                             const ValueQuery& query) {
  tsm::Column joined;
  for (std::optional<std::int64_t> previous;;) {
    const ValueCursor* winner = nullptr;
    for (ValueCursor* cursor : cursors_at_key) {
      if (Status filled = cursor->DecodeUntilValue(key, query.times); !filled) return filled;
      if (cursor->has_value() && (winner == nullptr || cursor->time() <= winner->time())) {
        winner = cursor;
      }
    }
    if (winner == nullptr) return joined.empty() ? Status() : query.visit(key, joined);
    const std::int64_t time = winner->time();
    if (previous && time < *previous) {
      return Fail(ErrorCode::kInvalid,
                  "the blocks of " + datanode::DescribeKey(key) +
                      " are out of order, so only a restore without -merge can read them");
    }
    previous = time;
    winner->CopyValue(&joined);
    for (ValueCursor* cursor : cursors_at_key) {
      if (cursor->has_value() && cursor->time() == time) cursor->SkipValue();
    }
    if (joined.size() < tsm::kBlockValuesUsual && joined.text.size() < kJoinedTextBytesMax)
      continue;
    if (Status visited = query.visit(key, joined); !visited) return visited;
    joined.Reset(joined.type);
  }
}

Status SkipKey(std::string_view key, const std::vector<ValueCursor*>& cursors_at_key) {
  for (ValueCursor* cursor : cursors_at_key) {
    while (cursor->is_at(key)) {
      if (Status moved = cursor->NextBlock(); !moved) return moved;
    }
  }
  return {};
}

Status ReadFilesInKeyOrder(std::vector<ValueCursor>& cursors, const ValueQuery& query) {
  for (ValueCursor& cursor : cursors) {
    if (Status moved = cursor.NextBlock(); !moved) return moved;
  }
  std::string key;
  std::vector<ValueCursor*> cursors_at_key;
  while (true) {
    cursors_at_key.clear();
    for (ValueCursor& cursor : cursors) {
      if (cursor.block() == nullptr || (!cursors_at_key.empty() && cursor.block()->key > key))
        continue;
      if (cursor.block()->key != key) cursors_at_key.clear();
      key = cursor.block()->key;
      cursors_at_key.push_back(&cursor);
    }
    if (cursors_at_key.empty()) return {};
    Status read = !query.wants_key(key) ? SkipKey(key, cursors_at_key)
                  : cursors_at_key.size() == 1
                      ? ReadKeyOfOneFile(key, *cursors_at_key.front(), query)
                      : ReadKeyOfSeveralFiles(key, cursors_at_key, query);
    if (!read) return read;
  }
}

}  // namespace

Status ReadShardValues(const PreparedShard& shard, const ValueQuery& query) {
  for (std::size_t first = 0; first < shard.file_count(); first += kFilesJoinedMax) {
    std::vector<ValueCursor> cursors;
    for (std::size_t i = first; i < std::min(shard.file_count(), first + kFilesJoinedMax); ++i) {
      Result<PreparedShard::OpenFile> file = shard.Open(i);
      if (!file) return std::unexpected(file.error());
      cursors.emplace_back(std::move(*file));
    }
    if (Status joined = ReadFilesInKeyOrder(cursors, query); !joined) return joined;
  }
  return {};
}

}  // namespace almanac::backup
