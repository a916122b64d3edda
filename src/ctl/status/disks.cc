// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/disks.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/output/table.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

bool IsDiskKnown(const boost::json::object& disk) { return http::JsonNumber(disk, "size") > 0; }

std::uint64_t PercentUsed(const boost::json::object& disk) {
  const std::uint64_t size = http::JsonNumber(disk, "size");
  return size == 0 ? 0 : (size - std::min(size, http::JsonNumber(disk, "free"))) * 100 / size;
}

}  // namespace

std::string FullestDiskText(const boost::json::object& response) {
  std::vector<boost::json::object> disks = http::JsonObjects(response, "disks");
  const std::size_t unknown = std::erase_if(disks, std::not_fn(IsDiskKnown));
  const std::string rest = unknown == 0 ? "" : "unknown on " + FormatCount(unknown, "member");
  if (disks.empty()) return rest;
  const boost::json::object& fullest = *std::ranges::max_element(disks, {}, PercentUsed);
  return "fullest " + std::to_string(PercentUsed(fullest)) + "%, " +
         FormatBytes(http::JsonNumber(fullest, "free")) + " free, on " +
         http::JsonText(fullest, "address") + (rest.empty() ? "" : "; " + rest);
}

void PrintDisks(const boost::json::object& response, std::ostream& out) {
  std::vector<TableRow> rows = {{"Disk of", "Directories", "Size", "Free", "Used"}};
  for (const boost::json::object& disk : http::JsonObjects(response, "disks")) {
    const auto known = [&](const std::string& text) {
      return IsDiskKnown(disk) ? text : "unknown";
    };
    rows.push_back({http::JsonText(disk, "address"),
                    FormatList(http::JsonTexts(disk, "directories"), ","),
                    known(FormatBytes(http::JsonNumber(disk, "size"))),
                    known(FormatBytes(http::JsonNumber(disk, "free"))),
                    known(std::to_string(PercentUsed(disk)) + "%")});
  }
  if (rows.size() == 1) return;
  out << "\n";
  PrintSpaceTable(rows, out);
}

}  // namespace almanac::ctl
