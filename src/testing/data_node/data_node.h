// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A data node as metadata servers see one: it joins, polls, announces itself, takes leases, makes
// shard groups for its writes, copies and removes shards, and leaves. It stores points in TSM
// files, and counts and deletes them.
//
// Layer: testing. Behaviour only: what it does to the world goes through DataNodeEffects, what
// others ask of it comes in by its calls.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "testing/data_node/command_sender.h"
#include "testing/data_node/disk.h"
#include "testing/data_node/effects.h"
#include "testing/data_node/meta_caller.h"
#include "testing/data_node/metadata_view.h"
#include "testing/data_node/poll_loop.h"
#include "testing/data_node/protocol/node_codec.h"
#include "testing/data_node/protocol/points.h"
#include "testing/data_node/protocol/shard_writer.h"
#include "testing/data_node/settings.h"
#include "testing/data_node/statements/continuous_querier.h"

namespace almanac::testing {

/// A request on its TCP port.
struct DataNodeRequest {
  wire::data_node::RecordType type{};
  std::string message;
};

/// What it says to one.
struct DataNodeAnswer {
  std::string bytes;
  Task after_sent;  ///< May be empty.
};

/// The points of one write. An empty policy is the database's default.
struct PointBatch {
  std::string database;
  std::string policy;
  std::vector<Point> points;
  Consistency consistency = Consistency::kOne;
};

/// The points that a count covers. An empty policy is the database's default.
struct PointSelection {
  std::string database;
  std::string policy;
  std::string measurement;
  std::string field;
};

/// Confined to the loop of its effects. What it gets wrong, real ones get wrong too: it believes an
/// empty stream to be a copy, starts every poll and command at the first server even if that is
/// down, and comes back as a ghost if the poll that it left outstanding is answered well.
class DataNode {
 public:
  using Answered = std::function<void(DataNodeAnswer)>;
  using Done = std::function<void(Status)>;
  using Counted = std::function<void(Result<std::uint64_t>)>;

  /// `effects` outlives it.
  DataNode(DataNodeSettings settings, DataNodeEffects& effects);
  DataNode(const DataNode&) = delete;
  DataNode& operator=(const DataNode&) = delete;

  /// Reads client.json. With servers in it the node serves nobody before its first snapshot;
  /// without, it waits to be told to join. Once.
  [[nodiscard]] Status Start();
  [[nodiscard]] bool is_serving() const { return is_serving_; }
  /// Runs `task` once it serves: at once if it does.
  void WhenServing(Task task);

  /// A request on its TCP port; only while it serves. `done` with no bytes: the connection ends
  /// without an answer.
  void Handle(const DataNodeRequest& request, Answered done);
  /// The JSON of GET /status on its TCP port.
  [[nodiscard]] std::string StatusJson() const;

  /// Creates the missing shard groups and writes each point to the owners of its shard.
  void Write(PointBatch batch, const Done& done);
  /// Reads each shard from one owner: this node if it is one, otherwise the first that answers.
  void Count(const PointSelection& selection, const Counted& done);
  /// Executes a statement for which IsDeleteStatement() holds on every data node. It changes no
  /// metadata.
  void DeleteEverywhere(const std::string& statement, const std::string& database,
                        const Done& done);
  void Execute(const model::Command& command, Done done) {
    sender_.Execute(command, std::move(done));
  }

  DataNodeScript& script() { return script_; }
  [[nodiscard]] const DataNodeSettings& settings() const { return settings_; }
  [[nodiscard]] const MetadataView& view() const { return view_; }
  [[nodiscard]] const PollLoop& poll() const { return poll_; }
  [[nodiscard]] ShardStore& store() { return store_; }
  [[nodiscard]] const std::vector<std::string>& servers() const { return servers_; }
  /// What happened to it, in order: for people.
  [[nodiscard]] const std::vector<std::string>& journal() const { return journal_; }
  [[nodiscard]] const std::vector<LeaseAnswer>& leases() const { return querier_.leases(); }
  [[nodiscard]] const ContinuousQuerier& querier() const { return querier_; }
  [[nodiscard]] const ShardWriter& writer() const { return writer_; }
  [[nodiscard]] const Clock& clock() const { return effects_.clock(); }
  [[nodiscard]] WallTime started() const { return started_; }
  /// After that, a real node's statistics lack `httpd` until it restarts.
  [[nodiscard]] bool has_left() const { return has_left_; }
  [[nodiscard]] std::uint64_t queries() const { return queries_; }
  [[nodiscard]] std::uint64_t listings() const { return listings_; }
  void CountQuery() { ++queries_; }
  /// Nodes whose hinted handoff it dropped.
  [[nodiscard]] const std::vector<NodeId>& purged() const { return purged_; }
  /// Requests on its TCP port since the last call.
  [[nodiscard]] std::vector<DataNodeRequest> TakeRequests();

 private:
  struct Joining;
  struct Counting;
  struct Deleting {
    std::string statement;
    std::string database;
    Instant began;
  };

  void OnSnapshot();
  // Periods (data_node_periods.cc).
  void StartPeriods();
  void Announce();
  void AnnounceTo(const std::vector<std::string>& servers, std::size_t at);
  void Prune();
  void StoreMonitoring();
  // Joining and leaving (data_node_joining.cc).
  void Join(const std::string& message, Answered done);
  void OnLeaderKnown(const wire::data_node::JoinClusterRequest& request,
                     const Result<http::ClientResponse>& status, Answered done);
  void Register(Instant deadline, Answered done);
  void AwaitOwnId(Instant deadline, Answered done);
  void AnswerJoined(const Answered& done) const;
  void Leave(Instant deadline, Answered done);
  void Reset();
  // Shards (data_node_shards.cc).
  void List(const Answered& done);
  void Remove(const std::string& message, const Answered& done);
  void Copy(const std::string& message, const Answered& done);
  void PurgeHandoff(const std::string& message, const Answered& done);
  void Backup(const std::string& message, const Answered& done);
  // Contents (data_node_contents.cc).
  void ListMeasurements(const std::string& message, const Answered& done);
  void TakePoints(const std::string& message, const Answered& done);
  void TakeStatement(const std::string& message, const Answered& done);
  void TellFieldType(const std::string& message, const Answered& done);
  void CountSeries(const std::string& message, const Answered& done);
  void CountForPeer(const std::string& message, const Answered& done);
  void CountHere(ShardId id, const PointSelection& selection, const Counted& done);
  // Deletes (data_node_deletes.cc).
  void DeleteHere(const std::string& text, const std::string& database, const Done& done);
  /// The result of SHOW QUERIES. Only deletes last long enough to appear in it.
  [[nodiscard]] std::string QueriesJson() const;
  // Points (data_node_points.cc).
  void WriteToShards(const PointBatch& batch, const Done& done);
  void CountNext(const std::shared_ptr<Counting>& counting, std::size_t owner);

  const DataNodeSettings settings_;
  DataNodeEffects& effects_;
  std::vector<std::string> servers_;
  std::vector<std::string> journal_;
  DataNodeDisk disk_;
  ShardStore store_;
  MetaCaller caller_;
  MetadataView view_;
  CommandSender sender_;
  PollLoop poll_;
  ContinuousQuerier querier_;
  ShardWriter writer_;
  DataNodeScript script_;
  const WallTime started_ = effects_.clock().WallNow();
  bool is_serving_ = false;
  bool has_left_ = false;
  std::uint64_t queries_ = 0;
  std::uint64_t listings_ = 0;
  std::list<Deleting> deleting_;  ///< Those that clients have sent to this node.
  std::vector<Done> hung_deletes_;
  std::vector<Task> until_serving_;
  std::vector<NodeId> purged_;
  std::vector<DataNodeRequest> requests_;
};

/// Whether the statement deletes points, a policy or a database.
[[nodiscard]] bool IsDeleteStatement(std::string_view statement);

/// An answer that reports failure, or success without a body.
[[nodiscard]] DataNodeAnswer PlainDataNodeAnswer(wire::data_node::RecordType request,
                                                 const std::optional<std::string>& error);

}  // namespace almanac::testing
