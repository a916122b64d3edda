# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The C surface of the engine, and each of its guards on and off; the crate's own unit tests; the notices.
almanac_test(engine_surface_test PROGRAM engine_tests TIER slow
  SOURCES surface_test.cc group.cc DEPS almanac_engine_guard_switches)
almanac_test(engine_guards_test PROGRAM engine_tests TIER slow
  SOURCES guards_test.cc guards_range_test.cc group.cc
  DEPS almanac_engine_guard_switches)
almanac_test(engine_messages_test OPTIMIZED TIER slow SOURCES messages_test.cc group.cc
  DEPS almanac_engine_guard_switches)

# In tests/, where every test's program is.
set(crate_test_dir ${CMAKE_BINARY_DIR}/tests/engine_crate)
set(crate_test ${ALMANAC_CARGO} test --locked --quiet --manifest-path ${engine_manifest}
    --target-dir ${crate_test_dir})
add_custom_target(engine_crate COMMAND ${crate_test} --no-run DEPENDS ${engine_inputs}
  COMMENT "Building the Raft engine's unit tests" VERBATIM)
almanac_test_row(engine_crate TIER slow LABELS engine TIMEOUT 600 COMMAND ${crate_test})

almanac_test_row(tidy_engine_notices TIER quick LABELS tidy TIMEOUT 60
                 COMMAND ${CMAKE_SOURCE_DIR}/scripts/engine_notices --check)
