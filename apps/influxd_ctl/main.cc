// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl, also called influxd_ctl: the operator's tool.
#include <array>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include <termios.h>
#include <unistd.h>

#include "apps/version.h"
#include "base/clock.h"
#include "base/journal.h"
#include "base/log.h"
#include "base/os/posix_file_system.h"
#include "ctl/output/terminal_text.h"
#include "ctl/prompt_input.h"
#include "ctl/run.h"
#include "http/client/environment.h"

namespace {

std::string ProgramName(const char* path) {
  const std::string name = path == nullptr ? "" : path;
  return name.substr(name.rfind('/') + 1) == "influxd_ctl" ? "influxd_ctl" : "influxd-ctl";
}

std::string HostName() {
  std::array<char, 256> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "localhost";
}

std::string Variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::optional<std::string> FindVariable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

void MarkErrorsForJournal() {
  almanac::log::DetectJournal(Variable("JOURNAL_STREAM"));
  if (!almanac::log::IsJournal()) return;
  // Never destroyed: std::cerr is flushed at exit.
  static auto& marked = *new almanac::log::ErrorsByDefault(*std::cerr.rdbuf());
  std::cerr.rdbuf(&marked);
}

/// Every line is flushed as it is printed, so that nothing is lost.
void EndOnInterrupt() {
  for (const int signal : {SIGINT, SIGTERM}) std::signal(signal, [](int) { ::_exit(0); });
}

void SetEcho(bool is_on) {
  termios mode{};
  if (::tcgetattr(STDIN_FILENO, &mode) != 0) return;
  mode.c_lflag = is_on ? mode.c_lflag | ECHO : mode.c_lflag & ~tcflag_t{ECHO};
  ::tcsetattr(STDIN_FILENO, TCSANOW, &mode);
}

}  // namespace

int main(int argc, char** argv) {
  almanac::log::Configure({almanac::log::Level::kError, almanac::log::Format::kLogfmt});
  almanac::http::AdoptEnvironment(Variable);
  std::ios::sync_with_stdio(false);
  MarkErrorsForJournal();
  almanac::ctl::PromptInput in(STDIN_FILENO);
  almanac::ctl::TerminalText out(std::cout, ::isatty(STDOUT_FILENO) != 0);
  almanac::ctl::TerminalText err(std::cerr);
  err << std::unitbuf;
  err.tie(&out);
  const almanac::SystemClock clock;
  almanac::PosixFileSystem files;
  const almanac::ctl::Environment environment{
      .clock = clock,
      .in = in,
      .out = out,
      .err = err,
      .program = ProgramName(argc > 0 ? argv[0] : nullptr),
      .hostname = HostName(),
      .ca_file = Variable("SSL_CERT_FILE"),  // The original's.
      .password = Variable("INFLUXD_CTL_PWD"),
      .secret = Variable("INFLUXD_CTL_SECRET"),
      .files = &files,
      .has_reader = ::isatty(STDERR_FILENO) != 0,
      .end_on_interrupt = EndOnInterrupt,
      .variable = FindVariable,
      .set_echo = ::isatty(STDIN_FILENO) != 0 ? SetEcho : nullptr,
      .version = almanac::apps::kVersion,
      .build = std::string("git: ") + almanac::apps::kBranch + " " + almanac::apps::kCommit +
               ", build: C++20 " + almanac::apps::kPlatform,
  };
  return almanac::ctl::Run(std::vector<std::string>(argv + (argc > 0 ? 1 : 0), argv + argc),
                           environment);
}
