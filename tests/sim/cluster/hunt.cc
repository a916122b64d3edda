// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Layer: tests/sim.
#include "hunt.h"

#include <array>
#include <csignal>
#include <cstdio>
#include <sstream>

#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"

namespace almanac::testing::sim {
namespace {

constexpr std::string_view kSeedMark = "hunt: seed ";
constexpr std::string_view kViolationMark = "hunt: violation: ";
constexpr std::string_view kCheckMark = ": check failed: ";
/// The limit is on CPU time, because a simulation gets only what the other tests leave.
constexpr itimerval kChildCpuLimit{.it_interval = {}, .it_value = {.tv_sec = 800, .tv_usec = 0}};
/// Ends a child that blocks. The full tier gives the whole test the same time.
constexpr unsigned kChildTimeoutSeconds = 5400;

void ReportLine(std::string_view mark, std::string_view text) {
  dprintf(STDOUT_FILENO, "\n%s%s\n", std::string(mark).c_str(), std::string(text).c_str());
}

std::string ReadAll(int from) {
  std::string text;
  std::array<char, 4096> buffer{};
  for (ssize_t got = 0; (got = read(from, buffer.data(), buffer.size())) > 0;) {
    text.append(buffer.data(), static_cast<std::size_t>(got));
  }
  return text;
}

Verdict Judge(const std::string& output, int status) {
  Verdict verdict;
  verdict.output = output;
  verdict.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  const bool is_aborted = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
  std::istringstream lines(output);
  for (std::string line; verdict.reason.empty() && std::getline(lines, line);) {
    if (line.starts_with(kSeedMark)) {
      verdict.seed = std::stoull(line.substr(kSeedMark.size()));
    } else if (line.starts_with(kViolationMark)) {
      verdict.reason = line.substr(kViolationMark.size());
    } else if (is_aborted && line.contains(kCheckMark)) {
      verdict.reason = line;
    }
  }
  if (!verdict.reason.empty()) {
    verdict.kind = Verdict::Kind::kCaught;
  } else if (verdict.exit_code == 0) {
    verdict.kind = Verdict::Kind::kClean;
    verdict.reason = "no violation";
  } else {
    verdict.reason = WIFSIGNALED(status) ? "killed by signal " + std::to_string(WTERMSIG(status))
                                         : "exit status " + std::to_string(verdict.exit_code);
  }
  return verdict;
}

}  // namespace

void ReportSeed(std::uint64_t seed) { ReportLine(kSeedMark, std::to_string(seed)); }

void ReportViolation(std::string_view violation) { ReportLine(kViolationMark, violation); }

Hunt::Hunt(const std::function<void()>& search) {
  std::array<int, 2> ends{};
  CHECK(pipe(ends.data()) == 0);
  std::fflush(nullptr);
  child_ = fork();
  CHECK(child_ >= 0);
  if (child_ == 0) {
    close(ends[0]);
    dup2(ends[1], STDOUT_FILENO);
    dup2(ends[1], STDERR_FILENO);
    CHECK(setitimer(ITIMER_PROF, &kChildCpuLimit, nullptr) == 0);
    alarm(kChildTimeoutSeconds);
    search();
    _exit(0);
  }
  close(ends[1]);
  output_ = ends[0];
}

Verdict Hunt::Finish() const {
  const std::string output = ReadAll(output_);
  close(output_);
  int status = 0;
  CHECK(waitpid(child_, &status, 0) == child_);
  return Judge(output, status);
}

}  // namespace almanac::testing::sim
