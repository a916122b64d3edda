# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_watch SOURCES departed_hosts.cc encoded_view.cc first_reads.cc waiter_list.cc watch_hub.cc
  deltas.cc node_polls.cc poll_barrier.cc redactor.cc unshared.cc version_history.cc
  DEPS almanac_server_auth almanac_store almanac_http PRIVATE_DEPS almanac_http_rope_gzip almanac_wire)
almanac_test(watch_test PROGRAM server_tests PRESETS release asan tsan
  SOURCES departed_hosts_test.cc first_reads_test.cc poll_barrier_test.cc waiter_list_test.cc
             DEPS almanac_server_watch almanac_testing)
almanac_test(encoded_view_test PROGRAM server_tests PRESETS release asan tsan
  SOURCES deltas_test.cc encoded_view_test.cc
             DEPS almanac_kit_random_commands almanac_server_watch almanac_wire LABELS unit concurrent)
