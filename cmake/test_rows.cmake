# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Registers tests with ctest. The labels tier:, preset: and folder: tell scripts/test_plan when each test runs.
#
# almanac_test_row(NAME TIER tier... TIMEOUT seconds COMMAND word... [ARGS word...] [PRESETS preset...] [LABELS ...]
#                  [ENVIRONMENT ...] [PROCESSORS count] [RUN_SERIAL] [LOCK name] [MAY_SKIP] [FOLDER name])
#   TIER is quick, slow, real, ci, release or all (docs/internals/testing.md#tiers). PRESETS are the builds whose tiers include
#   the test; the default is release. ARGS follow the command. Tests with the same LOCK run one at a time. With
#   MAY_SKIP, the exit status 77 means skipped. FOLDER replaces the calling folder as the test's part of a full run.
#   With the label `static`, the release check also runs the test with the static programs. A test whose services run in
#   containers has the label `containers`. With the label turn:1, turn:2 or turn:3, the tier release applies only
#   in every third version, and otherwise becomes the tier all.
# almanac_sample(NAME TIER tier [LABELS ...] [ARGS word...] [ENVIRONMENT ...])
#   Registers NAME.tier, which runs a part of the test NAME, with the properties that NAME has at this point.
#   With the label one-in:N, it counts as that part of NAME until its own time is recorded.
# almanac_sanitizer_sample(NAME N)
#   Under a sanitizer, the release check runs only every Nth case of the GoogleTest test NAME. It must have N cases or more.

# The version chooses the samples of the release check, so that each release tries other cells and seeds.
math(EXPR ALMANAC_SAMPLE_SEED "10000 * ${PROJECT_VERSION_MAJOR} + 100 * ${PROJECT_VERSION_MINOR} + ${PROJECT_VERSION_PATCH}")
math(EXPR ALMANAC_VERSION_SUM "${PROJECT_VERSION_MAJOR} + ${PROJECT_VERSION_MINOR} + ${PROJECT_VERSION_PATCH}")
# The shorter tiers already run seeds of the first two tenths.
math(EXPR ALMANAC_SAMPLE_TENTH "2 + ${ALMANAC_VERSION_SUM} % 8")
math(EXPR ALMANAC_TURN "1 + ${ALMANAC_VERSION_SUM} % 3")

# almanac_set_labels(NAME TIERS LABEL...): a test outside the quick and the slow tier also gets the label `long`.
function(almanac_set_labels name tiers)
  if(NOT tiers MATCHES "^((quick|slow|real|ci|release|all)(;|$))+$")
    message(FATAL_ERROR "${name}: TIER must be quick, slow, real, ci, release or all, not \"${tiers}\"")
  endif()
  if(ARGN MATCHES "turn:" AND NOT ARGN MATCHES "turn:[123](;|$)")
    message(FATAL_ERROR "${name}: the turn must be 1, 2 or 3")
  elseif(NOT tiers STREQUAL "release")
    list(FILTER ARGN EXCLUDE REGEX "^turn:")
  elseif(ARGN MATCHES "turn:" AND NOT turn:${ALMANAC_TURN} IN_LIST ARGN)
    set(tiers all)
  endif()
  if(NOT tiers MATCHES "quick|slow")
    list(APPEND ARGN long)
  endif()
  list(TRANSFORM tiers PREPEND tier:)
  set_property(TEST ${name} PROPERTY LABELS ${tiers} ${ARGN})
endfunction()

function(almanac_test_row name)
  cmake_parse_arguments(A "MAY_SKIP;RUN_SERIAL" "TIMEOUT;PROCESSORS;LOCK;FOLDER"
                        "TIER;COMMAND;ARGS;PRESETS;LABELS;ENVIRONMENT" ${ARGN})
  if(DEFINED A_UNPARSED_ARGUMENTS OR NOT A_TIMEOUT MATCHES "^[0-9]+$")
    message(FATAL_ERROR "${name} needs a TIMEOUT, and only the keywords of cmake/test_rows.cmake")
  endif()
  if(NOT A_PRESETS)
    set(A_PRESETS release)
  elseif(NOT A_PRESETS MATCHES "^((release|asan|tsan)(;|$))+$")
    message(FATAL_ERROR "${name}: PRESETS must be release, asan or tsan, not \"${A_PRESETS}\"")
  endif()
  if(NOT A_FOLDER)
    file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
    string(REGEX REPLACE "^(tests/)?([^/]+).*" "\\2" A_FOLDER "${path}")
  endif()
  add_test(NAME ${name} COMMAND ${A_COMMAND} ${A_ARGS})
  set_property(DIRECTORY PROPERTY almanac_command_${name} ${A_COMMAND} ${A_ARGS})
  list(TRANSFORM A_PRESETS PREPEND preset:)
  almanac_set_labels(${name} "${A_TIER}" ${A_PRESETS} folder:${A_FOLDER} ${A_LABELS})
  # GoogleTest exits with 0 when a filter matches nothing.
  set_tests_properties(${name} PROPERTIES TIMEOUT ${A_TIMEOUT} FAIL_REGULAR_EXPRESSION "Running 0 tests from")
  # A property without a value stays unset.
  set_property(TEST ${name} PROPERTY ENVIRONMENT ${A_ENVIRONMENT})
  set_property(TEST ${name} PROPERTY PROCESSORS ${A_PROCESSORS})
  set_property(TEST ${name} PROPERTY RESOURCE_LOCK ${A_LOCK})
  if(A_RUN_SERIAL)
    set_property(TEST ${name} PROPERTY RUN_SERIAL ON)
  endif()
  if(A_MAY_SKIP)
    set_property(TEST ${name} PROPERTY SKIP_RETURN_CODE 77)
  endif()
endfunction()

function(almanac_sample whole)
  cmake_parse_arguments(A "" "TIER" "LABELS;ARGS;ENVIRONMENT" ${ARGN})
  get_property(command DIRECTORY PROPERTY almanac_command_${whole})
  if(DEFINED A_UNPARSED_ARGUMENTS OR NOT command)
    message(FATAL_ERROR "A sample of ${whole} must follow that test, and takes only TIER, LABELS, ARGS and ENVIRONMENT")
  endif()
  set(name ${whole}.${A_TIER})
  add_test(NAME ${name} COMMAND ${command} ${A_ARGS})
  foreach(property TIMEOUT FAIL_REGULAR_EXPRESSION ENVIRONMENT PROCESSORS RESOURCE_LOCK RUN_SERIAL SKIP_RETURN_CODE)
    get_property(value TEST ${whole} PROPERTY ${property})
    set_property(TEST ${name} PROPERTY ${property} ${value})
  endforeach()
  set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT ${A_ENVIRONMENT})
  get_property(labels TEST ${whole} PROPERTY LABELS)
  list(FILTER labels EXCLUDE REGEX "^(tier:.*|long)$")
  almanac_set_labels(${name} "${A_TIER}" ${labels} ${A_LABELS} sample)
endfunction()

function(almanac_sanitizer_sample whole parts)
  if(ALMANAC_TESTS AND ALMANAC_SANITIZE)
    math(EXPR part "${ALMANAC_VERSION_SUM} % ${parts}")
    almanac_sample(${whole} TIER release LABELS one-in:${parts} ENVIRONMENT GTEST_TOTAL_SHARDS=${parts} GTEST_SHARD_INDEX=${part})
    set_property(TEST ${whole} APPEND PROPERTY LABELS tier:all)
  endif()
endfunction()
