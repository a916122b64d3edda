# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# almanac-bench; `./dev bench` lists what there is.
if(ALMANAC_TESTS)
  almanac_program(almanac-bench
    SOURCES deltas_bench.cc disk_rate.cc etcd_put.cc failover_bench.cc http_load.cc loads.cc local_group.cc main.cc
            model_bench.cc plain_fan_out.cc planner_bench.cc pollers.cc raw_connection.cc report.cc server_benches.cc
            watchers_bench.cc write_window.cc writes_bench.cc
    DEPS almanac almanac_http_rope_gzip almanac_supervisor_planner almanac_wire almanac_test_cluster almanac_testing)
  target_include_directories(almanac-bench PRIVATE ${CMAKE_SOURCE_DIR})
  almanac_program(almanac-write-shard SOURCES write_shard.cc DEPS almanac_kit_shard_generator)
endif()
