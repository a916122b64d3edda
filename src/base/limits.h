// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Every limit of the system, each with its unit and the reason for its size. Reaching one is a
// clear error.
//
// Layer: base.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace almanac::limits {

inline constexpr std::size_t kKiB = 1024;
inline constexpr std::size_t kMiB = 1024 * kKiB;

// HTTP (contracts 24).
/// Body of /execute, and one log entry: SetData may carry the whole metadata.
inline constexpr std::size_t kExecuteBodyBytesMax = 64 * kMiB;
/// Every other request body.
inline constexpr std::size_t kBodyBytesMax = 1 * kMiB;
/// Request bodies in memory at once, of one listener: a few of the largest, and the usual small
/// ones. Bodies are read before anybody knows who sends them.
inline constexpr std::size_t kBodyBytesInMemoryMax = 256 * kMiB;
/// Request line and headers together; generous for tokens, small for floods.
inline constexpr std::size_t kHeaderBytesMax = 32 * kKiB;
/// Header fields of one request: several times what browsers and proxies send.
inline constexpr std::size_t kHeaderFieldsMax = 128;
/// Open connections of one listener; the file-descriptor limit of a service is 20,000 and more.
inline constexpr std::size_t kConnectionsMax = 16384;
/// From the first byte of a request (or the connection's start) to its last.
inline constexpr std::chrono::seconds kRequestReadTimeout{30};
/// An idle keep-alive connection.
inline constexpr std::chrono::seconds kIdleTimeout{300};
/// Writing one answer to a client that reads nothing.
inline constexpr std::chrono::seconds kResponseWriteTimeout{60};
/// From a connection's start to the end of its TLS handshake.
inline constexpr std::chrono::seconds kTlsHandshakeTimeout{10};
/// TLS handshakes of one server under way at once (some 40 KiB each); the others wait.
inline constexpr std::size_t kTlsHandshakesMax = 1024;
/// Form or query parameters in one request.
inline constexpr std::size_t kParametersMax = 64;

// Proposals (contracts 30).
/// A proposal without an outcome for this long is answered as unknown.
inline constexpr std::chrono::seconds kProposalTimeout{10};
/// Proposals that wait at once, and their bytes; more is kExhausted.
inline constexpr std::size_t kProposalsPendingMax = 65536;
inline constexpr std::size_t kProposalBytesPendingMax = 64 * kMiB;

// Removals of members (contracts 18).
/// Under way at once; an operator removes one after the other.
inline constexpr std::size_t kRemovalsMax = 64;
/// Finished ones that are remembered, so that a repeated request is answered.
inline constexpr std::size_t kFinishedRemovalsKept = 16;
/// What a caller may name its request.
inline constexpr std::size_t kRequestNameBytesMax = 64;

// Leases.
/// Names that are held or were held last; a cluster uses a handful.
inline constexpr std::size_t kLeasesMax = 1024;
inline constexpr std::size_t kLeaseNameBytesMax = 255;

// Announcements.
/// Nodes that a server keeps in mind: more than any cluster has.
inline constexpr std::size_t kAnnouncementsMax = 2048;
/// Each of an announcement's texts; the longest address of a name and a port fits.
inline constexpr std::size_t kAnnouncementTextBytesMax = 262;
/// What one server tells another at once: well below what a request may carry.
inline constexpr std::size_t kGossipBytesMax = 768 * kKiB;

// Data nodes.
/// One answer: the list of a node's shards, some 200 bytes each.
inline constexpr std::size_t kDataNodeAnswerBytesMax = 64 * kMiB;

// Peers.
/// One frame between peers: a full append (max_size_per_msg) around one largest entry, with room
/// for its envelope.
inline constexpr std::size_t kPeerFrameBytesMax = 80 * kMiB;
/// Queued for one peer before its connection counts as unreachable.
inline constexpr std::size_t kPeerQueueBytesMax = 256 * kMiB;
/// Chunk of a streamed snapshot.
inline constexpr std::size_t kSnapshotChunkBytes = 256 * kKiB;
/// From connecting to the end of the handshake: round trips and four hashes, with room for a slow
/// line.
inline constexpr std::chrono::seconds kHandshakeTimeout{5};
/// For a peer's name: resolvers wait 5 s and more for each name server that says nothing.
inline constexpr std::chrono::seconds kLookUpTimeout{30};
/// Strangers in the middle of a handshake; more, and the oldest goes, silent ones first.
inline constexpr std::size_t kHandshakesPendingMax = 256;
/// Between attempts to reach a peer: short enough to cost no election, long enough to load nobody.
inline constexpr std::chrono::milliseconds kReconnectPauseMin{20};
inline constexpr std::chrono::milliseconds kReconnectPauseMax{1000};
/// A snapshot stream of which nothing moves: longer than the fsync of a large file on a slow disk.
inline constexpr std::chrono::seconds kSnapshotProgressTimeout{30};
/// Members that a configuration may list, in any of its lists; groups have 3, 5 or 7.
inline constexpr std::size_t kMembersMax = 64;

// Model.
/// Longest database or retention policy name, in bytes (reference).
inline constexpr std::size_t kNameBytesMax = 255;
/// Owners that one new shard group may have over all its shards: many hundred data nodes, each with
/// copies of what the others have. Without a limit their number is the square of the data nodes'.
inline constexpr std::size_t kGroupOwnersMax = 65536;

// Wire.
/// About what the structs decoded from one command may take in memory: few bytes on the wire can
/// ask for large structs. A command of 64 MiB full of shard groups with three owners each stays
/// below it.
inline constexpr std::size_t kDecodedBytesMax = 1024 * kMiB;

// Exactly once (contracts 10).
inline constexpr std::size_t kOutcomesPerClientMax = 64;
inline constexpr std::size_t kClientsMax = 65536;
inline constexpr std::size_t kOutcomesMax = 65536;
inline constexpr std::chrono::hours kClientIdleMax{1};
/// No limit drops a client that was used within this much cluster time: its first command may still
/// be on its way a second time (docs/internals/decisions/0015).
inline constexpr std::chrono::minutes kClientKeptMin{2};
/// Until when after the first attempt a client sends its sequence 1 again. The rest is for clocks
/// that are corrected, and for copies that are late.
inline constexpr std::chrono::seconds kFirstSequenceRetryMax{90};
/// What is kept of an error: all of it, unless the command named something far longer than a name
/// may be. All outcomes together stay below 64 MiB.
inline constexpr std::size_t kOutcomeErrorBytesMax = kKiB;

// Passwords.
/// Right passwords that a process remembers, each 32 bytes: more than a cluster has users.
inline constexpr std::size_t kPasswordsKnownMax = 16384;
/// Checks that wait for a worker: 4 s of one processor. More, and callers are told to come again.
inline constexpr std::size_t kPasswordChecksMax = 64;
/// Callers that wait for these checks: as many as there can be connections.
inline constexpr std::size_t kPasswordCallersMax = 16384;

// Starting, joining, stopping (contracts 16, 34, 35).
inline constexpr std::chrono::seconds kCatchUpTimeout{30};
/// At once, on one node; more are told to come again. Each holds one of eight workers.
inline constexpr std::size_t kJoinsMax = 6;
/// A node that is about to be added waits this long for it: founding a group takes a second or two.
inline constexpr std::chrono::seconds kReservationTime{10};
inline constexpr std::chrono::seconds kHandoverTimeout{2};
inline constexpr std::chrono::seconds kStaleReadAfter{10};

/// A configuration or profile file.
inline constexpr std::size_t kTomlFileBytesMax = kMiB;

}  // namespace almanac::limits
