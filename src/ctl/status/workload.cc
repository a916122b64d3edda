// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/workload.h"

#include <algorithm>
#include <functional>
#include <iomanip>
#include <optional>
#include <sstream>
#include <tuple>

#include "base/text/quantities.h"
#include "ctl/jobs/job_client.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kPointsKey = "points_per_second";
constexpr std::string_view kFailuresKey = "failed_writes_per_second";
constexpr std::string_view kQueriesKey = "queries_per_second";
/// At this age the leader has missed two samples, so the row shows the age of its figures.
constexpr std::uint64_t kFreshWorkloadSeconds = 90;

/// A rate is missing until the leader has two samples.
std::optional<double> FigureOf(const boost::json::object& node, std::string_view key) {
  const boost::json::value* value = node.at("workload").get_object().if_contains(key);
  if (value == nullptr || !value->is_number()) return std::nullopt;
  return value->to_number<double>();
}

std::string QueryTimeText(const boost::json::object& node) {
  const double seconds = FigureOf(node, "query_seconds").value_or(0);
  if (FigureOf(node, kQueriesKey).value_or(0) <= 0) return "-";
  return seconds < 1 ? RateText(seconds * 1000) + " ms" : RateText(seconds) + " s";
}

TableRow WorkloadRow(const boost::json::object& node) {
  const boost::json::object& workload = node.at("workload").get_object();
  const std::uint64_t age = http::JsonNumber(workload, "age_seconds");
  return {http::JsonText(node, "tcp_address"),
          RateText(FigureOf(node, kPointsKey)),
          RateText(FigureOf(node, kFailuresKey)),
          RateText(FigureOf(node, kQueriesKey)),
          QueryTimeText(node),
          NumberText(workload, "series"),
          FormatBytes(http::JsonNumber(workload, "handoff_bytes")),
          age > kFreshWorkloadSeconds ? std::to_string(age) + " s old" : ""};
}

/// `stored` is the sum over the nodes, in which a point counts once for each replica.
std::string PointRateText(const boost::json::object& status, std::optional<double> stored) {
  const boost::json::value* written = status.if_contains("points-per-second");
  if (written == nullptr || !written->is_number()) {
    return RateText(stored) + " points/s on all replicas";
  }
  const std::string once = RateText(written->to_number<double>());
  return once + " points/s" +
         (once == RateText(stored) ? "" : " (" + RateText(stored) + " on all replicas)");
}

std::string WorkloadTotal(const boost::json::object& status,
                          const std::vector<boost::json::object>& nodes) {
  const auto sum = [&nodes](std::string_view key) {
    std::optional<double> total;
    for (const boost::json::object& node : nodes) {
      if (const auto rate = FigureOf(node, key)) total = total.value_or(0) + *rate;
    }
    return total;
  };
  if (!sum(kPointsKey)) return "no rates yet; they need two samples";
  return PointRateText(status, sum(kPointsKey)) + ", " + RateText(sum(kFailuresKey)) +
         " failed writes/s, " + RateText(sum(kQueriesKey)) + " queries/s";
}

}  // namespace

std::string RateText(std::optional<double> rate) {
  if (!rate) return "-";
  if (*rate <= 0) return "0";
  if (*rate < 0.1) return "<0.1";
  std::ostringstream text;
  text << std::fixed << std::setprecision(*rate < 10 ? 1 : 0) << *rate;
  return text.str();
}

WorkloadTable WorkloadOf(const boost::json::object& status) {
  std::vector<boost::json::object> nodes = http::JsonObjects(status, "data_nodes");
  std::erase_if(nodes, [](const boost::json::object& node) {
    return http::FindJsonObject(node, "workload") == nullptr;
  });
  if (nodes.empty()) return {};
  std::ranges::stable_sort(nodes, std::greater<>(), [](const boost::json::object& node) {
    return std::tuple(FigureOf(node, kFailuresKey).value_or(0),
                      FigureOf(node, "handoff_bytes").value_or(0),
                      FigureOf(node, kPointsKey).value_or(0));
  });
  WorkloadTable table{
      WorkloadTotal(status, nodes),
      {"node", "points/s", "failed writes/s", "queries/s", "per query", "series", "handoff", ""},
      {}};
  table.rows.reserve(nodes.size());
  for (const boost::json::object& node : nodes) table.rows.push_back(WorkloadRow(node));
  return table;
}

}  // namespace almanac::ctl
