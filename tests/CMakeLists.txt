# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What crosses folders. Unit tests sit beside their source. Scripts run on the system's Python, if it has one.
find_program(ALMANAC_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(NOT ALMANAC_PYTHON)
  find_program(ALMANAC_PYTHON python3 REQUIRED)
endif()

foreach(suite tidy openapi packages https conformance contract sim cluster data_nodes gateway influxdb console image deploy access monitoring docs client mission chaos crash compat fuzz)
  add_subdirectory(${suite})
endforeach()
