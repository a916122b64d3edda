// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl leases: which data node does what only one shall do. Not in the original.
#include <ostream>
#include <string>

#include "ctl/commands/definitions.h"
#include "ctl/json_answers.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

CommandResult ShowLeases(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  const auto body = invocation.Get(kCluster, "/leases");
  if (!body) return NewError(Failed(invocation, body.error()).error());
  const auto leases = ParseLeases(*body);
  if (!leases) return NewError(OperationError(leases.error().message).error());
  invocation.SetAnswer(*body);
  std::vector<TableRow> rows = {{"Name", "Owner", "Token", "State", "Expires", "Address"}};
  for (const ShownLease& lease : *leases) {
    // The claim of a finished `restore -merge` has no effect, and its owner is not a data node.
    if (!lease.is_held && lease.name.starts_with("merge/")) continue;
    rows.push_back({lease.name, std::to_string(lease.owner), std::to_string(lease.token),
                    lease.is_held ? "held" : "expired", lease.expiration, lease.address});
  }
  invocation.out() << "Leases\n==========\n";
  PrintSpaceTable(rows, invocation.out());
  return {};
}

}  // namespace

Command LeasesCommand() {
  return {.name = "leases",
          .summary = "show each lease and the data node that holds it or held it last",
          .run = ShowLeases,
          .is_ours = true};
}

}  // namespace almanac::ctl
