# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The columns of the matrix."""
import dataclasses
from collections.abc import Callable

from job_kit import Node
from volume_kit import NO_REFILL

from matrix import causes
from matrix.world import Setup, World


@dataclasses.dataclass(frozen=True)
class Condition:
    name: str
    cause: Callable[[World, Node], object]
    #: The rows of the tables in docs/internals/conditions.md that it brings about.
    covers: tuple[str, ...] = ()
    setup: Setup = dataclasses.field(default_factory=Setup)
    #: The cluster is healthy, so every command must succeed.
    is_healthy: bool = False
    #: It concerns no single node, so each command has one cell.
    has_roles: bool = True
    #: It passes within seconds, so the command must follow at once.
    is_fleeting: bool = False
    #: It arises only if the node's shards have a second replica.
    needs_replica: bool = False
    #: It arises only while every node runs.
    needs_all: bool = False
    #: Its cells wait for no timer of the leader, so they suit the sample in CI.
    is_quick: bool = False


_SLOW_HANDOFF = Setup(handoff={"retry-interval": "8s", "retry-max-interval": "8s", "purge-interval": "9s"})
_VERIFYING = {"verify-interval": "36s", "auto-repair": "false"}
#: A refill would end the condition before the command. `just-emptied` and `refilling` have the default.
_UNREFILLED = Setup(shards=NO_REFILL)

CONDITIONS = [
    Condition("healthy", lambda *_: None, is_healthy=True, has_roles=False, is_quick=True),
    Condition("rebooted", causes.reboot_all, is_healthy=True, has_roles=False),
    Condition("new-leader", causes.change_leader, (), Setup(servers=3), is_healthy=True, has_roles=False,
              is_fleeting=True),
    Condition("new-shard", causes.begin_shard, ("unconfirmed",), is_healthy=True, has_roles=False, needs_all=True),
    Condition("restarted", causes.restart, ("starting", "unlisted", "queues-unknown"), is_fleeting=True, is_quick=True),
    Condition("down", causes.take_down, ("down", "just-down")),
    Condition("cut-off", causes.cut_off, is_fleeting=True),
    Condition("hung", causes.hang, ("hung",)),
    Condition("detached", causes.detach, ("detached",)),
    Condition("just-emptied", causes.empty, ("disk-unknown",), is_fleeting=True),
    Condition("new-disk", causes.new_disk, ("displaced", "other-disk"), _UNREFILLED, is_quick=True),
    Condition("old-disk", causes.old_disk, ("displaced", "old-disk"), _UNREFILLED),
    Condition("refilling", causes.refill, ("refilling",), is_fleeting=True, needs_replica=True),
    Condition("missing", causes.lose_copies, ("missing",), _UNREFILLED),
    Condition("log-lost", causes.lose_logs, ("log-lost",), Setup(shards=_VERIFYING), needs_replica=True),
    Condition("incomplete", causes.lose_points, ("incomplete",), Setup(shards=_VERIFYING), needs_replica=True),
    Condition("unindexed", causes.lose_index, ("unindexed",), Setup(shards=_VERIFYING, index="tsi1"),
              needs_replica=True),
    Condition("incomparable", causes.mix_types, ("incomparable",), Setup(shards=_VERIFYING), needs_replica=True),
    Condition("catching-up", causes.queue_handoff, ("catching-up", "behind", "queued"), _SLOW_HANDOFF,
              is_fleeting=True),
    Condition("handoff-dropped", causes.drop_handoff, ("handoff-dropped",), Setup(handoff={"max-size": 30000}),
              needs_replica=True),
    Condition("queues-hidden", causes.hide_queues, ("queues-hidden",)),
    Condition("writes-failing", causes.fail_writes, ("writes-failing", "behind", "writes-missed"),
              Setup(has_small_disk=True)),
    Condition("full", causes.mark_full, ("full",), Setup(shards={"merge-read-rate": "200000"}, has_small_disk=True)),
    Condition("draining", causes.drain, ("draining",)),
    Condition("maintenance", causes.maintain, ("maintenance",), is_quick=True),
    Condition("during-move", causes.during_move, needs_all=True),
    Condition("during-backup", causes.during_backup, needs_all=True),
    Condition("during-merge", causes.during_merge, ("claimed",), needs_all=True),
]

#: The rows of the tables in docs/internals/conditions.md that no column brings about, with the reason.
EXEMPT = {
    "overdue": "arises only after 10 minutes of `catching-up`, and no setting shortens that",
    "refused": "needs a cluster with authentication; such a node is also `down`, and secret_change_test.py has it",
    "writes-blocked": "needs a firewall between two data nodes, which status_faults_test.py sets up",
    "unreadable": "a real node lists an error only for a copy that it is just opening or deleting",
    "damaged": "bars no command, and comes with `missing` after a restart; unfit_nodes_test.py has it",
    "points-lost": "bars the same commands as `incomplete`; doubts_test.py has it",
    "filling": "lasts only while a fill writes, and comes with a doubt that is a column; fills_test.py has it",
    "conflicting": "bars only the plans that drop a copy, and remove-data; hidden_losses_test.py has those",
    "unloaded": "only a real node loses its files in a delete; doubts_test.py has it",
    "joining": "lasts only while a job holds the shard, as in `during-move`, and needs writes that outrun the merge",
    "lagging": "bars no command, and comes with `joining`",
    "wrong-clock": "bars no command; unfit_nodes_test.py has it",
    "unresolved": "needs a name server; such a node is also `down` or `unlisted`, and unfit_nodes_test.py has it",
}
