// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// -dry-run: what each changing command would do, and what speaks against it. The server decides in
// the end; this looks at what can be seen from here, and changes nothing.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

using PlanResult = std::expected<Plan, CommandError>;

PlanResult PlanAddData(Invocation& invocation, const CommandFlags& flags,
                       const Arguments& arguments);
PlanResult PlanAddMeta(Invocation& invocation, const CommandFlags& flags,
                       const Arguments& arguments);
PlanResult PlanCopyShard(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
PlanResult PlanJoin(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
PlanResult PlanLeave(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
PlanResult PlanRemoveData(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments);
PlanResult PlanRemoveMeta(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments);
PlanResult PlanRemoveShard(Invocation& invocation, const CommandFlags& flags,
                           const Arguments& arguments);
PlanResult PlanTransferLeader(Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments);
/// The parameters that `truncate-shards` and its dry run share.
[[nodiscard]] FormFields TruncationForm(const CommandFlags& flags);
PlanResult PlanTruncateShards(Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments);
PlanResult PlanUpdateData(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments);

/// Prints it; an error where something speaks against it.
[[nodiscard]] CommandResult PrintPlan(Invocation& invocation, std::string_view command,
                                      const Plan& plan);

}  // namespace almanac::ctl
