# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(supervisor_losses
  SOURCES absence_sightings.cc catch_up_watch.cc copy_review.cc file_notes.cc handoff_losses.cc loss_inference.cc
          loss_rules.cc loss_signs.cc missed_writes.cc shard_review.cc unseen_copies.cc
  DEPS almanac_supervisor_census)
almanac_test(losses_test PROGRAM shard_tests PRESETS release asan tsan
  SOURCES file_notes_test.cc handoff_losses_test.cc loss_signs_test.cc DEPS almanac_supervisor_losses almanac_testing)
