// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The command line of almanac-fake-data-node, and the configuration file of real data nodes as far
// as it goes.
//
// Layer: testing.
#pragma once

#include <string>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "testing/data_node/live_data_node.h"

namespace almanac::testing {

inline constexpr const char* kDataNodeUsage =
    "usage: almanac-fake-data-node -dir DIR -tcp HOST:PORT -http HOST:PORT [FLAG..]\n"
    "       almanac-fake-data-node -config FILE [FLAG..]\n"
    "  -dir DIR              client.json, and a file for each shard under data/\n"
    "  -tcp, -http           where it listens, and is reached\n"
    "  -config FILE          instead of those three: the configuration of a data node\n"
    "  -control HOST:PORT    /state, /group, /script, /requests: for tests\n"
    "  -announce 3s          how often; 0s: never\n"
    "  -retention 30m        how often it asks for old groups to be pruned\n"
    "  -lease                takes leases without a continuous query too\n"
    "  -monitor              keeps asking for the database _internal\n"
    "  -certificate, -key    PEM files: TLS on its TCP port\n"
    "  -meta-https           metadata servers speak TLS\n"
    "  -insecure, -ca FILE   believes any certificate; or this authority besides the system's\n"
    "  -secret TEXT          of the metadata servers' internal tokens\n"
    "  -with-stdin           ends when its standard input does\n";

struct DataNodeOptions {
  LiveDataNodeSettings live;
  std::string control;
  bool ends_with_stdin = false;
};

/// kInvalid with a text for a person.
[[nodiscard]] Result<DataNodeOptions> ParseDataNodeOptions(
    const std::vector<std::string>& arguments, FileSystem& files);

}  // namespace almanac::testing
