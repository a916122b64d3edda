// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/cells.h"

#include <algorithm>
#include <limits>

#include "base/digest.h"
#include "server/shards/copies/value_batch.h"

namespace almanac::server::copies {
namespace {

/// A bijection in which each bit of the input changes about half of the output.
std::uint64_t Scramble(std::uint64_t bits) {
  bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9ULL;
  bits = (bits ^ bits >> 27) * 0x94D049BB133111EBULL;
  return bits ^ bits >> 31;
}

std::uint64_t HashOfPlace(std::uint64_t key_hash, std::int64_t time) {
  return Scramble(key_hash ^ static_cast<std::uint64_t>(time));
}

std::uint64_t NanosBetween(std::int64_t start, std::int64_t time) {
  return time <= start ? 0 : static_cast<std::uint64_t>(time) - static_cast<std::uint64_t>(start);
}

}  // namespace

CellGrid::CellGrid(const ShardIdentity& shard) : start_(shard.start) {
  while (NanosBetween(shard.start, shard.end) >> shift_ >= kSlices) ++shift_;
}

std::size_t CellGrid::CellOf(std::uint64_t key_hash, std::int64_t time) const {
  return key_hash % kBuckets * kSlices +
         std::min<std::uint64_t>(NanosBetween(start_, time) >> shift_, kSlices - 1);
}

bool Selection::MayOverlap(const CellGrid& grid, std::uint64_t key_hash,
                           tsm::TimeRange times) const {
  if (cells.empty()) return true;
  const std::size_t last = grid.CellOf(key_hash, times.last);
  for (std::size_t cell = grid.CellOf(key_hash, times.first); cell <= last; ++cell) {
    if (cells[cell]) return true;
  }
  return false;
}

bool Selection::Contains(const CellGrid& grid, std::uint64_t key_hash, std::int64_t time) const {
  return (cells.empty() || cells[grid.CellOf(key_hash, time)]) &&
         (parts == 1 || (HashOfPlace(key_hash, time) & (parts - 1)) == part);
}

std::uint64_t HashOfKey(const tsm::Block& block) {
  return DigestBuilder().Add(block.key).Add(static_cast<std::uint64_t>(block.type)).Finish().value;
}

void CellSums::Clear(Side side) {
  const auto index = static_cast<std::size_t>(side);
  for (Cell& cell : cells_) {
    cell.sums[index] = 0;
    cell.has_several_files[index] = false;
    cell.last_file = 0;
    if (side == Side::kSource) cell.source_bytes = 0;
  }
}

Status CellSums::Add(Side side, const VisitedBlock& visited) {
  const auto decoded = visited.Values();
  if (!decoded) return tl::unexpected(decoded.error());
  const tsm::Column& column = **decoded;
  const auto index = static_cast<std::size_t>(side);
  const auto file = static_cast<std::uint16_t>(visited.file % 0xFFFF + 1);
  const std::uint64_t key_hash = HashOfKey(visited.block);
  const bool has_strings = column.type == tsm::ValueType::kString;
  std::uint64_t bytes =
      visited.block.starts_key ? ValueBatch::kKeyBytes + visited.block.key.size() : 0;
  for (std::size_t i = 0; i < column.size(); bytes = 0) {
    const std::size_t number = grid_.CellOf(key_hash, column.times[i]);
    std::uint64_t sum = 0;
    for (; i < column.size() && grid_.CellOf(key_hash, column.times[i]) == number; ++i) {
      const std::string_view text = has_strings ? column.string_at(i) : std::string_view();
      const std::uint64_t value = has_strings ? DigestOf(text).value : column.values[i];
      sum += Scramble(HashOfPlace(key_hash, column.times[i]) + value);
      bytes += ValueBatch::kValueBytes + text.size();
    }
    Cell& cell = cells_[number];
    cell.sums[index] += sum;
    if (cell.last_file != 0 && cell.last_file != file) cell.has_several_files[index] = true;
    cell.last_file = file;
    if (side == Side::kDestination) continue;
    cell.source_bytes = static_cast<std::uint32_t>(std::min<std::uint64_t>(
        cell.source_bytes + bytes, std::numeric_limits<std::uint32_t>::max()));
  }
  return {};
}

Selection CellSums::TakeSuspects(std::size_t bytes, bool minds_order) {
  // The keys of a batch are only estimated, and the source may take more writes.
  const std::uint64_t room = bytes - bytes / 8;
  Selection selection;
  for (std::uint64_t taken = 0; next_ < cells_.size(); ++next_) {
    const Cell& cell = cells_[next_];
    const bool may_be_reordered =
        minds_order && cell.has_several_files[0] && cell.has_several_files[1];
    if (cell.source_bytes == 0 || (cell.sums[0] == cell.sums[1] && !may_be_reordered)) continue;
    if (taken > 0 && taken + cell.source_bytes > room) break;
    taken += cell.source_bytes;
    selection.cells.resize(cells_.size());
    selection.cells[next_] = true;
  }
  return selection;
}

}  // namespace almanac::server::copies
