// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/changes.h"

#include "base/numbers.h"
#include "ctl/dry_run/plans.h"

namespace almanac::ctl {
namespace {

CommandResult CheckNothing(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  if (!arguments.empty()) return ExtraArguments(arguments);
  return {};
}

CommandResult CheckOneAtMost(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  if (arguments.size() > 1) return UsageError("unknown argument: " + arguments[1]);
  return {};
}

CommandResult CheckTransferLeader(const Invocation& invocation, const CommandFlags& flags,
                                  const Arguments& arguments) {
  const CommandResult checked = CheckOneAtMost(invocation, flags, arguments);
  return checked ? checked : CommandResult(NewError(checked.error()));
}

CommandResult CheckAddData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  return TakeArguments(arguments, {"tcpAddr value is empty"});
}

CommandResult CheckAddMeta(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  return TakeArguments(arguments, {"httpAddr value is empty"});
}

CommandResult CheckRemoveData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  return TakeArguments(arguments, {"addr value is empty"});
}

CommandResult CheckRemoveMeta(const Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"addr is required"}); !taken) return taken;
  if (!invocation.uses_admin() && flags.force && flags.tcp_address.empty()) {
    return UsageError("-tcpAddr is required with -force");
  }
  return {};
}

CommandResult CheckUpdateData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"old-addr value is empty", "new-addr value is empty"});
      !taken) {
    return taken;
  }
  if (arguments[0] == arguments[1]) return UsageError("new-addr and old-addr are the same");
  return {};
}

CommandResult CheckShardId(const std::string& text) {
  const auto id = ParseUnsigned(text);
  if (!id) return UsageError("error converting shardID to int: " + text);
  if (*id == 0) return UsageError("shardID must be greater than 0");
  return {};
}

CommandResult CheckCopyShard(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  if (auto taken = TakeArguments(
          arguments, {"srcAddr is required", "destAddr is required", "shardID is required"});
      !taken) {
    return taken;
  }
  if (arguments[0] == arguments[1]) return UsageError("destAddr and srcAddr are the same");
  return CheckShardId(arguments[2]);
}

CommandResult CheckRemoveShard(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                               const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"srcAddr is required", "shardID is required"});
      !taken) {
    return taken;
  }
  return CheckShardId(arguments[1]);
}

}  // namespace

const Change kAddDataChange{CheckAddData, PlanAddData};
const Change kAddMetaChange{CheckAddMeta, PlanAddMeta};
const Change kCopyShardChange{CheckCopyShard, PlanCopyShard};
const Change kJoinChange{CheckOneAtMost, PlanJoin};
const Change kLeaveChange{CheckNothing, PlanLeave};
const Change kRemoveDataChange{CheckRemoveData, PlanRemoveData};
const Change kRemoveMetaChange{CheckRemoveMeta, PlanRemoveMeta};
const Change kRemoveShardChange{CheckRemoveShard, PlanRemoveShard};
const Change kTransferLeaderChange{CheckTransferLeader, PlanTransferLeader};
const Change kTruncateShardsChange{CheckNothing, PlanTruncateShards};
const Change kUpdateDataChange{CheckUpdateData, PlanUpdateData};

}  // namespace almanac::ctl
