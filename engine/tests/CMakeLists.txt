# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The C surface of the engine, and each of its guards on and off; the crate's own unit tests; the notices.
almanac_test(engine_surface_test PROGRAM engine_tests
  SOURCES surface_test.cc group.cc DEPS almanac_engine_guard_switches)
almanac_test(engine_guards_test PROGRAM engine_tests
  SOURCES guards_test.cc guards_range_test.cc group.cc
  DEPS almanac_engine_guard_switches)
almanac_test(engine_messages_test OPTIMIZED SOURCES messages_test.cc group.cc
  DEPS almanac_engine_guard_switches)

# In tests/, where every test's program is. Not labelled unit: no sanitizer makes it another test.
set(crate_test_dir ${CMAKE_BINARY_DIR}/tests/engine_crate)
set(crate_test ${ALMANAC_CARGO} test --locked --quiet --manifest-path ${engine_manifest}
    --target-dir ${crate_test_dir})
add_custom_target(engine_crate COMMAND ${crate_test} --no-run DEPENDS ${engine_inputs}
  COMMENT "Building the Raft engine's unit tests" VERBATIM)
add_test(NAME engine_crate COMMAND ${crate_test})
set_tests_properties(engine_crate PROPERTIES LABELS engine TIMEOUT 600)

add_test(NAME tidy_engine_notices COMMAND ${CMAKE_SOURCE_DIR}/scripts/engine_notices --check)
set_tests_properties(tidy_engine_notices PROPERTIES LABELS tidy TIMEOUT 60)
