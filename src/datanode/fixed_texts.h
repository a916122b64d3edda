// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Texts that are built into the data nodes.
//
// Layer: datanode.
#pragma once

#include <string_view>

namespace almanac::datanode {

/// The database in which each data node keeps its own statistics. It is not replicated, and the
/// checks that guard against losing points do not apply to it.
inline constexpr std::string_view kMonitorDatabaseName = "_internal";

/// The error of RemoveShard on a node that has no copy.
inline constexpr std::string_view kShardNotFoundText = "shard not found";

/// The possible causes when a node fails to store a file. The node does not tell them apart.
inline constexpr std::string_view kStorageFailureText =
    "its disk is full, or its writes fail with an I/O error or for lack of file descriptors";

}  // namespace almanac::datanode
