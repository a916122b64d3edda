// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// POST /announce: a node tells where it listens and which version it runs.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>

#include "base/limits.h"
#include "base/numbers.h"
#include "server/announcements/announcement.h"
#include "server/announcements/secret_marks.h"
#include "server/api/access/access_table.h"
#include "server/api/routes.h"
#include "server/failover/data_node_requests.h"

namespace almanac::server::routes {

namespace {

/// Times in `heard` are by the clock of their sender, which said `written` when it sent them.
void ToOwnClock(WallTime written, WallTime now, std::vector<Announcement>* heard) {
  std::int64_t ahead = 0;
  if (__builtin_sub_overflow(written.unix_nanos, now.unix_nanos, &ahead)) return;
  for (Announcement& each : *heard) {
    if (!each.time) continue;
    std::int64_t& time = each.time->unix_nanos;
    // Beyond what a clock can show is as far as it can.
    if (__builtin_sub_overflow(time, ahead, &time)) {
      using Limits = std::numeric_limits<std::int64_t>;
      time = ahead < 0 ? Limits::max() : Limits::min();
    }
  }
}

/// Announcements are stored by address, so one of another type also counts for the node there.
bool SpeaksForDataNode(const Announcement& announcement, const store::Store& store) {
  if (announcement.node_type != "meta") return true;
  const auto view = store.view();
  return std::ranges::any_of(
      view->cluster->public_state().data_nodes->nodes,
      [&](const model::Node& node) { return node.tcp_address == announcement.tcp_address; });
}

}  // namespace

void Announce(const CallPtr& call) {
  auto request = ParseAnnounceRequest(call->request().body);
  if (!request) {
    call->Fail(request.error());
    return;
  }
  if (const Status may = CheckCase(call->principal(), Case::kAnnounceDataNode);
      !may && SpeaksForDataNode(request->own, call->context().store)) {
    call->Fail(may.error());
    return;
  }
  // Data nodes name no time of their own.
  if (const auto written = request->own.time) {
    const WallTime now = call->context().clock.WallNow();
    ToOwnClock(*written, now, &request->heard);
    request->own.clock_offset = Duration(ClampedSum(written->unix_nanos, -now.unix_nanos));
  }
  if (call->context().access.auth.IsSignedWithPreviousSecret(call->request())) {
    request->own.status = kPreviousSecretStatus;
  }
  AnnouncementTable& table = call->context().observed.announcements;
  if (const Status heard = table.Hear(std::move(request->own)); !heard) {
    call->Fail(heard.error());
    return;
  }
  // Hearsay counts from nodes of the cluster only: it can speak for anybody.
  if (call->principal().is_internal()) table.Merge(std::move(request->heard));
  call->Empty(204);
}

void NoteRefusedNode(const CallPtr& call, const Error& refusal) {
  // Bounds the work for an unauthenticated caller; the gossip of 200 nodes fits.
  constexpr std::size_t kRefusedBodyBytesMax = 64 * limits::kKiB;
  // kInvalid: the token is wrong, and there is no admin user yet.
  const bool is_credential =
      refusal.code == ErrorCode::kUnauthenticated || refusal.code == ErrorCode::kInvalid;
  if (!is_credential || call->request().body.size() > kRefusedBodyBytesMax) return;
  const auto view = call->context().store.view();
  const model::PublicState& state = view->cluster->public_state();
  if (call->request().method == "GET") {
    if (!IsDataNode(call->request())) return;
    for (const std::string& node : call->context().reads.departed.DataNodesAt(
             call->request().remote_address, *state.data_nodes)) {
      static_cast<void>(call->context().observed.announcements.Hear(RefusedPollMark(node)));
    }
    return;
  }
  const auto request = ParseAnnounceRequest(call->request().body);
  if (!request) return;
  const std::string& address = request->own.tcp_address;
  const auto is_sender = [&](const model::Node& node) { return node.tcp_address == address; };
  if (std::ranges::any_of(state.data_nodes->nodes, is_sender) ||
      std::ranges::any_of(state.meta_nodes->nodes, is_sender)) {
    static_cast<void>(call->context().observed.announcements.Hear(RefusalMark(address)));
  }
}

}  // namespace almanac::server::routes
