# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 3.25)
project(almanac VERSION 0.6.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

if(NOT PROJECT_IS_TOP_LEVEL)
  include(${PROJECT_SOURCE_DIR}/cmake/embedded.cmake)
  return()
endif()

enable_language(C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

option(ALMANAC_TESTS "Build the tests" ON)
set(ALMANAC_SANITIZE "" CACHE STRING "Sanitizers: empty, 'address' (with undefined), or 'thread'")
option(ALMANAC_LIBFUZZER "Fuzz targets by libFuzzer, which clang has, in place of our own driver" OFF)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(compiler)
include(dependencies)
include(precompiled)
include(targets)

if(ALMANAC_TESTS)
  enable_testing()
endif()

if(EXISTS ${CMAKE_SOURCE_DIR}/engine/CMakeLists.txt)
  add_subdirectory(engine)
endif()
add_subdirectory(src)
add_subdirectory(apps)
if(EXISTS ${CMAKE_SOURCE_DIR}/bench/CMakeLists.txt)
  add_subdirectory(bench)
endif()
include(packages)
if(ALMANAC_TESTS)
  add_subdirectory(tests)
endif()
