# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_results
  SOURCES results/rerun_query.cc results/result_bars.cc results/result_gaps.cc results/schedule.cc
  DEPS almanac_supervisor_census)
almanac_library(supervisor_gaps
  SOURCES environment.cc node_times.cc repair_claim.cc
          fills/copy_gaps.cc fills/fill.cc fills/filler.cc fills/handoff_order.cc fills/rejections.cc
          results/failed_runs.cc results/recomputer.cc results/sources.cc driver/gap_mender.cc driver/recorder.cc
  DEPS almanac_supervisor_gateways almanac_supervisor_jobs almanac_supervisor_results)
almanac_test(gaps_test PROGRAM gap_tests
  SOURCES fills/rejections_test.cc results/rerun_query_test.cc results/result_gaps_test.cc
  DEPS almanac_supervisor_gaps almanac_testing)
