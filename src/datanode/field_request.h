// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The request MapType, which asks a data node for the type of one field in one shard.
//
// Layer: datanode. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "base/error.h"
#include "base/strong_id.h"

namespace almanac::datanode {

/// The whole record.
[[nodiscard]] std::string EncodeFieldRequest(ShardId shard, std::string_view measurement,
                                             std::string_view field);
/// Whether the response's message names the type of a field. kCorrupt if it is malformed.
[[nodiscard]] Result<bool> DecodeIsField(std::string_view message);

}  // namespace almanac::datanode
