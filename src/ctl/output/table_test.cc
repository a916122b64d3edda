// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/table.h"

#include <sstream>

#include <gtest/gtest.h>

#include "ctl/output/terminal_text.h"

namespace almanac::ctl {
namespace {

std::string Print(const std::vector<TableRow>& rows) {
  std::ostringstream out;
  PrintTabTable(rows, out);
  return out.str();
}

TEST(SpaceTable, PadsToTheLongestCellInCodePoints) {
  std::ostringstream out;
  PrintSpaceTable({{"ID", "Database", "Owners"}, {"12", "größe_ök_x", "[]"}, {"3", "", ""}}, out);
  EXPECT_EQ(out.str(), "ID  Database    Owners\n12  größe_ök_x  []\n3               \n");
}

TEST(TabTable, HasTheShapeOfTheRecordings) {
  EXPECT_EQ(Print({{"ID", "TCP Address", "Version"}, {"4", "d1:8088", "v"}}),
            "ID\tTCP Address\tVersion\n4\td1:8088\t\tv\n");
  EXPECT_EQ(Print({{"ID", "TCP Address", "Version"}, {"1234567", "d:1", ""}}),
            "ID\t\tTCP Address\tVersion\n1234567\t\td:1\t\t\n");
  EXPECT_EQ(Print({{"ID", "TCP Address", "Version"}}), "ID\tTCP Address\tVersion\n");
  EXPECT_EQ(Print({{"ID", "TCP Address", "Version"}, {"4", "influxdb-data-01:8088", "1"}}),
            "ID\tTCP Address\t\tVersion\n4\tinfluxdb-data-01:8088\t1\n");
}

TEST(Tables, ALongCellDoesNotWidenItsColumn) {
  const std::string name(101, 'x');
  const std::vector<TableRow> rows = {{"Name", "Admin"}, {name, "no"}, {"ann", "yes"}};
  EXPECT_EQ(Print(rows), "Name\tAdmin\n" + name + "\tno\nann\tyes\n");
  std::ostringstream out;
  PrintSpaceTable(rows, out);
  EXPECT_EQ(out.str(), "Name  Admin\n" + name + "  no\nann   yes\n");
  out.str("");
  PrintSpaceTable({{name.substr(1), "a"}, {"", "b"}}, out);
  EXPECT_EQ(out.str(), name.substr(1) + "  a\n" + std::string(102, ' ') + "b\n");
}

TEST(Tables, ShowControlCharactersInsteadOfObeyingThem) {
  // An escape sequence that clears the screen, a row that is none, and an escape in one character.
  const std::vector<TableRow> rows = {{"1", "9\x1b[2J\nmeta\t\x7f"}, {"2", "ö\xc2\x9b\\"}};
  const std::string shown = "\\u001b[2J\\u000ameta\\u0009\\u007f\n";
  EXPECT_EQ(Print(rows), "1\t9" + shown + "2\tö\\u009b\\\n");
  std::ostringstream out;
  PrintSpaceTable(rows, out);
  EXPECT_EQ(out.str(), "1  9" + shown + "2  ö\\u009b\\\n");
}

TEST(TerminalText, KeepsLinesAndTabsAndNothingElseThatATerminalObeys) {
  std::ostringstream terminal;
  {
    TerminalText out(terminal);
    out << "a\tb\n" << 7 << "\x1b[2J\r\xc2\x9b\n" << std::flush;
    EXPECT_EQ(terminal.str(), "a\tb\n7\\u001b[2J\\u000d\\u009b\n");
    terminal.str("");
    out << "held ö";
  }
  EXPECT_EQ(terminal.str(), "held ö");
}

TEST(TerminalText, FailsWhereTheTerminalDoes) {
  std::ostream full(nullptr);
  TerminalText out(full);
  EXPECT_FALSE((out << "a").flush());
}

}  // namespace
}  // namespace almanac::ctl
