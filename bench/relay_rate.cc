// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/relay_rate.h"

#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/os/posix_file_system.h"
#include "base/os/socket.h"

namespace almanac::bench {
namespace {

constexpr std::size_t kFileBytes = 8 * limits::kMiB;
/// About as long as a command with its HTTP header, and as its answer.
using Command = std::array<char, 300>;

/// Both ends of a connection.
struct Pair {
  UniqueFd near;
  UniqueFd far;
};

Result<Pair> Connect() {
  const auto listener = ListenTcp({"127.0.0.1", 0});
  if (!listener) return tl::unexpected(listener.error());
  const auto at = LocalAddress(listener->get());
  if (!at) return tl::unexpected(at.error());
  auto near = StartConnectTcp(*at);
  if (!near) return tl::unexpected(near.error());
  auto far = AcceptTcp(listener->get());  // On loopback it is there at once.
  if (!far) return tl::unexpected(far.error());
  if (!*far) return Fail(ErrorCode::kUnavailable, "no connection on loopback");
  Pair pair{std::move(*near), std::move(**far)};
  for (const UniqueFd* end : {&pair.near, &pair.far}) {
    if (::fcntl(end->get(), F_SETFL, 0) != 0) {  // Blocking.
      return Fail(ErrorCode::kInternal, "a socket can't be made to block");
    }
  }
  return pair;
}

/// As a segment of our log: of written zeroes, and then for blocks.
Result<std::unique_ptr<File>> MakeFile(FileSystem& files, const std::string& path) {
  {
    const auto file = files.Open(path, OpenMode::kCreate);
    if (!file) return tl::unexpected(file.error());
    if (Status zeroes = (*file)->WriteZeroes(0, kFileBytes); !zeroes)
      return tl::unexpected(zeroes.error());
    if (Status synced = (*file)->Sync(); !synced) return tl::unexpected(synced.error());
  }
  auto file = files.Open(path, OpenMode::kBlocks);
  if (Status removed = files.RemoveFile(path); !removed) return tl::unexpected(removed.error());
  return file;
}

bool Receive(int socket, Command* command) {
  return ::recv(socket, command->data(), command->size(), MSG_WAITALL) ==
         static_cast<ssize_t>(command->size());
}

bool Send(int socket, const Command& command) {
  return ::send(socket, command.data(), command.size(), MSG_NOSIGNAL) ==
         static_cast<ssize_t>(command.size());
}

bool Write(File& file, std::size_t n) {
  alignas(kBlockBytes) static std::array<char, kBlockBytes> block{};
  block[n % kBlockBytes] = static_cast<char>(n);
  return file.WriteDurably(n * kBlockBytes % kFileBytes, {block.data(), block.size()}).has_value();
}

void Follow(int leader, File& file) {
  Command command;
  for (std::size_t n = 0; Receive(leader, &command) && Write(file, n) && Send(leader, command);) {
    ++n;
  }
}

/// Until one of them has answered to the n-th command. An answer that comes later is taken then.
bool AwaitOne(std::array<pollfd, 2>& followers, std::array<std::size_t, 2>& answered,
              std::size_t n) {
  Command answer;
  while (answered[0] < n && answered[1] < n) {
    if (::poll(followers.data(), followers.size(), -1) < 0) return false;
    for (std::size_t i = 0; i < followers.size(); ++i) {
      if (followers[i].revents == 0) continue;
      if (!Receive(followers[i].fd, &answer)) return false;
      ++answered[i];
    }
  }
  return true;
}

void Lead(int client, std::array<int, 2> sockets, File& file) {
  std::array<pollfd, 2> followers{{{sockets[0], POLLIN, 0}, {sockets[1], POLLIN, 0}}};
  std::array<std::size_t, 2> answered{};
  Command command;
  for (std::size_t n = 1; Receive(client, &command); ++n) {
    const bool is_done = Send(sockets[0], command) && Send(sockets[1], command) && Write(file, n) &&
                         AwaitOne(followers, answered, n) && Send(client, command);
    if (!is_done) return;
  }
}

/// A process that runs `body`, on its only thread.
pid_t Fork(const std::function<void()>& body) {
  const pid_t child = ::fork();
  if (child != 0) return child;
  body();
  ::_exit(0);
}

}  // namespace

Result<double> MeasureRelayRate(const std::string& directory, Duration span, const Clock& clock) {
  PosixFileSystem file_system;
  std::vector<Pair> pairs;  // The client's, and those of the followers.
  std::vector<std::unique_ptr<File>> files;
  for (int i = 0; i < 3; ++i) {
    auto pair = Connect();
    if (!pair) return tl::unexpected(pair.error());
    pairs.push_back(std::move(*pair));
    auto file = MakeFile(file_system, directory + "/relay_rate." + std::to_string(i));
    if (!file) return tl::unexpected(file.error());
    files.push_back(std::move(*file));
  }
  // Each closes what isn't its own, so that all end with the client's connection.
  const auto only = [&](std::size_t kept) {
    for (std::size_t i = 0; i < pairs.size(); ++i) {
      if (i != kept) pairs[i].far = UniqueFd();
      if (kept != 0 || i == 0) pairs[i].near = UniqueFd();
    }
  };
  std::vector<pid_t> children;
  for (const std::size_t i : {1U, 2U}) {
    children.push_back(Fork([&] {
      only(i);
      Follow(pairs[i].far.get(), *files[i]);
    }));
  }
  children.push_back(Fork([&] {
    only(0);
    Lead(pairs[0].far.get(), {pairs[1].near.get(), pairs[2].near.get()}, *files[0]);
  }));
  for (Pair& pair : pairs) pair.far = UniqueFd();
  pairs.resize(1);
  const Deadline until = clock.Now() + span;
  Command command{};
  std::uint64_t count = 0;
  while (clock.Now() < until && Send(pairs[0].near.get(), command) &&
         Receive(pairs[0].near.get(), &command)) {
    ++count;
  }
  const bool is_whole = clock.Now() >= until;
  pairs.clear();
  for (const pid_t child : children) ::waitpid(child, nullptr, 0);
  if (!is_whole) return Fail(ErrorCode::kUnavailable, "the bare processes ended early");
  return static_cast<double>(count) / std::chrono::duration<double>(span).count();
}

}  // namespace almanac::bench
