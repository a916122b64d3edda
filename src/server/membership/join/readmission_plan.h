// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides the next step of re-admitting a member that came back with an empty directory.
//
// Layer: server/membership. Pure: no clock, no peers.
//
// The replicated state of a re-admission is two member records with the same addresses: the older
// is the identity that was lost, the newer is its successor. Any leader can therefore continue it.
// The meta node in the metadata is never touched, so data nodes keep its id and position.
//
//   enlist a successor -> add it as a learner -> it catches up -> remove the old voter
//                      -> promote the successor -> discard the old record
//
// The old voter goes before the successor votes. In the other order, one server would hold two
// votes for a moment, and losing its disk again would cost the quorum.
#pragma once

#include <string_view>
#include <vector>

#include "consensus/types.h"
#include "model/cluster.h"
#include "server/membership/join/reachability.h"

namespace almanac::server {

/// What answers at a member's addresses.
enum class Occupant {
  kNone,      ///< No answer, another server, or a member of another cluster.
  kEmpty,     ///< A server with an empty directory.
  kUnjoined,  ///< A server in no cluster that does not report being empty, such as a removed one.
  kMember,    ///< A server with a Raft identity of this cluster.
};

/// What the leader knows about a member's addresses beyond the replicated state.
struct AddressProbeResult {
  Occupant occupant = Occupant::kNone;
  RaftId id;  ///< Of a kMember.
  /// The server there proved the cluster secret in a Raft handshake, and reported no membership.
  bool has_proved_secret = false;
  bool is_requested = false;  ///< An `add-meta` or a join list asks for it.
};

enum class ReadmissionAction {
  kNothing,  ///< Finished, or there is nothing to re-admit.
  // Effects.
  kEnlist,       ///< Register a new raft id and hand it to the server.
  kAddLearner,   ///< Add `id` as a learner.
  kRemoveVoter,  ///< Take the lost identity `id` out of the configuration.
  kPromote,      ///< Make `id` a voter.
  kDiscard,      ///< Take `id` out of the configuration and the records.
  // Waits that end by themselves.
  kAwaitCatchUp,
  kAwaitSilence,  ///< The old identity still acknowledges entries.
  kAwaitTurn,     ///< Another server is being re-admitted.
  // Waits that may need an operator.
  kAwaitSecret,
  kAwaitQuorum,
  kAwaitServer,
  kRefuseRemoved,
};

struct ReadmissionStep {
  ReadmissionAction action = ReadmissionAction::kNothing;
  RaftId id = {};
  friend bool operator==(const ReadmissionStep&, const ReadmissionStep&) = default;
};

/// `raft` is the leader's status; it and `cluster` are read after a barrier.
[[nodiscard]] ReadmissionStep NextReadmissionStep(const model::Cluster& cluster,
                                                  const consensus::MemberStatus& raft,
                                                  const AdvertisedNode& place,
                                                  const AddressProbeResult& seen);

/// The addresses of all re-admissions that have begun and not finished.
[[nodiscard]] std::vector<AdvertisedNode> ReadmissionsUnderWay(const model::Cluster& cluster);

/// Whether the driver performs `action`, as opposed to waiting or finishing.
[[nodiscard]] constexpr bool IsEffect(ReadmissionAction action) {
  return action >= ReadmissionAction::kEnlist && action <= ReadmissionAction::kDiscard;
}

/// Why a re-admission stands at this step; empty for effects and kNothing.
[[nodiscard]] std::string_view DescribeWait(ReadmissionAction action);

}  // namespace almanac::server
