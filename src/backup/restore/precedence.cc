// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/precedence.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace almanac::backup {
namespace {

/// A time, and the bits of its value or the hash of its string.
using TimedValue = std::pair<std::int64_t, std::uint64_t>;

/// Reads one of the spooled TSM files key by key.
class MemberCursor {
 public:
  Status Open(const SpooledFile& bytes, const SpooledMember& member) {
    return bytes.ReadIndexOffset(member.offset, member.size)
        .and_then([&](std::uint64_t index_offset) {
          blocks_ = bytes.ReadFrom(member.offset);
          index_ = bytes.ReadFrom(member.offset + index_offset);
          return tsm::FileReader::Open(*blocks_, *index_, member.size, index_offset);
        })
        .and_then([&](tsm::FileReader reader) {
          reader_ = std::make_unique<tsm::FileReader>(std::move(reader));
          return Advance();
        });
  }

  /// Returns the next key, or an empty string at the end of the file.
  [[nodiscard]] std::string next_key() const { return std::string(block_ ? block_->key : ""); }

  /// Moves past `key`, and appends its values.
  Status Read(std::string_view key, std::vector<TimedValue>* values) {
    while (block_ != nullptr && block_->key <= key) {
      if (block_->key == key) {
        if (Status decoded = tsm::Decode(*block_, &column_); !decoded) return decoded;
        const bool is_text = column_.type == tsm::ValueType::kString;
        for (std::size_t i = 0; i < column_.size(); ++i) {
          values->emplace_back(column_.times[i],
                               is_text ? kHash(column_.string_at(i)) : column_.values[i]);
        }
      }
      if (Status advanced = Advance(); !advanced) return advanced;
    }
    return {};
  }

 private:
  static constexpr std::hash<std::string_view> kHash{};

  Status Advance() {
    return reader_->Next().transform([this](const tsm::Block* block) { block_ = block; });
  }

  std::unique_ptr<tsm::Source> blocks_;
  std::unique_ptr<tsm::Source> index_;
  std::unique_ptr<tsm::FileReader> reader_;
  const tsm::Block* block_ = nullptr;
  tsm::Column column_;
};

/// Returns whether `inputs` contain every value of `file`, as they do if `file` is the result of
/// compacting them.
Result<bool> IsRewriteOf(const SpooledFile& bytes, const SpooledMember& file,
                         const std::vector<SpooledMember>& inputs) {
  MemberCursor cursor;
  std::vector<MemberCursor> others(inputs.size());
  Status status = cursor.Open(bytes, file);
  for (std::size_t i = 0; status && i < inputs.size(); ++i)
    status = others[i].Open(bytes, inputs[i]);
  for (std::string key; status && !(key = cursor.next_key()).empty();) {
    std::vector<TimedValue> values;
    std::vector<TimedValue> known;
    status = cursor.Read(key, &values);
    for (MemberCursor& other : others) {
      if (status) status = other.Read(key, &known);
    }
    std::ranges::sort(known);
    const auto is_known = [&](const TimedValue& value) {
      return std::ranges::binary_search(known, value);
    };
    if (status && !std::ranges::all_of(values, is_known)) return false;
  }
  return status.transform([] { return true; });
}

}  // namespace

Status RenameByPrecedence(const SpooledFile& bytes, const NewerArchives& archives,
                          std::vector<SpooledMember>* members) {
  const auto oldest_archive_age = [&](const SpooledMember& file) {
    return archives.AgesOf(file.name).greatest;
  };
  std::vector<SpooledMember> by_age = *members;
  std::ranges::stable_sort(by_age, std::greater(), oldest_archive_age);
  // The files that the node must have deleted before it restarted its generation numbers. The value
  // is the age (see ArchiveAges) of the archive that proves the deletion.
  std::map<tsm::FileName, std::size_t> deleted;
  for (const SpooledMember& file : by_age) {
    std::vector<SpooledMember> inputs;
    std::vector<tsm::FileName> outranking_files;
    for (const SpooledMember& other : *members) {
      if (oldest_archive_age(other) <= oldest_archive_age(file) || deleted.contains(other.name))
        continue;
      if (other.name < file.name) inputs.push_back(other);
      if (other.name > file.name && archives.AgesOf(other.name).least > oldest_archive_age(file)) {
        outranking_files.push_back(other.name);
      }
    }
    if (outranking_files.empty()) continue;
    const Result<bool> is_rewrite = IsRewriteOf(bytes, file, inputs);
    if (!is_rewrite) return std::unexpected(is_rewrite.error());
    if (*is_rewrite) continue;
    for (const tsm::FileName& outranking : outranking_files)
      deleted[outranking] = oldest_archive_age(file);
  }
  if (deleted.empty()) return {};
  std::ranges::stable_sort(*members, std::greater(), [&](const SpooledMember& file) {
    return deleted.contains(file.name) ? deleted.at(file.name) + 1 : 0;
  });
  std::uint64_t generation = 0;
  for (SpooledMember& member : *members) member.name.generation = ++generation;
  return {};
}

}  // namespace almanac::backup
