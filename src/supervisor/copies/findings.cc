// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/findings.h"

#include <algorithm>
#include <span>
#include <utility>

namespace almanac::supervisor::copies {

bool NoteFindings(const Operation& operation, const JoinPlan& plan, const Both<KnownFiles>& joined,
                  const MergeJoin& join, Both<ComparedCopy>& copies) {
  if (plan.basis == JoinPlan::Basis::kDelivery) return false;
  // Any other join has shown only where the values of the source's files are.
  const bool is_full = plan.basis == JoinPlan::Basis::kEqualFiles && !plan.skips_surplus;
  const bool is_equal = is_full && join.differing(Side::kSource).empty() &&
                        join.differing(Side::kDestination).empty();
  if (is_equal) {
    operation.task.equal_copies.insert(
        std::minmax({DigestOfFiles(joined.source), DigestOfFiles(joined.destination)}));
  }
  for (const Side side : kBothSides) {
    if (!is_full && side == Side::kDestination) break;
    for (const KnownFile& file : std::span(joined[side]).subspan(plan.first_joined[side])) {
      if (is_full) operation.task.checked.insert(file.content);
    }
    if (TotalBytes(joined[side]) < operation.shared.tuning.listed_bytes()) continue;
    const auto differs = [&](const KnownFile& file) {
      return join.differing(side).contains(copies[side].NumberOf(file));
    };
    const auto count = std::ranges::find_if(joined[side], differs) - joined[side].begin();
    const Side other = OtherSide(side);
    Containment finding{.files = FilePrefix(joined[side], static_cast<std::size_t>(count)),
                        .is_total = is_full && join.differing(side).empty(),
                        .origin = copies[side].reader().node(),
                        .node = copies[other].reader().node(),
                        .within = {}};
    for (const KnownFile& file : joined[other]) finding.within[file.name] = file.content;
    operation.task.Note(std::move(finding));
  }
  return is_equal;
}

}  // namespace almanac::supervisor::copies
