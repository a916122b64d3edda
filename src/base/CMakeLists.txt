# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(base
  SOURCES os/await.cc text/base64.cc check.cc clock.cc crc32c.cc digest.cc error.cc os/event_loop.cc os/file_system.cc go/go_duration.cc go/go_flags.cc go/go_time.cc text/hex.cc log.cc log_queue.cc os/loopback.cc os/posix_file_system.cc random.cc rope.cc os/real_path.cc os/scheduler.cc os/service_manager.cc os/socket.cc os/thread.cc text/utf8.cc os/waiting.cc
          os/named_file.cc text/nearest_word.cc text/saved_text.cc os/account.cc journal.cc os/dns_check.cc os/disk_space.cc
  DEPS Threads::Threads
  PRIVATE_DEPS Boost::headers spdlog::spdlog fmt::fmt PkgConfig::xxhash)
# Apart, so that only its users link OpenSSL.
almanac_library(sha256 SOURCES os/checksum_file.cc sha256.cc DEPS almanac_base PRIVATE_DEPS OpenSSL::Crypto)
# Apart, because only influxd-ctl starts programs.
almanac_library(program_output SOURCES os/program_output.cc DEPS almanac_base)
almanac_test(base_test PROGRAM foundation_tests PRESETS release asan tsan
  SOURCES base_test.cc text/base64_test.cc os/event_loop_test.cc go/go_duration_test.cc go/go_flags_test.cc go/go_time_test.cc log_queue_test.cc rope_test.cc DEPS almanac_base)
almanac_test(file_system_test PROGRAM foundation_tests
  SOURCES os/file_system_test.cc DEPS almanac_base almanac_testing)
