// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads an s3:// URL, and the keys, region and endpoint from the variables and files that Amazon's
// tools use. It never contacts an instance's metadata service or any other host.
//
// Layer: s3. No error quotes a credential, or a URL that could contain one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "http/client/environment.h"
#include "s3/credentials.h"

namespace almanac::s3 {

struct Location {
  std::string bucket;
  std::string prefix;  ///< Empty, or ends with a slash.
};
/// Parses what follows "s3://". The prefix is taken literally, without %-escapes.
[[nodiscard]] Result<Location> ParseLocation(std::string_view text);

/// Describes how to reach one bucket.
struct Settings {
  Credentials credentials;
  std::string region;
  std::string bucket;
  bool uses_tls = true;
  std::string host;     ///< As in the Host header: with the port, unless that is the default.
  std::string path;     ///< The bucket's path, without a final slash; empty if `host` names it.
  std::string ca_file;  ///< Certificate authorities to trust besides the system's.
  std::uint64_t attempts = 10;  ///< The limit per request. Ten attempts take about a minute.
  /// The headers of the requests that create an object.
  std::map<std::string, std::string> encryption_headers{};
  /// If set, it supplies `credentials` for each request.
  std::shared_ptr<ProcessCredentials> credential_process{};
};

/// Runs a command, and returns its standard output.
using ProgramRunner = std::function<Result<std::string>(const std::vector<std::string>& command)>;

/// The settings keep a copy of `run`, which is first called for the first request.
[[nodiscard]] Result<Settings> ReadSettings(const std::string& bucket,
                                            const http::VariableReader& variable, FileSystem& files,
                                            const ProgramRunner& run);

}  // namespace almanac::s3
