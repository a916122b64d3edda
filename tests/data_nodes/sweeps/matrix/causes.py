# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""How to bring a data node into each condition. A cause registers the step that ends it in `world.endings`."""
import contextlib
import dataclasses
import glob
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import disk_kit
import volume_kit
from job_kit import Node, bulk
from scenario import DAY, pc

from matrix import ledger, operator
from matrix.world import MAIN, PATIENCE, POINTS, World


def _peer(world: World, node: Node) -> Node:
    """A running node that is not `node`. It holds the handoff for it."""
    return world.bystander if node is not world.bystander else world.owner


def _book(world: World, node: Node) -> ledger.Ledger:
    return world.ledgers[world.database_of(node)]


def _repeat(request: Callable[[], object]) -> None:
    """A real node notices that a pooled connection has ended only when a request fails on it."""
    pc.wait_for("a request succeeds", lambda: request() or True, PATIENCE, 0.1)


def _return_later(world: World, node: Node) -> None:
    world.endings.append(lambda: node in world.members() and not node.alive() and world.start(node))


def _wait_state(world: World, node: Node, state: str) -> None:
    world.wait_status(f"{node.tcp} is {state}", lambda found: any(
        (each["tcp_address"], each["state"]) == (node.tcp, state) for each in found["data_nodes"]))


def take_down(world: World, node: Node) -> None:
    world.harm(node)
    world.stop(node)
    _return_later(world, node)
    _wait_state(world, node, "down")


def restart(world: World, node: Node) -> None:
    world.harm(node)
    world.restart(node)


def reboot_all(world: World, _: Node) -> None:
    """A rolling reboot that has ended. With one replica it is an outage, which the clients are spared."""
    for node in world.nodes.values():
        restart(world, node)
        world.wait_status("the node is back", lambda found: not any(
            reason["code"].startswith(("data-node", "handoff", "shards")) for reason in found["reasons"]))
        pc.wait_for("the node is ready", lambda node=node: world.readiness(node)[0], PATIENCE, 0.3)
        _use_up_dead_connections(world)
        with world.disturbing(node), world.in_use[node]:
            world.harmed.clear()
            world.exposed.clear()


def _use_up_dead_connections(world: World) -> None:
    def ask_all() -> None:
        for node in world.nodes.values():
            for book in [*world.ledgers.values()] * 2:
                book.write(node, ledger.LIVE, 1, "all")
                ledger.count(node, book.database, "recent")
    _repeat(ask_all)


def change_leader(world: World, _: Node) -> None:
    world.must("transfer-leader")


def cut_off(world: World, node: Node) -> None:
    """The node is silent for 8 seconds, and the command begins before the leader can know that."""
    world.harm(node, misleads=True)
    world.stuck.add(node)
    node.pause()

    def reconnect() -> None:
        node.resume()
        world.stuck.discard(node)
        world.note(f"{node.tcp} responds again")
    world.endings.append(world.after(8, reconnect))


def hang(world: World, node: Node) -> None:
    """An upload that never ends blocks the node's listing. It avoids the gateway, which would end it."""
    world.harm(node, misleads=True)
    world.stuck.add(node)
    upload = node.upload(min(world.cluster.shards(world.database_of(node))), node.gateway.to_node)
    connection = upload.__enter__()
    world.endings.append(lambda: (upload, world.restart(node), connection.close()))
    _wait_state(world, node, "hung")


def detach(world: World, node: Node) -> None:
    world.harm(node, misleads=True)
    world.restart(node, lambda: os.remove(node.client_file))
    world.wait_reason("data-node-detached")


def _replace_files(world: World, node: Node, replace: Callable[[], object], misleads: bool = True) -> None:
    """Restarts the node without its points. It takes a write before the leader can have noticed."""
    world.harm(node, misleads)
    book = _book(world, node)
    world.stop(node)
    replace()
    if world.copies[book.database] == 1:
        book.give_up()
        world.consents.add("give-up-shards")
    world.start(node)
    _write_through(world, node)


def _write_through(world: World, node: Node, age: int = 0) -> None:
    _repeat(lambda: _book(world, node).write(node, ledger.LIVE, 4, age=age))


def empty(world: World, node: Node) -> None:
    _replace_files(world, node, lambda: volume_kit.mount(node, None), misleads=False)


def _wait_disk(world: World, node: Node, kind: str) -> None:
    def is_recorded() -> bool:
        world.status()
        return any(node.tcp in line and kind in line for line in world.cluster.must("events").splitlines())
    pc.wait_for(f"the leader finds the {kind} disk", is_recorded, PATIENCE, 1)


def new_disk(world: World, node: Node) -> None:
    """Late points create every shard again, so that no copy is missing."""
    empty(world, node)
    for age in ledger.AGES.values():
        _write_through(world, node, age)
    _wait_disk(world, node, "new")


def _job_ids(status: dict[str, Any]) -> set[int]:
    return {job["id"] for job in status["jobs"]}


def _current_job_ids(world: World) -> set[int]:
    """The leader calls no node for this."""
    return _job_ids(world.cluster.leader().get_json("/cluster-status?refresh=false"))


def refill(world: World, node: Node) -> None:
    earlier = _job_ids(world.status())
    empty(world, node)
    if world.database_of(node) not in world.exposed:
        pc.wait_for("the refill begins", lambda: _job_ids(world.status()) - earlier, 30, 0.3)


def old_disk(world: World, node: Node) -> None:
    """The older volume has points that were deleted since."""
    book, volumes, markers = _book(world, node), [], node.markers()
    book.deleted.clear()
    book.write(node, ledger.DELETED, POINTS, "all", ledger.AGES["oldest"])
    world.harm(node)
    world.restart(node, lambda: volumes.append(volume_kit.save_volume(node)))
    pc.wait_for("the marker is renewed", lambda: world.status() and not markers & node.markers(), PATIENCE, 1)
    _use_up_dead_connections(world)
    _repeat(lambda: world.delete(book.database))
    world.consents.add("strays delete")
    world.rolled_back.add(book.database)
    _replace_files(world, node, lambda: volume_kit.mount(node, volumes[0]))
    _wait_disk(world, node, "old")


def lose_copies(world: World, node: Node) -> None:
    """The disk keeps its marker."""
    _replace_files(world, node, lambda: node.lose_shards(world.database_of(node)))
    world.wait_status("a copy is missing", lambda found: found["shards"]["healthy"] < found["shards"]["total"])


def lose_points(world: World, node: Node) -> None:
    world.harm(node, misleads=True)
    node.execute_here("DROP MEASUREMENT recent", world.database_of(node))
    world.run("entropy show")
    world.wait_reason("replicas-incomplete")


def lose_logs(world: World, node: Node) -> None:
    def truncate() -> None:
        for log in Path(node.root).rglob("*.wal"):
            log.unlink() if node.program.is_real else log.write_bytes(b"")  # The fake knows a shard by its log.
    _replace_files(world, node, truncate)
    _wait_disk(world, node, "lost-log")


def lose_index(world: World, node: Node) -> None:
    name = world.database_of(node)
    shard = max(shard for shard, owners in world.cluster.shards(name).items() if node in owners)
    node.flush_shard(shard)
    world.harm(node, misleads=True)
    world.restart(node, lambda: [os.truncate(path, 0) for path in disk_kit.files_of(node, name, shard, ".tsl")])
    # The check compares only numbers, so a series that a client has just begun can conceal a missing one.
    pc.wait_for("the comparison finds it", lambda: "the index lacks" in world.run("entropy show")[1], PATIENCE, 3)
    world.wait_reason("index-incomplete")


def mix_types(world: World, node: Node) -> None:
    """The node gives a field another type than its fellow owner does."""
    name = world.database_of(node)
    shard, owners = max(world.cluster.shards(name).items())
    world.harm(node)
    for owner in owners:
        owner.write_shard(name, shard, [f"mixed v={'1i' if owner is node else '1'} {time.time_ns()}"])
    world.run("entropy show")
    world.wait_reason("replicas-incomparable")
    world.endings.append(lambda: (_repeat(lambda: world.usable()[0].query("DROP MEASUREMENT mixed", name)),
                                  world.run("entropy show")))


def hide_queues(world: World, node: Node) -> None:
    """The node wants a password for /debug/vars, and the servers have none."""
    def restart_with(**changes: object) -> None:
        node.settings = dataclasses.replace(world.settings, **changes)
        restart(world, node)
    node.query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
    node.credentials = ("admin", "secret")
    restart_with(auth=True, extra={"http": {"pprof-enabled": True, "pprof-auth-enabled": True}})
    world.wait_reason("handoff-unknown")
    world.endings.append(lambda: node in world.members() and restart_with())


def begin_shard(world: World, _: Node) -> None:
    world.ledgers[MAIN].write(world.source, ledger.LIVE, POINTS, "all", 1200 * DAY)


def queue_handoff(world: World, node: Node) -> None:
    world.harm(node)
    if node is world.source and world.copies[MAIN] == 1:
        world.lagging.add(world.destination)
    world.restart(node, lambda: _write_past(world, node, 200))


def _write_past(world: World, node: Node, size: int) -> None:
    """Writes to the shards of a stopped node. Without a running owner, only the queue takes the points."""
    with contextlib.suppress(*ledger.ERRORS):
        _book(world, node).write(_peer(world, node), ledger.LIVE, size, "any")


def drop_handoff(world: World, node: Node) -> None:
    def overflow() -> None:
        for size in (4, 1500):
            _write_past(world, node, size)
        world.wait_reason("handoff-dropped")
    world.harm(node)
    world.restart(node, overflow)
    pc.wait_for("the node is ready", lambda: world.readiness(node)[1] not in ("down", "starting", "catching-up"),
                PATIENCE, 0.5)


def _fill_disk(world: World, node: Node) -> None:
    world.harm(node)
    world.stuck.add(node)
    disk_kit.fill(node)
    world.endings.append(lambda: world.restart(node, lambda: disk_kit.free(node)))


def fail_writes(world: World, node: Node) -> None:
    def is_out() -> bool:
        with contextlib.suppress(*ledger.ERRORS):
            _book(world, node).write(_peer(world, node), ledger.LIVE, 300)
        return "writes-failing" in {reason["code"] for reason in world.status()["reasons"]}

    def is_back() -> bool:
        is_ready, reason = world.readiness(node)
        return is_ready or reason == "draining"

    # The advice for this fault ends with heal, and is printed only while the fault lasts.
    world.endings.append(lambda: (pc.wait_for("the node is back", is_back, PATIENCE, 1),
                                  world.run("heal -y -wait 60s")) if node in world.members() else None)
    _fill_disk(world, node)
    pc.wait_for("the node fails writes", is_out, PATIENCE, 2)


def mark_full(world: World, node: Node) -> None:
    """During a copy, the disk is left with room for the clients' points only. Any earlier, the plan would refuse."""
    giver = _peer(world, node)
    world.cluster.create_database("bulk", 1)
    world.must(f"placement together -db bulk -on {giver.tcp}")
    giver.write("bulk", bulk())
    world.harm(node)
    earlier = _job_ids(world.status())
    tool = world.launch(f"copy-shard {giver.tcp} {node.tcp} {min(world.cluster.shards('bulk'))}")
    pc.wait_for("the copy begins", lambda: _current_job_ids(world) - earlier or tool.poll() is not None, PATIENCE, 0.1)
    disk_kit.leave_free(node, 700_000)
    world.finish(tool)
    world.wait_reason("data-node-full")
    disk_kit.free(node)
    giver.query("DROP DATABASE bulk")
    world.endings.append(lambda: world.restart(node))


def drain(world: World, node: Node) -> None:
    """The node keeps the mark and its shards."""
    world.harm(node)
    _, output = world.run(f"drain {node.tcp} -y")
    for job in world.status()["jobs"]:
        if "drain" in job["name"]:
            world.run(f"jobs cancel {job['id']}")
            pc.wait_for("the drain ends", lambda job=job: world.job(job["id"])["finished"], PATIENCE, 0.3)
    if world.readiness(node)[1] != "draining":
        raise pc.ClusterError(output)
    world.endings.append(lambda: node in world.members() and world.must(f"drain {node.tcp} -cancel"))


def maintain(world: World, node: Node) -> None:
    """The node is cleared to stop, and stops only after the command."""
    world.harm(node)
    world.must(f"maintenance start {node.tcp} -delay 0s -wait 60s" + " -force" * bool(world.exposed))
    world.endings.append(lambda: node in world.members() and operator.reboot(world, node, 10))


def _must_succeed(world: World, template: str, has_begun: Callable[[], object]) -> None:
    tool = world.launch(template)
    pc.wait_for("the other command has begun", lambda: has_begun() or tool.poll() is not None, PATIENCE, 0.1)

    def judge() -> None:
        status, output = world.finish(tool)
        if status != 0 and world.is_forced and template.startswith("restore -merge"):
            status, output = world.run(template)  # docs/internals/conditions.md: -force does not wait for a merge.
        if status != 0:
            world.breach("other-command", f"{template.split()[0]} exited with {status}: {output[-400:]}")
    world.endings.append(judge)


def during_move(world: World, node: Node) -> None:
    """The node gives away a shard other than the one that commands name."""
    name = world.database_of(node)
    shard, taker = sorted(world.cluster.shards(name))[1], world.bystander if name == MAIN else world.owner
    earlier = _job_ids(world.status())
    _must_succeed(world, f"move-shard {node.tcp} {taker.tcp} {shard} -y -wait {PATIENCE}s",
                  lambda: _current_job_ids(world) - earlier)


def during_backup(world: World, node: Node) -> None:
    _must_succeed(world, f"backup -db {world.database_of(node)} -rate 1KB {{root}}/slow",
                  lambda: glob.glob(f"{world.cluster.root}/slow/*"))


def during_merge(world: World, node: Node) -> None:
    book = _book(world, node)
    book.write(node, "merged", 300, "all")
    world.run(f"backup -db {book.database} {{root}}/slow")
    book.drop(node, "merged")
    _must_succeed(world, f"restore -merge -y -db {book.database} -measurement merged -rate 1KB {{root}}/slow",
                  lambda: ledger.count(node, book.database, "merged"))
