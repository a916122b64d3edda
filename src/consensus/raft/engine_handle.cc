// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Calls into the engine and back.
//
// Layer: consensus/raft.
#include "consensus/raft/engine_handle.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "consensus/raft/engine_convert.h"
#ifdef ALMANAC_GUARD_SWITCHES
#include "almanac_engine_test.h"
#endif

namespace almanac::consensus::raft {
namespace {

void WriteLog(void* /*context*/, std::uint32_t level, const char* text, std::size_t size) {
  const std::string_view message(text, size);
  switch (level) {
    case ENG_LOG_CRITICAL:
    case ENG_LOG_ERROR:
      log::Failure("raft", {{"text", message}});
      return;
    case ENG_LOG_WARNING:
      log::Warn("raft", {{"text", message}});
      return;
    case ENG_LOG_INFO:
      log::Info("raft", {{"text", message}});
      return;
    default:
      log::Debug("raft", {{"text", message}});
  }
}

#ifdef ALMANAC_GUARD_SWITCHES
std::uint32_t GuardsOff(const GuardSwitches& guards) {
  const auto off = [](bool is_on, std::uint32_t bit) { return is_on ? 0U : bit; };
  return off(guards.engine_hold_until_term_durable, ENG_GUARD_HOLD_UNTIL_DURABLE) |
         off(guards.engine_step_down_when_removed, ENG_GUARD_STEP_DOWN_WHEN_REMOVED) |
         off(guards.engine_check_snapshot_target, ENG_GUARD_SNAPSHOT_TARGET) |
         off(guards.engine_check_log_lost, ENG_GUARD_LOG_LOST) |
         off(guards.engine_check_messages, ENG_GUARD_MESSAGES) |
         off(guards.engine_check_restart, ENG_GUARD_RESTART) |
         off(guards.engine_check_ranges, ENG_GUARD_RANGES) |
         off(guards.engine_survive_bad_change, ENG_GUARD_BAD_CONF) |
         off(guards.engine_campaign_only_when_durable, ENG_GUARD_CAMPAIGN_DURABLE) |
         off(guards.engine_refuse_when_pending, ENG_GUARD_PENDING) |
         // Guarded on both sides of the interface; switched off on both.
         off(guards.unique_read_contexts, ENG_GUARD_READ_CONTEXTS) |
         off(guards.engine_refuse_bootstrap_at_zero, ENG_GUARD_BOOTSTRAP) |
         off(guards.engine_campaign_only_when_installed, ENG_GUARD_SNAPSHOT_INSTALLED);
}
#endif

EngConfig ConfigOf(const RaftCoreOptions& options, LogIndex applied) {
  EngConfig config{};
  config.id = options.self.value();
  config.applied = applied.value();
  config.seed = options.seed;
  config.election_tick = kElectionTicks;
  config.heartbeat_tick = kHeartbeatTicks;
  // Contracts 27: between 1.0 and 1.5 election timeouts.
  config.election_lo = kElectionTicks + (options.is_tie_breaker ? kTieBreakerDelayTicks : 0);
  config.election_hi = config.election_lo + kElectionTicks / 2 + 1;
  config.max_size_per_msg = options.limits.message_bytes_max;
  config.max_committed_size_per_ready = options.limits.committed_bytes_per_ready_max;
  config.max_uncommitted_size = options.limits.uncommitted_bytes_max;
  config.max_inflight_msgs = options.limits.inflight_messages_max;
  config.pre_vote = 1;
  config.check_quorum = 1;
  config.batch_append = 1;
  // Followers hear of a commit at once, since their watchers wait for it (contracts 11), or as soon
  // as the loop finds that no entries follow that could bring it (RaftCore::TellCommit).
  config.skip_bcast_commit = options.holds_commits_back ? 1 : 0;
  config.log_level = log::Enabled(log::Level::kDebug)  ? ENG_LOG_DEBUG
                     : log::Enabled(log::Level::kInfo) ? ENG_LOG_INFO
                                                       : ENG_LOG_WARNING;
  config.log = WriteLog;
#ifdef ALMANAC_GUARD_SWITCHES
  config.guards_off = GuardsOff(options.guards);
#endif
  return config;
}

std::vector<EngEntry> EntriesToC(std::span<const StoredEntry> entries) {
  std::vector<EngEntry> out;
  out.reserve(entries.size());
  for (const StoredEntry& entry : entries) {
    EngEntry e{};
    e.index = entry.index.value();
    e.term = entry.term.value();
    e.type = static_cast<std::uint32_t>(entry.type);
    e.data = ToC(entry.data);
    e.context = ToC(entry.context);
    out.push_back(e);
  }
  return out;
}

std::vector<EntryView> EntriesFromC(const EngEntry* entries, std::size_t count) {
  std::vector<EntryView> out;
  out.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    const EngEntry& e = entries[i];
    out.push_back({LogIndex(e.index), Term(e.term), static_cast<EntryType>(e.type), FromC(e.data),
                   FromC(e.context)});
  }
  return out;
}

std::vector<OutgoingMessage> MessagesFromC(const EngMsg* messages, std::size_t count) {
  // Fixed by the engine's wire format.
  constexpr std::uint32_t kHeartbeat = 8;
  constexpr std::uint32_t kHeartbeatResponse = 9;
  std::vector<OutgoingMessage> out;
  out.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    const EngMsg& m = messages[i];
    out.push_back({RaftId(m.to), m.is_snapshot != 0, LogIndex(m.snapshot_index), FromC(m.bytes),
                   m.type == kHeartbeatResponse, m.type == kHeartbeat});
  }
  return out;
}

/// Why the engine refused something that was asked of it as the leader. All of these certainly did
/// not happen.
Error RefusalOf(std::int32_t code, bool is_handing_over) {
  switch (code) {
    case ENG_NOT_LEADER:
      return {ErrorCode::kNotLeader, "this member is not the leader"};
    case ENG_DROPPED:
      if (is_handing_over) {
        return {ErrorCode::kUnavailable, "a leadership transfer is in progress; retry"};
      }
      return {ErrorCode::kExhausted, "too many entries are uncommitted; retry later"};
    case ENG_NOT_READY:
      return {ErrorCode::kUnavailable, "the previous membership change is not applied yet; retry"};
    case ENG_BAD_CONF:
      return {ErrorCode::kPrecondition, "the configuration does not allow the change"};
    case ENG_UNKNOWN_PEER:
      return {ErrorCode::kNotFound, "there is no such voter"};
    default:
      return {ErrorCode::kInternal, "the engine refused with code " + std::to_string(code)};
  }
}

std::string_view WhyNotCreated(std::int32_t code) {
  switch (code) {
    case ENG_RANGE:
      return "the log has a gap, or does not follow the newest snapshot";
    case ENG_LOG_LOST:
      return "entries that were committed are missing from the log";
    default:
      return "the log, the snapshot and the configuration are inconsistent";
  }
}

std::uint32_t KindToC(ChangeKind kind) {
  switch (kind) {
    case ChangeKind::kPromote:
      return ENG_ADD_VOTER;
    case ChangeKind::kRemove:
      return ENG_REMOVE;
    case ChangeKind::kAddLearner:
      return ENG_ADD_LEARNER;
  }
  PANIC("unknown membership change");
}

}  // namespace

Result<std::unique_ptr<EngineHandle>> EngineHandle::Create(const RaftCoreOptions& options,
                                                           const HardState& hard_state,
                                                           const SnapshotMeta& newest,
                                                           std::span<const StoredEntry> entries) {
  const EngConfig config = ConfigOf(options, newest.index);
  const EngHardState hard{hard_state.term.value(), hard_state.vote.value(),
                          hard_state.commit.value()};
  const CSnapshot snapshot(newest);
  const std::vector<EngEntry> list = EntriesToC(entries);
  std::int32_t code = ENG_OK;
  Engine* const engine =
      eng_create(&config, &hard, snapshot.get(), list.data(), list.size(), &code);
  if (engine == nullptr) return Fail(ErrorCode::kCorrupt, std::string(WhyNotCreated(code)));
  return std::unique_ptr<EngineHandle>(new EngineHandle(engine));
}

EngineHandle::~EngineHandle() { eng_free(engine_); }

void EngineHandle::Tick() { eng_tick(engine_); }

StepOutcome EngineHandle::Step(std::string_view message) {
  switch (eng_step(engine_, ToC(message))) {
    case ENG_OK:
      return StepOutcome::kTaken;
    case ENG_BAD_MESSAGE:
      return StepOutcome::kBadMessage;
    case ENG_LOG_LOST:
      return StepOutcome::kLogLost;
    default:
      return StepOutcome::kIgnored;
  }
}

bool EngineHandle::IsWhatItClaims(RaftId from, std::string_view message,
                                  const SnapshotMeta* snapshot) const {
  EngPeek peek{};
  if (eng_msg_peek(ToC(message), &peek) != ENG_OK || RaftId(peek.from) != from) return false;
  if (snapshot == nullptr) return peek.is_snapshot == 0;
  return peek.is_snapshot != 0 && LogIndex(peek.snapshot_index) == snapshot->index &&
         Term(peek.snapshot_term) == snapshot->term;
}

// Refused while entries are not durable (trap 13): nothing to campaign with then.
void EngineHandle::Campaign() { (void)eng_campaign(engine_); }

void EngineHandle::TellCommit() { eng_tell_commit(engine_); }

Result<Ordered> EngineHandle::Propose(std::span<const std::string_view> batch) {
  std::vector<EngBytes> list;
  list.reserve(batch.size());
  for (const std::string_view payload : batch) list.push_back(ToC(payload));
  std::uint64_t first = 0;
  std::uint64_t term = 0;
  const std::int32_t code = eng_propose(engine_, list.data(), list.size(), &first, &term);
  if (code == ENG_OK) return Ordered{LogIndex(first), Term(term)};
  EngStatus status{};
  eng_status(engine_, &status);
  return std::unexpected(RefusalOf(code, status.transferee != 0));
}

Result<Ordered> EngineHandle::ProposeEmpty() {
  const std::string_view nothing;
  return Propose({&nothing, 1});
}

Result<Ordered> EngineHandle::ProposeChange(ChangeKind kind, RaftId id) {
  const EngChange change{id.value(), KindToC(kind), 0};
  std::uint64_t index = 0;
  const std::int32_t code =
      eng_propose_conf(engine_, &change, 1, ENG_TRANSITION_AUTO, ToC({}), &index);
  EngStatus status{};
  eng_status(engine_, &status);
  if (code == ENG_OK) return Ordered{LogIndex(index), Term(status.term)};
  return std::unexpected(RefusalOf(code, status.transferee != 0));
}

Status EngineHandle::ProposeLeavingJoint() {
  std::uint64_t index = 0;
  const std::int32_t code =
      eng_propose_conf(engine_, nullptr, 0, ENG_TRANSITION_AUTO, ToC({}), &index);
  if (code == ENG_OK) return {};
  return std::unexpected(RefusalOf(code, false));
}

std::optional<Configuration> EngineHandle::ApplyConfiguration(EntryType type,
                                                              std::string_view data) {
  EngConf conf{};
  const std::int32_t code =
      eng_apply_conf(engine_, static_cast<std::uint32_t>(type), ToC(data), &conf);
  if (code != ENG_OK) return std::nullopt;
  return FromC(conf);
}

Status EngineHandle::ReadIndex(std::string_view context) {
  const std::int32_t code = eng_read_index(engine_, ToC(context));
  if (code == ENG_OK) return {};
  return std::unexpected(RefusalOf(code, false));
}

Status EngineHandle::Transfer(RaftId target) {
  const std::int32_t code = eng_transfer(engine_, target.value());
  if (code == ENG_OK) return {};
  return std::unexpected(RefusalOf(code, true));
}

std::optional<EngineReady> EngineHandle::TakeReady() {
  EngReady c{};
  if (eng_ready(engine_, &c) == 0) return std::nullopt;
  EngineReady ready;
  ready.handle = std::shared_ptr<void>(c.handle, eng_ready_free);
  ready.number = c.number;
  ready.must_sync = c.must_sync != 0;
  if (c.has_hard_state != 0) {
    ready.hard_state = HardState{Term(c.hard_state.term), RaftId(c.hard_state.vote),
                                 LogIndex(c.hard_state.commit)};
  }
  if (c.has_snapshot != 0) {
    ready.snapshot =
        SnapshotMeta{LogIndex(c.snapshot.index), Term(c.snapshot.term), FromC(c.snapshot.conf)};
  }
  ready.entries = EntriesFromC(c.entries, c.n_entries);
  ready.committed = EntriesFromC(c.committed, c.n_committed);
  ready.now = MessagesFromC(c.now, c.n_now);
  ready.after = MessagesFromC(c.after, c.n_after);
  for (std::size_t i = 0; i < c.n_reads; ++i) {
    ready.reads.push_back({LogIndex(c.reads[i].index), FromC(c.reads[i].context)});
  }
  return ready;
}

bool EngineHandle::OnPersisted(std::uint64_t ready_number) {
  return eng_on_persisted(engine_, ready_number) == ENG_OK;
}

bool EngineHandle::AdvanceApply(LogIndex applied) {
  return eng_advance_apply(engine_, applied.value()) == ENG_OK;
}

void EngineHandle::Compact(const SnapshotMeta& durable, LogIndex to) {
  const CSnapshot snapshot(durable);
  const std::int32_t code = eng_compact(engine_, snapshot.get(), to.value());
  CHECK(code == ENG_OK, "compacted beyond the snapshot or what is durable");
}

void EngineHandle::ReportUnreachable(RaftId peer) { eng_report_unreachable(engine_, peer.value()); }

void EngineHandle::ReportGone(RaftId peer, std::uint32_t delay_ticks) {
  eng_report_gone(engine_, peer.value(), delay_ticks);
}

void EngineHandle::ReportSnapshot(RaftId peer, bool ok) {
  eng_report_snapshot(engine_, peer.value(), ok ? 1 : 0);
}

bool EngineHandle::IsLeader() const { return GetStatus().leadership.role == Role::kLeader; }

EngineStatus EngineHandle::GetStatus() const {
  EngStatus c{};
  eng_status(engine_, &c);
  EngineStatus status;
  status.leadership.role = FromCRole(c.role);
  status.leadership.term = Term(c.term);
  status.leadership.leader = RaftId(c.leader);
  status.leadership.is_serving = c.role == ENG_LEADER && c.committed_in_term != 0;
  status.commit = LogIndex(c.commit);
  status.applied = LogIndex(c.applied);
  status.persisted = LogIndex(c.persisted);
  status.first_index = LogIndex(c.first_index);
  status.last_index = LogIndex(c.last_index);
  status.has_pending_change = c.role == ENG_LEADER && c.pending_conf_index > c.applied;
  status.snapshot_wanted_by = RaftId(c.snapshot_wanted_by);
  status.quiet_ticks = c.quiet_ticks;
  return status;
}

std::vector<PeerProgress> EngineHandle::Peers() {
  const EngPeer* peers = nullptr;
  const std::size_t count = eng_peers(engine_, &peers);
  std::vector<PeerProgress> out;
  out.reserve(count);
  for (std::size_t i = 0; i < count; ++i) {
    out.push_back({RaftId(peers[i].id), LogIndex(peers[i].matched), peers[i].learner != 0,
                   peers[i].recent_active != 0, peers[i].state == ENG_PEER_SNAPSHOT,
                   tie_breakers_.contains(RaftId(peers[i].id))});
  }
  return out;
}

}  // namespace almanac::consensus::raft
