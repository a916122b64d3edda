// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// etcd's Put as gRPC over HTTP/2, with one call at a time on a connection. etcd's JSON gateway
// would need none of this, but its clients do not use it, and it is slower.
//
// Layer: bench.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace almanac::bench {

/// Sets one key to "0" or "1". The connection has sent `earlier` requests before.
[[nodiscard]] std::string EtcdPutRequest(bool value, std::uint32_t earlier);

/// 200 if the call in `bytes` returned a message, 500 if it failed, nothing while it is incomplete.
[[nodiscard]] std::optional<int> GrpcStatusOf(std::string_view bytes);

}  // namespace almanac::bench
