// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl, also called influxd_ctl: the operator's tool.
#include <array>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <semaphore.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "apps/version.h"
#include "base/clock.h"
#include "base/journal.h"
#include "base/log.h"
#include "base/os/posix_file_system.h"
#include "base/os/thread.h"
#include "ctl/output/live_line.h"
#include "ctl/output/terminal_text.h"
#include "ctl/output/wrapped_text.h"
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

/// What a signal handler needs, to leave the terminal in order and to say what continues.
struct Interruption {
  std::atomic<const almanac::ctl::LiveLine*> line{nullptr};
  std::atomic<bool> is_echo_off{false};
  std::atomic<const std::string*> text{nullptr};  ///< The thread that exchanges it owns it.
};

Interruption& TheInterruption() {
  static constinit Interruption interruption;
  return interruption;
}

/// A signal handler may call it.
void SetEcho(bool is_on) {
  termios mode{};
  if (::tcgetattr(STDIN_FILENO, &mode) != 0) return;
  mode.c_lflag = is_on ? mode.c_lflag | ECHO : mode.c_lflag & ~tcflag_t{ECHO};
  if (!is_on) TheInterruption().is_echo_off = true;
  ::tcsetattr(STDIN_FILENO, TCSANOW, &mode);
  if (is_on) TheInterruption().is_echo_off = false;
}

void SetInterruptText(const std::string& text) {
  auto next = text.empty() ? nullptr : std::make_unique<const std::string>(text);
  next.reset(TheInterruption().text.exchange(next.release()));
}

void WriteInHandler(std::string_view text) {
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

void PrepareExitInHandler() {
  Interruption& state = TheInterruption();
  const almanac::ctl::LiveLine* line = state.line;
  const std::string* text = state.text.exchange(nullptr);
  if (line != nullptr && line->is_drawn()) {
    WriteInHandler(almanac::ctl::LiveLine::kErase);
  } else if ((text != nullptr || state.is_echo_off) && ::isatty(STDERR_FILENO) != 0) {
    WriteInHandler("\n");  // The line has "^C", or a prompt.
  }
  if (state.is_echo_off) SetEcho(true);
  if (text != nullptr) WriteInHandler(*text);
}

/// Every line is flushed as it is printed, so that nothing is lost.
void EndOnInterrupt() {
  for (const int signal : {SIGINT, SIGTERM}) {
    std::signal(signal, [](int) {
      PrepareExitInHandler();
      ::_exit(0);
    });
  }
}

bool CanRedraw() {
  const std::string type = Variable("TERM");
  return ::isatty(STDERR_FILENO) != 0 && !type.empty() && type != "dumb";
}

/// 0 unless it is a terminal with a known width.
std::size_t ColumnsOf(int descriptor) {
  winsize size{};
  return ::ioctl(descriptor, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0U;
}

/// 0 for a background job, which must not draw over the shell's prompt.
std::size_t TerminalColumns() {
  constexpr std::size_t kUsualColumns = 80;
  const pid_t foreground = ::tcgetpgrp(STDERR_FILENO);
  if (foreground > 0 && foreground != ::getpgrp()) return 0;
  const std::size_t columns = ColumnsOf(STDERR_FILENO);
  return columns > 0 ? columns : kUsualColumns;
}

/// Handles the signals that end the program. While it lives, they also erase `line`.
class ExitSignals {
 public:
  explicit ExitSignals(const almanac::ctl::LiveLine* line) {
    TheInterruption().line = line;
    for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGQUIT}) {
      if (std::signal(signal, Handle) == SIG_IGN) std::signal(signal, SIG_IGN);
    }
  }
  ~ExitSignals() { TheInterruption().line = nullptr; }
  ExitSignals(const ExitSignals&) = delete;
  ExitSignals& operator=(const ExitSignals&) = delete;

 private:
  static void Handle(int signal) {
    PrepareExitInHandler();
    std::signal(signal, SIG_DFL);
    std::raise(signal);
  }
};

/// While it lives, a thread runs a handler after each SIGTSTP. Only one may exist at a time.
class SuspendSignal {
 public:
  explicit SuspendSignal(almanac::ctl::Environment::SuspendHandler handler)
      : thread_("suspend", [this, handler = std::move(handler)] {
          while (!has_ended_) {
            if (::sem_wait(&Wakeups()) == 0 && IsRequested()) handler(Suspend);
          }
        }) {
    if (previous_ == SIG_IGN) std::signal(SIGTSTP, SIG_IGN);
    std::signal(SIGCONT, [](int) { IsRequested() = false; });
  }
  ~SuspendSignal() {
    has_ended_ = true;
    ::sem_post(&Wakeups());
    thread_.Join();
    std::signal(SIGTSTP, previous_);
    if (IsRequested().exchange(false)) std::raise(SIGTSTP);
  }
  SuspendSignal(const SuspendSignal&) = delete;
  SuspendSignal& operator=(const SuspendSignal&) = delete;

 private:
  using SignalHandler = void (*)(int);

  static sem_t& Wakeups() {
    static sem_t wakeups;
    return wakeups;
  }
  /// SIGCONT takes the request back: a shell can send it early, if a pipeline or sudo has stopped.
  static std::atomic<bool>& IsRequested() {
    static constinit std::atomic<bool> is_requested{false};
    return is_requested;
  }
  static SignalHandler Install() {
    ::sem_init(&Wakeups(), 0, 0);
    return std::signal(SIGTSTP, Request);
  }
  static void Request(int /*signal*/) {
    IsRequested() = true;
    ::sem_post(&Wakeups());
  }
  static void Suspend() {
    if (!IsRequested().exchange(false)) return;
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTSTP);
    std::signal(SIGTSTP, SIG_DFL);
    ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
    std::raise(SIGTSTP);
    std::signal(SIGTSTP, Request);
  }

  const SignalHandler previous_ = Install();
  std::atomic<bool> has_ended_{false};
  almanac::Thread thread_;
};

}  // namespace

int main(int argc, char** argv) {
  almanac::log::Configure({almanac::log::Level::kError, almanac::log::Format::kLogfmt});
  almanac::http::AdoptEnvironment(Variable);
  std::ios::sync_with_stdio(false);
  MarkErrorsForJournal();
  almanac::ctl::PromptInput in(STDIN_FILENO);
  almanac::ctl::LiveLine last_line(std::cerr, TerminalColumns);
  almanac::ctl::LiveLine* const live_line = CanRedraw() ? &last_line : nullptr;
  const ExitSignals exit_signals(live_line);
  const bool is_out_terminal = ::isatty(STDOUT_FILENO) != 0;
  almanac::ctl::TerminalText out(std::cout, is_out_terminal, live_line);
  almanac::ctl::TerminalText err(std::cerr, /*by_line=*/false, live_line);
  almanac::ctl::SetTerminalWidth(out, ColumnsOf(STDOUT_FILENO));
  almanac::ctl::SetTerminalWidth(err, ColumnsOf(STDERR_FILENO));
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
               ", build: C++23 " + almanac::apps::kPlatform,
      .live_line = live_line,
      .is_out_terminal = is_out_terminal,
      .set_interrupt_text = SetInterruptText,
      .on_suspend =
          [](auto handler) { return std::make_shared<SuspendSignal>(std::move(handler)); },
  };
  return almanac::ctl::Run(std::vector<std::string>(argv + (argc > 0 ? 1 : 0), argv + argc),
                           environment);
}
