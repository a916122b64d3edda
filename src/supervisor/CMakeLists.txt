# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Watches the data nodes, and changes them while this server leads.
foreach(part census losses fitness gateways placement copies jobs ledger disks verify gaps deletes orders)
  add_subdirectory(${part})
endforeach()
almanac_library(supervisor SOURCES observer.cc process_events.cc supervisor.cc
  DEPS almanac_supervisor_deletes almanac_supervisor_disks almanac_supervisor_gaps almanac_supervisor_gateways almanac_supervisor_verify)
