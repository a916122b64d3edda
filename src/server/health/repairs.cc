// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/repairs.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/events/event.h"
#include "model/lookups.h"
#include "supervisor/gaps/fills/copy_gaps.h"
#include "supervisor/gaps/results/result_gaps.h"

namespace almanac::server {

namespace {

namespace gaps = supervisor::gaps;
using enum Repair::State;

void ListFills(const supervisor::fitness::Judge& judge, const gaps::FillMeters::Readings& running,
               std::vector<Repair>* repairs) {
  for (const model::CopyGap& gap : model::GapsOf(judge.cluster()).copies) {
    const model::ShardView shard = model::FindShard(judge.cluster(), gap.shard);
    const supervisor::DataNodeReport* source = judge.census().Find(gap.source);
    const supervisor::DataNodeReport* target = judge.census().Find(gap.target);
    if (gap.stage == model::CopyGapStage::kFilled || !shard || source == nullptr ||
        target == nullptr) {
      continue;
    }
    Repair fill{.is_fill = true,
                .state = kWaiting,
                .database = shard.database->name,
                .subject = "shard " + std::to_string(gap.shard.value()) + " from " +
                           source->node.tcp_address + " to " + target->node.tcp_address,
                .detail = gaps::WhyNotFill(judge, gap),
                .known_since = {gaps::KnownSince(judge.cluster(), gap)}};
    if (const auto meter = running.find({gap.shard, gap.source, gap.target});
        meter != running.end()) {
      fill.state = kRunning;
      fill.detail = "has read " + FormatBytes(meter->second.bytes_read) + ", and copied " +
                    FormatCount(meter->second.values_written, "value");
    } else if (fill.detail.empty()) {
      fill.state = gap.stage == model::CopyGapStage::kWriting ? kRunning : kPending;
      fill.detail = fill.state == kRunning ? "copies the missing points" : "is about to begin";
    }
    repairs->push_back(std::move(fill));
  }
}

void ListRecomputations(const model::Cluster& cluster, std::vector<Repair>* repairs) {
  const gaps::QueryCatalog queries(cluster);
  for (const model::ResultGap& gap : model::GapsOf(cluster).results) {
    const gaps::RerunQuery* query = queries.Find(gap.database, gap.query);
    if (gap.stage != model::ResultGapStage::kPending || query == nullptr) continue;
    const std::uint64_t left = query->schedule.CountWindows(gaps::RestOf(gap));
    const std::uint64_t all = query->schedule.CountWindows({gap.from, gap.until});
    repairs->push_back({.state = !gap.why.empty() ? kWaiting
                                 : gap.next != 0  ? kRunning
                                                  : kPending,
                        .database = gap.database,
                        .subject = "query " + model::EventText(gap.query),
                        .detail = std::to_string(left) + " of " + FormatCount(all, "run") +
                                  " left" + (gap.why.empty() ? "" : "; " + gap.why),
                        .known_since = {gap.opened_at},
                        .runs = left});
  }
}

std::string DescribeWaits(const std::vector<Repair>& repairs) {
  const Repair& first = repairs.front();
  return (first.is_fill ? "the fill of " : "the recomputation of ") + first.subject +
         " (database " + model::EventText(first.database) + ")" +
         (repairs.size() == 1
              ? " waits: "
              : " and " + FormatCount(repairs.size() - 1, "other repair") + " wait: ") +
         first.detail;
}

}  // namespace

std::string_view Name(Repair::State state) {
  constexpr std::array<std::string_view, 3> kNames{"running", "pending", "waiting"};
  return kNames.at(std::to_underlying(state));
}

std::vector<Repair> ListRepairs(const supervisor::CensusReport& census,
                                const model::Cluster& cluster, WallTime now,
                                const gaps::FillMeters::Readings& fills) {
  std::vector<Repair> repairs;
  const model::Gaps& record = model::GapsOf(cluster);
  if (!record.copies.empty() && census.cluster && WhyDeletesAreUnseen(cluster).empty())
    ListFills(supervisor::fitness::Judge({census, cluster, now}), fills, &repairs);
  if (!record.results.empty()) ListRecomputations(cluster, &repairs);
  std::ranges::stable_sort(repairs, {}, &Repair::state);
  return repairs;
}

void AddRepairs(const ClusterFacts& facts, ClusterStatus* status) {
  std::uint64_t fills = 0;
  std::uint64_t runs = 0;
  std::vector<Repair> waiting;
  std::vector<Repair> overdue;
  for (const Repair& repair : ListRepairs(*facts.health.census, *facts.cluster, facts.now)) {
    if (repair.state != kWaiting) {
      fills += repair.is_fill ? 1 : 0;
      runs += repair.runs;
    } else if (facts.now.unix_nanos - repair.known_since.unix_nanos < gaps::kGapPatience) {
      waiting.push_back(repair);
    } else if (repair.is_fill) {  // GapReasons() has the warning of a recomputation.
      overdue.push_back(repair);
    }
  }
  std::vector<std::string> work;
  if (fills > 0) work.push_back(FormatCount(fills, "fill") + " of replicas");
  if (runs > 0) work.push_back(FormatCount(runs, "run") + " of continuous queries");
  if (!work.empty()) {
    status->notes.push_back(
        {.code = "repair-running",
         .text = "the leader is mending gaps, and has " + FormatList(work, " and ") + " left",
         .advice = "there is nothing to do; `influxd-ctl jobs` shows the progress"});
  }
  if (!waiting.empty()) {
    status->notes.push_back({.code = "repair-waits",
                             .text = DescribeWaits(waiting),
                             .advice = "the leader continues by itself once that has ended"});
  }
  if (!overdue.empty()) {
    status->reasons.push_back(
        {.code = "fill-overdue",
         .text = "for over an hour, a replica may have lacked points; " + DescribeWaits(overdue),
         .advice = "remove the cause; the leader then continues by itself",
         .commands = {"influxd-ctl jobs"}});
  }
}

}  // namespace almanac::server
