// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/cluster/process.h"

#include <csignal>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/await.h"
#include "base/os/socket.h"

namespace almanac::testing {
namespace {

/// Between fork and exec: system calls only.
[[noreturn]] void BecomeProgram(char* const* arguments, int output, pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(126);  // It went before we asked to be told.
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
  ::execv(arguments[0], arguments);
  ::_exit(127);
}

}  // namespace

Process::Process(const std::vector<std::string>& command, const std::string& output) {
  const UniqueFd file(::open(output.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  CHECK(file.valid());
  std::vector<char*> arguments;
  arguments.reserve(command.size() + 1);
  for (const std::string& word : command) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  const pid_t parent = ::getpid();
  pid_ = ::fork();
  CHECK(pid_ >= 0);
  if (pid_ == 0) BecomeProgram(arguments.data(), file.get(), parent);
}

void Process::Reap(int options) {
  if (status_) return;
  int status = 0;
  if (::waitpid(pid_, &status, options) != pid_) return;
  status_ = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

bool Process::IsRunning() {
  Reap(WNOHANG);
  return !status_;
}

void Process::Signal(int number) const {
  if (status_) return;
  ::kill(pid_, number);
  if (number != SIGSTOP) return;
  // On a busy machine, the other threads still answer until the signalled one gets a processor.
  const SystemClock clock;
  (void)PollUntil(clock, clock.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1), [&] {
    siginfo_t info{};
    const int options = WSTOPPED | WEXITED | WNOWAIT | WNOHANG;
    return ::waitid(P_PID, static_cast<id_t>(pid_), &info, options) != 0 || info.si_pid != 0;
  });
}

void Process::Kill() {
  if (!IsRunning()) return;
  Signal(SIGKILL);
  Reap(0);
}

std::optional<int> Process::WaitEnd(Duration patience) {
  const SystemClock clock;
  (void)PollUntil(clock, clock.Now() + patience, std::chrono::milliseconds(2),
                  [this] { return !IsRunning(); });
  return status_;
}

}  // namespace almanac::testing
