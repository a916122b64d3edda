# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_copies
  SOURCES compared_copy.cc comparison.cc copy_notes.cc copy_reader.cc file_copies.cc file_cursor.cc file_streams.cc
          file_walk.cc fill.cc findings.cc index_check.cc known_file.cc memory_budget.cc merge_join.cc incremental_scan.cc task_memory.cc
          join_plan.cc probe.cc round_pace.cc tail.cc type_check.cc value_batch.cc value_writer.cc
  DEPS almanac_datanode)
almanac_test(file_copies_test PROGRAM shard_tests TIER slow
  SOURCES file_copies_test.cc fill_test.cc index_check_test.cc merge_join_test.cc read_costs_test.cc
          rounds_test.cc small_uploads_test.cc value_writer_test.cc witness_test.cc
  DEPS almanac_supervisor_copies almanac_kit_shard_generator almanac_test_node_codec almanac_testing)
almanac_sanitizer_sample(file_copies_test 3)
almanac_test(copies_lapse_test PROGRAM shard_tests SOURCES lapse_test.cc
  DEPS almanac_supervisor_copies almanac_test_node_codec almanac_testing)
almanac_sanitizer_sample(copies_lapse_test 3)
