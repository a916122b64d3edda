# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The part of the action `host` that runs on a host of the cluster."""
import fcntl
import json
import os
import time

from ansible.module_utils.basic import AnsibleModule

from ..module_utils import balancer, firewall, floating, haproxy_helper, network, services, survey
from ..module_utils.common import CONFIGS, Failure, Json, wait_until

DOCUMENTATION = """
module: host
short_description: Runs one step of this collection's playbooks on a host
description: Only the collection's playbooks use this module. Its options can change in any release.
author: The Almanac Authors
options:
  step: {description: The name of the step., type: str, required: true}
  service: {description: The service that the step concerns., type: str}
  request: {description: Set by the action. It holds secrets., type: str}
"""


def lock_host() -> None:
    """The step of an interrupted run can still be at work here. The lock ends with this process."""
    lock = os.open("/run/almanac-ansible.lock", os.O_WRONLY | os.O_CREAT, 0o600)

    def is_locked() -> bool:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        return True
    if not wait_until(is_locked, 600):
        raise Failure("another run has been working on this host for ten minutes; try again when it has ended")


def perform(step: str, service: str, request: Json) -> Json:
    if os.geteuid() != 0:
        raise Failure("the playbook is not root there; set ansible_user: root, or ansible_become: true")
    lock_host()
    if step == "survey":
        return {"began": time.time(), **survey.survey(request), "ended": time.time()}
    if step == "probe":
        return {"problems": network.port_problems(request["targets"])}
    if step == "compare":
        return {name: services.Service(name, request["wanted"]).compare() for name in request["wanted"]}
    if step == "balance":
        return {"is_changed": balancer.configure(request["files"])}
    if step == "follow_addresses":
        return {"moved": haproxy_helper.follow_addresses()}
    if step == "install_firewall":
        resolved = [address for name in request["names"] for address in network.resolve(name)]
        return {"change": firewall.perform(request["files"], "install", *sorted({*request["callers"], *resolved}))}
    if step == "stand_in":
        return {"listens": network.stand_in(request["port"])}
    if step == "configure_floating":
        return {"is_changed": floating.configure(request["text"])}
    if step == "start_floating":
        return {"is_changed": floating.start()}
    if step == "check_floating":
        return floating.examine(request["address"])
    if step == "hand_over":
        return floating.hand_over(request["port"], balancer.close_connections)
    if step == "retire":
        floating.remove()
        if nodes := [name for name in request["services"] if name in CONFIGS]:
            services.retire(nodes, request["directory"])
        firewall.perform(request["files"], "remove")
        return {"kept": list(balancer.retire(request["directory"])) if "balancer" in request["services"] else []}
    if step == "open_ports":
        network.open_ports(request["ports"])
    elif step == "close_ports":
        network.close_ports()
    elif step == "require_firewall":
        firewall.require_support(request["files"], request["may_install"])
    elif step == "run_firewall":
        firewall.perform(request["files"], request["verb"])
    elif step == "start":
        services.Service(service, request["wanted"]).start(request["seconds"])
    elif step == "update":
        services.Service(service, request["wanted"]).update(request["uploads"], request["seconds"])
    elif step == "check_backends":
        balancer.check_backends(request["names"])
    else:
        raise Failure(f"unknown step {step}")
    return {}


def main() -> None:
    module = AnsibleModule({"step": {"required": True}, "service": {}, "request": {"no_log": True}},
                           supports_check_mode=True)
    os.umask(0o022)
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    request = json.loads(module.params["request"])
    try:
        module.exit_json(answer=perform(module.params["step"], module.params["service"], request))
    except (Failure, OSError, ValueError) as error:
        # With -vvv, Ansible prints this response before the action sees it.
        module.no_log_values.update(request["hidden"])
        module.fail_json(msg="the step has failed", problems=error.args if isinstance(error, Failure) else [str(error)])


if __name__ == "__main__":
    main()
