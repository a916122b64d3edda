# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# One folder, one library; the order is the order of the layers (scripts/check_layers holds it).
foreach(layer base tls config credentials model wire consensus store http s3 tsm datanode gateway backup server client admin ctl offline daemon testing)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${layer}/CMakeLists.txt)
    add_subdirectory(${layer})
  endif()
endforeach()
