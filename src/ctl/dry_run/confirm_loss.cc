// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/dry_run/confirm_loss.h"

#include <ostream>

#include "ctl/output/table.h"

namespace almanac::ctl {

CommandResult ConfirmLoss(Invocation& invocation, const Change& change, const CommandFlags& flags,
                          const Arguments& arguments) {
  const Environment& environment = invocation.environment();
  if (!change.force_loses_points || !flags.force || flags.yes || !environment.is_interactive()) {
    return {};
  }
  // Standard output may be redirected.
  std::ostream& err = environment.err;
  const auto plan = change.plan(invocation, flags, arguments);
  if (plan) {
    for (const std::string& step : plan->would) err << "Would " << PrintableText(step) << "\n";
    for (const std::string& reason : plan->against) {
      err << "Problem: " << PrintableText(reason) << "\n";
    }
    for (const std::string& loss : plan->loses) {
      err << "DATA LOSS: the cluster would lose " << PrintableText(loss) << "\n";
    }
  } else {
    err << "Cannot determine the loss: " << PrintableText(plan.error().message) << "\n";
  }
  if (!plan) {
    err << "-force skips the merge, so any points that only " << PrintableText(arguments[0])
        << " holds would be lost\n";
  }
  if (invocation.Confirm("Give up these points?", err)) return {};
  return NewError({false, "not confirmed; nothing was changed", ""});
}

}  // namespace almanac::ctl
