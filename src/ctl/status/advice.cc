// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/advice.h"

#include "ctl/jobs/job_text.h"
#include "ctl/output/table.h"
#include "http/json_fields.h"

namespace almanac::ctl {

std::string AdviceOf(const boost::json::object& reason) {
  return http::JsonText(reason, reason.contains("advice") ? "advice" : "do");
}

void PrintCommands(const boost::json::object& reason, const CommandAdapter& adapt,
                   std::size_t limit, std::ostream& out) {
  constexpr std::string_view kMargin = "      ";
  const std::vector<boost::json::object> dangerous = http::JsonObjects(reason, "dangerous");
  std::vector<std::string> commands = http::JsonTexts(reason, "commands");
  for (const boost::json::object& each : dangerous) {
    std::erase(commands, http::JsonText(each, "command"));
  }
  for (const std::string& statement : http::JsonTexts(reason, "statements")) {
    out << kMargin << PrintableText(statement) << "\n";
  }
  for (std::size_t i = 0; i < commands.size() && i < limit; ++i) {
    out << kMargin << PrintableText(adapt(commands[i])) << "\n";
  }
  if (commands.size() > limit) out << kMargin << MoreText(commands.size() - limit) << "\n";
  if (!dangerous.empty()) out << "  LAST RESORT, cannot be undone:\n";
  for (std::size_t i = 0; i < dangerous.size() && i < limit; ++i) {
    PrintWrapped("this " + http::JsonText(dangerous[i], "loss") + ":", out, 4);
    out << kMargin << PrintableText(adapt(http::JsonText(dangerous[i], "command"))) << "\n";
  }
  if (dangerous.size() > limit) out << "    " << MoreText(dangerous.size() - limit) << "\n";
}

std::string MoreText(std::size_t count) {
  return "... and " + std::to_string(count) + " more; -v lists them";
}

}  // namespace almanac::ctl
