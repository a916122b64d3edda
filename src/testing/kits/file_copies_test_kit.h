// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The test fixture for comparing, merging and uploading a shard between two in-memory data nodes:
// the source "s" and the destination "d".
//
// Layer: testing.
#pragma once

#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "supervisor/copies/file_copies.h"
#include "testing/kits/memory_nodes_test_kit.h"

namespace almanac::supervisor::copies {

inline constexpr std::int64_t kGroupStart = -5000;
inline constexpr std::int64_t kGroupEnd = 1'000'000;

/// Returns limits so low that files of a few kilobytes exercise all the code for large files.
inline Tuning TinyLimits() {
  Tuning tuning;
  tuning.shared_bytes = 64 << 10;
  tuning.batch_bytes_max = 4096;
  tuning.batch_bytes_assured = 1024;
  tuning.chunk_bytes = 128;
  tuning.large_bytes = 1024;
  tuning.upload_guard.listed_bytes = 64;
  return tuning;
}

inline ModelValues Integers(const std::string& key, std::int64_t first, std::int64_t count,
                            std::uint64_t seed = 1) {
  ModelValues values;
  for (std::int64_t time = first; time < first + count; ++time) {
    values[{key, tsm::ValueType::kInteger, time}] =
        std::to_string((seed + static_cast<std::uint64_t>(time)) * 0x9E3779B97F4A7C15ULL);
  }
  return values;
}

class FileCopiesTest : public ::testing::Test {
 protected:
  FileCopiesTest() { Restart({}); }

  /// Simulates a change of leader, which discards everything that was cached about the nodes.
  void Restart(Tuning tuning, Rates rates = {}) {
    progress_.memory = nullptr;
    tuning.settle_time = {};
    tuning.flush_patience = {};
    const datanode::Client client(*client_clock_, nodes_);
    calls_ = std::make_unique<datanode::NetworkNodeCalls>(client, handoff_);
    observer_ = std::make_unique<datanode::NodeObserver>(*client_clock_, *calls_,
                                                         [this] { return nodes_.Addresses(); });
    witness_ = std::make_unique<datanode::Witness>(
        *observer_, [this](const std::string& address, ShardId) {
          return address == "s" ? source_history_ : datanode::FileHistory();
        });
    copies_ = std::make_unique<FileCopies>(client, *witness_, rates, tuning);
  }
  static MemoryCopy& Fill(MemoryNode& node, const ModelValues& values) {
    if (!node.copy) node.copy = std::make_unique<MemoryCopy>();
    node.copy->Write(values);
    node.copy->Flush();
    return *node.copy;
  }
  MergeReport Merge(const MergeOptions& options) {
    return copies_->Merge({shard_, "s", "d"}, options, progress_, stop_.get_token());
  }
  MergeReport CheckUpload() {
    return copies_->Merge(
        {shard_, "d", "s"},
        {.mode = Mode::kCompare, .explains_missing = true, .is_provisional = true}, progress_, {});
  }
  UploadReport Upload(const UploadOptions& options = {}) {
    return copies_->Upload({shard_, "s", "d"}, options, progress_, stop_.get_token());
  }
  bool IsUnchanged(const MergeReport& proof) {
    return copies_->IsUnchanged("s", shard_, proof.source_version, {}).value();
  }

  SystemClock clock_;
  const Clock* client_clock_ = &clock_;
  MemoryNodes nodes_;
  datanode::HandoffProbe handoff_{clock_, nodes_, {}};
  datanode::FileHistory source_history_;
  std::unique_ptr<datanode::NodeCalls> calls_;
  std::unique_ptr<datanode::NodeObserver> observer_;
  std::unique_ptr<datanode::Witness> witness_;
  MemoryNode& s_ = nodes_["s"];
  MemoryNode& d_ = nodes_["d"];
  const ShardIdentity shard_{MemoryNodes::kShard, "db", "rp", kGroupStart, kGroupEnd};
  std::unique_ptr<FileCopies> copies_;
  Progress progress_;
  std::stop_source stop_;
};

}  // namespace almanac::supervisor::copies
