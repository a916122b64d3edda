# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# almanac_library(NAME SOURCES ... DEPS ... [PRIVATE_DEPS ...])
#   One static library a folder; include root is src/.
# almanac_program(NAME SOURCES ... DEPS ...)
#   A program in ${CMAKE_BINARY_DIR}/bin.
# almanac_test(NAME [PROGRAM program] SOURCES ... DEPS ... [DEFINITIONS ...] [TIER tier] [PRESETS preset...]
#              [LABELS ...] [TIMEOUT seconds] [OPTIMIZED] [ALSO_WITH_TLS preset...])
#   The GoogleTest tests of one subject: a row of ctest and a build target, both with that name. Subjects that name the
#   same PROGRAM are compiled and linked together, which is much faster than one program each. Tests are compiled
#   without optimization; OPTIMIZED is for those that do heavy work themselves, and applies to the whole program.
#   The defaults are TIER quick, PRESETS release asan, LABELS unit and TIMEOUT 120; test_rows.cmake explains them.
#   ALSO_WITH_TLS adds the row M25_NAME to the release tier of those presets. It runs the same tests over TLS.

include(GoogleTest OPTIONAL)
include(${CMAKE_CURRENT_LIST_DIR}/test_rows.cmake)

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
  if(NOT ALMANAC_CLIENT_ONLY AND NOT name IN_LIST ALMANAC_HOT_LIBRARIES)
    target_compile_options(almanac_${name} PRIVATE "$<$<CONFIG:Release>:${ALMANAC_COLD_OPTIONS}>")
  endif()
  if(name MATCHES "^(server_|supervisor|(backup|ctl|daemon|offline|sim_cluster|sim_shards|store|test_data_node|wire)$)"
     AND NOT name STREQUAL "server_config")
    almanac_precompile(almanac_${name} almanac_model_headers)
  else()
    almanac_precompile(almanac_${name} almanac_common_headers)
  endif()
  almanac_keep_planted_sources_apart()
endfunction()

function(almanac_program name)
  cmake_parse_arguments(A "" "" "SOURCES;DEPS" ${ARGN})
  add_executable(${name} ${A_SOURCES})
  set_target_properties(${name} PROPERTIES UNITY_BUILD OFF)
  target_compile_options(${name} PRIVATE ${ALMANAC_WARNINGS})
  target_link_libraries(${name} PRIVATE ${A_DEPS})
endfunction()

function(almanac_test_program name main optimized)
  add_executable(${name})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_compile_options(${name} PRIVATE ${ALMANAC_WARNINGS})
  target_link_libraries(${name} PRIVATE GTest::gmock ${main} Threads::Threads)
  if(optimized)
    almanac_precompile(${name} almanac_optimized_test_headers)
  else()
    target_compile_options(${name} PRIVATE -O0)
    almanac_precompile(${name} almanac_test_headers)
  endif()
  if(ALMANAC_MOLD)
    target_link_options(${name} PRIVATE -fuse-ld=mold)
  endif()
endfunction()

function(almanac_test name)
  if(NOT ALMANAC_TESTS)
    return()
  endif()
  cmake_parse_arguments(A "OPTIMIZED" "PROGRAM;TIER;TIMEOUT" "SOURCES;DEPS;DEFINITIONS;LABELS;PRESETS;ALSO_WITH_TLS" ${ARGN})
  if(NOT A_TIER)
    set(A_TIER quick)
  endif()
  if(NOT A_PRESETS)
    set(A_PRESETS release asan)
  endif()
  if(NOT A_LABELS)
    set(A_LABELS unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 120)
  endif()
  if(ALMANAC_SANITIZE)
    math(EXPR A_TIMEOUT "5 * ${A_TIMEOUT}")
  endif()
  # Without unity builds a shared program saves nothing, and the TSan build would compile subjects that it does not run.
  set(program ${name})
  set(main GTest::gtest_main)
  if(A_PROGRAM AND CMAKE_UNITY_BUILD AND NOT ALMANAC_SANITIZE STREQUAL "thread")
    set(program ${A_PROGRAM})
    set(main almanac_subject_main)
  endif()
  if(NOT TARGET ${program})
    almanac_test_program(${program} ${main} ${A_OPTIMIZED})
  endif()
  set(command ${program})
  foreach(source ${A_SOURCES})
    get_filename_component(source ${source} ABSOLUTE)
    target_sources(${program} PRIVATE ${source})
    if(NOT program STREQUAL name)
      file(RELATIVE_PATH source ${CMAKE_SOURCE_DIR} ${source})
      list(APPEND command ${source})
    endif()
  endforeach()
  target_link_libraries(${program} PRIVATE ${A_DEPS})
  target_compile_definitions(${program} PRIVATE ${A_DEFINITIONS})
  if(NOT program STREQUAL name)
    add_custom_target(${name})
    add_dependencies(${name} ${program})
  endif()
  set_target_properties(${name} PROPERTIES ALMANAC_PROGRAM ${program})
  almanac_test_row(${name} TIER ${A_TIER} PRESETS ${A_PRESETS} LABELS ${A_LABELS} TIMEOUT ${A_TIMEOUT}
                   COMMAND ${command})
  if(A_ALSO_WITH_TLS)
    almanac_test_row(M25_${name} TIER release PRESETS ${A_ALSO_WITH_TLS} LABELS ${A_LABELS} TIMEOUT 360
                     ENVIRONMENT ALMANAC_TEST_TLS=1 COMMAND ${command})
  endif()
endfunction()

if(ALMANAC_TESTS)
  add_library(almanac_subject_main STATIC ${PROJECT_SOURCE_DIR}/src/testing/subject_main.cc)
  target_compile_options(almanac_subject_main PRIVATE ${ALMANAC_WARNINGS} -O0)
  target_link_libraries(almanac_subject_main PUBLIC GTest::gmock GTest::gtest)
endif()
