// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What servers answer to influxd-ctl.
#include <sstream>
#include <string_view>

#include "ctl/jobs/job_text.h"
#include "ctl/json_answers.h"
#include "ctl/status/screen.h"
#include "fuzz_target.h"
#include "http/json_fields.h"

namespace almanac::fuzz {
namespace {

void PrintAsJob(std::string_view input) {
  boost::json::error_code error;
  const boost::json::value value = boost::json::parse(input, error);
  if (!value.is_object()) return;
  std::ostringstream out;
  ctl::PrintJobPlan(value.get_object(), out);
  ctl::PrintWrapped(ctl::ProgressText(value.get_object()), out);
  ctl::PrintTasks(http::JsonObjects(value.get_object(), "tasks"), out);
  ctl::PrintEntropy(http::JsonObjects(value.get_object(), "tasks"), out);
  out << ctl::ProgressOfJob(value.get_object()).brief << ctl::ComparisonText(value.get_object());
  ctl::PrintStatusScreen(value.get_object(), {false, [](const std::string& line) { return line; }},
                         out);
}

}  // namespace

void RunOne(std::string_view input) {
  PrintAsJob(input);
  (void)ctl::ParseNode(input);
  (void)ctl::ParseCluster(input);
  (void)ctl::ParseStatus(input);
  (void)ctl::ParseShards(input);
  (void)ctl::ParseWarnings(input);
  (void)ctl::ParseLeases(input);
  (void)ctl::ParseHealth(input);
  (void)ctl::ParseState(input);
}

}  // namespace almanac::fuzz
