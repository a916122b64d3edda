// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/restore_client.h"

#include <utility>

#include <boost/json.hpp>

#include "base/os/await.h"
#include "ctl/jobs/job_client.h"
#include "ctl/wait.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::seconds kRestoreRenewalInterval{2};
/// Enough for several elections.
constexpr std::chrono::seconds kRestoreLeaderPatience{30};
constexpr std::chrono::milliseconds kRestoreRetryInterval{250};
constexpr int kHeldStatus = 423;

boost::json::object RestoreReplyObject(const std::string& body) {
  boost::json::error_code error;
  boost::json::value value = boost::json::parse(body, error);
  return value.is_object() ? std::move(value.get_object()) : boost::json::object();
}

ShownRestore ParseShownRestore(const boost::json::object& object) {
  const auto elements = [](const boost::json::object& parent, std::string_view key) {
    const boost::json::value* list = parent.if_contains(key);
    return list != nullptr && list->is_array() ? list->get_array() : boost::json::array();
  };
  ShownRestore restore{http::JsonNumber(object, "id"),
                       http::JsonText(object, "backup"),
                       http::JsonText(object, "source"),
                       {},
                       {}};
  for (const boost::json::value& name : elements(object, "databases")) {
    if (name.is_string()) restore.databases.emplace_back(name.get_string());
  }
  for (const boost::json::object& shard : JsonObjects(object, "shards")) {
    restore.shards.push_back(
        {ShardId(http::JsonNumber(shard, "source")), ShardId(http::JsonNumber(shard, "id"))});
    for (const boost::json::value& owner : elements(shard, "owners")) {
      boost::json::error_code error;
      restore.shards.back().owners.emplace_back(owner.to_number<std::uint64_t>(error));
    }
  }
  return restore;
}

}  // namespace

Answer RestoreClient::Ask(Question question) {
  if (servers_.empty()) servers_ = FindWitnesses(invocation_, invocation_.flags().bind);
  const Clock& clock = invocation_.environment().clock;
  const Duration timeout = invocation_.flags().timeout;
  const Duration patience = timeout > Duration::zero() ? timeout : kRestoreLeaderPatience;
  Answer answer;
  static_cast<void>(PollUntil(clock, clock.Now() + patience, kRestoreRetryInterval, [&] {
    question.address = servers_[current_];
    sent_at_ = clock.Now();
    answer = invocation_.Ask(question);
    if (answer || (answer.error().status != 0 && answer.error().status < 500)) return true;
    // Without a list of servers, -bind itself is wrong or down.
    if (answer.error().status == 0 && servers_.size() == 1 && id_ == 0) return true;
    current_ = (current_ + 1) % servers_.size();
    return false;
  }));
  return answer;
}

Answer RestoreClient::Execute(const model::Command& command) {
  Question question;
  question.method = "POST";
  question.path = "/restores";
  question.or_expected = 204;
  question.body = wire::EncodeCommand(command);
  if (std::holds_alternative<model::HoldRestore>(command)) {
    question.is_probe = true;
    question.patience = kRestoreHold / 3;
  }
  return Ask(std::move(question));
}

tl::unexpected<CommandError> RestoreClient::Refused(const Refusal& refusal) const {
  const int status = refusal.status;
  if (status != 400 && status != 404 && status != 409 && status != kHeldStatus) {
    return Failed(invocation_, refusal);
  }
  return tl::unexpected(CommandError{.message = refusal.message,
                                     .next = "",
                                     .node = refusal.node,
                                     .status = status,
                                     .names_node = true});
}

RestoreClient::Reply<std::vector<ShownRestore>> RestoreClient::List() {
  Question question;
  question.path = "/restores";
  const Answer answer = Ask(std::move(question));
  if (!answer && answer.error().status == 404) {
    return Failed(invocation_, answer.error(),
                  "this server cannot restore points; upgrade every meta node");
  }
  if (!answer) return Refused(answer.error());
  std::vector<ShownRestore> restores;
  for (const boost::json::object& each : JsonObjects(RestoreReplyObject(*answer), "restores")) {
    restores.push_back(ParseShownRestore(each));
  }
  return restores;
}

RestoreClient::Reply<ShownRestore> RestoreClient::Show(std::uint64_t id) {
  Question question;
  question.path = "/restores?id=" + std::to_string(id);
  const Answer answer = Ask(std::move(question));
  if (!answer) return Refused(answer.error());
  ShownRestore restore = ParseShownRestore(RestoreReplyObject(*answer));
  if (restore.id != id) return OperationError("the response does not describe the restore");
  return restore;
}

RestoreClient::Reply<model::PublicState> RestoreClient::ReadMetadata() {
  Question question;
  question.path = "/?index=0&consistent=true";
  const Answer answer = Ask(std::move(question));
  if (!answer) return Refused(answer.error());
  auto state = wire::DecodeData(*answer);
  if (!state) return OperationError("the response is not metadata: " + state.error().message);
  return std::move(*state);
}

RestoreClient::Reply<std::string> RestoreClient::Acquire(const model::Command& command) {
  Answer answer = Execute(command);
  const auto is_held = [&answer] { return !answer && answer.error().status == kHeldStatus; };
  if (is_held()) {
    invocation_.out() << "Waiting for the hold of an earlier process to expire\n" << std::flush;
    const Clock& clock = invocation_.environment().clock;
    static_cast<void>(PollUntil(clock, clock.Now() + kRestoreHold + kRestoreRenewalInterval,
                                2 * kRestoreRetryInterval, [&] {
                                  answer = Execute(command);
                                  return !is_held();
                                }));
  }
  if (!answer) return Refused(answer.error());
  held_until_ = sent_at_ + kRestoreHold;
  return std::move(*answer);
}

CommandResult RestoreClient::Begin(model::BeginRestore command) {
  command.runner = runner_;
  command.hold = Duration(kRestoreHold).count();
  const auto body = Acquire(std::move(command));
  if (!body) return tl::unexpected(body.error());
  id_ = http::JsonNumber(RestoreReplyObject(*body), "id");
  return {};
}

CommandResult RestoreClient::Take(std::uint64_t id) {
  const auto body = Acquire(model::HoldRestore{id, runner_, Duration(kRestoreHold).count()});
  if (!body) return tl::unexpected(body.error());
  id_ = id;
  return {};
}

CommandResult RestoreClient::Grant(const backup::SavedGrant& grant) {
  boost::json::object request{{"action", "add-permissions"}};
  boost::json::object& subject = request[grant.kind].emplace_object();
  subject["name"] = grant.name;
  boost::json::array& list =
      subject["permissions"].emplace_object()[grant.database].emplace_array();
  for (const std::string_view name : model::PermissionNames(grant.bits)) {
    list.emplace_back(std::string(name));
  }
  Question question;
  question.method = "POST";
  question.path = "/" + grant.kind;
  question.body = boost::json::serialize(request);
  const Answer answer = Ask(std::move(question));
  if (!answer) return Refused(answer.error());
  return {};
}

CommandResult RestoreClient::Renew() {
  const Instant now = invocation_.environment().clock.Now();
  if (now < held_until_ - kRestoreHold + kRestoreRenewalInterval) return {};
  const Answer answer =
      Execute(model::HoldRestore{id_, runner_, Duration(kRestoreHold).count(), true});
  if (!answer) return Refused(answer.error());
  held_until_ = sent_at_ + kRestoreHold;
  return {};
}

void RestoreClient::Release() {
  if (invocation_.environment().clock.Now() >= std::exchange(held_until_, {})) return;
  static_cast<void>(Execute(model::HoldRestore{id_, runner_, 0, true}));
}

CommandResult RestoreClient::Finish(model::FinishRestore command) {
  command.id = id_;
  command.runner = runner_;
  const Answer answer = Execute(std::move(command));
  if (!answer) return Refused(answer.error());
  return {};
}

CommandResult RestoreClient::Abort(std::vector<NodeId> unreached) {
  const Answer answer = Execute(model::AbortRestore{id_, runner_, std::move(unreached)});
  if (!answer) return Refused(answer.error());
  return {};
}

}  // namespace almanac::ctl
