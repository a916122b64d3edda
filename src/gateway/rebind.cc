// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/rebind.h"

#include <array>
#include <bit>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <ranges>
#include <string_view>
#include <system_error>

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/numbers.h"
#include "base/os/socket.h"

namespace almanac::gateway {
namespace {

/// How sockaddr_in and sockaddr_in6 both begin.
struct AddressHead {
  sa_family_t family = AF_UNSPEC;
  in_port_t port = 0;
};

std::unexpected<Error> RebindFailure(const std::string& what) {
  return Fail(ErrorCode::kUnavailable, what + ": " + std::generic_category().message(errno));
}

/// The filter also applies to later children and programs. It guards nothing, so it need not
/// check the architecture.
Result<UniqueFd> InterceptBinds() {
  auto code = std::to_array<sock_filter>({
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
      {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, SYS_bind},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_USER_NOTIF},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
  });
  const sock_fprog filter{code.size(), code.data()};
  // Without SPEC_ALLOW, kernels before 5.16 would slow the node down with mitigations.
  const unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return RebindFailure("cannot drop privileges");
  const auto listener = ::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  if (listener < 0) return RebindFailure("this host refuses a seccomp listener");
  return UniqueFd(static_cast<int>(listener));
}

/// False if the caller's memory is out of reach.
bool ChangeBoundPort(const seccomp_notif& call, const PortChanges& changes) {
  AddressHead head;
  if (call.data.args[2] < sizeof(sockaddr_in)) return true;
  const iovec here{&head, sizeof(head)};
  const iovec there{std::bit_cast<void*>(call.data.args[1]), sizeof(head)};
  const auto caller = static_cast<pid_t>(call.pid);
  if (::process_vm_readv(caller, &here, 1, &there, 1, 0) < 0) return false;
  const auto change = changes.find(ntohs(head.port));
  if ((head.family != AF_INET && head.family != AF_INET6) || change == changes.end()) return true;
  head.port = htons(change->second);
  return ::process_vm_writev(caller, &here, 1, &there, 1, 0) >= 0;
}

/// A call that the helper cannot inspect fails, so the node never takes its gateway's port.
[[noreturn]] void ServeBinds(const UniqueFd& listener, const PortChanges& changes, pid_t node) {
  // A signal for the whole process group must not end the helper before the node.
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  // It outlives the node by a moment, in which it must not hold the node's log.
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (fd != listener.get()) ::close(fd);
  }
  while (::getppid() == node) {
    seccomp_notif call{};
    if (::ioctl(listener.get(), SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
      if (errno == ENOENT || errno == EINTR) continue;  // A signal has interrupted either side.
      break;
    }
    seccomp_notif_resp response{call.id, 0, 0, SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    if (!ChangeBoundPort(call, changes)) response = {call.id, 0, -EPERM, 0};
    // Before Linux 5.5, the flag is unknown. The helper's end then fails the call.
    if (::ioctl(listener.get(), SECCOMP_IOCTL_NOTIF_SEND, &response) != 0 && errno == EINVAL) break;
  }
  ::_exit(0);
}

}  // namespace

Result<PortChanges> ParsePortChanges(const std::string& list) {
  const auto port_in = [](std::string_view text) {
    const std::uint64_t number = ParseUnsigned(text).value_or(0);
    return static_cast<std::uint16_t>(number <= UINT16_MAX ? number : 0);
  };
  PortChanges changes;
  bool is_valid = !list.empty();
  for (const auto part : std::views::split(list, ',')) {
    const std::string_view pair(part);
    const std::size_t equals = pair.find('=');
    const std::uint16_t from = port_in(pair.substr(0, equals));
    const std::uint16_t to =
        equals == std::string_view::npos ? 0 : port_in(pair.substr(equals + 1));
    is_valid = is_valid && from != 0 && to != 0 && changes.emplace(from, to).second;
  }
  // A call that a signal has interrupted is repeated with the changed port.
  for (const auto& [from, to] : changes) is_valid = is_valid && !changes.contains(to);
  if (is_valid) return changes;
  return Fail(ErrorCode::kInvalid, "expected pairs of different ports, as in 8088=8087");
}

Status ExecRebound(const PortChanges& changes, std::vector<std::string> command) {
  Result<UniqueFd> listener = InterceptBinds();
  if (!listener) return std::unexpected(listener.error());
  const pid_t node = ::getpid();
  const pid_t helper = ::fork();
  if (helper < 0) return RebindFailure("cannot start the helper");
  if (helper == 0) ServeBinds(*listener, changes, node);
  *listener = UniqueFd();
  ::prctl(PR_SET_PTRACER, helper);  // It fails on a kernel without Yama, which does not need it.
  // This call binds nothing, but shows whether the helper can change a port.
  sockaddr_in probe{AF_INET, htons(changes.begin()->first), {}, {}};
  ::syscall(SYS_bind, -1, &probe, sizeof(probe));
  if (ntohs(probe.sin_port) != changes.begin()->second) {
    return RebindFailure("this host does not let the helper change a call");
  }
  std::vector<char*> words(command.size() + 1, nullptr);
  for (std::size_t i = 0; i < command.size(); ++i) words[i] = command[i].data();
  ::execvp(words[0], words.data());
  return RebindFailure("cannot run " + command[0]);
}

}  // namespace almanac::gateway
