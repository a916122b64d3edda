// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl events: prints who changed what, and when.
#include <algorithm>
#include <iterator>
#include <ostream>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/os/await.h"
#include "ctl/commands/definitions.h"
#include "ctl/output/table.h"
#include "http/json_fields.h"
#include "http/url.h"

namespace almanac::ctl {
namespace {

/// A server that is cut off from its cluster has no news, so -follow asks the next one after this.
constexpr std::chrono::seconds kEventsWait{5};
constexpr std::chrono::seconds kEventsPatience{15};
constexpr std::chrono::milliseconds kEventsPause{500};

std::string EventField(const boost::json::object& event, std::string_view key) {
  const boost::json::value* value = event.if_contains(key);
  if (value == nullptr) return "";
  return value->is_string() ? std::string(value->get_string()) : boost::json::serialize(*value);
}

TableRow EventRow(const boost::json::object& event) {
  TableRow row;
  for (const char* key :
       {"time", "index", "action", "database", "object", "principal", "address", "detail"}) {
    const std::string text = EventField(event, key);
    row.push_back(text.empty() && row.size() < 7 ? "-" : text);
  }
  std::string& time = row.front();
  if (const std::size_t dot = time.find('.'); dot != std::string::npos) {
    time = time.substr(0, dot) + "Z";
  }
  return row;
}

/// Reads the history page by page. Ids are the same on all servers, so any member can continue.
class EventReader {
 public:
  EventReader(Invocation& invocation, const CommandFlags& flags, const std::string& since)
      : invocation_(invocation),
        filter_("&since=" + http::Escape(since) + "&database=" + http::Escape(flags.database) +
                "&action=" + http::Escape(flags.action)),
        action_(flags.action) {}

  /// Prints everything up to the present.
  [[nodiscard]] CommandResult PrintHistory() {
    do {
      if (const auto read = Read(Duration()); !read) {
        return NewError(Failed(invocation_, read.error()).error());
      }
    } while (has_more_);
    if (events_.empty() && !action_.empty() && invocation_.environment().has_reader) {
      invocation_.Warn(
          "no event matches; -action takes a name from the Action column, such as "
          "database.drop, or the part before its dot");
    }
    std::vector<TableRow> rows = {
        {"Time", "Index", "Action", "Database", "Object", "Principal", "Address", "Detail"}};
    Print(std::move(rows));
    return {};
  }

  /// Waits for events and prints them. Only a refusal of the credentials is an error.
  [[nodiscard]] CommandResult Follow() {
    const Duration timeout = invocation_.flags().timeout;
    const auto read =
        Read(timeout == Duration() ? kEventsWait : std::min<Duration>(kEventsWait, timeout / 2));
    if (!read && (read.error().status == 401 || read.error().status == 403)) {
      return NewError(Failed(invocation_, read.error()).error());
    }
    failures_ = read ? 0 : failures_ + 1;
    if (read) {
      Print({});
      return {};
    }
    if (failures_ == 2 * std::max<std::size_t>(invocation_.route().members.size(), 1)) {
      invocation_.Warn("no server responds; last error: " + read.error().node + ": " +
                       read.error().message);
    }
    const Clock& clock = invocation_.environment().clock;
    (void)PollUntil(clock, clock.Now() + kEventsPause, kEventsPause, [] { return false; });
    return {};
  }

 private:
  [[nodiscard]] std::expected<void, Refusal> Read(Duration wait) {
    Question question;
    question.address = kCluster;
    question.is_poll = wait > Duration::zero();
    question.path = "/events?limit=1000&after=" + std::to_string(after_) +
                    "&wait=" + http::Escape(FormatGoDuration(wait)) + filter_;
    question.patience = kEventsPatience;
    const auto response = invocation_.Send(question);
    if (!response) return std::unexpected(response.error());
    if (!TakePage(response->body)) {
      return std::unexpected(
          Refusal{200, "the response is not a page of events", invocation_.flags().bind});
    }
    return {};
  }

  [[nodiscard]] bool TakePage(std::string_view body) {
    const boost::json::object page = http::ParseJsonObject(body);
    const auto* next = page.if_contains("next");
    if (http::FindJsonArray(page, "events") == nullptr || next == nullptr ||
        !page.contains("more")) {
      return false;
    }
    boost::json::error_code error;
    const auto after = next->to_number<std::uint64_t>(error);
    if (error) return false;
    std::ranges::move(http::JsonObjects(page, "events"), std::back_inserter(events_));
    has_more_ = http::JsonFlag(page, "more") && after > after_;
    after_ = after;
    return true;
  }

  /// Prints the events read so far: as a table after `rows`, or one JSON object per line.
  void Print(std::vector<TableRow> rows) {
    std::ostream& out = invocation_.environment().out;
    for (const boost::json::object& event : events_) {
      if (invocation_.output() == Output::kJson) {
        out << boost::json::serialize(event) << "\n";
      } else {
        rows.push_back(EventRow(event));
      }
    }
    events_.clear();
    if (!rows.empty()) PrintSpaceTable(rows, invocation_.out());
    out << std::flush;
  }

  Invocation& invocation_;
  const std::string filter_;
  const std::string action_;
  std::vector<boost::json::object> events_;  ///< Read and not yet printed.
  std::uint64_t after_ = 0;
  bool has_more_ = false;
  std::size_t failures_ = 0;
};

/// Spells -since as the server reads it. A duration stays one, so that the server's clock applies.
std::optional<std::string> SinceParameter(const std::string& text, WallTime now) {
  if (text.empty()) return text;
  const std::optional<Duration> age = ParseFlagDuration(text);
  if (age && *age >= Duration::zero() && !ParseEpochTime(text)) return FormatGoDuration(*age);
  const std::optional<WallTime> time = ParseFlagTime(text, now);
  return time ? std::optional(FormatGoTime(*time)) : std::nullopt;
}

CommandResult ShowEvents(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  const Environment& environment = invocation.environment();
  const auto since = SinceParameter(flags.since, environment.clock.WallNow());
  if (!since) {
    return NewError({true, "invalid -since: " + flags.since, std::string(kTimeFormatAdvice)});
  }
  if (flags.follow && environment.end_on_interrupt != nullptr) environment.end_on_interrupt();
  EventReader reader(invocation, flags, *since);
  if (auto printed = reader.PrintHistory(); !printed || !flags.follow) return printed;
  while (environment.out.good()) {
    if (auto followed = reader.Follow(); !followed) return followed;
  }
  return NewError(OperationError("cannot write to standard output").error());
}

}  // namespace

Command EventsCommand() {
  return {.name = "events",
          .summary = "show who changed what, oldest first; -o json prints one line per event",
          .flags = {{"since", "duration|time",
                     "only events from this time on, such as 2026-12-28, or 7d for a week ago",
                     &CommandFlags::since},
                    {"db", "name", "only events of this database", &CommandFlags::database},
                    {"database", "name", "the same as -db", &CommandFlags::database},
                    {"action", "name",
                     "only events of this action (user.drop) or kind of object (user)",
                     &CommandFlags::action},
                    {"follow", "", "then print new events, until Ctrl-C", &CommandFlags::follow}},
          .run = ShowEvents,
          .is_ours = true,
          .refuses_empty_values = true};
}

}  // namespace almanac::ctl
