// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The Raft engine behind a C interface: a pure state machine without threads, clocks, sockets or
// files.
//
// Layer: engine; only src/consensus/raft includes this. Behind it is the Rust crate beside it, a
// wrapper around raft-rs which also holds the guards against that core's traps (src/guards.rs lists
// them all). Durability, transport, time and the state machine are the caller's.
//
// Threads: one engine, one thread at a time, eng_ready_free included. No call blocks, or reads a
// clock, a file, a socket or a source of randomness (but the core's own generator, whose draws are
// never used).
//
// Lifetime: pointers that go in are read during the call only. What comes out lives as long as its
// comment says.
//
// Failure: a call that can refuse returns a code below, and has changed nothing then. Nothing that
// a peer sends makes the engine abort. A broken invariant inside of it does, after a line in the
// log at ENG_LOG_CRITICAL; it never unwinds into the caller.
//
// The loop of its owner:
//
//   for each frame:      eng_step; ENG_LOG_LOST: say so and stop the process; ENG_BAD_MESSAGE: drop
//                        the connection; anything else: go on
//   for each tick due:   eng_tick (few at once after a pause)
//   what became durable: in order: send its `after`, eng_on_persisted; if it had a snapshot: state
//                        and configuration come before, eng_advance_apply(its index) behind that
//   as the leader:       eng_propose everything that waits as one batch; remember index and term
//   while eng_ready gives one:
//     role or term changed away from leader: fail proposals that wait as "unknown outcome", reads
//                        as "try again": the engine forgets them without a word
//     send `now`, before the write: a leader's entries travel while it syncs
//     apply `committed`: a configuration entry by eng_apply_conf (ENG_BAD_CONF: no effect, the same
//                        on every member), an empty one not at all; an entry is the one that was
//                        proposed only if index and term match. Then eng_advance_apply
//     answer `reads` once applied >= index
//     write snapshot, entries, hard state: one write, one sync; then as for what became durable (at
//                        once where there is nothing to write)
//     eng_ready_free
//   in a joint configuration with nothing pending: eng_propose_conf without changes
//   status.snapshot_wanted_by is not 0: take a newer snapshot, then eng_compact
//   the log is too big:  a durable snapshot first, then eng_compact
//   a peer can't be reached: eng_report_unreachable
//   after each message with is_snapshot: eng_report_snapshot, good or bad
#pragma once

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/// One member of one group. Opaque.
typedef struct Engine Engine;

/// `n` bytes at `p`; `p` may be anything where `n` is 0.
typedef struct {
  const uint8_t* p;
  size_t n;
} EngBytes;

/// `n` ids at `p`. Never 0, never twice. Sorted where the engine gives them, so that the same
/// configuration is the same bytes on every member; in any order where it takes them.
typedef struct {
  const uint64_t* p;
  size_t n;
} EngIds;

// ---------------------------------------------------------------- Codes

enum {
  ENG_OK = 0,
  ENG_NOT_LEADER = -1,   ///< Only a leader can do this. Certainly did not happen.
  ENG_DROPPED = -2,      ///< Too much is uncommitted, or leadership is handed over. Did not happen.
  ENG_BAD_MESSAGE = -3,  ///< No correct member sends this: drop the connection that brought it.
  ENG_UNKNOWN_PEER = -4,  ///< The id is no member (or no voter, where one is needed). Ignore.
  ENG_LOG_LOST = -5,      ///< Committed entries that were once here are gone: stop this member.
  ENG_BAD_CONF = -6,      ///< The configuration, or the change of it, makes no sense. Unchanged.
  ENG_RANGE = -7,         ///< An index or number outside of what this call can take.
  ENG_NOT_READY = -8,     ///< Not now: an earlier entry must be applied, or become durable, first.
  ENG_OTHER = -9,         ///< The engine refused for a reason of its own; logged.
  ENG_INVALID = -10,      ///< A null pointer, an impossible size, settings that can't be.
};

// ---------------------------------------------------------------- Values

/// Types of entries. Fixed: they are on disk and on the wire.
enum {
  ENG_ENTRY_NORMAL = 0,   ///< Empty data: the first entry of a new leader's term; nothing to apply.
  ENG_ENTRY_CONF_V1 = 1,  ///< Never written by this engine, but readable.
  ENG_ENTRY_CONF_V2 = 2,
};

typedef struct {
  uint64_t index;
  uint64_t term;
  uint32_t type;  ///< ENG_ENTRY_*.
  uint32_t pad;
  EngBytes data;
  EngBytes context;
} EngEntry;

/// `commit` may lag behind on disk; `term` and `vote` may not. vote 0: nobody.
typedef struct {
  uint64_t term;
  uint64_t vote;
  uint64_t commit;
} EngHardState;

/// Joint while voters_outgoing is not empty: decisions then need a majority of both.
typedef struct {
  EngIds voters;
  EngIds learners;
  EngIds voters_outgoing;
  EngIds learners_next;  ///< Voters on their way out that stay as learners.
  uint8_t auto_leave;
} EngConf;

/// What the engine knows of a snapshot. `data` is a small token of the caller's (at most
/// ENG_SNAPSHOT_TOKEN_MAX bytes), not the state: that travels beside the engine.
typedef struct {
  uint64_t index;
  uint64_t term;
  EngConf conf;
  EngBytes data;
} EngSnapshot;

enum { ENG_SNAPSHOT_TOKEN_MAX = 64 * 1024 };

/// One outgoing message, encoded.
typedef struct {
  uint64_t to;
  uint32_t type;         ///< Of the engine's own numbering.
  uint32_t is_snapshot;  ///< 1: the snapshot at snapshot_index has to be there before these bytes.
  uint64_t snapshot_index;  ///< 0 if is_snapshot is 0.
  EngBytes bytes;
} EngMsg;

/// Leadership held after eng_read_index(context): linearizable once applied >= index.
typedef struct {
  uint64_t index;
  EngBytes context;
} EngRead;

enum { ENG_FOLLOWER = 0, ENG_CANDIDATE = 1, ENG_LEADER = 2, ENG_PRE_CANDIDATE = 3 };

/// What is to be done now. Everything in it lives until eng_ready_free(handle).
typedef struct {
  void* handle;
  uint64_t number;  ///< For eng_on_persisted. Rises by one with every Ready.
  /// The write has to be synced before `after` and eng_on_persisted. 0 with has_hard_state: only
  /// the commit index moved, which may be lost; sync it nevertheless where somebody relies on it (a
  /// removed member may go only when a quorum of the rest has the removal's commit on disk).
  uint8_t must_sync;
  uint8_t has_hard_state;
  uint8_t has_snapshot;
  uint8_t has_soft;  ///< role or leader changed.
  uint32_t role;     ///< ENG_FOLLOWER .. of this moment, changed or not.
  uint64_t leader;   ///< 0: unknown.
  // To persist, in this order: snapshot, entries, hard state.
  EngHardState hard_state;
  EngSnapshot snapshot;     ///< Received: replaces the log and the state.
  const EngEntry* entries;  ///< To append; the first may lie inside the log: cut there first.
  size_t n_entries;
  const EngEntry* committed;  ///< Committed and durable here: to apply, in order.
  size_t n_committed;
  const EngMsg* now;  ///< To send at once, before the write.
  size_t n_now;
  const EngMsg* after;  ///< To send when this Ready, and all before it, are durable.
  size_t n_after;
  const EngRead* reads;
  size_t n_reads;
} EngReady;

typedef struct {
  uint64_t id;
  uint64_t term;
  uint64_t vote;
  uint64_t leader;  ///< 0: unknown.
  uint64_t commit;
  uint64_t applied;
  uint64_t persisted;  ///< Last index known to be durable here.
  uint64_t first_index;
  uint64_t last_index;
  uint64_t transferee;          ///< Not 0: leadership is being handed over; proposals are dropped.
  uint64_t pending_conf_index;  ///< Above `applied`: a change may be under way (leader only).
  uint64_t uncommitted_bytes;   ///< Leader only.
  uint64_t snapshot_wanted_by;  ///< Not 0: this peer needs a newer snapshot than it can get.
  uint32_t role;
  uint8_t committed_in_term;  ///< An entry of `term` is committed: a leader can prove reads.
  uint8_t promotable;         ///< A voter.
  /// So many of the next ticks, at least, only count: unless something else comes in, no message
  /// and no change of role comes of them.
  uint16_t quiet_ticks;
} EngStatus;

enum { ENG_PEER_PROBE = 0, ENG_PEER_REPLICATE = 1, ENG_PEER_SNAPSHOT = 2 };

/// A leader's view of one member, itself included.
typedef struct {
  uint64_t id;
  uint64_t matched;  ///< Everything up to here is durable there.
  uint64_t next;
  uint64_t pending_snapshot;
  uint8_t state;  ///< ENG_PEER_*.
  uint8_t paused;
  uint8_t recent_active;
  uint8_t learner;
  uint32_t pad;
} EngPeer;

/// Called inside calls into the engine, on their thread; must not call back into it. `text` is not
/// terminated and lives for this call.
typedef void (*EngLogFn)(void* context, uint32_t level, const char* text, size_t n);

/// Levels of log lines.
enum {
  ENG_LOG_CRITICAL = 1,  ///< The engine aborts right after this.
  ENG_LOG_ERROR = 2,
  ENG_LOG_WARNING = 3,
  ENG_LOG_INFO = 4,
  ENG_LOG_DEBUG = 5,
  ENG_LOG_TRACE = 6,
};

typedef struct {
  uint64_t id;  ///< Not 0.
  /// What the state machine holds: the snapshot's index, or that of a committed entry behind it.
  uint64_t applied;
  /// Fresh at every start, from the injected randomness: election timeouts come from it alone, and
  /// it keeps ReadIndex contexts of two lives of a member apart.
  uint64_t seed;
  uint32_t election_tick;   ///< Above heartbeat_tick.
  uint32_t heartbeat_tick;  ///< Not 0.
  /// Election timeouts are drawn from [election_lo, election_hi) ticks; lo >= election_tick.
  uint32_t election_lo;
  uint32_t election_hi;
  uint64_t max_size_per_msg;  ///< Bytes of entries in one message; at least one entry goes anyway.
  uint64_t max_committed_size_per_ready;
  uint64_t max_uncommitted_size;  ///< Proposals beyond are ENG_DROPPED. Not below max_size_per_msg.
  uint32_t max_inflight_msgs;     ///< Not 0.
  uint8_t pre_vote;               ///< Booleans: 0 or 1.
  uint8_t check_quorum;
  uint8_t batch_append;
  uint8_t skip_bcast_commit;
  int64_t priority;
  uint32_t log_level;  ///< Lines above it are not made; 0: none.
#ifdef ALMANAC_GUARD_SWITCHES
  uint32_t guards_off;  ///< Bits of almanac_engine_test.h; only in the test build.
#endif
  EngLogFn log;  ///< May be null.
  void* log_ctx;
} EngConfig;

/// Kinds of membership changes.
enum { ENG_ADD_VOTER = 0, ENG_REMOVE = 1, ENG_ADD_LEARNER = 2 };

typedef struct {
  uint64_t node;
  uint32_t kind;
  uint32_t pad;
} EngChange;

/// How a change enters and leaves its joint configuration.
enum {
  ENG_TRANSITION_AUTO = 0,            ///< Joint only where more than one voter changes.
  ENG_TRANSITION_JOINT_IMPLICIT = 1,  ///< Joint; leaves by itself (not certain: see the loop).
  ENG_TRANSITION_JOINT_EXPLICIT = 2,  ///< Joint until the empty change.
};

// ---------------------------------------------------------------- Life

/// `snapshot` is the newest durable one; `entries` what follows it in the log, continuous. A first
/// member starts with a snapshot at index 1, term 1, its voters inside, and a hard state of term 1,
/// commit 1. A member that is going to join starts with index 0 and an empty configuration.
///
/// Null, with the reason in *rc and in words in the log: ENG_RANGE (a gap in the entries, terms
/// that fall), ENG_LOG_LOST (committed here, and not there any more; applied, and not committed;
/// less applied than the snapshot holds), ENG_BAD_CONF (an impossible configuration, or one at
/// index 0), ENG_INVALID (the settings). A term that only the entries or the snapshot prove is
/// taken over.
Engine* eng_create(const EngConfig* config, const EngHardState* hard_state,
                   const EngSnapshot* snapshot, const EngEntry* entries, size_t n, int32_t* rc);

/// Readys that are still out stay valid. Null is fine.
void eng_free(Engine* engine);

// ---------------------------------------------------------------- Input

/// The clock of elections stands still while one could not be held: while a sole voter's entries
/// are not durable, or a received snapshot is not installed.
void eng_tick(Engine* engine);

/// A message of a peer. ENG_OK, ENG_BAD_MESSAGE, ENG_UNKNOWN_PEER, ENG_LOG_LOST, ENG_OTHER.
/// Check with eng_msg_peek that it is from who brought it.
int32_t eng_step(Engine* engine, EngBytes message);

/// Sends the commit index to the others now, with entries where there are some for them. Where
/// skip_bcast_commit is 1 they hear of it with the next entries or heartbeat otherwise. Does
/// nothing unless this member leads.
void eng_tell_commit(Engine* engine);

/// Stands for election now. ENG_NOT_READY where this is no voter, and while entries are not durable
/// or a received snapshot is not installed. ENG_OK and nothing more for a leader, and while
/// committed configuration entries are not applied.
int32_t eng_campaign(Engine* engine);

/// All of the batch or nothing; element i gets index *first_index + i in *term. ENG_NOT_LEADER,
/// ENG_DROPPED, ENG_RANGE (more than 1 GiB). An empty batch is ENG_OK and does nothing.
int32_t eng_propose(Engine* engine, const EngBytes* batch, size_t n, uint64_t* first_index,
                    uint64_t* term);

/// Without changes: leaves the joint configuration. `context` is of the change, not of the entry.
/// ENG_NOT_LEADER, ENG_NOT_READY (another may be under way), ENG_BAD_CONF (it would be refused when
/// applied), ENG_DROPPED.
int32_t eng_propose_conf(Engine* engine, const EngChange* changes, size_t n, uint32_t transition,
                         EngBytes context, uint64_t* index);

/// For every committed configuration entry, in order. *out (valid until the next call with this
/// engine) is the configuration from here on. ENG_BAD_CONF: it has no effect, and *out is what was.
/// A leader that removes itself by it is a follower afterwards.
int32_t eng_apply_conf(Engine* engine, uint32_t entry_type, EngBytes entry_data, EngConf* out);

/// Asks for a proof of leadership; it comes as an EngRead with this context, or never (a change of
/// role). ENG_NOT_LEADER, ENG_NOT_READY (nothing committed in this term so far), ENG_RANGE (a read
/// with this context waits already).
int32_t eng_read_index(Engine* engine, EngBytes context);

/// Hands leadership to a voter. Done when the role changes; given up after an election timeout.
/// ENG_NOT_LEADER, ENG_UNKNOWN_PEER (no voter, or this one itself).
int32_t eng_transfer(Engine* engine, uint64_t to);

// ---------------------------------------------------------------- Output and its completion

int32_t eng_has_ready(const Engine* engine);

/// 1: *out is filled; 0: there is nothing to do.
int32_t eng_ready(Engine* engine, EngReady* out);

/// Null is fine.
void eng_ready_free(void* handle);

/// This Ready and all before it are durable. ENG_RANGE: a number that was not given, or was
/// reported.
int32_t eng_on_persisted(Engine* engine, uint64_t number);

/// Everything up to here is applied. ENG_RANGE: falls, or is above min(commit, persisted).
int32_t eng_advance_apply(Engine* engine, uint64_t applied);

/// `durable` is what peers get from now on (if it is newer than what they got so far); entries up
/// to `to` (at most durable->index; 0: none) are forgotten. ENG_RANGE: not applied, not durable, or
/// not of this log. ENG_BAD_CONF.
int32_t eng_compact(Engine* engine, const EngSnapshot* durable, uint64_t to);

void eng_report_unreachable(Engine* engine, uint64_t peer);

/// The peer's process seems to have ended. If this member follows it, the member forgets its leader
/// and asks for pre-votes early, but not before `delay_ticks`. A wrong report is safe.
void eng_report_gone(Engine* engine, uint64_t peer, uint32_t delay_ticks);

/// The outcome of sending an is_snapshot message with its snapshot; `ok` is 0 or 1.
void eng_report_snapshot(Engine* engine, uint64_t peer, int32_t ok);

// ---------------------------------------------------------------- Looking

void eng_status(const Engine* engine, EngStatus* out);

/// Valid until the next call with this engine that is not one of these three.
void eng_conf(const Engine* engine, EngConf* out);

/// Sorted by id; valid until the next call with this engine.
size_t eng_peers(Engine* engine, const EngPeer** out);

/// What a message says of itself.
typedef struct {
  uint64_t term;
  uint64_t from;
  uint64_t to;
  uint64_t snapshot_index;  ///< 0 where is_snapshot is 0, as the term.
  uint64_t snapshot_term;
  uint32_t type;         ///< Of the engine's own numbering.
  uint32_t is_snapshot;  ///< 1: is to be stepped only behind that snapshot's bytes.
} EngPeek;

/// Needs no engine. ENG_OK or ENG_BAD_MESSAGE.
int32_t eng_msg_peek(EngBytes message, EngPeek* out);

#ifdef __cplusplus
}
#endif
