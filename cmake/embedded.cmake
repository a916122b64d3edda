# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Almanac inside another project (FetchContent or add_subdirectory): only the client library, as almanac::almanac.
# It is compiled with the parent's flags, and needs no Rust and none of the server's libraries.

set(ALMANAC_TESTS OFF)
set(ALMANAC_PRECOMPILE OFF)
set(ALMANAC_WARNINGS "")

# By path, because the parent's CMAKE_MODULE_PATH may have modules of the same names.
include(${CMAKE_CURRENT_LIST_DIR}/dependencies.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/precompiled.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/targets.cmake)

foreach(layer base tls credentials model wire http client)
  add_subdirectory(${PROJECT_SOURCE_DIR}/src/${layer})
endforeach()
target_compile_features(almanac INTERFACE cxx_std_20)
