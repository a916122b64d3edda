// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/queries/query_access.h"

#include <gtest/gtest.h>

namespace almanac::model {
namespace {

using DatabaseNames = std::set<std::string>;

std::optional<DatabaseNames> SourcesOfSelect(const std::string& select) {
  return FindSourceDatabases("db", "CREATE CONTINUOUS QUERY \"from\" ON db RESAMPLE FOR 2m BEGIN " +
                                       select + " GROUP BY time(1m), /a\"/ fill(-1.5) END");
}

TEST(SourceDatabases, AreFoundInEachFormOfASource) {
  for (const std::string source : {"m", "rp.m", "/a.b.c/", "rp./a\\/b.c/", "\"a.b.c\"", "db..m"}) {
    EXPECT_EQ(SourcesOfSelect("SELECT mean(v) INTO other.rp.t FROM " + source), DatabaseNames{"db"})
        << source;
  }
  EXPECT_EQ(SourcesOfSelect(R"(SELECT mean(v) INTO t FROM a.rp.m, b..m, c.rp./x/, "d\".\n"..m)"),
            (DatabaseNames{"a", "b", "c", "d\".\n"}));
  EXPECT_EQ(SourcesOfSelect("SELECT mean(v) INTO t FROM (SELECT v FROM a.rp.m, (SELECT (v + 1) "
                            "FROM b.rp.m WHERE (v > 1) GROUP BY x, y)), c.rp.m"),
            (DatabaseNames{"a", "b", "c"}));
}

TEST(SourceDatabases, AreNotHiddenOrInventedByOtherText) {
  for (const std::string fields :
       {"* / 2", "mean(/'/) / 2", "/\"/, /a\\\\/\"/", "mean(v::float) / 2.500", "\"FROM x.y.z\"",
        "1. / 2", "mean(v) AS \"a\\\\\""}) {
    EXPECT_EQ(SourcesOfSelect("SELECT " + fields + " INTO db.rp.:MEASUREMENT FROM pay.rp.m WHERE " +
                              "a =~ /FROM x.y.z/ AND b !~ /'/ AND c = 'it\\'s FROM x.y.z'"),
              DatabaseNames{"pay"})
        << fields;
  }
}

TEST(SourceDatabases, AreUnknownIfANodeCouldReadTheTextDifferently) {
  for (const std::string select :
       {"SELECT v /* ' */ FROM pay.rp.m /* ' */", "SELECT v -- '\n FROM pay.rp.m -- '\n",
        "SELECT v FROM pay.rp /m/", "SELECT v FROM db\"pay\".rp.m", "SELECT v FROM $source",
        "SELECT v FROM m, (SELECT v * 1.5from pay.rp.m)", "SELECT v FROM m\r, pay.rp.m",
        "SELECT v FROM pay.\n", "SELECT v FROM a.b.c.d", "SELECT v FROM (m)", "SELECT v FROM m)",
        "SELECT v FROM (SELECT v FROM m", "SELECT v", "SELECT 'v FROM m", ""}) {
    EXPECT_EQ(SourcesOfSelect(select), std::nullopt) << select;
  }
}

}  // namespace
}  // namespace almanac::model
