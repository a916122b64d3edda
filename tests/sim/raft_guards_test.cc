// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Each guard against a trap of the engine, on and off: with it the trap's scenario passes, without
// it something bad shows, a violation or an aborted process. A guard without which nothing shows
// fails the test: it, or its scenario, is idle.
//
// Layer: tests/sim. Built over the adapter and the engine with switchable guards; each run is a
// process of its own.
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "raft_workload.h"
#include "trap_scenarios.h"

namespace almanac::testing::sim {
namespace {

using consensus::raft::GuardSwitches;

struct Guard {
  const char* name;
  const char* trap;
  bool GuardSwitches::* flag;
  TrapScenario play;
};

/// The random workload, too, must find a planted defect: messages that leave before what they
/// promise is durable.
std::vector<std::string> RandomSeedsFindIt(const GuardSwitches& guards) {
  constexpr std::uint64_t kSeeds = 40;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    std::vector<std::string> violations = RaftWorkload(seed, false, guards).Run().violations;
    if (!violations.empty()) return {"seed " + std::to_string(seed) + " " + violations.front()};
  }
  return {};
}

constexpr Guard kGuards[] = {
    {"hold until term is durable", "1", &GuardSwitches::engine_hold_until_term_durable,
     SoleVoterWithLearner},
    {"unique read contexts", "2", &GuardSwitches::unique_read_contexts, LateAcknowledgement},
    {"step down when removed", "3", &GuardSwitches::engine_step_down_when_removed,
     LeaderAppliesItsOwnRemoval},
    {"wait for removal proof", "4", &GuardSwitches::wait_for_removal_proof, RemovedOneOfTwoWipes},
    {"snapshot fits its target", "5", &GuardSwitches::engine_check_snapshot_target,
     LearnerBehindOldSnapshot},
    {"take the wanted snapshot", "5", &GuardSwitches::take_wanted_snapshot,
     LearnerBehindOldSnapshot},
    {"no bootstrap at index 0", "6", &GuardSwitches::engine_refuse_bootstrap_at_zero,
     BootstrapAtZero},
    {"tell of a lost log", "7", &GuardSwitches::engine_check_log_lost, FollowerLostItsLog},
    {"check messages", "8", &GuardSwitches::engine_check_messages, PeerSendsLocalMessages},
    {"check the frame's sender", "8", &GuardSwitches::check_frame_sender, FrameOfAnotherMember},
    {"check what was recovered", "9", &GuardSwitches::engine_check_restart, LogEndsBeforeCommit},
    {"check ranges", "10", &GuardSwitches::engine_check_ranges, CallerCountsWrong},
    {"survive a bad change", "11", &GuardSwitches::engine_survive_bad_change, BadChange},
    {"hold until durable", "-", &GuardSwitches::hold_messages_until_durable,
     CrashAfterAcknowledgement},
    {"hold until durable (seeds)", "-", &GuardSwitches::hold_messages_until_durable,
     RandomSeedsFindIt},
    {"isolate when the disk hangs", "12", &GuardSwitches::isolate_when_disk_hangs,
     LeadersDiskHangs},
    {"campaign only when durable", "13", &GuardSwitches::engine_campaign_only_when_durable,
     SoleVoterTimesOut},
    {"refuse when pending", "14", &GuardSwitches::engine_refuse_when_pending,
     SecondChangeWhilePending},
    {"fail pending on role change", "14", &GuardSwitches::fail_pending_on_role_change,
     LeadershipLostWhileCommandsWait},
    {"propose leaving joint", "15", &GuardSwitches::propose_leaving_joint, JointConfiguration},
    {"campaign only when installed", "16", &GuardSwitches::engine_campaign_only_when_installed,
     TimeoutWhileResetting},
};

struct Outcome {
  bool is_clean = false;
  std::string text;  ///< What showed.
};

/// Plays in a child: an engine that panics takes only that with it. What the child finds, and what
/// it says when it aborts, comes through the pipe.
[[noreturn]] void PlayInChild(const Guard& guard, const GuardSwitches& switches, int pipe) {
  if (dup2(pipe, STDERR_FILENO) < 0) _exit(2);
  const std::vector<std::string> violations = guard.play(switches);
  if (!violations.empty()) std::fprintf(stderr, "%s\n", violations.front().c_str());
  _exit(violations.empty() ? 0 : 1);
}

/// The line that tells: a violation, a panic's message (behind the line that says where), a failed
/// check.
std::string Telling(const std::string& said) {
  std::size_t begin = 0;
  if (const std::size_t panic = said.find("panicked at"); panic != std::string::npos) {
    begin = said.find('\n', panic) + 1;
  }
  return said.substr(begin, said.find('\n', begin) - begin);
}

std::string ReadAll(int pipe) {
  std::string out;
  char buffer[512];
  for (ssize_t n = 0; (n = read(pipe, buffer, sizeof buffer)) > 0;) {
    out.append(buffer, static_cast<std::size_t>(n));
  }
  return out;
}

Outcome Play(const Guard& guard, bool is_on) {
  GuardSwitches switches;
  switches.*guard.flag = is_on;
  int ends[2];
  CHECK(pipe(ends) == 0, "no pipe");
  std::fflush(nullptr);
  const pid_t child = fork();
  CHECK(child >= 0, "no child process");
  if (child == 0) {
    close(ends[0]);
    PlayInChild(guard, switches, ends[1]);
  }
  close(ends[1]);
  const std::string said = ReadAll(ends[0]);
  Outcome outcome{false, Telling(said)};
  close(ends[0]);
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child, "the child is lost");
  outcome.is_clean = WIFEXITED(status) && WEXITSTATUS(status) == 0;
  const bool has_violation = WIFEXITED(status) && WEXITSTATUS(status) == 1;
  const bool has_panicked = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT &&
                            (said.find("panicked at") != std::string::npos ||
                             said.find(": check failed: ") != std::string::npos);
  CHECK(outcome.is_clean || has_violation || has_panicked,
        std::string(guard.name) + ": the child crashed, which does not show a violation: " + said);
  if (WIFSIGNALED(status)) outcome.text = "aborted: " + outcome.text;
  return outcome;
}

int Main(std::string_view only) {
  log::Configure({.level = log::Level::kError});
  std::printf("%-30s %-4s %-8s %s\n", "guard", "trap", "with", "without");
  int failed = 0;
  for (const Guard& guard : kGuards) {
    if (!only.empty() && std::string_view(guard.name).find(only) == std::string_view::npos)
      continue;
    const Outcome with = Play(guard, true);
    const Outcome without = Play(guard, false);
    std::printf("%-30s %-4s %-8s %s\n", guard.name, guard.trap, with.is_clean ? "passes" : "FAILS",
                without.is_clean ? "NOTHING SHOWS" : without.text.c_str());
    if (!with.is_clean) std::printf("    %s\n", with.text.c_str());
    if (!with.is_clean || without.is_clean) ++failed;
  }
  std::printf("%d failed\n", failed);
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace almanac::testing::sim

int main(int argc, char** argv) { return almanac::testing::sim::Main(argc > 1 ? argv[1] : ""); }
