# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Replays what was recorded from the reference implementation against the built influxd-meta.
set(bin ${CMAKE_CURRENT_SOURCE_DIR}/bin)
# -B: the source tree stays clean of byte code.
set(python ${ALMANAC_PYTHON} -B)

almanac_test_row(conformance_strict_reader TIER quick TIMEOUT 60 LABELS conformance tidy
  COMMAND ${python} ${bin}/wire_selftest.py)
almanac_test_row(conformance_gate_can_fail TIER quick TIMEOUT 60 LABELS conformance tidy
  COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/gate.py --self-test)

if(NOT TARGET influxd-meta OR NOT TARGET almanac-fake-data-node)
  return()
endif()

file(GLOB http_cases CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/http/*.json)
list(LENGTH http_cases http_count)
file(GLOB sequences CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/sequences/*.jsonl)
list(LENGTH sequences sequence_count)

file(READ ${CMAKE_CURRENT_SOURCE_DIR}/must_not_crash.json text)
string(JSON must_not_crash_count LENGTH "${text}" cases)

set(start "$<TARGET_FILE:influxd-meta> run -config {conf} {single}")
set(common --start "${start}" --deviations ${CMAKE_CURRENT_SOURCE_DIR}/deviations.json --jobs 2)

# gate.py ends with the replayer's status, and fails where fewer passed than there are recordings: a replay that
# ran nothing is no success.
almanac_test_row(conformance_sequences TIER slow TIMEOUT 900 PRESETS release asan LABELS conformance static
  COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/gate.py ${sequence_count}
          ${python} ${bin}/replay.py ${common} ${CMAKE_CURRENT_SOURCE_DIR}/sequences)
almanac_test_row(conformance_must_not_crash TIER quick TIMEOUT 900 PRESETS release asan LABELS conformance static
  COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/gate.py ${must_not_crash_count}
          ${python} ${bin}/replay.py ${common}
          --must-not-crash ${CMAKE_CURRENT_SOURCE_DIR}/must_not_crash.json)
almanac_test_row(conformance_http TIER quick TIMEOUT 900 PRESETS release asan LABELS conformance static
  COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/gate.py ${http_count}
          ${python} ${bin}/http_replay.py ${common} --fake-data $<TARGET_FILE:almanac-fake-data-node>
          --cluster ${http_cases})

# The replayers must notice each of a list of wrong expectations.
almanac_test_row(conformance_replayers_can_fail TIER release TIMEOUT 600 PRESETS release asan LABELS conformance static
  COMMAND ${python} ${bin}/selftest.py --start "${start}" --fake-data $<TARGET_FILE:almanac-fake-data-node>
          ${CMAKE_CURRENT_SOURCE_DIR})

# With fake data nodes. They listen on the protocol's own ports, in a network namespace of their own, which takes root.
if(TARGET influxd-ctl)
  file(GLOB ctl_cases CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/ctl/*.json)
  list(LENGTH ctl_cases ctl_count)
  almanac_test_row(conformance_ctl TIER slow TIMEOUT 300 PRESETS release asan LABELS conformance static
    COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/gate.py ${ctl_count}
            ${python} ${bin}/ctl_record.py --start "${start}" --ctl $<TARGET_FILE:influxd-ctl> --data $<TARGET_FILE:almanac-fake-data-node>
            --deviations ${CMAKE_CURRENT_SOURCE_DIR}/deviations.json --check ${ctl_cases})
endif()
