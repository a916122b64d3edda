// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The record of what each owner's copy of a shard may lack (decision 0052).
//
// A data node omits a lost copy from its listing like one that was never written, and the next
// write creates that copy again. Only a record of the past can reveal the loss. Its terms are:
//
//   baseline   What the copy is known to have had: points (CopyState::held_at), and flushed files
//              (NodeDisk::flushed).
//   doubt      A reason why the copy may lack points. It has a cause and a log index, and stays
//              open until the event that its cause names.
//   suspicion  A doubt whose evidence also has a harmless explanation, such as a delete. It only
//              keeps the copy from standing in for another one, and causes a comparison.
//
// A drop, an expiry, disowning and GiveUpShards close every doubt. Equal replicas close all but
// kJoining and kUnloaded: a repair has succeeded or a comparison was clean, and it began later.
//
// An example, for a shard on the nodes A and B:
//
//   entry  the leader has seen                      baseline of A  doubts about A
//   10     A and B list points                      held           none
//   20     A has restarted, and omits the shard     held           kUnopened (20)
//          all meta servers restart, and a write creates the copy on A again
//   30     the same process of A lists the shard    held           kLostPoints (30)
//   40     a repair that began after 30 has ended   held           none
//
// supervisor/losses/copy_review.h compares the observations with this record, and
// supervisor/fitness says what each cause bars.
//
// Layer: model. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "model/conditions/observations.h"

namespace almanac::model {

/// The numbers are stored.
enum class DoubtCause : std::uint32_t {
  /// A job has made the node an owner before its copy had caught up. Catching up closes it.
  kJoining = 1,
  kMissedWrites = 2,    ///< A suspicion: writes may have failed on it, and no queue holds them.
  kDroppedHandoff = 3,  ///< A suspicion: a handoff queue has dropped writes for it.
  kVanished = 4,        ///< A suspicion: its running node has stopped listing it.
  kRecreated = 5,       ///< A suspicion: it was empty or absent when its node started.
  kUnopened = 6,        ///< Its node has started without it. Opening it whole closes the doubt.
  /// Its node has opened it without its files, and no delete explains that. It closes when the copy
  /// leaves NodeDisk::unloaded, or when the other owners' files shrink as after a delete.
  kUnloaded = 7,
  kLostPoints = 8,  ///< Its node lists it again, but without its earlier points.
};

/// Beyond this number of copies, only those with a doubt get a state.
inline constexpr std::size_t kCopyStatesMax = 3'000'000;

/// As in "missed-writes"; "unknown" for a number without an enumerator.
[[nodiscard]] std::string_view Name(DoubtCause cause);

/// Returns an empty state if the record has none for that copy.
[[nodiscard]] CopyState StateOfCopy(const CopyStates& record, ShardId shard, NodeId node);
/// Stores the state, or erases it if it is empty.
void PutState(CopyStates& record, CopyState state);

/// Null unless such a doubt is open.
[[nodiscard]] const Doubt* FindDoubt(const CopyState& state, DoubtCause cause);
void OpenDoubt(CopyState& state, const Doubt& doubt);
/// Returns whether such a doubt was open.
bool CloseDoubt(CopyState& state, DoubtCause cause);

/// Returns the state after `change`, whose new doubts get the index `entry`. Repeating a change has
/// no further effect.
[[nodiscard]] CopyState Amended(CopyState state, const CopyChange& change, LogIndex entry);
/// Returns the change that turns `from` into `to`, or nothing if they are equal.
[[nodiscard]] std::optional<CopyChange> ChangeBetween(const CopyState& from, const CopyState& to);

/// The index of the newest committed doubt about any copy of the shard, or 0 if none is open.
[[nodiscard]] LogIndex DoubtsAsOf(const Cluster& cluster, ShardId shard);

}  // namespace almanac::model
