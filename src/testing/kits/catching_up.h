// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Three data nodes that leave and return, around the production record of absences.
//
// Layer: testing.
#pragma once

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/conditions/observations.h"
#include "supervisor/census/queue_watch.h"
#include "supervisor/losses/catch_up_watch.h"

namespace almanac::supervisor {

/// Nodes 1 and 2 own shard 1. Node 2 leaves and returns, and node 3 may have a queue for it.
class CatchingUp : public ::testing::Test {
 protected:
  CatchingUp() {
    Commit(model::RaiseFeatureLevel{model::kSupportedLevel});
    Commit(model::CreateDataNode{"a", "a"});
    Commit(model::CreateDataNode{"b", "b"});
    Commit(model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, 0, 2}});
    Commit(model::CreateShardGroup{"db", "rp", 0});
    Commit(model::CreateDataNode{"c", "c"});
    for (const model::Node& node : cluster_->public_state().data_nodes->nodes) {
      nodes_.emplace_back().node = node;
      Commit(model::RecordDisk{node.id, 0, 10});
      Commit(model::NoteFiles{node.id, 10, 1});
    }
    Step();
  }

  void Commit(const model::Command& command) {
    model::EntryContext entry{};
    entry.log_index = index_ = index_.Next();
    const auto applied = model::Apply(cluster_, command, entry);
    ASSERT_TRUE(applied.outcome.ok()) << applied.outcome.error;
    cluster_ = applied.next;
  }
  DataNodeReport& Node(std::size_t number) { return nodes_.at(number - 1); }
  model::Absence Record() const { return model::ObservationsOf(*cluster_).AbsenceOf(NodeId(2)); }

  void Read(DataNodeReport& node, const CensusReport& report) {
    NodeActivity activity{now_};
    activity.statistics.started = WallTime{node.node.id == NodeId(2) ? started_ : 1};
    if (node.node.id == queue_sender_) {
      if (queue_) activity.statistics.handoff.queues[{queue_target_, ShardId(1)}] = *queue_;
      static_cast<void>(queues_.Observe(report, &activity));
    }
    node.reading.value = std::make_shared<const datanode::NodeStatistics>(activity.statistics);
    node.activity = std::make_shared<const NodeActivity>(activity);
  }

  /// One round, after `time`. Returns what its report says of node 2.
  const DataNodeReport& Step(Duration time = std::chrono::seconds(1)) {
    now_ += time;
    report_ = {cluster_, nodes_, nullptr, now_};
    report_.taken_at_wall = WallTime{Duration(now_.time_since_epoch()).count()};
    report_.leads_since = leads_ ? leads_since_ : now_;
    for (DataNodeReport& node : nodes_) {
      if (node.state == DataNodeState::kDown || unpinged_.contains(node.node.id.value())) continue;
      node.last_contact = report_.taken_at_wall;
      if (leads_ && !unread_.contains(node.node.id.value())) Read(node, report_);
    }
    report_.nodes = nodes_;
    sightings_.Update(report_, leads_);
    if (!leads_) watch_ = {};
    watch_.Fill(&report_, sightings_);
    if (leads_ && !report_.absences.empty()) {
      Commit(model::NoteCopies{.absences = report_.absences});
      ++entries_;
    }
    return *report_.Find(NodeId(2));
  }

  void Leave(std::size_t number) {
    Node(number).state = DataNodeState::kDown;
    Node(number).down_since = now_;
    Step();
  }
  const DataNodeReport& Return(std::size_t number) {
    Node(number).state = DataNodeState::kUp;
    Node(number).down_since.reset();
    Node(number).presence.returned_at = now_ + Duration(1);
    return Step();
  }
  /// A server that has just started has seen no absence.
  void Elect(bool has_restarted = false) {
    leads_ = true;
    leads_since_ = now_ + Duration(2);
    watch_ = {};
    queues_ = {};
    if (has_restarted) sightings_ = {};
    for (DataNodeReport& node : nodes_) {
      node.activity = nullptr;
      node.reading = {};
      if (has_restarted) node.presence = {};
    }
  }
  /// All nodes leave together, and nodes 1 and 2 return.
  void CutPower() {
    for (DataNodeReport& node : nodes_) {
      node.state = DataNodeState::kDown;
      node.down_since = now_;
    }
    Step();
    Return(1);
    Return(2);
    Step();
  }
  void Queue(std::uint64_t written, std::uint64_t read = 0) {
    queue_ = {
        .succeeded = read, .bytes_written = written, .bytes_read = read, .disk_bytes = written};
  }

  std::shared_ptr<const model::Cluster> cluster_ = model::EmptyCluster();
  LogIndex index_;
  Instant now_ = Instant() + std::chrono::hours(1);
  Instant leads_since_ = now_;
  bool leads_ = true;
  std::int64_t started_ = 1;  ///< Of node 2.
  std::vector<DataNodeReport> nodes_;
  std::set<std::uint64_t> unread_;
  std::set<std::uint64_t> unpinged_;  ///< Their first ping has not ended.
  std::optional<datanode::Deliveries> queue_;
  NodeId queue_sender_{3};
  NodeId queue_target_{2};
  int entries_ = 0;
  CensusReport report_;
  QueueWatch queues_;
  AbsenceSightings sightings_;
  CatchUpWatch watch_;
};

}  // namespace almanac::supervisor
