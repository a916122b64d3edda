// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/advice.h"

#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_text.h"
#include "ctl/output/table.h"

namespace almanac::ctl {

std::vector<std::string> JsonTexts(const boost::json::object& object, std::string_view key) {
  std::vector<std::string> out;
  const boost::json::value* list = object.if_contains(key);
  if (list == nullptr || !list->is_array()) return out;
  for (const boost::json::value& item : list->get_array()) {
    if (item.is_string()) out.emplace_back(std::string_view(item.get_string()));
  }
  return out;
}

std::string AdviceOf(const boost::json::object& reason) {
  return http::JsonText(reason, reason.contains("advice") ? "advice" : "do");
}

void PrintCommands(const boost::json::object& reason, const CommandAdapter& adapt,
                   std::size_t limit, std::ostream& out) {
  constexpr std::string_view kMargin = "      ";
  const std::vector<boost::json::object> dangerous = JsonObjects(reason, "dangerous");
  std::vector<std::string> commands = JsonTexts(reason, "commands");
  for (const boost::json::object& each : dangerous) {
    std::erase(commands, http::JsonText(each, "command"));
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
