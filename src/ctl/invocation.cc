// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/invocation.h"
#include "http/json_fields.h"

#include <algorithm>
#include <mutex>
#include <ostream>
#include <vector>

#include "base/journal.h"
#include "base/text/lists.h"
#include "base/text/shell_word.h"
#include "ctl/output/table.h"
#include "ctl/prompt_input.h"

namespace almanac::ctl {

Invocation Invocation::Fork() const {
  const std::lock_guard lock(fork_mutex_);
  Environment environment = environment_;
  environment.set_interrupt_text = nullptr;
  return {flags_, auth_, environment, client_, route_};
}

void InterruptNote::Set(std::string text) {
  invocation_.interrupt_note_ = text;
  const auto set_text = invocation_.environment().set_interrupt_text;
  if (set_text == nullptr) return;
  if (text.empty()) return set_text(text);
  text.insert(0, "interrupted; ");
  const bool is_json = invocation_.output() == Output::kJson;
  set_text((is_json ? JsonObject().Text("warning", text).ToString() : PrintableText(text)) + "\n");
}

void Invocation::UseServer(std::string address) {
  const std::lock_guard lock(fork_mutex_);
  flags_.bind = std::move(address);
}

void Invocation::UseRoute(ClusterRoute route) {
  const std::lock_guard lock(fork_mutex_);
  route_ = std::move(route);
}

void Invocation::Warn(std::string_view text) {
  environment_.err << log::JournalPrefix(log::Level::kWarn);
  if (output_ == Output::kText) {
    environment_.err << "warning: " << PrintableText(text) << "\n";
  } else {
    environment_.err << JsonObject().Text("warning", text).ToString() << "\n";
  }
}

void Invocation::Report(std::string_view text, const JsonObject& fields) {
  out() << PrintableText(text) << "\n";
  JsonObject answer;
  answer.Text("command", command_line_.substr(0, command_line_.find(' '))).Text("text", text);
  answer_ = answer.ToString();
  Extend(fields);
}

void Invocation::Extend(const JsonObject& fields) {
  if (answer_.empty() || fields.empty()) return;
  boost::json::object answer = http::ParseJsonObject(answer_);
  for (const auto& field : fields.json()) answer[field.key()] = field.value();
  answer_ = JsonTextOf(answer);
}

std::string Invocation::Repeat(std::string_view command) const {
  return environment_.program + Given(kPlaceFlags) + Given(kTlsFlags) + Given(kUserFlags) + " " +
         std::string(command);
}

std::string Invocation::Connected(const std::string& line) const {
  std::vector<std::string> words = SplitShellWords(line);
  if (words.empty() || words.front() != "influxd-ctl") return line;
  // After these, the flags would not reach the tool as flags.
  const auto end = std::ranges::find_if(
      words, [](const std::string& word) { return word == "--" || word == "|" || word == "&&"; });
  const auto has = [&](std::string_view flag) {
    const auto is_flag = [&](const std::string& before, const std::string& word) {
      return word == flag && before != "-db";
    };
    return std::adjacent_find(words.begin(), end, is_flag) != end;
  };
  const bool names_caller =
      has("-auth-type") || has("-user") || has("-secret") || has("-secret-file");
  const std::string flags = (has("-bind") ? "" : Given(kPlaceFlags)) + Given(kTlsFlags) +
                            (names_caller ? "" : Given(kUserFlags));
  *std::prev(end) += flags;
  return FormatList(words, " ");
}

std::string Invocation::Given(std::span<const std::string_view> names) const {
  std::string out;
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    const auto has = [&flag](const auto& list) {
      return std::ranges::find(list, flag.name) != list.end();
    };
    if (!has(names) || !has(flags_.named)) continue;
    const std::string name = " -" + std::string(flag.name);
    if (const auto* is_on = std::get_if<bool GlobalFlags::*>(&flag.target)) {
      if (flags_.**is_on) out += name;
    } else if (const auto* text = std::get_if<std::string GlobalFlags::*>(&flag.target)) {
      out += name + " ";
      if (flag.name == "pwd") {
        out += "<password>";
      } else {
        out += flag.name == "secret" ? "<secret>" : ShellWord(flags_.**text);
      }
    }
  }
  return out;
}

std::string Invocation::Run(std::string_view address, std::string_view command) const {
  if (address == kCluster) address = flags_.bind;
  const bool is_admin = uses_admin() && address == flags_.admin;
  const bool is_placeholder = address.starts_with('<') && address.ends_with('>');
  return environment_.program + (is_admin ? " -admin " : " -bind ") +
         (is_placeholder ? std::string(address) : ShellWord(address)) + Given(kTlsFlags) +
         Given(kUserFlags) + " " + std::string(command);
}

void Invocation::PrintAnswer() {
  if (output_ != Output::kJson || answer_.empty()) return;
  environment_.out << answer_ << (answer_.ends_with('\n') ? "" : "\n");
}

bool Invocation::Confirm(std::string_view question) {
  return Confirm(question, output_ == Output::kText ? environment_.out : environment_.err);
}

bool Invocation::Confirm(std::string_view question, std::ostream& there) {
  there << PrintableText(question) << " [y/N]: " << std::flush;
  const auto answer = ReadAnswer(environment_.in);
  if (!answer) environment_.err << "no input, which counts as no; -y answers yes\n";
  // As in the reference, the first question takes all the answers in a pipe. Scripts rely on that.
  lacks_answer_ = lacks_answer_ || (!answer && !has_piped_answer_);
  has_piped_answer_ = has_piped_answer_ || (answer && environment_.set_echo == nullptr);
  return answer == "y" || answer == "Y";
}

}  // namespace almanac::ctl
