// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Seeds from the command line.
//
// Layer: tests/sim.
#include "seeds_main.h"

#include <charconv>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <optional>
#include <utility>

#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

namespace almanac::testing::sim {
namespace {

/// Fewer seeds may miss a rare kind by chance. Every tier runs at least so many.
constexpr std::uint64_t kSeedsForCoverage = 100;

// For the signal handler: what to say when the engine or a CHECK aborts.
char reproduce_line[128];

void SetReproduce(const std::string& program, std::uint64_t seed) {
  std::snprintf(reproduce_line, sizeof reproduce_line, "reproduce: %s --seed %llu\n",
                program.c_str(), static_cast<unsigned long long>(seed));
}

void OnAbort(int /*signal*/) {
  [[maybe_unused]] const ssize_t written =
      write(STDERR_FILENO, reproduce_line, std::string_view(reproduce_line).size());
  _exit(1);
}

struct Options {
  std::uint64_t first = 1;
  std::uint64_t last = 0;
  std::uint64_t minutes = 0;
  bool is_ci = true;
  bool is_printing = false;
};

std::optional<std::uint64_t> Number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// False: not understood.
bool ParseFlag(std::string_view flag, std::string_view value, Options* options) {
  if (flag == "--first") {  // A shorter default run, still with the regression seeds.
    const std::uint64_t count = Number(value).value_or(0);
    options->last = options->first + count - 1;
    return count > 0;
  }
  if (flag == "--from") {  // The default run, without its earlier seeds.
    options->first = Number(value).value_or(0);
    return options->first > 0 && options->first <= options->last;
  }
  options->is_ci = false;
  if (flag == "--minutes") {
    const auto minutes = Number(value);
    options->minutes = minutes.value_or(0);
    return minutes.has_value();
  }
  const std::size_t dots = value.find("..");
  const bool is_range = flag == "--seeds" && dots != std::string_view::npos;
  if (!is_range && flag != "--seed") return false;
  const auto first = Number(value.substr(0, is_range ? dots : value.size()));
  const auto last = is_range ? Number(value.substr(dots + 2)) : first;
  options->first = first.value_or(0);
  options->last = last.value_or(0);
  return first && last;
}

std::optional<Options> Parse(const SeedsProgram& program,
                             const std::vector<std::string_view>& arguments) {
  Options options;
  options.first = program.first;
  options.last = program.last;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    if (arguments[i] == "--print") {
      options.is_printing = true;
      continue;
    }
    if (i + 1 == arguments.size()) return std::nullopt;
    const std::string_view flag = arguments[i];
    if (!ParseFlag(flag, arguments[++i], &options)) return std::nullopt;
  }
  return options;
}

std::vector<std::uint64_t> KeptSeeds(const std::string& path) {
  std::vector<std::uint64_t> seeds;
  std::ifstream file(path);
  std::string line;
  while (std::getline(file, line)) {
    if (line.empty() || line.front() == '#') continue;
    if (const auto seed = Number(std::string_view(line).substr(0, line.find(' ')))) {
      seeds.push_back(*seed);
    }
  }
  return seeds;
}

class Runner {
 public:
  Runner(const SeedsProgram& program, bool is_printing)
      : program_(program), is_printing_(is_printing) {}

  Digest Run(std::uint64_t seed) {
    SetReproduce(program_.name, seed);
    const SeedOutcome outcome = program_.run(seed, is_printing_);
    if (is_printing_) {
      std::printf("trace %016llx\n", static_cast<unsigned long long>(outcome.trace.value));
    }
    for (const std::string& violation : outcome.violations) {
      std::fprintf(stderr, "seed %llu %s\n", static_cast<unsigned long long>(seed),
                   violation.c_str());
    }
    if (!outcome.violations.empty()) Failed();
    ++seeds_;
    for (const auto& [kind, count] : outcome.coverage) coverage_[kind] += count;
    return outcome.trace;
  }

  void CheckRepeats(std::uint64_t seed) {
    if (Run(seed) == Run(seed)) return;
    std::fprintf(stderr, "seed %llu: two runs, two traces\n",
                 static_cast<unsigned long long>(seed));
    Failed();
  }

  /// A child process passes its counts to the parent in a file.
  void WriteCounts(std::FILE* file) const {
    std::fprintf(file, "%" PRIu64 " %" PRIu64 "\n", seeds_, failed_);
    for (const auto& [kind, count] : coverage_) {
      std::fprintf(file, "%" PRIu64 " %s\n", count, kind.c_str());
    }
  }

  void AddCounts(std::FILE* file) {
    std::rewind(file);
    std::uint64_t count = 0;
    std::uint64_t failed = 0;
    if (std::fscanf(file, "%" SCNu64 " %" SCNu64, &count, &failed) != 2) return;
    seeds_ += count;
    failed_ += failed;
    char kind[100];
    while (std::fscanf(file, "%" SCNu64 " %99[^\n]", &count, kind) == 2) coverage_[kind] += count;
  }

  [[nodiscard]] bool Finish(bool checks_coverage) const {
    std::printf("%" PRIu64 " seeds, %" PRIu64 " failed\n", seeds_, failed_);
    const std::string unreached = ReportUnreached(coverage_, program_.claims);
    if (!checks_coverage) {
      std::printf("Coverage was not checked: it needs %" PRIu64 " seeds\n", kSeedsForCoverage);
    } else if (!unreached.empty()) {
      std::fprintf(stderr, "no seed reached: %s\n", unreached.c_str());
      return false;
    }
    return failed_ == 0 && seeds_ > 0;
  }

 private:
  void Failed() {
    ++failed_;
    std::fputs(reproduce_line, stderr);
  }

  const SeedsProgram& program_;
  const bool is_printing_;
  std::uint64_t seeds_ = 0;
  std::uint64_t failed_ = 0;
  Coverage coverage_;
};

/// Runs what the options say, in this process and those that it starts.
int RunAll(const SeedsProgram& program, const Options& options) {
  Runner runner(program, options.is_printing);
  const unsigned processes = options.is_ci ? program.processes : 1;
  std::vector<std::pair<pid_t, std::FILE*>> children;
  unsigned self = 0;
  for (unsigned i = 1; i < processes && self == 0; ++i) {
    std::FILE* counts = std::tmpfile();
    CHECK(counts != nullptr, "cannot create a temporary file for the counts of a child process");
    const pid_t child = fork();
    CHECK(child >= 0, "cannot fork; a share of the seeds would not run");
    if (child == 0) self = i;
    children.emplace_back(child, counts);
  }
  if (options.is_ci && self == 0) {
    for (const std::uint64_t seed : KeptSeeds(program.regressions_path)) runner.Run(seed);
    runner.CheckRepeats(program.first);
    runner.CheckRepeats(program.last);
  }
  const SystemClock clock;
  const Instant until = clock.Now() + std::chrono::minutes(options.minutes);
  std::uint64_t seed = options.first + self;
  const auto has_more = [&] {
    return options.minutes > 0 ? clock.Now() < until : seed <= options.last;
  };
  for (; has_more(); seed += processes) runner.Run(seed);
  if (self != 0) {
    runner.WriteCounts(children.back().second);
    _exit(std::fflush(nullptr) == 0 ? 0 : 1);
  }
  bool is_ok = true;
  for (const auto& [child, counts] : children) {
    int ended = 0;
    waitpid(child, &ended, 0);
    is_ok = is_ok && WIFEXITED(ended) && WEXITSTATUS(ended) == 0;
    runner.AddCounts(counts);
    std::fclose(counts);
  }
  const std::uint64_t end = options.minutes > 0 ? seed : options.last + 1;
  return runner.Finish(end >= options.first + kSeedsForCoverage) && is_ok ? 0 : 1;
}

}  // namespace

int SeedsMain(const SeedsProgram& program, const std::vector<std::string_view>& arguments) {
  const std::optional<Options> options = Parse(program, arguments);
  if (!options) {
    std::fprintf(
        stderr,
        "usage: %s [--seed N | --seeds A..B | [--from A] --first N] [--minutes N] [--print]\n",
        program.name.c_str());
    return 2;
  }
  log::Configure({.level = options->is_printing ? log::Level::kInfo : log::Level::kError});
  std::signal(SIGABRT, OnAbort);
  return RunAll(program, *options);
}

}  // namespace almanac::testing::sim
