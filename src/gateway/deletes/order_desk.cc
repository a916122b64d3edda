// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/deletes/order_desk.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "gateway/deletes/session.h"

namespace almanac::gateway {
namespace {

/// The leader runs fewer statements at once. The rest is for steps on which the node hangs.
constexpr unsigned kSessionsMax = 16;
constexpr std::chrono::milliseconds kBetweenExpiryLooks{500};

}  // namespace

// The node is on this host, and gets no secret.
OrderDesk::OrderDesk(EventLoop& loop, SharedState& shared, FileSystem& files,
                     const server::NodeConfig& config, const NodeEndpoint& node)
    : loop_(loop),
      shared_(shared),
      dialer_(std::make_unique<datanode::TcpDialer>(
          loop.clock(),
          http::ByteStreamOptions{config.uses_tls, {.insecure = true, .ca_file = ""}})),
      env_(std::make_unique<const SessionEnvironment>(
          loop.clock(), files, config, shared.traffic,
          datanode::Client(loop.clock(), *dialer_, stop_.get_token()), node.address.ToString())),
      workers_("delete", kSessionsMax, kSessionsMax) {}

OrderDesk::~OrderDesk() {
  for (const auto& [id, slot] : slots_) slot.session->End();
  stop_.request_stop();
  workers_.Stop();
}

std::string OrderDesk::Open(wire::DeleteOrder order) {
  if (order.request != 0 && !shared_.awaited.Confirm(order.request, loop_.clock().Now()))
    return "the client's request has been given up";
  for (auto next = slots_.begin(); next != slots_.end();) {
    const auto& [id, slot] = *next++;
    if (slot.session->order().database != order.database) continue;
    slot.session->End();
    if (slot.is_working)
      return "an interrupted delete is still running; wait for it, or restart the node if it hangs";
    Expire(id, /*looks_again=*/false);
  }
  if (slots_.size() >= kSessionsMax || slots_.contains(order.session))
    return "too many deletes are running; repeat the statement";
  const std::uint64_t id = order.session;
  slots_[id].session = std::make_shared<Session>(*env_, std::move(order));
  Expire(id, /*looks_again=*/true);
  return "";
}

void OrderDesk::Take(std::string_view message, Reply reply) {
  using enum wire::DeleteStep;
  const Result<wire::DeleteOrder> order = wire::DecodeOrder(message);
  if (!order) return reply({true, order.error().message});
  const std::uint64_t id = order->session;
  if (order->step == kOpen) {
    if (std::string why = Open(*order); !why.empty()) return reply({true, std::move(why)});
  }
  const auto found = slots_.find(id);
  if (order->step == kClose) {
    if (found != slots_.end()) found->second.session->End();
    Expire(id, /*looks_again=*/false);
    return reply({true});
  }
  if (found == slots_.end() || found->second.session->is_over() || found->second.reply ||
      (found->second.is_working && order->step != kWait)) {
    return reply({true, "the gateway has restarted, or has had no order in time"});
  }
  Slot& slot = found->second;
  slot.session->Renew();
  static_cast<void>(shared_.awaited.Confirm(slot.session->order().request, loop_.clock().Now()));
  slot.reply = std::move(reply);
  if (order->step != kWait) Start(id, order->step);
  if (!slot.is_working) return Answer(id);
  loop_.RunAt(loop_.clock().Now() + wire::kOrderHold, [this, id, number = slot.replies] {
    const auto held = slots_.find(id);
    if (held != slots_.end() && held->second.replies == number) Answer(id);
  });
}

// A slot stays while its step runs, so the worker needs no share of the session.
void OrderDesk::Start(std::uint64_t id, wire::DeleteStep step) {
  Slot& slot = slots_.at(id);
  slot.answer = {true, "the gateway is stopping"};
  slot.is_working = workers_.Submit([this, id, step, session = slot.session.get()] {
    loop_.Post([this, id, answer = session->Run(step)] {
      slots_.at(id).is_working = false;
      slots_.at(id).answer = answer;
      Answer(id);
      Expire(id, /*looks_again=*/false);
    });
  });
}

void OrderDesk::Answer(std::uint64_t id) {
  Slot& slot = slots_.at(id);
  if (!slot.reply) return;
  ++slot.replies;
  std::exchange(slot.reply, nullptr)(
      slot.is_working ? wire::DeleteAnswer{false, slot.session->obstacle()} : slot.answer);
}

void OrderDesk::Expire(std::uint64_t id, bool looks_again) {
  const auto found = slots_.find(id);
  if (found == slots_.end()) return;
  if (found->second.session->is_over()) {
    found->second.session->End();
    if (!found->second.is_working) slots_.erase(found);
  } else if (looks_again) {
    loop_.RunAt(loop_.clock().Now() + kBetweenExpiryLooks, [this, id] { Expire(id, true); });
  }
}

}  // namespace almanac::gateway
