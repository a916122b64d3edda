// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides when a shard is lost, and when its files have returned (decision 0052).
//
// A shard is lost once every owner lacks the points that it has held. The record of copies shows
// that only until its doubts close, so the result is stored in the shard's note. While the shard is
// lost, the note says how to recognize its files:
//
//   modified_at  The lost files are no newer than this, and every later write is. It is 0 if the
//                files are on other disks, whose return Apply() handles.
//   bytes        A copy with less than half of this size lacks some of the lost files.
//   new_bytes    It implies points once writes have created the shard again.
//
// Growth is never evidence. Writes can reach any size between two listings, and a restarted node
// counts its last log segment twice.
//
// Layer: supervisor/losses. Pure.
#pragma once

#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// Where a shard's points may be, other than on its owners.
struct OtherHolders {
  bool has_job = false;
  bool may_have_stray = false;  ///< Another node has points of it, or has not been listed yet.
};

/// Returns the note that follows from the stored one. Commit it no later than the review's changes
/// of the shard's copies, because it rests on the difference between those and the record.
[[nodiscard]] model::ShardNote ReviewLoss(const model::Cluster& cluster, const CensusReport& report,
                                          const model::Shard& shard, model::ShardNote note,
                                          OtherHolders others);

/// Whether the node's copy of a lost shard has files whose age a later write hides from the
/// listing. Only a stream shows that age, and this copy is safe to flush for one.
[[nodiscard]] bool MayHoldLostFiles(const CensusReport& report, const DataNodeReport& node,
                                    const model::ShardNote& note);
/// The note after the stream of such a copy has shown a file from the note's time or before.
[[nodiscard]] model::ShardNote NoteOfOlderFile(model::ShardNote note, const ListedCopy& copy);
/// The note of a lost shard once the leader adopts `stray`, as it was listed before any flush. The
/// loss ends if the stray is large enough, and cannot hold only later writes.
[[nodiscard]] model::ShardNote NoteOfAdoption(model::ShardNote note, const ListedCopy& stray);

}  // namespace almanac::supervisor
