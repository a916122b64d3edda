# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The files of deploy/. Their containers run from the image, which needs root and Podman.
if(NOT COMMAND almanac_package_test)
  return()
endif()

almanac_package_test(deploy_objects_test cluster 60 deploy_test.py Objects)
almanac_package_test(deploy_test "cluster;long" 900 deploy_test.py Replay)
