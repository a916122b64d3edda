# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Every library we use, all from the distribution's packages (see docs/internals/decisions).

find_package(Threads REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
find_package(CURL 7.87 REQUIRED)
find_package(OpenSSL 3.0 REQUIRED)
find_package(fmt CONFIG REQUIRED)
find_package(spdlog CONFIG REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(crypt REQUIRED IMPORTED_TARGET libcrypt)
pkg_check_modules(deflate REQUIRED IMPORTED_TARGET libdeflate)
if(NOT ALMANAC_CLIENT_ONLY)
  find_package(EXPAT REQUIRED)
  find_package(ZLIB REQUIRED)
  pkg_check_modules(re2 REQUIRED IMPORTED_TARGET re2)
  # Its -pthread would invalidate the precompiled header.
  set_property(TARGET PkgConfig::re2 PROPERTY INTERFACE_COMPILE_OPTIONS "")
  pkg_check_modules(snappy REQUIRED IMPORTED_TARGET snappy)
  find_package(tomlplusplus CONFIG REQUIRED)
  find_package(prometheus-cpp CONFIG REQUIRED COMPONENTS core)
  find_package(mimalloc CONFIG REQUIRED)
endif()
if(ALMANAC_TESTS)
  find_package(Protobuf 3.21 REQUIRED)
  find_package(GTest CONFIG REQUIRED)
  find_package(rapidcheck CONFIG REQUIRED)
endif()
