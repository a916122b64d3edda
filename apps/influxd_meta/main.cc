// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-meta: the metadata server. Parses flags, builds the graph, runs until a signal.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include <sysexits.h>
#include <unistd.h>

#include "apps/influxd_meta/command_line.h"
#include "apps/influxd_meta/import_command.h"
#include "apps/influxd_meta/usage.h"
#include "apps/version.h"
#include "base/clock.h"
#include "base/journal.h"
#include "base/log.h"
#include "base/log_queue.h"
#include "base/os/posix_file_system.h"
#include "base/os/service_manager.h"
#include "base/random.h"
#include "daemon/meta_server.h"
#include "daemon/process_limits.h"
#include "daemon/stop_limit.h"
#include "daemon/tick_pace.h"
#include "daemon/watchdog.h"
#include "http/client/environment.h"
#include "offline/recover.h"

namespace {

using namespace almanac;

/// Within the 5 s that a stop may take.
constexpr std::chrono::milliseconds kStopTime{4500};
/// A server that runs for a year is to say that its certificate ends; and takes a renewed one.
constexpr std::chrono::hours kCertificateLook{24};

std::optional<std::string> FromEnvironment(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

std::string Variable(const char* name) { return FromEnvironment(name).value_or(""); }

/// Messages quote names from files and servers, which must not reach a terminal as control codes.
std::string WithoutControlCodes(std::string text) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = static_cast<unsigned char>(text[at]);
    const bool is_c1 = byte == 0xc2 && (static_cast<unsigned char>(text[at + 1]) & 0xe0) == 0x80;
    if (is_c1) text[at + 1] = '?';
    if (is_c1 || byte == 0x7f || (byte < 0x20 && byte != '\n')) text[at] = '?';
  }
  return text;
}

int Complain(const std::string& text) {
  log::WriteToStderr(std::string(log::JournalPrefix(log::Level::kError)) +
                     WithoutControlCodes(text) + "\n");
  return 1;
}

/// For an error that a restart cannot cure. Scripts expect 1, so a distinct status is given only to
/// a caller that asks for it, as the systemd unit does.
int ComplainOfSetup(const std::string& text) {
  const int status = Complain(text);
  return Variable("INFLUXD_META_EX_CONFIG") == "true" ? EX_CONFIG : status;
}

/// A busy port, an unknown host name or a full disk may pass. A bad setting, an unusable
/// certificate or a wrong directory does not.
int ComplainOfOpening(const Error& error) {
  const std::string text = "run: open server: " + error.message;
  const bool is_setup = error.code == ErrorCode::kInvalid || error.code == ErrorCode::kDenied ||
                        error.code == ErrorCode::kPrecondition;
  return is_setup ? ComplainOfSetup(text) : Complain(text);
}

void ConfigureLogging(const server::Config& all) {
  const server::LoggingConfig& config = all.logging;
  log::Options options;
  if (config.format == "logfmt") options.format = log::Format::kLogfmt;
  if (config.format == "json") options.format = log::Format::kJson;
  if (config.level == "debug") options.level = log::Level::kDebug;
  if (config.level == "warn") options.level = log::Level::kWarn;
  if (config.level == "error") options.level = log::Level::kError;
  if (!all.meta.logging_enabled) options.level = std::max(options.level, log::Level::kWarn);
  log::Configure(options);
}

/// Writes the process id; removes the file again on a clean end.
class PidFile {
 public:
  explicit PidFile(std::string path) : path_(std::move(path)) {}
  ~PidFile() { Remove(); }
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;
  void Remove() {
    if (written_) ::unlink(path_.c_str());
  }
  [[nodiscard]] Status Write() {
    if (path_.empty()) return {};
    // Below /run it is gone after a boot.
    std::error_code ignored;
    std::filesystem::create_directories(std::filesystem::path(path_).parent_path(), ignored);
    std::FILE* file = std::fopen(path_.c_str(), "w");
    written_ = file != nullptr && std::fprintf(file, "%d", static_cast<int>(::getpid())) > 0;
    if (file != nullptr && std::fclose(file) == 0 && written_) return {};
    return Fail(ErrorCode::kUnavailable,
                path_ + ": " + std::generic_category().message(errno) +
                    "; choose a path that the server's user can write, or omit -pidfile");
  }

 private:
  const std::string path_;
  bool written_ = false;
};

/// Keeps the service manager informed: ready once, then why it isn't where that is so.
class Progress {
 public:
  Progress(const ServiceManager& manager, const apps::MetaServer& meta)
      : manager_(manager), meta_(meta) {}

  /// A few times a second.
  void Tick() {
    if (!manager_.exists()) return;
    const auto waiting = meta_.WhyNotUp();
    const std::string status = waiting.value_or("serving");
    if (status == told_) return;
    // A manager that is busy may miss it, and would wait for it for ever.
    if (manager_.Tell((waiting ? "STATUS=" : "READY=1\nSTATUS=") + status)) told_ = status;
  }

 private:
  const ServiceManager& manager_;
  const apps::MetaServer& meta_;
  std::string told_;
};

/// Its number; -1 if none came in time.
int AwaitSignal(const sigset_t& signals, Duration timeout) {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(timeout);
  const timespec span{seconds.count(), std::chrono::nanoseconds(timeout - seconds).count()};
  return ::sigtimedwait(&signals, nullptr, &span);
}

void StopInTime(apps::MetaServer& meta, PidFile& pid_file) {
  std::optional<apps::StopLimit> limit;
  try {
    limit.emplace(kStopTime, [&] { pid_file.Remove(); });
  } catch (const std::system_error&) {
    ::alarm(5);  // No thread is left to watch the time.
  }
  meta.Stop();
}

/// Until SIGINT or SIGTERM; between looks at signals the server gets its ticks.
int Serve(apps::MetaServer& meta, const sigset_t& signals, const ServiceManager& manager,
          PidFile& pid_file) {
  log::Info("Listening for signals");
  Progress progress(manager, meta);
  apps::Watchdog watchdog(manager, Variable("WATCHDOG_USEC"), Variable("WATCHDOG_PID"));
  const SystemClock clock;
  Instant next_look = clock.Now() + kCertificateLook;
  for (Result<Duration> pause = apps::TickPace::kBrisk;;) {
    const int signal = AwaitSignal(signals, *pause);
    if (signal == SIGINT || signal == SIGTERM) {
      log::Info("Signal received, initializing clean shutdown...");
      manager.Tell("STOPPING=1");
      StopInTime(meta, pid_file);
      log::Info("Server shutdown completed");
      return 0;
    }
    if (signal == SIGHUP || clock.Now() >= next_look) {
      meta.ReloadCertificates();
      next_look = clock.Now() + kCertificateLook;
    }
    pause = meta.Tick();
    if (!pause) {
      meta.Stop();
      return Complain("run: open server: " + pause.error().message);
    }
    progress.Tick();
    if (!meta.IsStalled()) watchdog.Feed(clock.Now());
  }
}

int RunServer(const apps::ServerFlags& flags) {
  const auto loaded = apps::LoadConfig(flags, FromEnvironment);
  if (!loaded) return ComplainOfSetup("run: " + loaded.error().message);
  ConfigureLogging(loaded->config);
  // Every thread inherits the mask; only this one takes signals.
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);

  log::Info("InfluxDB Meta starting", {{"version", apps::kVersion}});
  http::AdoptEnvironment(Variable);
  if (const http::Proxies& proxies = http::AdoptedProxies();
      !(loaded->config.meta.https_enabled ? proxies.https : proxies.http).empty()) {
    log::Info("Requests to other nodes use the proxy set in the environment",
              {{"no_proxy", proxies.no_proxy}});
  }
  for (const std::string& warning : loaded->warnings) {
    log::Warn("Configuration", {{"file", loaded->path}, {"warning", warning}});
  }
  PidFile pid_file(flags.pid_file);
  auto meta = apps::MetaServer::Open(loaded->config, flags.single_server, apps::kVersion);
  if (!meta) return ComplainOfOpening(meta.error());
  // Not before the directory is known to be ours: the file may be that of the server which has it.
  if (const Status written = pid_file.Write(); !written)
    return ComplainOfSetup("run: write pid file: " + written.error().message);
  const ServiceManager manager(Variable("NOTIFY_SOCKET"));
  return Serve(**meta, signals, manager, pid_file);
}

int RunServerWithLogQueue(const apps::ServerFlags& flags) {
  apps::PrepareForLimits();
  log::StartQueue();
  const int status = RunServer(flags);
  log::FlushQueue();
  return status;
}

int PrintConfig(const apps::ServerFlags& flags) {
  const auto loaded = apps::LoadConfig(flags, FromEnvironment);
  if (!loaded) return Complain("config: " + loaded.error().message);
  if (!loaded->path.empty())
    std::fprintf(stderr, "Merging with configuration at: %s\n", loaded->path.c_str());
  const auto secrets = flags.shows_secrets ? server::Secrets::kShown : server::Secrets::kHidden;
  std::printf("%s\n", server::PrintToml(loaded->config, secrets).c_str());
  return 0;
}

/// At a terminal, unless -y has answered already.
class TerminalOperator final : public apps::Operator {
 public:
  explicit TerminalOperator(bool is_confirmed) : is_confirmed_(is_confirmed) {}
  void Tell(const std::string& line) override {
    std::printf("%s\n", WithoutControlCodes(line).c_str());
  }
  [[nodiscard]] std::optional<bool> Confirm(const std::string& question) override {
    if (is_confirmed_) return true;
    if (::isatty(STDIN_FILENO) == 0) return std::nullopt;
    std::printf("%s", question.c_str());
    std::fflush(stdout);
    char answer[8] = "";
    if (std::fgets(answer, sizeof answer, stdin) == nullptr) return false;
    return answer[0] == 'y' || answer[0] == 'Y';
  }

 private:
  const bool is_confirmed_;
};

using OfflineWork = std::function<Status(const server::Config&, const apps::OfflineEnvironment&)>;

/// On the files of a server that is not running.
int RunOffline(const std::string& command, const apps::ServerFlags& flags,
               const OfflineWork& work) {
  const auto loaded = apps::LoadConfig(flags, FromEnvironment);
  if (!loaded) return Complain(command + ": " + loaded.error().message);
  log::Options quiet;
  quiet.level = log::Level::kWarn;
  log::Configure(quiet);
  SystemClock clock;
  SystemRandom random;
  PosixFileSystem files;
  TerminalOperator caller(flags.is_confirmed);
  const Status done = work(loaded->config, apps::OfflineEnvironment{files, clock, random, caller});
  return done ? 0 : Complain(command + ": " + done.error().message);
}

int RunRecover(const apps::ServerFlags& flags) {
  return RunOffline("recover", flags, [](const auto& config, const auto& environment) {
    return apps::Recover(config.meta.dir, environment);
  });
}

int RunImport(const apps::ServerFlags& flags) {
  if (const Status valid = apps::CheckImportFlags(flags.import_flags); !valid) {
    return Complain("import: " + valid.error().message);
  }
  http::AdoptEnvironment(Variable);
  return RunOffline("import", flags, [&](const auto& config, const auto& environment) {
    return apps::RunImportCommand(flags.import_flags, config, environment);
  });
}

}  // namespace

int main(int argc, char** argv) {
  apps::ExitWhenExhausted();
  log::DetectJournal(Variable("JOURNAL_STREAM"));
  const auto flags = apps::ParseServerFlags(std::vector<std::string>(argv + 1, argv + argc));
  if (!flags) return ComplainOfSetup(flags.error().message);
  const std::string usage = apps::UsageText(flags->command);
  if (flags->wants_usage || flags->command == apps::ServerCommand::kHelp) {
    std::printf("%s", usage.c_str());
    return 0;
  }
  switch (flags->command) {
    case apps::ServerCommand::kRun:
      return RunServerWithLogQueue(*flags);
    case apps::ServerCommand::kConfig:
      return PrintConfig(*flags);
    case apps::ServerCommand::kImport:
      return RunImport(*flags);
    case apps::ServerCommand::kRecover:
      return RunRecover(*flags);
    case apps::ServerCommand::kVersion:
      std::printf("InfluxDB Meta v%s (git: %s %s, build: C++23 %s)\n", apps::kVersion,
                  apps::kBranch, apps::kCommit, apps::kPlatform);
      return 0;
    case apps::ServerCommand::kManual:
      std::printf("%s", apps::ManualText().c_str());
      return 0;
    case apps::ServerCommand::kHelp:
      break;
  }
  return 0;
}
