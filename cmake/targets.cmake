# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# almanac_library(NAME SOURCES ... DEPS ... [PRIVATE_DEPS ...])
#   One static library a folder; include root is src/.
# almanac_program(NAME SOURCES ... DEPS ...)
#   A program in ${CMAKE_BINARY_DIR}/bin.
# almanac_test(NAME SOURCES ... DEPS ... [LABELS ...] [TIMEOUT seconds] [OPTIMIZED])
#   A GoogleTest program registered with ctest under its own name. Its own sources are compiled without
#   optimization, which is much faster; OPTIMIZED is for tests that do heavy work themselves.

include(GoogleTest OPTIONAL)

# Sources with a planted bug (src/base/planted.h). Tests link a second copy of them in place of the library's, so
# each must be an object file of its own, also in a unity build. A build without tests does the same, because other
# unity groups could have colliding names.
if(PROJECT_IS_TOP_LEVEL)
  execute_process(COMMAND grep -rlE --include=*.cc "PLANTED\\(" ${CMAKE_SOURCE_DIR}/src
                  OUTPUT_VARIABLE ALMANAC_PLANTED_SOURCES OUTPUT_STRIP_TRAILING_WHITESPACE)
  string(REPLACE "\n" ";" ALMANAC_PLANTED_SOURCES "${ALMANAC_PLANTED_SOURCES}")
  list(SORT ALMANAC_PLANTED_SOURCES)
endif()

# Applies to the targets of the calling folder.
function(almanac_keep_planted_sources_apart)
  if(ALMANAC_PLANTED_SOURCES)
    set_source_files_properties(${ALMANAC_PLANTED_SOURCES} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  endif()
endfunction()

function(almanac_library name)
  cmake_parse_arguments(A "" "" "SOURCES;DEPS;PRIVATE_DEPS" ${ARGN})
  add_library(almanac_${name} STATIC ${A_SOURCES})
  target_include_directories(almanac_${name} PUBLIC ${PROJECT_SOURCE_DIR}/src)
  target_compile_options(almanac_${name} PRIVATE ${ALMANAC_WARNINGS})
  target_link_libraries(almanac_${name} PUBLIC ${A_DEPS} PRIVATE ${A_PRIVATE_DEPS})
  almanac_precompile(almanac_${name} almanac_common_headers)
  almanac_keep_planted_sources_apart()
endfunction()

function(almanac_program name)
  cmake_parse_arguments(A "" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${A_SOURCES})
  set_target_properties(${name} PROPERTIES UNITY_BUILD OFF)
  target_compile_options(${name} PRIVATE ${ALMANAC_WARNINGS})
  target_link_libraries(${name} PRIVATE ${A_DEPS})
endfunction()

function(almanac_test name)
  if(NOT ALMANAC_TESTS)
    return()
  endif()
  cmake_parse_arguments(A "OPTIMIZED" "TIMEOUT" "SOURCES;DEPS;LABELS" ${ARGN})
  if(NOT A_LABELS)
    set(A_LABELS unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 120)
  endif()
  if(ALMANAC_SANITIZE)
    math(EXPR A_TIMEOUT "5 * ${A_TIMEOUT}")
  endif()
  add_executable(${name} ${A_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_compile_options(${name} PRIVATE ${ALMANAC_WARNINGS})
  target_link_libraries(${name} PRIVATE ${A_DEPS} GTest::gmock GTest::gtest_main Threads::Threads)
  if(A_OPTIMIZED)
    almanac_precompile(${name} almanac_optimized_test_headers)
  else()
    target_compile_options(${name} PRIVATE -O0)
    almanac_precompile(${name} almanac_test_headers)
  endif()
  if(ALMANAC_MOLD)
    target_link_options(${name} PRIVATE -fuse-ld=mold)
  endif()
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS "${A_LABELS}" TIMEOUT ${A_TIMEOUT})
  # GoogleTest exits with 0 when a filter matches nothing.
  set_tests_properties(${name} PROPERTIES FAIL_REGULAR_EXPRESSION "Running 0 tests from")
endfunction()
