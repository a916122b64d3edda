# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
# The fake cannot count a range of time.
almanac_scenario(busy_moves_test TIMEOUT 3600 REAL all ARGS BelowHalfTheRate DuringTheRounds)
# The sample omits the plain move, which DuringTheRounds also makes, and the heal, which lapse_test has too.
almanac_sample(real_nodes_busy_moves_test TIER release ARGS -k over_tls -k refill -k DuringTheRounds)
almanac_scenario(outrun_moves_test SCRIPT busy_moves_test TIMEOUT 1800 REAL release ARGS AboveTheRate)
# It needs a core, or else the client outruns the merge.
almanac_scenario(large_moves_test SCRIPT busy_moves_test TIMEOUT 3600 REAL all PROCESSORS 1 ARGS LikeTenGigabytes)
almanac_scenario(joining_test TIMEOUT 1800 REAL release)
almanac_scenario(thin_link_test TIMEOUT 600 REAL real)
# The fake does not compact by levels.
almanac_scenario(lapse_test TIMEOUT 1800 REAL release)
almanac_scenario(deletes_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(earlier_copies_test TIMEOUT 400 FAKE release REAL real)
almanac_scenario(hung_delete_test TIMEOUT 1200 FAKE all REAL release)
almanac_scenario(job_routes_test TIMEOUT 120 FAKE quick REAL quick real)
almanac_scenario(long_transfers_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(many_moves_test TIMEOUT 1500 FAKE all REAL release)
almanac_scenario(merge_test TIMEOUT 400 FAKE all REAL real)
almanac_scenario(moves_test TIMEOUT 240 FAKE quick REAL quick real FAKE_PRESETS release tsan)
almanac_scenario(no_loss_test TIMEOUT 600 FAKE ci REAL release FAKE_PRESETS release tsan)
almanac_scenario(outage_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(outdated_owners_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(planner_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(interrupted_commands_test TIMEOUT 400 FAKE slow REAL slow real)
almanac_scenario(progress_test TIMEOUT 180 FAKE all REAL real)
almanac_scenario(rebalance_test TIMEOUT 900 FAKE ci REAL release)
almanac_scenario(shard_copies_test TIMEOUT 180 FAKE all REAL real)
almanac_scenario(shrink_hook_test TIMEOUT 600 FAKE all REAL release)
almanac_scenario(slow_jobs_test TIMEOUT 1200 FAKE all REAL release)
almanac_scenario(stalled_jobs_test TIMEOUT 600 FAKE all REAL real)
almanac_scenario(strays_test TIMEOUT 400 FAKE all REAL release)
almanac_scenario(stuck_nodes_test TIMEOUT 900 FAKE all REAL release)
almanac_scenario(unreachable_nodes_test TIMEOUT 300 FAKE all REAL real)
almanac_scenario(silent_senders_test TIMEOUT 1800 REAL all)
# The sample has one leader that is gone, and one upload that only pauses.
almanac_sample(real_nodes_silent_senders_test TIER release ARGS -k loses_power -k no_byte -k names_the_job -k Restores)
