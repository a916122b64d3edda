// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// almanac-stored-digest META_DIRECTORY: replays a stopped server's snapshot and log, and prints the
// last index and the state's digest. A running server would append entries before it shows them.

#include <iostream>
#include <span>
#include <string>

#include "base/clock.h"
#include "base/os/posix_file_system.h"
#include "base/random.h"
#include "consensus/raft/node/member_files.h"
#include "store/store.h"

int main(int argc, char** argv) {
  const std::span arguments(argv, static_cast<std::size_t>(argc));
  if (arguments.size() != 2) return 2;
  almanac::PosixFileSystem files;
  almanac::SystemClock clock;
  almanac::SystemRandom random;
  almanac::store::Store store({}, clock, random);
  const auto member = almanac::consensus::raft::ReadStoppedMember(
      files, std::string(arguments[1]) + "/raft", store);
  if (!member) {
    std::cerr << member.error().message << '\n';
    return 1;
  }
  std::cout << member->last_index.value() << ' ' << std::hex
            << store.view()->cluster->full_digest().value << '\n';
  return 0;
}
