// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/restore_client.h"

#include <utility>

#include <boost/json.hpp>

#include "base/os/await.h"
#include "http/json_fields.h"
#include "wire/backup_codec.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::seconds kRestoreRenewalInterval{2};
/// Enough for several elections.
constexpr std::chrono::seconds kRestoreLeaderPatience{30};
constexpr std::chrono::milliseconds kHoldPollInterval{500};
constexpr int kHeldStatus = 423;

ShownRestore ParseShownRestore(const boost::json::object& object) {
  ShownRestore restore{http::JsonNumber(object, "id"),
                       http::JsonText(object, "backup"),
                       http::JsonText(object, "source"),
                       http::JsonTexts(object, "databases"),
                       {}};
  for (const boost::json::object& shard : http::JsonObjects(object, "shards")) {
    restore.shards.push_back(
        {ShardId(http::JsonNumber(shard, "source")), ShardId(http::JsonNumber(shard, "id"))});
    for (const std::uint64_t owner : http::JsonNumbers(shard, "owners")) {
      restore.shards.back().owners.emplace_back(owner);
    }
  }
  return restore;
}

}  // namespace

RestoreClient::RestoreClient(Invocation& invocation, std::uint64_t runner)
    : invocation_(invocation), runner_(runner) {}

Answer RestoreClient::Ask(const Question& question) {
  return invocation_.Ask(Repeatable(question, kRestoreLeaderPatience));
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
  return Ask(question);
}

std::unexpected<CommandError> RestoreClient::Refused(const Refusal& refusal) const {
  const int status = refusal.status;
  if (status != 400 && status != 404 && status != 409 && status != kHeldStatus) {
    return Failed(invocation_, refusal);
  }
  return std::unexpected(ExplainedError(refusal));
}

RestoreClient::Reply<std::vector<ShownRestore>> RestoreClient::List() {
  Question question;
  question.path = "/restores";
  const Answer answer = Ask(question);
  if (!answer && answer.error().status == 404) return Failed(invocation_, answer.error());
  if (!answer) return Refused(answer.error());
  std::vector<ShownRestore> restores;
  for (const boost::json::object& each :
       http::JsonObjects(http::ParseJsonObject(*answer), "restores")) {
    restores.push_back(ParseShownRestore(each));
  }
  return restores;
}

RestoreClient::Reply<ShownRestore> RestoreClient::Show(std::uint64_t id) {
  Question question;
  question.path = "/restores?id=" + std::to_string(id);
  const Answer answer = Ask(question);
  if (!answer) return Refused(answer.error());
  ShownRestore restore = ParseShownRestore(http::ParseJsonObject(*answer));
  if (restore.id != id) return OperationError("the response does not describe the restore");
  return restore;
}

RestoreClient::Reply<model::PublicState> RestoreClient::ReadMetadata() {
  Question question;
  question.path = "/?index=0&consistent=true";
  const Answer answer = Ask(question);
  if (!answer) return Refused(answer.error());
  auto state = wire::DecodeData(*answer);
  if (!state) return OperationError("the response is not metadata: " + state.error().message);
  return std::move(*state);
}

RestoreClient::Reply<std::vector<model::Grantee>> RestoreClient::ReadRoles() {
  const Answer answer = Ask({"GET", "", "/backup-extras", {}});
  if (!answer) return Refused(answer.error());
  auto extras = wire::DecodeBackupExtras(*answer);
  if (!extras) return OperationError("the response has no roles: " + extras.error().message);
  for (model::Command& extra : *extras) {
    if (auto* access = std::get_if<model::RestoreAccess>(&extra)) return std::move(access->roles);
  }
  return std::vector<model::Grantee>();
}

RestoreClient::Reply<std::string> RestoreClient::Post(std::string path, std::string body) {
  Question question{"POST", "", std::move(path), {}};
  question.body = std::move(body);
  Answer answer = Ask(question);
  if (!answer) return Refused(answer.error());
  return std::move(*answer);
}

RestoreClient::Reply<std::string> RestoreClient::Acquire(const model::Command& command) {
  Answer answer = Execute(command);
  const auto is_held = [&answer] { return !answer && answer.error().status == kHeldStatus; };
  if (is_held()) {
    invocation_.out() << "Waiting for the hold of an earlier process to expire\n" << std::flush;
    const Clock& clock = invocation_.environment().clock;
    static_cast<void>(PollUntil(clock, clock.Now() + kRestoreHold + kRestoreRenewalInterval,
                                kHoldPollInterval, [&] {
                                  answer = Execute(command);
                                  return !is_held();
                                }));
  }
  if (!answer) return Refused(answer.error());
  held_until_ = invocation_.route().sent_at + kRestoreHold;
  return std::move(*answer);
}

CommandResult RestoreClient::Begin(model::BeginRestore command) {
  command.runner = runner_;
  command.hold = Duration(kRestoreHold).count();
  const auto body = Acquire(std::move(command));
  if (!body) return std::unexpected(body.error());
  id_ = http::JsonNumber(http::ParseJsonObject(*body), "id");
  return {};
}

CommandResult RestoreClient::Take(std::uint64_t id) {
  const auto body = Acquire(model::HoldRestore{id, runner_, Duration(kRestoreHold).count()});
  if (!body) return std::unexpected(body.error());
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
  return Post("/" + grant.kind, boost::json::serialize(request)).transform([](const std::string&) {
  });
}

CommandResult RestoreClient::DeleteRole(const std::string& name) {
  boost::json::object request{{"action", "delete"}};
  request["role"].emplace_object()["name"] = name;
  return Post("/role", boost::json::serialize(request)).transform([](const std::string&) {});
}

CommandResult RestoreClient::Apply(const model::Command& command) {
  const auto body = Post("/execute", wire::EncodeCommand(command));
  if (!body) return std::unexpected(body.error());
  const auto response = wire::DecodeResponse(*body);
  if (response && !response->error) return {};
  return OperationError(std::string(model::Name(command)) + " failed: " +
                        (response ? response->error.value_or("") : response.error().message));
}

CommandResult RestoreClient::Renew() {
  const Instant now = invocation_.environment().clock.Now();
  if (now < held_until_ - kRestoreHold + kRestoreRenewalInterval) return {};
  const Answer answer =
      Execute(model::HoldRestore{id_, runner_, Duration(kRestoreHold).count(), true});
  if (!answer) return Refused(answer.error());
  held_until_ = invocation_.route().sent_at + kRestoreHold;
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
