# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The standard library's headers and GoogleTest's, parsed once a build instead of once a file: a third of the time
# that a full build takes. The libraries above the model also get its largest headers, which each of their units reads anyway.
#
# The debug preset also compiles 8 files together (CMAKE_UNITY_BUILD), which saves another third but slows the build after a
# change. The release and sanitizer presets compile 32, because each unit instantiates and optimizes the same templates again. So the
# names in anonymous namespaces must differ within a library, and within a test program.
#
# scripts/lint_includes finds missing includes. The tsan build precompiles nothing, and has the warnings that are off here.

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT ALMANAC_SANITIZE STREQUAL "thread")
  set(precompile ON)
endif()
option(ALMANAC_PRECOMPILE "Parse common headers of others once" ${precompile})

set(ALMANAC_COMMON_HEADERS <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <cstdint> <deque>
    <expected> <fstream> <functional> <future> <map> <memory> <mutex> <optional> <set> <span> <sstream> <string> <string_view>
    <thread> <unordered_map> <utility> <variant> <vector>)

# almanac_precompile(TARGET like): TARGET takes the headers from `like`, which must be compiled with the same options:
# almanac_common_headers or almanac_model_headers for libraries, almanac_test_headers or almanac_optimized_test_headers for tests.
function(almanac_precompile target like)
  if(ALMANAC_PRECOMPILE)
    target_precompile_headers(${target} REUSE_FROM ${like})
    # Where options differ after all, the compiler says so and parses the headers. From precompiled headers g++
    # takes strings' code for ours and sees bounds overstepped that are not.
    target_compile_options(${target} PRIVATE -Wno-error=invalid-pch
        -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-restrict)
  endif()
endfunction()

if(ALMANAC_PRECOMPILE)
  if(NOT EXISTS ${CMAKE_BINARY_DIR}/nothing.cc)
    file(WRITE ${CMAKE_BINARY_DIR}/nothing.cc "")
  endif()
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_CURRENT_LIST_DIR}/remove_old_pch)
  add_library(almanac_common_headers OBJECT ${CMAKE_BINARY_DIR}/nothing.cc)
  target_compile_options(almanac_common_headers PRIVATE ${ALMANAC_WARNINGS})
  target_precompile_headers(almanac_common_headers PRIVATE ${ALMANAC_COMMON_HEADERS})
  add_library(almanac_model_headers OBJECT ${CMAKE_BINARY_DIR}/nothing.cc)
  target_include_directories(almanac_model_headers PRIVATE ${CMAKE_SOURCE_DIR}/src)
  target_compile_options(almanac_model_headers PRIVATE ${ALMANAC_WARNINGS})
  target_precompile_headers(almanac_model_headers PRIVATE ${ALMANAC_COMMON_HEADERS} <model/cluster.h> <model/commands.h>
                            <model/lookups.h> <model/jobs/shard_jobs.h>)
  if(ALMANAC_TESTS)
    foreach(headers almanac_test_headers almanac_optimized_test_headers)
      add_executable(${headers} ${CMAKE_BINARY_DIR}/nothing.cc)
      target_compile_options(${headers} PRIVATE ${ALMANAC_WARNINGS})
      target_precompile_headers(${headers} PRIVATE ${ALMANAC_COMMON_HEADERS} <gtest/gtest.h>)
      target_link_libraries(${headers} PRIVATE GTest::gmock GTest::gtest_main Threads::Threads)
    endforeach()
    target_compile_options(almanac_test_headers PRIVATE -O0)
  endif()
  list(POP_FRONT CMAKE_CXX_COMPILER_LAUNCHER)
endif()
