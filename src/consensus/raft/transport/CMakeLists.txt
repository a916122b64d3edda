# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Peers over TCP. Uses only the adapter's headers: neither the engine nor files.
almanac_library(raft_transport
  SOURCES dial.cc frame.cc handshake.cc link.cc peer_listener.cc peer_sender.cc pool_runner.cc
          snapshot_frames.cc
          snapshot_receiver.cc snapshot_sender.cc tcp_transport.cc
  DEPS almanac_consensus almanac_base almanac_tls
  PRIVATE_DEPS OpenSSL::Crypto)
almanac_test(raft_transport_test PROGRAM consensus_tests PRESETS release asan tsan ALSO_WITH_TLS release asan tsan
  SOURCES dial_test.cc frame_test.cc handshake_test.cc snapshot_stream_test.cc tcp_transport_test.cc
          tls_transport_test.cc
  DEPS almanac_kit_certificates almanac_raft_transport OpenSSL::Crypto
  LABELS unit concurrent)
