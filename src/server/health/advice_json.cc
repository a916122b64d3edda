// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/advice_json.h"

#include <string>
#include <utility>

namespace almanac::server {
namespace {

boost::json::object FindingJson(std::string_view verdict, const HealthReason& reason) {
  return {{"verdict", std::string(verdict)}, {"code", reason.code}, {"text", reason.text}};
}

boost::json::object AdviceJson(std::string_view verdict, const HealthReason& reason) {
  boost::json::object out = FindingJson(verdict, reason);
  boost::json::array dangerous;
  for (const DangerousCommand& each : reason.dangerous) {
    boost::json::object one{{"command", each.command}, {"loss", each.loss}};
    if (each.is_premature) one["premature"] = true;
    dangerous.push_back(std::move(one));
  }
  out["advice"] = reason.advice;
  out["commands"] = boost::json::value_from(reason.AllCommands());
  out["dangerous"] = std::move(dangerous);
  return out;
}

std::string AdviceWithCommands(const HealthReason& reason) {
  std::string text = reason.advice;
  for (const std::string& command : reason.commands) text.append("; run ").append(command);
  for (const DangerousCommand& each : reason.dangerous) {
    text.append("; as a last resort, run ").append(each.command);
  }
  return text;
}

}  // namespace

boost::json::array HealthReasonsJson(const std::vector<HealthReason>& reasons) {
  boost::json::array out;
  for (const HealthReason& reason : reasons) {
    boost::json::object one = AdviceJson(Name(reason.verdict), reason);
    one["do"] = AdviceWithCommands(reason);
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::array StatusReasonsJson(const std::vector<HealthReason>& reasons) {
  boost::json::array out;
  for (const HealthReason& reason : reasons) {
    boost::json::object one = FindingJson(Name(SeverityOf(reason)), reason);
    one["do"] = reason.advice;
    one["commands"] = boost::json::value_from(reason.AllCommands());
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::array NotesJson(const std::vector<HealthReason>& notes) {
  boost::json::array out;
  for (const HealthReason& note : notes) {
    out.push_back(boost::json::object{{"code", note.code},
                                      {"text", note.text},
                                      {"advice", note.advice},
                                      {"commands", boost::json::value_from(note.commands)}});
    if (note.statements.empty()) continue;
    out.back().as_object()["statements"] = boost::json::value_from(note.statements);
  }
  return out;
}

boost::json::array CausesJson(const std::vector<Cause>& causes) {
  boost::json::array out;
  for (const Cause& cause : causes) {
    boost::json::array effects;
    for (const HealthReason& effect : cause.effects) {
      effects.push_back(FindingJson(Name(SeverityOf(effect)), effect));
    }
    boost::json::object one = AdviceJson(Name(cause.severity), cause.fault);
    one["effects"] = std::move(effects);
    if (!cause.impact.empty()) one["impact"] = cause.impact;
    if (!cause.errors.empty()) one["errors"] = boost::json::value_from(cause.errors);
    out.push_back(std::move(one));
  }
  return out;
}

}  // namespace almanac::server
