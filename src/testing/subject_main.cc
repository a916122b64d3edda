// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The main function of a program that holds the tests of several subjects. A subject is a group of
// test source files (see cmake/targets.cmake). ctest runs each subject as one test, and passes the
// subject's source files as arguments. Without arguments, all tests run.
#include <algorithm>
#include <iostream>
#include <string>
#include <string_view>
#include <vector>

#include <gmock/gmock.h>

namespace {

/// A test that a header defines belongs to every subject.
bool IsInSubject(const testing::TestInfo& test, const std::vector<std::string_view>& sources) {
  const std::string_view file = test.file();
  return !file.ends_with(".cc") || std::ranges::any_of(sources, [&](std::string_view source) {
    return file.ends_with(source);
  });
}

/// Adds the suites of other subjects to those that GoogleTest's filter excludes. Returns false if a
/// suite has tests both inside and outside the subject.
bool ExcludeOtherSubjects(const std::vector<std::string_view>& sources) {
  const testing::UnitTest& program = *testing::UnitTest::GetInstance();
  std::string filter = GTEST_FLAG_GET(filter);
  if (!filter.contains('-')) filter += '-';
  for (int i = 0; i < program.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *program.GetTestSuite(i);
    int own = 0;
    for (int k = 0; k < suite.total_test_count(); ++k) {
      if (IsInSubject(*suite.GetTestInfo(k), sources)) ++own;
    }
    if (own == 0) {
      filter += std::string(":") + suite.name() + ".*";
    } else if (own != suite.total_test_count()) {
      std::cerr << "two subjects of this program have a suite named " << suite.name() << '\n';
      return false;
    }
  }
  GTEST_FLAG_SET(filter, filter);
  return true;
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  if (argc > 1 && !ExcludeOtherSubjects({argv + 1, argv + argc})) return 2;
  return RUN_ALL_TESTS();
}
