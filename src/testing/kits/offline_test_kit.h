// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A meta directory on a disk in memory: who works on it, and what it holds in the end.
//
// Layer: apps (test).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "offline/offline.h"
#include "store/node_file.h"
#include "store/store.h"

namespace almanac::apps {

inline constexpr const char* kMeta = "/meta";
inline constexpr const char* kRaft = "/meta/raft";
/// Thousands of disks are filled.
inline constexpr std::uint64_t kSegmentBytes = 64 * 1024;

class Answers final : public Operator {
 public:
  explicit Answers(std::optional<bool> answer) : answer_(answer) {}
  void Tell(const std::string& line) override { told += line + "\n"; }
  [[nodiscard]] std::optional<bool> Confirm(const std::string&) override {
    ++questions;
    return answer_;
  }
  std::string told;
  int questions = 0;

 private:
  const std::optional<bool> answer_;
};

/// What a disk holds in the end.
struct Found {
  store::NodeIdentity identity;
  consensus::raft::StoppedMember member;
  std::shared_ptr<const model::Cluster> cluster;
};

class OfflineTest : public ::testing::Test {
 protected:
  static Found Look(FileSystem& files) {
    const SystemClock clock;
    SeededRandom random(1);
    Found found;
    store::Store reader(store::ProposerSettings{}, clock, random);
    found.identity = store::NodeFile(files, kMeta).Load().value().value();
    auto member = consensus::raft::ReadStoppedMember(files, kRaft, reader);
    EXPECT_TRUE(member) << member.error().message;
    if (member) found.member = std::move(*member);
    found.cluster = reader.view()->cluster;
    return found;
  }
};

}  // namespace almanac::apps
