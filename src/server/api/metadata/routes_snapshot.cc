// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// GET /?index=N: the whole metadata, as soon as there is more than the caller has seen.
//
// Contracts 11 and 34: below our Index, answered at once; level, held until the next change; above
// it, either this node lags (held until it has caught up) or the caller comes from another history
// (full state at the next command). A node of no cluster sends whoever has seen more to another
// one. A member that has just started answers nobody before it knows how far the group is. With
// consistent=true the leader alone answers, after a read barrier.
//
// Contract 12: with `delta`, the response is the change alone where possible. With `wait`, a poll
// ends after that many milliseconds.
//
// A data node has no timeout and adopts any state that it gets. It therefore receives an error from
// a server that has no metadata, and instead of being held by a server that cannot follow.
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "base/numbers.h"
#include "model/cluster.h"
#include "server/api/routes.h"
#include "server/failover/data_node_requests.h"
#include "server/watch/deltas.h"
#include "server/watch/poll_barrier.h"

namespace almanac::server::routes {
namespace {

/// How much the caller wants to be sure of.
enum class Read { kCommitted, kLinearizable };

/// Answers the caller, who has seen `seen`, or holds him until there is something to say. On his
/// loop; also what those who were held for another reason go through again.
void AnswerFrom(const CallPtr& call, MetaIndex seen, Read read, Deadline until = Deadline::max());

constexpr std::uint64_t kWaitMillisMax = 60'000;

/// Responds with a delta, and returns true, if the caller asked for one and it can be made.
bool AnswerWithDelta(const CallPtr& call, const store::View& view) {
  if (IsDataNode(call->request())) return false;
  Deltas& deltas = call->context().reads.hub.deltas();
  deltas.NoteSent(view.cluster->index());
  const auto parameters = http::QueryParameters(call->request().raw_query);
  const auto request = ParseDeltaRequest(parameters.Get("delta").value_or(""));
  if (!request) return false;
  const Hashes hashes = call->principal().is_internal() ? Hashes::kShown : Hashes::kBlanked;
  const std::optional<Rope> delta = deltas.For(*request, view.cluster, hashes);
  if (!delta) return false;
  // Only a 200 is compressed.
  call->ReplyShared(226, "application/octet-stream", [&bytes = *delta] { return bytes; }, nullptr);
  return true;
}

/// Whether a delta needs the caller's version to be redacted first. That takes time in proportion
/// to the metadata; the deltas that follow cost only what has changed.
bool NeedsFirstRedaction(const CallPtr& call) {
  if (call->principal().is_internal()) return false;
  const auto parameters = http::QueryParameters(call->request().raw_query);
  const auto request = ParseDeltaRequest(parameters.Get("delta").value_or(""));
  if (!request || request->has_rejected) return false;
  const auto base = call->context().reads.hub.deltas().history().Find(request->index);
  return base != nullptr && base->redacted.Get() == nullptr;
}

void AnswerInFull(const CallPtr& call, const store::View& view) {
  const ApiContext& context = call->context();
  EncodedView& encoded =
      call->principal().is_internal() ? context.reads.encoded : context.reads.encoded_for_users;
  encoded.Prepare(view.cluster, call->WantsGzip(), context.workers.questions,
                  [call, &encoded, cluster = view.cluster] {
                    call->ReplyShared(
                        200, "application/octet-stream", [&] { return encoded.Plain(cluster); },
                        [&] { return encoded.Gzip(cluster); });
                  });
}

void Answer(const CallPtr& call, const store::View& view) {
  if (OpenPoll* poll = call->poll()) {
    poll->NoteAnswer(view.cluster->index(), call->context().clock.Now());
  }
  if (NeedsFirstRedaction(call)) {
    const bool is_queued = call->context().workers.bulk.Submit([call, view] {
      if (!AnswerWithDelta(call, view)) AnswerInFull(call, view);
    });
    if (!is_queued) AnswerInFull(call, view);
  } else if (!AnswerWithDelta(call, view)) {
    AnswerInFull(call, view);
  }
}

/// Ends a poll whose time is over. The headers tell the client whether this server is worth asking.
void AnswerUnchanged(const CallPtr& call) {
  const ApiContext& context = call->context();
  const MetaIndex index = context.store.view()->cluster->index();
  call->SetHeader("Influxdb-Metaindex", std::to_string(index.value()));
  if (context.member.LeaderAddress().raft.empty()) call->SetHeader("Almanac-Stale", "true");
  call->Empty(204);
}

constexpr const char* kInNoCluster = "this server belongs to no cluster; ask another one";

/// Answers with an error, and returns true, if the cluster has replaced this server's directory.
bool RefuseIfSuperseded(const CallPtr& call) {
  if (call->context().member.standing() != Standing::kSuperseded) return false;
  call->Fail(IsDataNode(call->request()) ? 500 : 503,
             "this server's meta directory is superseded; ask another server");
  return true;
}

/// Answers a data node with an error, and returns true, if this server has no metadata to give it.
bool RefuseDataNodeWithoutMetadata(const CallPtr& call) {
  if (!IsDataNode(call->request())) return false;
  const NodeState state = call->context().member.identity().state;
  if (state != NodeState::kNew && state != NodeState::kJoining) return false;
  if (state == NodeState::kNew) call->context().member.OnPolledByDataNode();
  call->Fail(500, state == NodeState::kNew
                      ? kInNoCluster
                      : "this server is still joining the cluster; ask another one");
  return true;
}

/// Answers a data node with an error, and returns true, if its poll must not wait at this server.
bool RefuseToHoldDataNode(const CallPtr& call) {
  if (!IsDataNode(call->request())) return false;
  const Status following = call->context().reads.failover.CheckFollowing();
  if (!following) call->Fail(500, following.error().message);
  return !following;
}

/// Returns true for the first poll of a data node after its start, if it may have missed a reorder.
bool NeedsTheOrder(const CallPtr& call) {
  return IsDataNode(call->request()) &&
         call->context().reads.failover.starting_nodes().Take(call->request().remote_address);
}

/// Parks the call on its loop until `when` holds; then `go_on` has it.
void Hold(const CallPtr& call, WakeWhen when, MetaIndex seen,
          std::function<void(const store::View&)> go_on, Deadline until = Deadline::max()) {
  if (RefuseToHoldDataNode(call)) return;
  const bool is_data_node = IsDataNode(call->request());
  auto note = is_data_node ? call->context().reads.failover.NoteHeldPoll() : nullptr;
  const Instant began = call->context().clock.Now();
  const auto parked = call->context().reads.hub.Park(
      when, seen,
      [call, began, note = std::move(note),
       go_on = std::move(go_on)](Result<std::shared_ptr<const store::View>> view) {
        if (!view && view.error().code == ErrorCode::kTimeout) return AnswerUnchanged(call);
        if (!view) return call->Fail(500, view.error().message);
        // Set before its state is emptied, which is news to nobody.
        if (call->context().member.identity().state == NodeState::kRemoved) {
          return call->Fail(500, kRemovedFromCluster);
        }
        if (call->context().reads.departed.Contains(call->request().remote_address, began)) {
          return call->Fail(500, "a data node of this host was removed from the cluster");
        }
        go_on(**view);
      },
      is_data_node ? ReaderKind::kDataNode : ReaderKind::kOther, until);
  call->exchange().OnDisconnect([parked, &hub = call->context().reads.hub] { hub.Forget(parked); });
}

void Hold(const CallPtr& call, WakeWhen when, MetaIndex seen, Deadline until = Deadline::max()) {
  Hold(call, when, seen, [call](const store::View& view) { Answer(call, view); }, until);
}

/// The caller knows more than a node that belongs to nobody, as one does that has lost its files
/// and waits to be added again. Held, an old data node would wait here for the changes of a cluster
/// that goes on without this node; so it is to ask another server.
void KnowsLess(const CallPtr& call) { call->Fail(500, kInNoCluster); }

/// The caller has seen an Index that this node did not have when the question began. `group_index`
/// is one that the group surely has; nothing: nobody can say, and the question is asked again after
/// the next change.
void HoldFromTheFuture(const CallPtr& call, MetaIndex seen, MetaIndex before,
                       std::optional<MetaIndex> group_index) {
  // It may have been removed while the question was under way, and woken all who waited before.
  if (call->context().member.IsUnjoined()) return KnowsLess(call);
  const MetaIndex have = call->context().store.view()->cluster->index();
  // What came meanwhile may be what the caller waits for.
  if (seen <= have) return AnswerFrom(call, seen, Read::kCommitted);
  if (!group_index) {
    Hold(call, WakeWhen::kIndexMoves, have,
         [call, seen](const store::View&) { AnswerFrom(call, seen, Read::kCommitted); });
  } else if (seen <= *group_index) {
    Hold(call, WakeWhen::kIndexAbove, seen);
  } else {
    // Another history: answered with the next change, which may have come.
    Hold(call, WakeWhen::kIndexMoves, before);
  }
}

void AskTheLeader(const CallPtr& call, MetaIndex seen, MetaIndex before) {
  if (RefuseToHoldDataNode(call)) return;
  const ApiContext& context = call->context();
  const auto continue_on_loop = [call, seen, before](std::optional<MetaIndex> group_index) {
    call->exchange().loop().Post(
        [call, seen, before, group_index] { HoldFromTheFuture(call, seen, before, group_index); });
  };
  context.store.ReadBarrier([call, seen, continue_on_loop](Status passed) {
    const ApiContext& ctx = call->context();
    if (passed) {
      continue_on_loop(ctx.store.view()->cluster->index());
      return;
    }
    ctx.reads.group_index.Ask(continue_on_loop);
  });
}

/// On a member that has just started: waits until it may answer. `seen` is an Index from before
/// that: what this node has once it has caught up is as new as that, or another history.
void AnswerWhenReadable(const CallPtr& call, MetaIndex seen, Deadline until) {
  const ApiContext& context = call->context();
  // Before the look at what this node is: a state that is emptied meanwhile is not the one
  // answered.
  const auto view = context.store.view();
  const bool is_ahead = seen > view->cluster->index();
  if (context.member.identity().state == NodeState::kRemoved) {
    return call->Fail(500, kRemovedFromCluster);
  }
  if (RefuseDataNodeWithoutMetadata(call)) return;
  if (is_ahead && context.member.IsUnjoined()) return KnowsLess(call);
  switch (context.member.readability()) {
    case Member::Readability::kStale:
      if (is_ahead) return AskTheLeader(call, seen, view->cluster->index());
      call->SetHeader("Almanac-Stale", "true");
      [[fallthrough]];
    case Member::Readability::kFresh:
      if (IsDataNode(call->request()) && !view->cluster->private_state().meta_node_order.empty()) {
        context.reads.failover.starting_nodes().Add(call->request().remote_address);
      }
      Answer(call, *view);
      return;
    case Member::Readability::kNotYet:
      if (RefuseIfSuperseded(call)) return;
      break;
  }
  FirstReads& reads = context.reads.first_reads;
  http::Loop& loop = call->exchange().loop();
  const auto is_parked = std::make_shared<bool>(true);  // Confined to the loop.
  const auto ticket = reads.Park(loop, [call, seen, until, is_parked](const Status& status) {
    if (!std::exchange(*is_parked, false)) return;
    if (status) return AnswerWhenReadable(call, seen, until);
    // As a poll that is held when the server stops; else the caller is to ask another server.
    call->Fail(status.error().code == ErrorCode::kClosed ? 500 : 503, status.error().message);
  });
  call->exchange().OnDisconnect([ticket, &reads] { reads.Forget(ticket); });
  if (until == Deadline::max()) return;
  loop.PostAfter(until - context.clock.Now(), [weak = std::weak_ptr(call), is_parked, ticket] {
    const CallPtr waiting = weak.lock();
    if (waiting == nullptr || !std::exchange(*is_parked, false)) return;
    waiting->context().reads.first_reads.Forget(ticket);
    AnswerUnchanged(waiting);
  });
}

void Unreadable(const CallPtr& call, const std::string& parameter) {
  call->SetHeader("X-Content-Type-Options", "nosniff");
  call->Reply(400, "text/plain; charset=utf-8", "error parsing " + parameter + "\n");
}

void AnswerFrom(const CallPtr& call, MetaIndex seen, Read read, Deadline until) {
  // Before the look at what this node is, as above.
  const auto view = call->context().store.view();
  const MetaIndex have = view->cluster->index();
  if (RefuseDataNodeWithoutMetadata(call)) return;
  if (call->context().member.identity().state == NodeState::kRemoved) {
    // What is here is nobody's state, and nothing will ever change: the caller is to ask another
    // server.
    call->Fail(500, kRemovedFromCluster);
  } else if (seen < have) {
    if (seen == MetaIndex() && read == Read::kCommitted) {
      AnswerWhenReadable(call, seen, until);
    } else {
      Answer(call, *view);
    }
  } else if (seen == have) {
    if (NeedsTheOrder(call)) return Answer(call, *view);
    Hold(call, WakeWhen::kIndexAbove, seen, until);
  } else if (call->context().member.IsUnjoined()) {
    KnowsLess(call);
  } else if (until != Deadline::max()) {
    // Asking the leader may take longer than the poll. The 204 shows the caller that it is ahead.
    Hold(call, WakeWhen::kIndexAbove, seen, until);
  } else {
    AskTheLeader(call, seen, have);
  }
}

/// Only the leader can, once a quorum has confirmed that it still leads: one that is deposed or cut
/// off has nothing to say, however much it holds.
void AnswerAfterBarrier(const CallPtr& call, MetaIndex seen, Deadline until) {
  call->context().store.ReadBarrier([call, seen, until](Status passed) {
    if (!passed) {
      call->Fail(passed.error());
    } else {
      call->exchange().loop().Post(
          [call, seen, until] { AnswerFrom(call, seen, Read::kLinearizable, until); });
    }
  });
}

}  // namespace

void Snapshot(const CallPtr& call) {
  const auto parameters = http::QueryParameters(call->request().raw_query);
  const auto index = ParseUnsigned(parameters.Get("index").value_or(""));
  const auto consistent = parameters.Get("consistent").value_or("false");
  const auto delta = parameters.Get("delta");
  Deadline until = Deadline::max();
  if (const auto wait = parameters.Get("wait")) {
    const auto millis = ParseUnsigned(*wait);
    if (!millis) return Unreadable(call, "wait");
    if (*millis > kWaitMillisMax) {
      return Unreadable(call, "wait: at most " + std::to_string(kWaitMillisMax) + " milliseconds");
    }
    until =
        call->context().clock.Now() + std::chrono::milliseconds(static_cast<std::int64_t>(*millis));
  }
  if (!index) {
    Unreadable(call, "index");
  } else if (delta && !ParseDeltaRequest(*delta)) {
    Unreadable(call, "delta");
  } else if (consistent == "true") {
    AnswerAfterBarrier(call, MetaIndex(*index), until);
  } else if (consistent == "false") {
    if (IsDataNode(call->request()) && call->principal().is_internal()) {
      call->set_poll(call->context().reads.barrier.NotePoll(MetaIndex(*index)));
    }
    AnswerFrom(call, MetaIndex(*index), Read::kCommitted, until);
  } else {
    Unreadable(call, "consistent");
  }
}

void ReportPolls(const CallPtr& call) {
  const auto known = ParsePollCounts(call->Parameter("known"));
  if (!known) return call->Fail(400, "known must be a list of INDEX:NODES, separated by commas");
  call->context().reads.barrier.Report(*known, call->exchange().loop(), [call](std::string counts) {
    call->Reply(200, "text/plain; charset=utf-8", std::move(counts));
  });
}

}  // namespace almanac::server::routes
