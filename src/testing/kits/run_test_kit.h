// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tool as a function: arguments in, status and both outputs back.
//
// Layer: ctl (test).
#pragma once

#include <sstream>
#include <string>
#include <vector>

#include "base/os/posix_file_system.h"
#include "ctl/run.h"

namespace almanac::ctl {

struct Ran {
  int status = -1;
  std::string out;
  std::string err;
};

/// What the environment has of secrets.
struct Secrets {
  std::string password = {};
  std::string secret = {};
};

enum class Reader { kNone, kPerson };

inline Ran Call(const std::string& program, const std::vector<std::string>& arguments,
                const Secrets& secrets = {}, const std::string& hostname = "localhost",
                Reader reader = Reader::kNone) {
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  const SystemClock clock;
  PosixFileSystem files;
  Environment environment{clock, in, out, err, program, hostname, ""};
  environment.password = secrets.password;
  environment.secret = secrets.secret;
  environment.files = &files;
  environment.has_reader = reader == Reader::kPerson;
  const int status = Run(arguments, environment);
  return Ran{status, out.str(), err.str()};
}

/// At a terminal.
inline Ran CallAsPerson(const std::string& program, const std::vector<std::string>& arguments) {
  return Call(program, arguments, {}, "localhost", Reader::kPerson);
}

/// Nobody listens there.
inline constexpr const char* kNobody = "127.0.0.1:1";

}  // namespace almanac::ctl
