// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/delete_log.h"

#include <algorithm>
#include <utility>

#include "base/numbers.h"
#include "influxql/tokens.h"
#include "wire/point_codec.h"
#include "wire/protobuf/backward_writer.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::gateway {

namespace {

/// A report must fit into a header. Further names count as a delete in every database.
constexpr std::size_t kReportedBytesMax = 16 << 10;
constexpr std::size_t kReportedEntryBytes = 32;
/// No directory has a longer name.
constexpr std::size_t kDeletedNameBytesMax = 255;
/// While the leader is away, the entries beyond this number count in the same way.
constexpr std::size_t kLoggedDeletesMax = 1000;

}  // namespace

Deleted ParseDeleted(std::string_view message) {
  constexpr std::string_view kDropDatabase = "DROP DATABASE ";
  constexpr std::string_view kDropShard = "DROP SHARD ";
  std::string_view text;
  Deleted what;
  wire::FieldReader reader(message);
  for (wire::Field field; reader.Next(&field);) {
    if (field.type != wire::WireType::kBytes) continue;
    if (field.number == 1) text = field.bytes;
    if (field.number == 2) what.database = field.bytes;
  }
  if (text.starts_with(kDropDatabase))
    what = {influxql::Tokenizer(text.substr(kDropDatabase.size())).Next().Name()};
  if (text.starts_with(kDropShard)) {
    what = {.shard = ParseUnsigned(text.substr(kDropShard.size())).value_or(0)};
  }
  return reader.error().empty() && what.database.size() <= kDeletedNameBytesMax ? what : Deleted();
}

std::string RepeatDeleteReply() {
  wire::BackwardWriter message;
  message.BytesField(2,
                     "the statement has met a repair of this database, which may have written "
                     "deleted points again; the repair has been stopped, so repeat the statement");
  message.VarintField(1, 1);
  std::string record(1, static_cast<char>(kStatementRequestType + 1));
  wire::data_node::AppendBigEndian(message.size(), 8, &record);
  return record.append(message.view());
}

void DeleteLog::Begin(const Deleted& what, Instant now) {
  Entry& entry = entries_[what];
  entry = {++sequence_, now, entry.running + 1};
}

void DeleteLog::End(const Deleted& what, Instant now) {
  Entry& entry = entries_.at(what);
  entry = {++sequence_, now, entry.running - 1};
  if (entries_.size() <= kLoggedDeletesMax || entry.running > 0) return;
  entries_.erase(what);
  Entry& anything = entries_[{}];
  anything = {sequence_, now, anything.running};
}

bool DeleteLog::IsGuarded(const Deleted& what, Instant now) const {
  // A node cannot repeat a DROP SHARD that has failed, and no query reads a dropped shard's files.
  return what.shard == 0 && now < guard_expires_at_ &&
         (what.database.empty() ? !guard_.databases.empty()
                                : std::ranges::contains(guard_.databases, what.database));
}

wire::DeleteReport DeleteLog::Report(Instant now) const {
  const auto since = [now](Instant then) {
    return std::chrono::floor<std::chrono::milliseconds>(now - then);
  };
  wire::DeleteReport report{process_, since(started_), sequence_, guard_.id};
  wire::DeleteReport::Entry rest{.age = std::chrono::milliseconds::max()};
  std::size_t bytes = 0;
  for (const auto& [what, entry] : entries_) {
    const wire::DeleteReport::Entry shown{what.database, what.shard, since(entry.at),
                                          entry.running > 0};
    bytes += kReportedEntryBytes + 2 * what.database.size();
    if (bytes <= kReportedBytesMax) {
      report.entries.push_back(shown);
    } else {
      rest = {"", 0, std::min(rest.age, shown.age), rest.is_running || shown.is_running};
    }
  }
  if (bytes > kReportedBytesMax) report.entries.push_back(rest);
  return report;
}

void DeleteLog::NoteAnswer(std::uint64_t recorded, wire::DeleteGuard guard,
                           Instant guard_expires_at) {
  std::erase_if(entries_, [recorded](const auto& each) {
    return each.second.running == 0 && each.second.sequence <= recorded;
  });
  guard_ = std::move(guard);
  guard_expires_at_ = guard_expires_at;
}

}  // namespace almanac::gateway
