# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What crosses folders. Unit tests sit beside their source. Scripts run on the Python that scripts/setup prepares.
set(ALMANAC_PYTHON ${PROJECT_SOURCE_DIR}/build/python/bin/python3)

foreach(suite tidy openapi packages https conformance contract sim cluster data_nodes gateway influxdb console image deploy access monitoring docs client mission chaos crash compat fuzz)
  add_subdirectory(${suite})
endforeach()
