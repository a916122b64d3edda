// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the records of copies that their nodes do not own. None exists below the level
// kShardFiles, so earlier entries replay unchanged.
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <utility>

#include "model/apply/apply_to.h"
#include "model/jobs/copy_records.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// An empty set of records is stored as null, so that it enters neither digest nor snapshot.
void StoreCopyRecords(Draft& draft, CopyRecords records) {
  draft.internal.copy_records =
      records.by_copy.empty() ? nullptr : std::make_shared<const CopyRecords>(std::move(records));
}

}  // namespace

void RecordCopy(Draft& draft, ShardId shard, NodeId node, CopyOrigin origin,
                const EntryContext& entry) {
  if (draft.internal.feature_level < FeatureLevel::kShardFiles ||
      FindDataNode(draft.state, node) == nullptr) {
    return;
  }
  CopyRecords records = CopyRecordsOf(draft.internal);
  if (records.by_copy.size() >= kCopyRecordsMax && records.Find(shard, node) == nullptr) return;
  records.Set({shard, node, origin, entry.wall_now.unix_nanos});
  StoreCopyRecords(draft, std::move(records));
}

void DropCopyRecord(Draft& draft, ShardId shard, NodeId node) {
  if (CopyRecordsOf(draft.internal).Find(shard, node) == nullptr) return;
  CopyRecords records = CopyRecordsOf(draft.internal);
  records.by_copy.Erase(std::pair(shard, node));
  StoreCopyRecords(draft, std::move(records));
}

void DropCopyRecords(Draft& draft, NodeId node) {
  CopyRecords records = CopyRecordsOf(draft.internal);
  records.by_copy.EraseIf([&](const auto& entry) { return entry.value.node == node; });
  StoreCopyRecords(draft, std::move(records));
}

Outcome ApplyTo(Draft& draft, const ForgetCopies& command, const EntryContext&) {
  for (const CopyRecord& record : command.records) {
    const CopyRecord* stored = CopyRecordsOf(draft.internal).Find(record.shard, record.node);
    if (stored != nullptr && *stored == record) DropCopyRecord(draft, record.shard, record.node);
  }
  return {};
}

}  // namespace almanac::model
