# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_fitness SOURCES claims.cc fit_shards.cc judge.cc live_readiness.cc readiness.cc readiness_desk.cc readiness_question.cc
  standing.cc table.cc DEPS almanac_supervisor_losses)

almanac_test(fitness_test PROGRAM shard_tests
  SOURCES catching_up_test.cc readiness_test.cc standing_test.cc table_test.cc
  DEPS almanac_supervisor_fitness almanac_testing
  DEFINITIONS ALMANAC_CONDITIONS_PAGE="${CMAKE_SOURCE_DIR}/docs/internals/conditions.md")
