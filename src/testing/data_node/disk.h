// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a fake data node keeps beside its shards: client.json and its hinted handoff.
//
// Layer: testing.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/strong_id.h"

namespace almanac::testing {

struct HandoffKey {
  NodeId node;
  ShardId shard;
  friend auto operator<=>(const HandoffKey&, const HandoffKey&) = default;
};
/// The points, in hexadecimal, that owners have not accepted yet, oldest first. No queue is empty.
using HandoffQueues = std::map<HandoffKey, std::vector<std::string>>;
/// The delivered bytes that each queue's file still has.
using DeliveredBytes = std::map<HandoffKey, std::uint64_t>;

/// Thread-compatible.
class DataNodeDisk {
 public:
  DataNodeDisk(FileSystem& files, std::string meta_directory, std::string data_directory)
      : files_(files), meta_(std::move(meta_directory)), data_(std::move(data_directory)) {}

  /// Makes the directories where they are missing; their parents exist.
  [[nodiscard]] Status Open();

  /// The metadata servers of client.json, in its order; empty where there is no such file, or null
  /// stands in it.
  [[nodiscard]] Result<std::vector<std::string>> LoadServers();
  /// An empty list is written as null.
  [[nodiscard]] Status SaveServers(const std::vector<std::string>& servers);

  [[nodiscard]] Result<HandoffQueues> LoadHandoff(DeliveredBytes* delivered);
  [[nodiscard]] Status SaveHandoff(const HandoffQueues& queues, const DeliveredBytes& delivered);
  [[nodiscard]] Status AppendHandoff(const HandoffKey& key, std::vector<std::string> lines,
                                     std::uint64_t delivered);

 private:
  FileSystem& files_;
  const std::string meta_;
  const std::string data_;
};

}  // namespace almanac::testing
