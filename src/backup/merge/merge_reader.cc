// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/merge/merge_reader.h"

#include <algorithm>
#include <utility>

#include "backup/directory.h"
#include "backup/merge/shard_values.h"
#include "base/check.h"
#include "base/go/go_duration.h"
#include "base/text/nearest_word.h"

namespace almanac::backup {
namespace {

/// The reader remembers this many measurement names for suggestions. After that it adds only names
/// that resemble a selected one, until it has twice this number.
constexpr std::size_t kMeasurementsRememberedMax = 1000;
constexpr std::size_t kRememberedNameBytesMax = 1024;

// FNV-1a with 64 bits.
constexpr std::uint64_t kSeriesHashOffset = 14695981039346656037U;
constexpr std::uint64_t kSeriesHashPrime = 1099511628211U;

Result<datanode::PointEncoder> EncoderOfKey(std::string_view key, tsm::ValueType type) {
  if (!datanode::IsAmbiguousKey(key)) return datanode::PointEncoder::For(key, type);
  return Fail(ErrorCode::kInvalid, datanode::DescribeKey(key) + " has a name that contains " +
                                       std::string(tsm::kFieldSeparator) +
                                       ", so the backup does not show where its series ends");
}

}  // namespace

std::vector<MergeSource> SelectMergeSources(const SavedBackup& saved,
                                            const MergeSelection& selection) {
  const Selection& wanted = selection.saved;
  std::vector<MergeSource> sources;
  for (const auto& [id, shard] : SavedShardsOf(saved.metadata.state)) {
    // A truncated group can hold points up to its original end.
    const tsm::TimeRange times{shard.group->start_time, shard.group->end_time - 1};
    if (shard.database->name != wanted.database || !shard.group->is_live() ||
        (!wanted.policy.empty() && shard.policy->name != wanted.policy) ||
        (wanted.shard != ShardId() && id != wanted.shard) || !wanted.times.Overlaps(times)) {
      continue;
    }
    const auto found = saved.archives.find(id);
    sources.push_back({id, found == saved.archives.end() ? nullptr : &found->second,
                       selection.policy.empty() ? shard.policy->name : selection.policy});
  }
  return sources;
}

const model::RetentionPolicy* FindLivePolicy(const model::PublicState& live,
                                             std::string_view database, std::string_view policy) {
  const model::Database* found = live.databases.Find(database);
  return found == nullptr ? nullptr : found->retention_policies.Find(policy);
}

const model::Shard& ShardOfSeries(const model::ShardGroup& group, std::string_view series) {
  CHECK(!group.shards.empty());
  std::uint64_t hash = kSeriesHashOffset;
  for (const char byte : series) hash = (hash ^ static_cast<std::uint8_t>(byte)) * kSeriesHashPrime;
  return group.shards[hash % group.shards.size()];
}

Status MergeReader::Read(const MergeSource& source, Rejections* rejections, const Visitor& visit) {
  if (source.archives == nullptr) return {};
  const model::RetentionPolicy* policy = FindLivePolicy(live_, selection_.database, source.policy);
  const Duration retention(policy == nullptr ? 0 : policy->duration);
  tsm::TimeRange retained;
  if (retention > Duration::zero()) retained.first = now_.unix_nanos - retention.count();
  const std::string too_old = "they are older than the policy's " + FormatGoDuration(retention);
  std::string encoded_key;
  Result<datanode::PointEncoder> encoder = Fail(ErrorCode::kInvalid, "");
  const auto filter = [&](std::string_view key, tsm::Column& column) -> Status {
    if (const std::size_t selected = column.size(); !retained.Contains(column.times.front())) {
      column.Keep(retained);
      rejections->Add({RejectionCause::kRetention, source.policy, current_measurement_, ""},
                      selected - column.size(), too_old);
      if (column.empty()) return {};
    }
    if (key != encoded_key) {
      encoded_key = key;
      encoder = EncoderOfKey(key, column.type);
    }
    const auto parts = datanode::KeyParts::Of(key);
    if (encoder) return visit({parts.series, current_measurement_, parts.field, column, *encoder});
    rejections->Add({RejectionCause::kEncoding, source.policy, current_measurement_, ""},
                    column.size(), encoder.error().message);
    return {};
  };
  return ReadColumns(*source.archives, filter).and_then([&] {
    return RejectSetAsideValues(source, rejections);
  });
}

std::set<std::string> MergeReader::UnmatchedMeasurements() const {
  std::set<std::string> names = selection_.measurements;
  for (const std::string& name : matched_measurements_) names.erase(name);
  return names;
}

Status MergeReader::RejectSetAsideValues(const MergeSource& source, Rejections* rejections) {
  for (const ArchiveEntry& part : source.archives->front().set_aside) {
    Status counted = ReadColumns({part}, [&](std::string_view key, const tsm::Column& column) {
      const std::string field(datanode::KeyParts::Of(key).field);
      rejections->Add({RejectionCause::kSetAside, source.policy, current_measurement_, field},
                      column.size(),
                      "the field had two types; see restore -set-aside " + NameOfType(column.type));
      return Status();
    });
    if (!counted) return counted;
  }
  return {};
}

Status MergeReader::ReadColumns(const ShardArchives& archives, const ColumnVisitor& visit) {
  const auto wants_key = [this](std::string_view key) {
    TrackMeasurementOfKey(key);
    return selection_.measurements.empty() ||
           selection_.measurements.contains(current_measurement_);
  };
  const auto note_and_visit = [&](std::string_view key, tsm::Column& column) {
    if (!selection_.measurements.empty()) matched_measurements_.insert(current_measurement_);
    return visit(key, column);
  };
  PreparedShard shard(options_);
  return shard.Read(*saved_.store, archives, {}).and_then([&] {
    return ReadShardValues(shard, {wants_key, selection_.saved.times, note_and_visit});
  });
}

void MergeReader::TrackMeasurementOfKey(std::string_view key) {
  std::string name = datanode::KeyParts::Of(key).Measurement();
  if (name == current_measurement_) return;
  current_measurement_ = std::move(name);
  const std::size_t count = measurements_.size();
  if (current_measurement_.size() > kRememberedNameBytesMax ||
      count == 2 * kMeasurementsRememberedMax) {
    return;
  }
  const auto is_near = [&](const std::string& wanted) {
    return !SuggestWord(wanted, {current_measurement_}).empty();
  };
  if (count < kMeasurementsRememberedMax || std::ranges::any_of(selection_.measurements, is_near)) {
    measurements_.insert(current_measurement_);
  }
}

}  // namespace almanac::backup
