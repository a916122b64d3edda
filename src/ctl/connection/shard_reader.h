// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the response of GET /show-shards as it arrives, holding one shard at a time.
//
// Layer: ctl.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "base/error.h"
#include "ctl/json_answers.h"

namespace almanac::ctl {

/// Unknown fields, and fields of another type, are ignored. Thread-compatible.
class ShardReader {
 public:
  /// `visit` runs inside Feed(), for each complete shard.
  explicit ShardReader(std::function<void(const ShownShard&)> visit);
  ~ShardReader();
  ShardReader(const ShardReader&) = delete;
  ShardReader& operator=(const ShardReader&) = delete;

  /// The next bytes, cut anywhere. Everything after an error is ignored.
  void Feed(std::string_view bytes);
  /// kInvalid unless the bytes were one whole list, or null.
  [[nodiscard]] Status Finish();

 private:
  struct Parser;
  const std::unique_ptr<Parser> parser_;
};

}  // namespace almanac::ctl
