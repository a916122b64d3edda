# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# One folder, one library; the order is the order of the layers (scripts/check_layers holds it).
foreach(layer base tls config credentials influxql model wire consensus store http s3 tsm datanode gateway backup supervisor server client admin ctl offline daemon testing)
  add_subdirectory(${layer})
endforeach()
