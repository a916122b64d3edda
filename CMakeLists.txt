# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 4.4)
project(almanac VERSION 0.13.0 LANGUAGES CXX)

# The newest cross compiler that conda-forge has is one release behind.
set(gcc_min 16)
if(CMAKE_CROSSCOMPILING)
  set(gcc_min 15)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS gcc_min)
  message(FATAL_ERROR "Almanac needs GCC ${gcc_min} or later, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# No source uses modules, and the scan would preprocess every file a second time.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

option(ALMANAC_CLIENT_ONLY "Build only libalmanac, which needs neither Rust nor the server's libraries" OFF)
if(ALMANAC_CLIENT_ONLY OR NOT PROJECT_IS_TOP_LEVEL)
  include(${PROJECT_SOURCE_DIR}/cmake/client_only.cmake)
  return()
endif()
message(STATUS "Configuring all of Almanac; for the client library alone, pass -DALMANAC_CLIENT_ONLY=ON")

enable_language(C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

option(ALMANAC_TESTS "Build the tests" ON)
set(ALMANAC_SANITIZE "" CACHE STRING "Sanitizers: empty, 'address' (with undefined), or 'thread'")
option(ALMANAC_LIBFUZZER "Fuzz targets by libFuzzer, which clang has, in place of our own driver" OFF)
set(ALMANAC_STATIC_ROOT "" CACHE PATH "For static programs: the folder that scripts/static_libraries prints")

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(compiler)
if(ALMANAC_STATIC_ROOT)
  include(static_dependencies)
else()
  include(dependencies)
endif()
include(precompiled)
include(targets)

if(ALMANAC_TESTS)
  enable_testing()
endif()

add_subdirectory(engine)
add_subdirectory(src)
add_subdirectory(apps)
add_subdirectory(bench)
include(packages)
if(ALMANAC_TESTS)
  add_subdirectory(tests)
endif()
