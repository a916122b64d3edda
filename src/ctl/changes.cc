// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/changes.h"

#include "base/numbers.h"
#include "ctl/dry_run/plans.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kMetaPort = "8091";
constexpr std::string_view kRaftPort = "8089";
constexpr std::string_view kDataPort = "8088";

/// Checks the first `count` arguments, unless the earlier checks failed.
CommandResult ThenAddresses(CommandResult earlier, const Arguments& arguments, std::size_t count,
                            std::string_view port) {
  for (std::size_t i = 0; earlier && i < count && i < arguments.size(); ++i) {
    earlier = CheckAddress(arguments[i], port);
  }
  return earlier;
}

CommandResult CheckNothing(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  if (!arguments.empty()) return ExtraArguments(arguments);
  return {};
}

CommandResult CheckOneAtMost(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                             const Arguments& arguments) {
  if (arguments.size() > 1) return UsageError("unknown argument: " + arguments[1]);
  return ThenAddresses({}, arguments, 1, kMetaPort);
}

CommandResult CheckTransferLeader(const Invocation& invocation, const CommandFlags& flags,
                                  const Arguments& arguments) {
  const CommandResult checked = CheckOneAtMost(invocation, flags, arguments);
  return checked ? checked : CommandResult(NewError(checked.error()));
}

CommandResult CheckAddData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  return ThenAddresses(TakeArguments(arguments, {"tcpAddr value is empty"}), arguments, 1,
                       kDataPort);
}

CommandResult CheckAddMeta(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  return ThenAddresses(TakeArguments(arguments, {"httpAddr value is empty"}), arguments, 1,
                       kMetaPort);
}

CommandResult CheckRemoveData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  return ThenAddresses(TakeArguments(arguments, {"addr value is empty"}), arguments, 1, kDataPort);
}

CommandResult CheckRemoveMeta(const Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"addr is required"}); !taken) return taken;
  if (!invocation.uses_admin() && flags.force && flags.tcp_address.empty()) {
    const CommandResult valid = CheckAddress(arguments[0], kMetaPort);
    if (valid) return {};  // RaftAddressMissing() refuses it, after a look at the cluster.
    CommandError error{true, std::string(kRaftAddressRequired), valid.error().message};
    error.is_next_quiet = !ParseUnsigned(arguments[0]);
    return tl::unexpected(std::move(error));
  }
  if (auto checked = CheckAddress(arguments[0], kMetaPort); !checked) return checked;
  return flags.tcp_address.empty() ? CommandResult() : CheckAddress(flags.tcp_address, kRaftPort);
}

CommandResult CheckUpdateData(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"old-addr value is empty", "new-addr value is empty"});
      !taken) {
    return taken;
  }
  if (arguments[0] == arguments[1]) return UsageError("new-addr and old-addr are the same");
  return ThenAddresses({}, arguments, 2, kDataPort);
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
  return ThenAddresses(CheckShardId(arguments[2]), arguments, 2, kDataPort);
}

CommandResult CheckRemoveShard(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                               const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"srcAddr is required", "shardID is required"});
      !taken) {
    return taken;
  }
  return ThenAddresses(CheckShardId(arguments[1]), arguments, 1, kDataPort);
}

}  // namespace

const Change kAddDataChange{CheckAddData, PlanAddData};
const Change kAddMetaChange{CheckAddMeta, PlanAddMeta};
const Change kCopyShardChange{CheckCopyShard, PlanCopyShard};
const Change kJoinChange{CheckOneAtMost, PlanJoin};
const Change kLeaveChange{CheckNothing, PlanLeave};
const Change kRemoveDataChange{CheckRemoveData, PlanRemoveData, /*force_loses_points=*/true};
const Change kRemoveMetaChange{CheckRemoveMeta, PlanRemoveMeta};
const Change kRemoveShardChange{CheckRemoveShard, PlanRemoveShard, /*force_loses_points=*/true};
const Change kTransferLeaderChange{CheckTransferLeader, PlanTransferLeader};
const Change kTruncateShardsChange{CheckNothing, PlanTruncateShards};
const Change kUpdateDataChange{CheckUpdateData, PlanUpdateData};

}  // namespace almanac::ctl
