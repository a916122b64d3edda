# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The rows of the matrix: the commands, each with what it needs beforehand and the effect that it promises."""
import dataclasses
import glob
import json
import time
from collections.abc import Callable, Mapping

import backup_kit
from job_kit import Node
from scenario import DAY, pc

from matrix import ledger, operator, oracle
from matrix.ledger import Point
from matrix.world import BYSTANDER, DESTINATION, MAIN, OWNER, POINTS, ROLES, SOURCE, World

#: The acknowledged points of each database when the command began.
Before = dict[str, set[Point]]
Effect = Callable[[World, Before], str]


@dataclasses.dataclass(frozen=True)
class Command:
    name: str
    #: The lines run in order, until one fails. {wait} is the time for a job, and {brief} that for a refusal.
    lines: tuple[str, ...]
    #: A role is left out if the command does not tell it from one that is listed.
    roles: tuple[str, ...]
    #: Says what is missing after exit status 0.
    effect: Effect
    #: Runs while the cluster is healthy.
    prepare: Callable[[World], object] = lambda _: None
    #: Runs after exit status 0.
    then: Callable[[World], object] = lambda _: None
    copies: int = 2
    rule: str = "together"
    #: The source is down before the command, and returns afterwards if it is still a member.
    has_dead_source: bool = False
    #: The command takes the source out of service.
    withdraws_source: bool = False
    gives_up_points: bool = False
    #: Keys of the servers' section [shards].
    shards: Mapping[str, str] = dataclasses.field(default_factory=dict)
    #: The conditions that cannot be set up after `prepare`.
    excludes: tuple[str, ...] = ()
    #: The command only reads, so each line runs whatever the others return.
    only_reads: bool = False


def _owners(world: World) -> list[Node]:
    return world.cluster.shards(MAIN)[world.shard]


def _has_copy(world: World, before: Before) -> str:
    if world.destination not in _owners(world):
        return "the destination is no owner"
    return oracle.incomplete(world, MAIN, before[MAIN], [(world.shard, world.destination)])


def _has_no_copy(world: World, _: Before) -> str:
    return "the source is still an owner" if world.source in _owners(world) else ""


def _is_moved(world: World, before: Before) -> str:
    return _has_no_copy(world, before) or _has_copy(world, before)


def _is_drained(world: World, before: Before) -> str:
    shards = world.cluster.shards(MAIN)
    if any(world.source in owners or len(owners) < world.copies[MAIN] for owners in shards.values()):
        return "the source still owns a shard, or a shard has lost an owner"
    return _have_new_owners_all(world, before)


def _have_new_owners_all(world: World, before: Before) -> str:
    new = [(shard, node) for shard in world.cluster.shards(MAIN) for node in (world.destination, world.bystander)]
    return oracle.incomplete(world, MAIN, before[MAIN], new)


def _is_spread(world: World, before: Before) -> str:
    if not world.harmed and all(world.source in owners for owners in world.cluster.shards(MAIN).values()):
        return "the source still has every shard"
    return _have_new_owners_all(world, before)


def _is_gathered(world: World, before: Before) -> str:
    homes = {world.owner, world.destination}
    if not homes & world.harmed and any(set(owners) != homes for owners in world.cluster.shards(MAIN).values()):
        return "a shard is not on the homes"
    return _have_new_owners_all(world, before)


def _is_healed(world: World, before: Before) -> str:
    for name, points in before.items():
        for shard, owners in world.cluster.shards(name).items():
            if sum(node.alive() for node in owners) < world.copies[name]:
                return f"shard {shard} has too few running owners"
        if problem := oracle.incomplete(world, name, points):
            return problem
    return ""


def _is_repaired(world: World, before: Before) -> str:
    return oracle.incomplete(world, MAIN, before[MAIN], [(world.shard, node) for node in _owners(world)])


def _is_removed(world: World, _: Before) -> str:
    return "the source is still a member" if world.source in world.members() else ""


def _start_new_node(world: World) -> None:
    world.names["new"] = world.cluster.new_data(world.settings).start().tcp


def _is_added(world: World, _: Before) -> str:
    return "" if world.cluster.data[-1] in world.members() else "the node is no member"


def _is_replaced(world: World, before: Before) -> str:
    return _is_added(world, before) or _is_removed(world, before)


def _is_marked(world: World, _: Before) -> str:
    notes = [note["text"] for note in world.status()["notes"] if note["code"] == "maintenance"]
    return "" if world.source.tcp in str(notes) else "the source has no mark"


def _reboot_source(world: World) -> None:
    if not operator.reboot(world, world.source, world.names["brief_seconds"]) and not world.harmed:
        world.breach("succeeds", "maintenance end failed")


def _is_saved(world: World, before: Before) -> str:
    (path,) = glob.glob(f"{world.cluster.root}/new/*.manifest")
    with open(path, encoding="utf-8") as file:
        saved = ledger.points_in(backup_kit.Backup({}, json.load(file), f"{world.cluster.root}/new", "").values())
    lacking = before[MAIN] - saved
    return f"the backup lacks {oracle.describe(lacking)}" if lacking else ""


def _save_and_drop(world: World) -> None:
    world.ledgers[MAIN].write(world.source, "saved", POINTS, "all")
    world.must("backup -db main {root}/saved")
    world.ledgers[MAIN].drop(world.source, "saved")


def _has_saved_points(database: str) -> Effect:
    def check(world: World, _: Before) -> str:
        copies = oracle.copies_of(world, database).values()
        sizes = {sum(name == "saved" for name, _ in points) for each in copies if any(
            name == "recent" or name == "saved" for points in each.values() for name, _ in points)
            for points in each.values()}
        return "" if sizes == {POINTS} else f"the owners have {sorted(sizes)} of {POINTS} restored points"
    return check


def _save_and_truncate(world: World) -> None:
    """The saved points lie beyond the cut, so a data node would now write them to another group."""
    world.ledgers[MAIN].write(world.source, "saved", POINTS, "all", -DAY // 24)
    world.must("backup -db main {root}/saved")
    world.must("truncate-shards -force -delay 0s")


def _has_saved_points_once(world: World, _: Before) -> str:
    shards = [set().union(*copies.values()) for copies in oracle.copies_of(world, MAIN).values()]
    found = sum(name == "saved" for points in shards for name, _ in points)
    return "" if found == POINTS else f"the shards have {found} instead of {POINTS} saved points"


def _leave_stray(world: World) -> None:
    lines = [f"stray,s=0 v=1 {when}" for _, when in world.ledgers[MAIN].points("recent")]
    world.destination.write_shard(MAIN, world.shard, lines)
    world.destination.flush_shard(world.shard)  # Otherwise a lost log would destroy its points.
    world.wait_reason("stray-copies")


def _has_no_stray(world: World, _: Before) -> str:
    is_left = world.destination in world.usable() and world.shard in world.destination.shards()
    return "the stray is still there" if is_left and world.destination not in _owners(world) else ""


def _is_stray_merged(world: World, before: Before) -> str:
    stray = {("stray", when) for name, when in before[MAIN] if name == "recent"}
    copies = oracle.copies_of(world, MAIN)[world.shard]
    return next((f"{node.tcp} lacks the stray's points" for node, points in copies.items() if stray - points), "")


def _is_truncated(world: World, _: Before) -> str:
    (database,) = [entry for entry in world.cluster.metadata()["Databases"] if entry["Name"] == MAIN]
    groups = [group for policy in database["RetentionPolicies"] for group in policy["ShardGroups"]]
    return "" if any(group.get("TruncatedAt") for group in groups) else "no group is truncated"


def _pause_move(world: World) -> None:
    """Leaves a move at the step at which both the source and the destination own the shard."""
    world.names["job"] = job = world.start_job("move-shard {source} {destination} {shard}")
    pc.wait_for("the destination is an owner", lambda: world.destination in _owners(world), 60, 0.2)
    world.must("jobs pause {job}")
    world.endings.append(lambda: world.job(job)["state"] == "paused" and world.run("jobs resume {job}"))


def _has_job_ended(world: World, _: Before) -> str:
    job = world.job(world.names["job"])
    return "" if job["finished"] else f"the job is {job['state']}"


_MOVE = ("move-shard {source} {destination} {shard} -y -wait {wait}",)
_DRAIN = ("drain {source} -y -wait {wait}",)
_REBALANCE = ("rebalance -y -wait {wait}",)
_HEAL = ("heal -y -wait {wait}",)
_OTHERS = (OWNER, BYSTANDER)
_TIME_TO_PAUSE = {"move-grace": "5s"}
#: The leader neither verifies the shard of a paused job, nor lets a merge begin or an owner stop.
_BARRED_BY_JOB = ("incomplete", "unindexed", "incomparable", "maintenance", "during-merge")
#: A stray alone gives a backup a doubt.
_BARRED_BY_STRAY = ("during-backup",)

COMMANDS = [
    Command("read", ("status", "show -v", "show-shards -v", "show-shards -m", "usage", "usage -db main -flush",
                     "strays", "entropy show", "copy-shard-status", "jobs"), (SOURCE,), lambda *_: "", only_reads=True),
    Command("add-data", ("add-data {new}",), (BYSTANDER,), _is_added, _start_new_node),
    Command("update-data", ("update-data {source} {new}",), _OTHERS, _is_replaced, _start_new_node,
            has_dead_source=True, gives_up_points=True),
    Command("remove-data", ("remove-data {source}",), (SOURCE, *_OTHERS), _is_removed, withdraws_source=True),
    Command("remove-data-dead", ("remove-data {source}",), _OTHERS, _is_removed, has_dead_source=True),
    Command("remove-data-force", ("remove-data -force {source}",), _OTHERS, _is_removed, has_dead_source=True,
            gives_up_points=True),
    Command("drain", _DRAIN, (SOURCE, OWNER, DESTINATION), _is_drained, withdraws_source=True),
    Command("rebalance", _REBALANCE, (SOURCE, DESTINATION), _is_spread, rule="spread"),
    Command("rebalance-single", _REBALANCE, (SOURCE, DESTINATION), _is_spread, copies=1, rule="spread"),
    Command("rebalance-together", ("placement together -db main -on {owner},{destination}", *_REBALANCE), ROLES,
            _is_gathered),
    Command("move-shard", _MOVE, ROLES, _is_moved),
    Command("move-shard-single", _MOVE, (SOURCE, DESTINATION), _is_moved, copies=1),
    Command("copy-shard", ("copy-shard {source} {destination} {shard}",), ROLES, _has_copy),
    Command("remove-shard", ("remove-shard {source} {shard}",), (SOURCE, *_OTHERS), _has_no_copy),
    Command("remove-shard-force", ("remove-shard -force {source} {shard}",), (SOURCE, BYSTANDER), _has_no_copy,
            gives_up_points=True),
    Command("heal", _HEAL, (OWNER,), _is_healed),
    Command("heal-dead", _HEAL, (OWNER, DESTINATION), _is_healed, has_dead_source=True),
    Command("entropy-repair", ("entropy repair {shard} -y -wait {wait}",), _OTHERS, _is_repaired),
    Command("strays-merge", ("strays merge {destination} {shard} -y -wait {wait}",), (OWNER, DESTINATION, BYSTANDER),
            _is_stray_merged, _leave_stray, excludes=_BARRED_BY_STRAY),
    Command("strays-delete", ("strays delete {destination} -y -wait {wait}",), (OWNER, DESTINATION), _has_no_stray,
            _leave_stray, excludes=_BARRED_BY_STRAY),
    Command("maintenance", ("maintenance start {source} -delay 1s -wait {brief}",), (SOURCE, *_OTHERS), _is_marked,
            then=_reboot_source, withdraws_source=True),
    Command("backup", ("backup -db main {root}/new",), _OTHERS, _is_saved),
    Command("restore", ("restore -y -db main -newdb copy {root}/saved",), (DESTINATION,), _has_saved_points("copy"),
            _save_and_drop),
    Command("restore-merge", ("restore -merge -y -db main -measurement saved {root}/saved",), _OTHERS,
            _has_saved_points(MAIN), _save_and_drop),
    Command("restore-merge-truncated", ("restore -merge -y -db main -measurement saved {root}/saved",), (OWNER,),
            _has_saved_points_once, _save_and_truncate),
    Command("truncate-shards", ("truncate-shards -force -delay 1s",), (DESTINATION,), _is_truncated,
            then=lambda _: time.sleep(3)),
    Command("jobs-cancel", ("jobs cancel {job}",), (SOURCE, DESTINATION), _has_job_ended, _pause_move,
            shards=_TIME_TO_PAUSE, excludes=_BARRED_BY_JOB),
    Command("kill-copy-shard", ("kill-copy-shard {source} {destination} {shard}",), (OWNER,), _has_job_ended,
            _pause_move, shards=_TIME_TO_PAUSE, excludes=_BARRED_BY_JOB),
]

_SERVERS_ONLY = "concerns only the meta servers"
_LOCAL = "runs without a cluster"
#: The commands of influxd-ctl that are in no row, with the reason.
EXEMPT = {
    **dict.fromkeys(("add-meta", "remove-meta", "transfer-leader", "raft", "health", "leases", "events", "watch",
                     "user", "role"), _SERVERS_ONLY),
    **dict.fromkeys(("token", "config", "check-config", "completion", "manual", "version", "help"), _LOCAL),
    "join": "runs add-meta and add-data for the default ports of its own machine",
    "leave": "runs remove-meta and remove-data for the default ports of its own machine",
    "node-labels": "changes only the metadata; the commands that plan by labels are rows",
    "min-replicas": "changes only the metadata; defaults_test has the job that follows",
    "recompute": "changes no copy, and the fake computes no results; recompute_test has it",
    "clear-full": "changes only a mark, and runs as the advice for the condition `full`",
    "give-up-shards": "changes only a record, and runs as the advice after an only copy was destroyed",
}
