// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/merge/merge_writer.h"

#include <algorithm>
#include <optional>

#include "backup/merge/merge_plan.h"
#include "base/go/go_time.h"
#include "datanode/fan_out.h"
#include "datanode/partial_write.h"
#include "model/lookups.h"

namespace almanac::backup {
namespace {

// The size limits of one write request.
constexpr std::size_t kMergeBatchPointsMax = 5000;
constexpr std::size_t kMergeBatchBytesMax = 512 << 10;
/// If a rate is set, each second's bytes are spread over at least this many requests.
constexpr std::uint64_t kMergeBatchesPerSecond = 4;
/// The limit for all batches together. One shard of the backup can map to thousands of live shards,
/// each with its own batch.
constexpr std::size_t kMergeBufferBytesMax = 16 << 20;
/// Writes are retried, because a node briefly refuses them while its cache is full, or while it
/// reopens the shard.
constexpr int kMergeWriteAttempts = 6;
constexpr std::chrono::seconds kMergeWriteRetryPause{1};

/// Returns whether the node may have stored some of the points, and permanently refuses the others.
bool IsPartlyStored(const Status& written) {
  return !written && (written.error().code == ErrorCode::kInvalid ||
                      written.error().code == ErrorCode::kExhausted);
}

std::string FormatLiveShard(ShardId shard) { return "shard " + std::to_string(shard.value()); }

}  // namespace

Status MergeWriter::Add(const std::string& policy, const SelectedValues& values) {
  const tsm::Column& column = values.column;
  const Field field(values.measurement, values.field, column.type);
  const std::uint64_t rate = throttle_.units_per_second();
  const std::uint64_t batch_bytes_max =
      rate == 0 ? kMergeBatchBytesMax
                : std::min<std::uint64_t>(kMergeBatchBytesMax, rate / kMergeBatchesPerSecond);
  const std::vector<MisplacedPoints::Holder>& holders = misplaced_.HoldersOf(policy, values.series);
  const model::Shard* previous_holder = nullptr;
  Target* target = nullptr;
  FieldPoints* part = nullptr;
  for (std::size_t i = 0; i < column.size(); ++i) {
    const bool is_text = column.type == tsm::ValueType::kString;
    Result<std::string> point = values.encoder.Encode(
        column.times[i], column.values[i], is_text ? column.string_at(i) : std::string_view());
    if (!point) {
      rejections_.Add({RejectionCause::kEncoding, policy, values.measurement, ""}, 1,
                      point.error().message);
      continue;
    }
    const auto found = std::ranges::find_if(holders, [&](const MisplacedPoints::Holder& each) {
      return std::ranges::binary_search(each.times, column.times[i]);
    });
    const model::Shard* holder = found == holders.end() ? nullptr : found->shard;
    const Result<const model::ShardGroup*> group =
        holder != nullptr ? found->group : FindOrCreateGroup(policy, column.times[i]);
    if (!group) return std::unexpected(group.error());
    if (target == nullptr || target->group != (*group)->id || holder != previous_holder) {
      previous_holder = holder;
      const Result<Target*> opened = OpenTargetShard(
          policy, **group, holder != nullptr ? *holder : ShardOfSeries(**group, values.series));
      if (!opened) return std::unexpected(opened.error());
      target = *opened;
      part = nullptr;
    }
    if (part == nullptr) {
      part = &target->batch[field];
      part->block_starts.push_back(part->points.size());
    }
    ++target->batch_points;
    target->batch_bytes += point->size();
    buffered_bytes_ += point->size();
    part->points.push_back(std::move(*point));
    const bool is_full =
        target->batch_points == kMergeBatchPointsMax || target->batch_bytes >= batch_bytes_max;
    if (!is_full && buffered_bytes_ < kMergeBufferBytesMax) continue;
    if (Status sent = is_full ? SendBatch(*target) : SendBatches(); !sent) return sent;
    part = nullptr;
  }
  return {};
}

Status MergeWriter::Flush() {
  Status sent = SendBatches();
  // The next shard of the backup may take long to return to a target.
  for (auto& [id, target] : targets_) target.may_be_idle = true;
  return sent;
}

Status MergeWriter::SendBatches() {
  for (auto& [id, target] : targets_) {
    if (Status sent = SendBatch(target); !sent) return sent;
  }
  return {};
}

Result<const model::ShardGroup*> MergeWriter::FindOrCreateGroup(const std::string& policy,
                                                                model::UnixNanos time) {
  const auto find = [&](const model::PublicState& state) {
    return FindGroupToWrite(FindLivePolicy(state, database_, policy), time);
  };
  // A group may have been truncated, or lost a shard, since the search for misplaced points. The
  // metadata of that search takes precedence, so that the points go where it expected them.
  if (const model::ShardGroup* group = find(misplaced_.live())) return group;
  if (const model::ShardGroup* group = find(live_)) return group;
  Result<model::PublicState> live = create_group_(policy, time);
  if (!live) return std::unexpected(live.error());
  live_ = std::move(*live);
  if (const model::ShardGroup* group = find(live_)) return group;
  return Fail(ErrorCode::kPrecondition, "the cluster has no shard in " + database_ + "." + policy +
                                            " for " + FormatGoTime(WallTime{time}) +
                                            ", and did not create one");
}

Result<MergeWriter::Target*> MergeWriter::OpenTargetShard(const std::string& policy,
                                                          const model::ShardGroup& group,
                                                          const model::Shard& shard) {
  if (const auto open = targets_.find(shard.id); open != targets_.end()) return &open->second;
  Target target{{database_, policy, shard.id}, group.id, shard.owners};
  for (const model::ShardOwner owner : shard.owners) {
    const model::Node* node = model::FindDataNode(live_, owner.node_id);
    if (node == nullptr) {
      return Fail(ErrorCode::kPrecondition,
                  FormatLiveShard(shard.id) + " has an owner that is not a data node");
    }
    target.addresses.push_back(node->tcp_address);
  }
  if (target.addresses.empty()) {
    return Fail(ErrorCode::kPrecondition, FormatLiveShard(shard.id) + " has no owner");
  }
  for (const std::string& owner : target.addresses) {
    if (const Status created = client_.CreateShard(owner, target.path); !created) {
      return Annotate(created.error(), FormatLiveShard(shard.id));
    }
  }
  return &targets_.emplace(shard.id, std::move(target)).first->second;
}

Status MergeWriter::SendBatch(Target& target) {
  if (target.batch_points == 0) return {};
  const std::size_t bytes = target.batch_bytes * (target.may_be_idle ? 2 : 1);
  if (Status waited = throttle_.Take(bytes, client_.stop()); !waited) return waited;
  const auto responses = datanode::AskEach(
      target.addresses, [&](const std::string& owner) { return SendBatchToOwner(owner, target); });
  // A value counts as rejected unless every owner has stored it.
  std::vector<DroppedValues> worst(target.batch.size());
  for (const Result<std::vector<DroppedValues>>& response : responses) {
    if (!response) return Annotate(response.error(), FormatLiveShard(target.path.id));
    for (std::size_t i = 0; i < response->size(); ++i) {
      if ((*response)[i].values > worst[i].values) worst[i] = (*response)[i];
    }
  }
  auto dropped = worst.begin();
  for (const auto& [field, part] : target.batch) {
    const auto& [measurement, name, type] = field;
    rejections_.Add({dropped->cause, target.path.policy, measurement,
                     dropped->cause == RejectionCause::kFieldType ? name : ""},
                    dropped->values, dropped->reason);
    written_ += part.points.size() - dropped->values;
    if (dropped->values < part.points.size()) target.may_be_idle = false;
    ++dropped;
  }
  target.batch.clear();
  target.batch_points = 0;
  buffered_bytes_ -= std::exchange(target.batch_bytes, 0);
  return {};
}

Result<std::vector<MergeWriter::DroppedValues>> MergeWriter::SendBatchToOwner(
    const std::string& owner, const Target& target) const {
  std::vector<std::string> points;
  points.reserve(target.batch_points);
  for (const auto& [field, part] : target.batch) {
    points.insert(points.end(), part.points.begin(), part.points.end());
  }
  Status written = WriteWithRetries(owner, target.path.id, points);
  if (written && target.may_be_idle) written = WriteWithRetries(owner, target.path.id, points);
  std::vector<DroppedValues> dropped;
  if (written) return dropped;
  if (!IsPartlyStored(written)) return std::unexpected(written.error());
  // A node gives only one reason for a request, so each field is sent again by itself.
  for (const auto& [field, part] : target.batch) {
    Result<DroppedValues> next = SendField(owner, target.path.id, field, part);
    if (!next) return std::unexpected(next.error());
    dropped.push_back(std::move(*next));
  }
  return dropped;
}

Result<MergeWriter::DroppedValues> MergeWriter::SendField(const std::string& owner, ShardId shard,
                                                          const Field& field,
                                                          const FieldPoints& part) const {
  // A node counts each point of a new series against max-series-per-database, so the series are
  // first created with as few points as possible.
  std::vector<std::string> firsts;
  firsts.reserve(part.block_starts.size());
  for (const std::size_t start : part.block_starts) firsts.push_back(part.points[start]);
  Status written = WriteWithRetries(owner, shard, firsts);
  if (written || IsPartlyStored(written)) written = WriteWithRetries(owner, shard, part.points);
  if (written) return DroppedValues();
  if (!IsPartlyStored(written)) return std::unexpected(written.error());

  const auto& [measurement, name, type] = field;
  const auto asked = client_.TypeOfField(owner, shard, measurement, name);
  if (const tsm::ValueType live = asked.value_or(type).value_or(type); live != type) {
    return DroppedValues{part.points.size(), RejectionCause::kFieldType,
                         "the field is " + NameOfType(live) + " in " + FormatLiveShard(shard) +
                             " on " + owner + ", and " + NameOfType(type) + " in the backup"};
  }
  const std::optional<std::uint64_t> count = datanode::DroppedPointsOf(written.error().message);
  if (!count) return std::unexpected(written.error());
  return DroppedValues{std::min<std::uint64_t>(*count, part.points.size()),
                       RejectionCause::kNodeLimit, written.error().message};
}

Status MergeWriter::WriteWithRetries(const std::string& owner, ShardId shard,
                                     const std::vector<std::string>& points) const {
  // After a timeout the write could still be applied, and overwrite a later one. Only a refusal
  // can therefore be retried.
  for (int attempt = 1;; ++attempt) {
    Status written = client_.WriteShard(owner, shard, points);
    if (written || written.error().code != ErrorCode::kRejected || attempt == kMergeWriteAttempts) {
      return written;
    }
    Status paused =
        datanode::PauseUnlessStopped(client_.clock(), kMergeWriteRetryPause, client_.stop());
    if (!paused) return paused;
  }
}

Status MergeWriter::CheckOwners(const model::PublicState& live) const {
  for (const auto& [id, target] : targets_) {
    const model::RetentionPolicy* policy = FindLivePolicy(live, database_, target.path.policy);
    const model::ShardOwners* owners = nullptr;
    if (policy != nullptr) {
      const auto found = model::FindGroupById(policy->shard_groups, target.group);
      if (found && (*found.value)->is_live()) {
        const std::vector<model::Shard>& shards = (*found.value)->shards;
        const auto shard = std::ranges::find(shards, id, &model::Shard::id);
        if (shard != shards.end()) owners = &shard->owners;
      }
    }
    if (owners != nullptr && *owners == target.owners) continue;
    return Fail(ErrorCode::kPrecondition,
                FormatLiveShard(id) + (owners == nullptr ? " was deleted" : " got other owners") +
                    " during the merge");
  }
  return {};
}

Status MergeWriter::CheckCopies() const {
  std::map<std::string, std::vector<ShardId>> expected;
  for (const auto& [id, target] : targets_) {
    for (const std::string& owner : target.addresses) expected[owner].push_back(id);
  }
  for (const auto& [owner, shards] : expected) {
    const auto listed = client_.ListShards(owner, datanode::kSilenceMax);
    if (!listed) return std::unexpected(listed.error());
    for (const ShardId shard : shards) {
      if (listed->contains(shard)) continue;
      return Fail(ErrorCode::kPrecondition, "data node " + owner + " lost its copy of " +
                                                FormatLiveShard(shard) + " during the merge");
    }
  }
  return {};
}

}  // namespace almanac::backup
