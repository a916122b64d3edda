// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/tail.h"

#include <optional>

#include "supervisor/copies/comparison.h"
#include "supervisor/copies/copy_reader.h"
#include "supervisor/copies/file_cursor.h"
#include "supervisor/copies/value_writer.h"

namespace almanac::supervisor::copies {
namespace {

/// Writes the values of the cursor's key. Ends with kOutrun at the deadline.
Attempt<> WriteKey(FileCursor& cursor, ValueWriter& writer, const Clock& clock, Deadline deadline) {
  Attempt<> step;
  while (step && cursor.has_values()) {
    if (clock.Now() > deadline) return std::unexpected(Failure{Outcome::kOutrun, ""});
    Result<ValueSlice> slice = cursor.Take(cursor.step_end());
    if (!slice) return ReadFailure(slice.error(), Side::kSource);
    if (!slice->empty()) step = writer.Begin(cursor.name().key, cursor.name().type);
    for (; step && !slice->empty(); ++slice->at)
      step = writer.Add(slice->time(), slice->bits(), slice->text());
  }
  return step;
}

/// Returns false if a comparison must send the rest.
Attempt<bool> WriteTail(const Operation& operation, const Pair& pair, Delivery& delivery,
                        ValueWriter& writer) {
  if (delivery.is_outrun) return false;
  const Clock& clock = operation.client.clock();
  const Instant began = clock.Now();
  CopyReader source(operation, pair.source);
  Attempt<> written;
  const auto visited = source.VisitFlushes(delivery.mark, [&](const KnownFile& file) {
    return VisitKeys(source.streams(), file, [&](FileCursor& cursor) -> Status {
      written = WriteKey(cursor, writer, clock, began + operation.shared.tuning.tail_time_max);
      return written ? Status() : Fail(ErrorCode::kInternal, written.error().reason);
    });
  });
  if (!written && written.error().outcome == Outcome::kOutrun) return false;
  if (!written) return std::unexpected(written.error());
  const bool is_compacted = !visited && source.streams().TakeFileGoneFlag();
  if (!visited && !is_compacted) return FirstReadFailure(visited.error());
  if (written = writer.Flush(); !written) return std::unexpected(written.error());
  delivery.tail_values += writer.written();
  const std::optional<TailMark> next = visited.value_or(std::nullopt);
  if (!next) return false;
  delivery.mark = *next;
  delivery.read_at = began;
  return true;
}

}  // namespace

MergeReport MergeTail(const Operation& operation, const Pair& pair, const MergeOptions& options) {
  Delivery* delivery = operation.task.FindDelivery(pair.source, pair.destination);
  if (delivery == nullptr) return CompareAndMerge(operation, pair, {.is_provisional = true});
  ValueWriter writer(operation, pair);
  const Attempt<bool> is_complete = WriteTail(operation, pair, *delivery, writer);
  MergeReport report{.outcome = Outcome::kDone};
  if (!is_complete) {
    report = {is_complete.error().outcome, is_complete.error().reason};
  } else if (!*is_complete) {
    report = CompareInsteadOfTail(operation, pair, options.is_round);
  }
  report.written += writer.written();
  return report;
}

}  // namespace almanac::supervisor::copies
