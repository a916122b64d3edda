# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
# The faults are injected into a real node's system calls.
almanac_scenario_row(real_nodes_fault_sweep_test fault_sweep_test TIER all TIMEOUT 1800 PROCESSORS 1 LABELS real-nodes)
almanac_sample(real_nodes_fault_sweep_test TIER release LABELS turn:1 ARGS --minutes 0 --drawn 2 --seed ${ALMANAC_SAMPLE_SEED})
almanac_test_row(fault_injector_test TIER quick TIMEOUT 60 MAY_SKIP LABELS unit FOLDER data_nodes/sweeps
  COMMAND ${ALMANAC_PYTHON} ${PROJECT_SOURCE_DIR}/tests/data_nodes/run fault_injector_test)
# The matrix of commands and conditions: a few short cells, every cell on fakes, and random cells on real nodes.
almanac_scenario(matrix_sample_test SCRIPT matrix_test TIMEOUT 600 FAKE slow ARGS --quick 6 --seed 1)
foreach(half 1 2)
  almanac_scenario(matrix_${half}_test SCRIPT matrix_test TIMEOUT 3600 FAKE all PROCESSORS 2 ARGS --half ${half})
  almanac_sample(fake_nodes_matrix_${half}_test TIER release LABELS one-in:18 turn:${half}
                 ARGS --sample 40 --seed ${ALMANAC_SAMPLE_SEED})
endforeach()
almanac_scenario(matrix_test TIMEOUT 2400 REAL all PROCESSORS 1 ARGS --minutes 19)
almanac_sample(real_nodes_matrix_test TIER release LABELS one-in:6 ARGS --minutes 0 --sample 20 --seed ${ALMANAC_SAMPLE_SEED})
