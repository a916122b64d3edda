# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# One folder a concern.
foreach(concern auth announcements watch membership upgrade failover nodes leases health tie_breaker maintenance metrics api)
  add_subdirectory(${concern})
endforeach()
