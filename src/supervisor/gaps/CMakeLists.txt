# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_results SOURCES rerun_query.cc result_bars.cc result_gaps.cc schedule.cc DEPS almanac_supervisor_census)
almanac_library(supervisor_gaps
  SOURCES copy_gaps.cc environment.cc failed_runs.cc filler.cc gap_mender.cc node_times.cc recomputer.cc recorder.cc rejections.cc repair_claim.cc sources.cc
  DEPS almanac_supervisor_gateways almanac_supervisor_jobs almanac_supervisor_results)
almanac_test(gaps_test PROGRAM gap_tests
  SOURCES rejections_test.cc rerun_query_test.cc result_gaps_test.cc DEPS almanac_supervisor_gaps almanac_testing)
