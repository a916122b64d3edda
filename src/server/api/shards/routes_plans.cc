// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes that decide where shards go: /move-shard, /rebalance, /drain, /heal, /entropy/compare,
// /entropy/repair, /node-labels, /clear-full.
#include <algorithm>
#include <map>
#include <utility>

#include "base/numbers.h"
#include "http/json.h"
#include "model/conditions/observation_commands.h"
#include "model/events/event.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "server/api/shards/jobs_json.h"
#include "store/execute_and_wait.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/placement/capacity.h"

namespace almanac::server::routes {
namespace {

/// Removes the mark, and cancels the node's drain jobs. Blocks.
void CancelDrain(const CallPtr& call, NodeId node, bool is_dry_run) {
  const ApiContext& context = call->context();
  const auto cluster = context.store.view()->cluster;
  std::vector<model::Command> commands;
  boost::json::array jobs;
  for (const auto& job : model::JobsOf(*cluster).jobs) {
    if (!supervisor::IsActiveDrainOf(*job, node)) continue;
    jobs.emplace_back(job->id.value());
    commands.emplace_back(model::SetJobState{job->id, model::JobState::kCancelling});
  }
  commands.insert(commands.begin(), model::SetNodeDraining{node, false});
  if (is_dry_run) commands.clear();
  for (const model::Command& command : commands) {
    const auto done = store::ExecuteAndWait(context.store, context.clock, command, call->origin());
    // A job that has ended in the meantime rejects its cancellation.
    if (!done && done.error().code != ErrorCode::kRejected) {
      return FailJobRequest(call, done.error());
    }
  }
  context.jobs.starter.driver().Tick();
  call->Json(boost::json::serialize(
      boost::json::object{{"node", node.value()},
                          {"dry-run", is_dry_run},
                          {"was-draining", model::PlacementOf(*cluster).MarksOf(node).is_draining},
                          {"cancelled-jobs", std::move(jobs)}}));
}

boost::json::object LabelsAfter(const model::Cluster& cluster, const model::SetNodeLabels& change) {
  std::map<std::string, std::string> labels;
  for (const model::NodeLabel& label : model::PlacementOf(cluster).MarksOf(change.node).labels) {
    labels[label.key] = label.value;
  }
  for (const std::string& key : change.remove) labels.erase(key);
  for (const model::NodeLabel& label : change.set) labels[label.key] = label.value;
  boost::json::object out;
  for (const auto& [key, value] : labels) out[key] = value;
  return out;
}

/// Clears the mark of a full disk, if the node has it, and then responds with `body`.
void UnmarkFull(const CallPtr& call, NodeId node, const std::string& body) {
  store::Store& store = call->context().store;
  if (!supervisor::placement::IsMarkedFull(*store.view()->cluster, node)) return call->Json(body);
  store.ExecuteOwn(model::NoteNode{node, model::NodeCondition::kFull, false}, call->origin(),
                   [call, body](const Result<store::Executed>& done) {
                     if (!done) return FailJobRequest(call, done.error());
                     if (!done->outcome.ok()) return call->Fail(409, done->outcome.error);
                     call->Json(body);
                   });
}

}  // namespace

void SubmitOrder(const CallPtr& call, JobParameters* parameters, supervisor::ShardOrder order) {
  order.is_dry_run = parameters->Flag("dry-run");
  order.request_id = parameters->RequestId();
  order.origin = call->origin();
  const std::size_t limit = parameters->Limit();
  if (!parameters->Accept()) return;
  call->context().jobs.starter.Submit(
      order, [call, order, limit](Result<supervisor::PlannedJob> planned) {
        if (!planned) return FailJobRequest(call, planned.error());
        if (order.shard && !planned->plan.refusals.empty()) {
          return call->Fail(409, "cannot " +
                                     std::string(model::Name(supervisor::JobKindOf(order.kind))) +
                                     " shard " + std::to_string(order.shard->value()) + ": " +
                                     planned->plan.refusals.front().reason);
        }
        boost::json::object plan = PlanJson(order, *planned, limit);
        if (order.kind == supervisor::OrderKind::kDrain &&
            call->context().data.leases.CheckStop(order.nodes.front()).stop ==
                QuerierStop::kHandingOver) {
          plan["hands-over-queries"] = true;
        }
        call->Json(boost::json::serialize(plan));
      });
}

void MoveShard(const CallPtr& call) {
  JobParameters parameters(call);
  const NodeId source = parameters.Node("src");
  const NodeId destination = parameters.Node("dest");
  if (source == destination) parameters.Reject("dest and src are the same");
  SubmitOrder(call, &parameters,
              {supervisor::OrderKind::kMove, {source, destination}, parameters.Shard()});
}

void Rebalance(const CallPtr& call) {
  JobParameters parameters(call);
  supervisor::ShardOrder order{supervisor::OrderKind::kRebalance};
  order.database = call->Parameter("db");
  if (parameters.Has("db") &&
      model::FindDatabase(*call->context().store.view()->cluster, order.database) == nullptr) {
    parameters.Reject("database \"" + model::EventText(order.database) + "\" does not exist");
  }
  if (parameters.Has("max-moves")) order.moves_max = parameters.Number("max-moves");
  if (order.moves_max == 0U) parameters.Reject("'max-moves' must be at least 1");
  SubmitOrder(call, &parameters, std::move(order));
}

void ClearFull(const CallPtr& call) {
  JobParameters parameters(call);
  const NodeId node = parameters.Node("node");
  const bool is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  const bool was_full =
      supervisor::placement::IsMarkedFull(*call->context().store.view()->cluster, node);
  const std::string body = boost::json::serialize(
      boost::json::object{{"node", node.value()}, {"dry-run", is_dry_run}, {"was-full", was_full}});
  if (is_dry_run) return call->Json(body);
  UnmarkFull(call, node, body);
}

void Drain(const CallPtr& call) {
  JobParameters parameters(call);
  const NodeId node = parameters.Node("node");
  if (!parameters.Flag("cancel")) {
    return SubmitOrder(call, &parameters, {supervisor::OrderKind::kDrain, {node}});
  }
  const bool is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, node, is_dry_run] { CancelDrain(call, node, is_dry_run); });
}

void Heal(const CallPtr& call) {
  JobParameters parameters(call);
  supervisor::ShardOrder order{supervisor::OrderKind::kHeal};
  if (parameters.Has("node")) order.nodes.push_back(parameters.Node("node"));
  SubmitOrder(call, &parameters, std::move(order));
}

void CompareReplicas(const CallPtr& call) {
  JobParameters parameters(call);
  supervisor::ShardOrder order{supervisor::OrderKind::kCompare};
  if (parameters.Has("shard")) order.shard = parameters.Shard();
  const std::string list = call->Parameter("shards");
  for (std::size_t begin = 0; parameters.Has("shards") && begin <= list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    const auto id = ParseUnsigned(std::string_view(list).substr(begin, end - begin));
    if (!id || order.shard || order.compared.size() == model::kTasksPerJobMax) {
      parameters.Reject("'shards' must be up to 50000 ids between commas, and excludes 'shard'");
      break;
    }
    order.compared.insert(ShardId(*id));
    begin = end + 1;
  }
  SubmitOrder(call, &parameters, std::move(order));
}

void RepairReplicas(const CallPtr& call) {
  JobParameters parameters(call);
  supervisor::ShardOrder order{supervisor::OrderKind::kRepair};
  if (parameters.Flag("all") == parameters.Has("shard")) {
    parameters.Reject("give either 'shard' or 'all=true'");
  }
  if (parameters.Has("shard")) order.shard = parameters.Shard();
  SubmitOrder(call, &parameters, std::move(order));
}

void ChangeNodeLabels(const CallPtr& call) {
  JobParameters parameters(call);
  const NodeId node = parameters.Node("node");
  const bool is_dry_run = parameters.Flag("dry-run");
  auto change = ParseLabelChange(call->Parameter("set"), call->Parameter("delete"));
  if (!change) {
    parameters.Reject(change.error().message);
  } else if (change->set.empty() && change->remove.empty()) {
    parameters.Reject("no label to set or delete was given");
  }
  if (!parameters.Accept() || !change) return;
  change->node = node;
  store::Store& store = call->context().store;
  const boost::json::object labels = LabelsAfter(*store.view()->cluster, *change);
  if (labels.size() > model::kLabelsPerNodeMax) {
    return call->Fail(400,
                      "a node has at most " + std::to_string(model::kLabelsPerNodeMax) + " labels");
  }
  boost::json::object reply{{"node", node.value()}, {"dry-run", is_dry_run}, {"labels", labels}};
  const std::string capacity = http::JsonText(labels, supervisor::placement::kCapacityLabel);
  if (!capacity.empty() && !supervisor::placement::ParseCapacity(capacity)) {
    reply["warning"] =
        supervisor::placement::CapacityWarning("node " + std::to_string(node.value()), capacity);
  }
  const std::string body = boost::json::serialize(reply);
  if (is_dry_run) return call->Json(body);
  // Declaring a capacity clears the mark of a full disk, because plans then stay within it.
  const bool declares = std::ranges::any_of(change->set, [](const model::NodeLabel& label) {
    return label.key == supervisor::placement::kCapacityLabel &&
           supervisor::placement::ParseCapacity(label.value);
  });
  const auto on_changed = [call, body, node, declares](const Result<store::Executed>& done) {
    if (!done) return FailJobRequest(call, done.error());
    if (!done->outcome.ok()) return call->Fail(409, done->outcome.error);
    if (!declares) return call->Json(body);
    OnDataWorker(call, [call, node, body] { UnmarkFull(call, node, body); });
  };
  store.ExecuteOwn(*change, call->origin(), on_changed);
}

}  // namespace almanac::server::routes
