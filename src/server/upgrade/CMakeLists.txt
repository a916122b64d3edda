# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_upgrade SOURCES gate_step.cc upgrade_gate.cc DEPS almanac_server_membership)
almanac_test(upgrade_gate_test PROGRAM server_tests
  SOURCES gate_step_test.cc DEPS almanac_server_upgrade)
