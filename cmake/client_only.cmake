# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Only the client library, as almanac::almanac: with ALMANAC_CLIENT_ONLY, or inside another project (FetchContent or
# add_subdirectory). It is compiled with the user's flags, and needs no Rust and none of the server's libraries.

option(ALMANAC_INSTALL "Install libalmanac with its CMake and pkg-config files" ${PROJECT_IS_TOP_LEVEL})
if(PROJECT_IS_TOP_LEVEL)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
  endif()
  # The same groups as in the release preset, whose build shows that their names do not collide.
  option(CMAKE_UNITY_BUILD "Compile several files together, which is faster" ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 32)
endif()
# The library uses exceptions inside, even if the parent project does not.
add_compile_options(-fexceptions)

set(ALMANAC_CLIENT_ONLY ON)
set(ALMANAC_TESTS OFF)
set(ALMANAC_PRECOMPILE OFF)
# In a unity build, g++ takes a class of a .cc file for one of a header.
set(ALMANAC_WARNINGS $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)

# By path, because the parent's CMAKE_MODULE_PATH may have modules of the same names.
include(${CMAKE_CURRENT_LIST_DIR}/dependencies.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/precompiled.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/targets.cmake)

foreach(layer base tls credentials influxql model wire http client)
  add_subdirectory(${PROJECT_SOURCE_DIR}/src/${layer})
endforeach()
target_compile_features(almanac INTERFACE cxx_std_20)

if(ALMANAC_INSTALL)
  include(${CMAKE_CURRENT_LIST_DIR}/client_package.cmake)
endif()
