// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bugs that are planted.
//
// Layer: tests/sim.
#include "planted.h"

#include <cstdlib>

#include "base/planted.h"

namespace almanac::planted {
namespace {

std::string_view FromEnvironment() {
  const char* name = std::getenv(kVariable);
  return name == nullptr ? "" : name;
}

std::string_view switched_on = FromEnvironment();

constexpr Bug kBugs[] = {
    // Client.
    {"CacheGoesBack", "a client accepts an older version from a lagging server", 1},
    {"OwnWriteNotAwaited", "a write returns before its client can read it", 1},
    {"LostAnswerMeansNotDone", "a client reports a command with a lost response as not applied", 1},
    {"SequenceUsedTwice", "a client gives two commands the same id", 1},
    {"CommandWithoutId", "a client retries a command without an id", 1},
    {"FirstSequenceGivenUp", "a client waits forever for its lost first command", 71},
    // Routes and polls.
    {"UnknownCalledNotDone", "a server reports an unknown outcome as not applied", 1},
    {"AnswerEncodedForEver", "polls receive the bytes of an older state", 1},
    {"PollSleepsThroughSnapshot", "a restored snapshot does not wake waiting polls", 1},
    // Store and state.
    {"LeaderBelievesItself", "a leader reads without confirming that it leads", 1},
    {"BatchAnsweredAsOne", "all commands of a batch get the outcome of the first", 1},
    {"AnsweredBeforeApplied", "a command is acknowledged before it is visible", 1},
    {"SnapshotNotTakenOver", "a replica keeps its old state after a snapshot", 1},
    {"SettingsOfWhoApplies", "a command depends on each server's configuration", 1},
    {"TimeOfWhoApplies", "times in the state come from each server's clock", 1},
    {"CommandIdForgotten", "a retried command is applied again", 1},
    {"RepeatMovesIndex", "a retried command raises the index again", 1},
    {"SnapshotWithoutSessions", "a snapshot omits the ids of applied commands", 1},
    // Leases.
    {"ClusterTimeFromWallClock", "leases expire by the leader's wall clock", 1},
    {"LeaseTakenAway", "a held lease is granted to another node", 20},
    {"LeaseNeverRenewed", "lease renewals are acknowledged but not logged", 1},
    {"TokenHandedOn", "a new lease holder gets the previous fencing token", 1},
    // Membership.
    {"RaftIdUsedTwice", "a new member gets the Raft id of a removed one", 1},
    {"RemovedKeepsFiles", "a removed server keeps its Raft files", 1},
    {"RemovedStartsAgain", "a removed server acts as a member after a restart", 1},
    {"RemovedStaysListed", "a removed server stays in the metadata", 1},
    {"RemovalLeftHalfDone", "a new leader does not resume a removal", 25},
    {"AloneMeansRemoved", "an isolated member concludes that it was removed", 1},
    {"NewcomerUnheard", "a lagging member ignores a newly joined leader", 44},
    {"PromotedBeforeCaughtUp", "a learner becomes a voter before it has caught up", 0,
     "AdmissionTest.IsAskedToHoldItsMembershipBeforeItIsPromoted"},
    // Shard jobs.
    {"EvidenceOutlastsItsDisk", "a change of disk ends no job", 0,
     "JobFaults.NoJobActsOnEvidenceFromAnotherDisk"},
    {"MoveWithoutMerge", "a move copies the files and merges nothing", 0,
     "JobSimulation.LosesNoAcknowledgedPoint"},
    {"OutageEndsWaitForDisk", "after a long outage, a task does not wait for an owner's disk", 0,
     "JobRegressions.ASourceReturnsOldAfterALongOutage"},
    {"EmptiedCopyDonates", "an emptied copy is uploaded in place of a sound one", 0,
     "JobRegressions.AnEmptiedSourceHasTakenWrites"},
    {"DestinationUnconfirmed", "an owner is replaced by a node on an unknown disk", 0,
     "JobRegressions.SourceAndDestinationAreEmptiedDuringAHeal"},
    {"RepairIgnoresConflicts", "a repair lifts the mark of an old disk with outdated values", 0,
     "JobRegressions.ARepairMeetsOutdatedValues"},
    {"OldDiskBeatsEmptyCopy", "an old disk serves a shard whose points were all deleted", 0,
     "JobRegressions.AnOldDiskReturnsAfterAllPointsWereDropped"},
    {"UploadOfLostShardDeleted", "a job deletes an upload that has a lost shard's points", 0,
     "JobRegressions.ACancelledUploadOutlivesItsSource"},
    // The record of copies.
    {"DeleteLooksLikeLoss", "a node that restarts after a delete loses its clients", 0,
     "Absences.DeletesAtRandom"},
    {"GrowthEndsLoss", "a restart after new writes passes for the return of a lost shard", 0,
     "Absences.LostShardsAtRandom"},
    {"WritesInFlightHideLog", "writes in flight make a restarted copy look new", 0,
     "Absences.YoungShardsAtRandom"},
    {"StrayHidesLoss", "a shard with a stray copy is never lost", 0, "Absences.LostShardsAtRandom"},
    {"FirstListingProvesNothing", "a new leader overlooks a copy that has failed to open", 0,
     "Absences.LossesAtRandom"},
    // The record of absences.
    {"DebtDiesWithLeader", "a new leader forgets what a returned node is owed", 0,
     "Absences.LeadersAtRandom"},
    {"UnreadSenderOwesNothing", "a sender that cannot be read counts as having no queue", 0,
     "Absences.LeadersAtRandom"},
    {"BehindDonorIsFresh", "a copy that is catching up fills a new owner unnoticed", 0,
     "Absences.LeadersAtRandom"},
    {"EachRestartWaitsAnew", "each restart waits ten more minutes for a sender that stays off", 0,
     "Absences.SitesAtRandom"},
    {"SilentSenderOwesBacklog", "a node with a known backlog is preferred to a complete one", 0,
     "Absences.SitesAtRandom"},
    {"VanishedQueueWasDelivered", "a queue that is gone counts as delivered", 0,
     "Absences.HandoffAtRandom"},
    // Engine adapter.
    {"PendingForgottenOnStepDown", "a deposed leader does not fail pending requests", 0,
     "All/RaftTraps.DoNotCloseWithGuards/LeadershipLostWhileCommandsWait"},
    {"SnapshotFateUntold", "the engine is not told that a snapshot was lost", 0,
     "RaftScenarios.LostSnapshotIsSentAgain"},
    {"ConfigurationNotRestored", "the voters are not restored from a snapshot", 1},
    {"StateCapturedLate", "a snapshot holds a newer state than its index", 1},
    // Files.
    {"LogNotSynced", "entries are acknowledged before they are synced", 1},
    {"TornFrameTakenAsWhole", "a partly written log frame is accepted", 0,
     "LogPower.WhatWasAcknowledgedSurvivesACutAtEveryOperation"},
    {"SnapshotNotSynced", "a snapshot is renamed before it is synced", 1},
    {"CompactedWithoutSnapshot", "the log is compacted after a failed snapshot", 5},
};

}  // namespace

std::span<const Bug> Bugs() { return kBugs; }

void SwitchOn(std::string_view bug) { switched_on = bug; }

bool IsOn(std::string_view bug) { return bug == switched_on; }

}  // namespace almanac::planted
