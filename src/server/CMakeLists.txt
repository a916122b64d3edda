# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# One folder a concern.
foreach(concern auth announcements watch membership upgrade failover census fitness gateways placement shards nodes leases health tie_breaker maintenance metrics api)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${concern}/CMakeLists.txt)
    add_subdirectory(${concern})
  endif()
endforeach()
