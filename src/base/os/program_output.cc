// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/program_output.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <system_error>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/go/go_duration.h"
#include "base/os/socket.h"

namespace almanac {
namespace {

constexpr int kExitPollMs = 10;

std::unexpected<Error> ProgramFailure(const std::string& cause) {
  return Fail(ErrorCode::kUnavailable, "the program " + cause);
}

std::unexpected<Error> CannotRunProgram(int error) {
  return ProgramFailure("cannot be run: " + std::generic_category().message(error));
}

Result<pid_t> SpawnWithOutput(std::vector<std::string>& command, const UniqueFd& output) {
  std::vector<char*> words(command.size() + 1, nullptr);
  for (std::size_t i = 0; i < command.size(); ++i) words[i] = command[i].data();
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  // Worker threads block all signals, and the program would inherit that.
  sigset_t none;
  ::sigemptyset(&none);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  pid_t child = 0;
  int error = ::posix_spawn_file_actions_adddup2(&actions, output.get(), STDOUT_FILENO);
  if (error == 0) {
    error =
        ::posix_spawnp(&child, command[0].c_str(), &actions, &attributes, words.data(), environ);
  }
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return CannotRunProgram(error);
  return child;
}

/// Waits briefly for output, and returns whether it has appended any. Closes the pipe at its end.
bool AppendProgramOutput(UniqueFd& pipe, std::string* output) {
  pollfd readable{pipe.get(), POLLIN, 0};
  if (::poll(&readable, 1, kExitPollMs) <= 0) return false;
  std::array<char, 4096> buffer{};
  const ssize_t size = ::read(pipe.get(), buffer.data(), buffer.size());
  if (size == 0) pipe.Close();
  if (size > 0) output->append(buffer.data(), static_cast<std::size_t>(size));
  return size > 0;
}

}  // namespace

Result<std::string> ReadProgramOutput(const Clock& clock, std::vector<std::string> command,
                                      Duration timeout, std::size_t bytes_max) {
  CHECK(!command.empty());
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return CannotRunProgram(errno);
  UniqueFd pipe(ends[0]);
  const Result<pid_t> child = SpawnWithOutput(command, UniqueFd(ends[1]));
  if (!child) return std::unexpected(child.error());
  const Deadline deadline = clock.Now() + timeout;
  std::string output;
  int status = 0;
  pid_t ended = 0;
  // The loop does not wait for the pipe's end, because a daemon that the program starts may keep
  // the pipe open.
  while (AppendProgramOutput(pipe, &output) || ended == 0) {
    if (ended == 0) ended = ::waitpid(*child, &status, WNOHANG);
    if (ended < 0) return CannotRunProgram(errno);
    if (output.size() <= bytes_max && clock.Now() < deadline) continue;
    if (ended == 0 && ::kill(*child, SIGKILL) == 0) ::waitpid(*child, &status, 0);
    return ProgramFailure(output.size() > bytes_max
                              ? "printed more than " + std::to_string(bytes_max) + " bytes"
                              : "did not end within " + FormatGoDuration(timeout));
  }
  if (status == 0) return output;
  return ProgramFailure(WIFEXITED(status)
                            ? "exited with " + std::to_string(WEXITSTATUS(status))
                            : "was ended by signal " + std::to_string(WTERMSIG(status)));
}

}  // namespace almanac
