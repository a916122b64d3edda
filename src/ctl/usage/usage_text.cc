// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/usage/usage_text.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>

#include <boost/json.hpp>

#include "base/text/quantities.h"
#include "ctl/output/json_object.h"
#include "ctl/output/table.h"
#include "ctl/status/workload.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kLargestShown = 30;
constexpr std::size_t kMostSeriesShown = 10;
constexpr std::size_t kTagKeysShown = 3;

TableRow SizeRow(const boost::json::object& size, const std::string& indent, bool has_replicas) {
  TableRow row{indent + http::JsonText(size, "name"), FormatBytes(http::JsonNumber(size, "bytes"))};
  if (has_replicas) row.push_back(FormatBytes(http::JsonNumber(size, "all-bytes")));
  return row;
}

std::string TagKeysText(const backup::MeasurementUsage& usage) {
  std::string text;
  for (std::size_t i = 0; i < std::min(usage.tags.size(), kTagKeysShown); ++i) {
    text += (i == 0 ? "" : ", ") + usage.tags[i].key + " (" + std::to_string(usage.tags[i].values) +
            ")";
  }
  return text;
}

/// Returns the number of series above which a measurement is shown even if it is small.
std::uint64_t SeriesThreshold(const std::vector<backup::MeasurementUsage>& measurements) {
  if (measurements.size() <= kMostSeriesShown) return 0;
  std::vector<std::uint64_t> counts;
  counts.reserve(measurements.size());
  for (const backup::MeasurementUsage& usage : measurements) counts.push_back(usage.series);
  std::ranges::nth_element(counts, counts.begin() + kMostSeriesShown, std::greater());
  return counts[kMostSeriesShown];
}

}  // namespace

void ReportUncountedFiles(Invocation& invocation, UsageSource source) {
  const bool has_logs = source == UsageSource::kListings;
  std::vector<std::string> keys = {"series-files", "tsi1-indexes", "hinted-handoff"};
  if (!has_logs) keys.emplace_back("write-ahead-logs");
  invocation.Extend(JsonObject().Texts("not-counted", keys));
  invocation.out() << "Not counted: series files, tsi1 indexes"
                   << (has_logs ? "" : ", write-ahead logs") << " and hinted handoff. With many "
                   << "series, they can exceed these sizes; check with du on a data node.\n";
}

void PrintDatabaseUsage(const boost::json::object& usage, std::ostream& out) {
  const std::vector<boost::json::object> databases = http::JsonObjects(usage, "databases");
  if (databases.empty()) {
    out << "There are no databases.\n";
    return;
  }
  const bool has_replicas = databases.front().contains("all-bytes");
  const bool has_activity = databases.front().contains("series");
  std::vector<TableRow> rows{{"Database and policy", has_replicas ? "One replica" : "Size"}};
  if (has_replicas) rows[0].emplace_back("All replicas");
  if (has_activity) rows[0].insert(rows[0].end(), {"Points/s", "Series"});
  for (const boost::json::object& database : databases) {
    TableRow& row = rows.emplace_back(SizeRow(database, "", has_replicas));
    if (has_activity) {
      const boost::json::value* rate = database.if_contains("points-per-second");
      row.push_back(RateText(rate != nullptr && rate->is_number()
                                 ? std::optional(rate->to_number<double>())
                                 : std::nullopt));
      row.push_back(std::to_string(http::JsonNumber(database, "series")));
    }
    for (const boost::json::object& policy : http::JsonObjects(database, "policies")) {
      rows.push_back(SizeRow(policy, "  ", has_replicas));
    }
  }
  PrintSpaceTable(rows, out);
  if (has_activity) out << "Series are those of the data node that has the most.\n";
}

void PrintMeasurementUsage(const std::vector<backup::MeasurementUsage>& measurements,
                           bool prints_all, std::ostream& out) {
  const std::uint64_t threshold = SeriesThreshold(measurements);
  SpaceTable table;
  table.Add(TableRow{"Measurement", "Values", "Index", "Series", "Tag keys with the most values"});
  std::uint64_t bytes = 0;
  std::uint64_t series = 0;
  std::size_t shown = 0;
  for (const backup::MeasurementUsage& usage : measurements) {
    bytes += usage.bytes + usage.index_bytes;
    series += usage.series;
    if (!prints_all && shown >= kLargestShown && usage.series <= threshold) continue;
    ++shown;
    table.Add(TableRow{usage.name, FormatBytes(usage.bytes), FormatBytes(usage.index_bytes),
                       std::to_string(usage.series), TagKeysText(usage)});
  }
  if (shown > 0) table.Print(out);
  out << "Total: " << FormatCount(measurements.size(), "measurement") << ", " << FormatBytes(bytes)
      << ", " << series << " series" << (shown < measurements.size() ? "; -v lists all" : "")
      << "\n";
}

boost::json::array MeasurementUsageJson(const std::vector<backup::MeasurementUsage>& measurements) {
  boost::json::array list;
  for (const backup::MeasurementUsage& usage : measurements) {
    boost::json::array tags;
    for (const backup::TagUsage& tag : usage.tags) {
      tags.push_back(JsonObject().Text("key", tag.key).Number("values", tag.values).json());
    }
    list.push_back(JsonObject()
                       .Text("name", usage.name)
                       .Number("bytes", usage.bytes)
                       .Number("index-bytes", usage.index_bytes)
                       .Number("series", usage.series)
                       .Put("tags", tags)
                       .json());
  }
  return list;
}

}  // namespace almanac::ctl
