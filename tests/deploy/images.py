# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The images of the Kubernetes node. All but one share the layers of Almanac's image, so that one import is enough."""
import hashlib
import io
import json
import os
import re
import shutil
import tarfile

from kit import DEPLOY, bare_layer, data_node

META = "docker.io/library/almanac-meta"
CHART_TAG = re.search(r"image: almanac-meta:(\S+)", (DEPLOY / "helm/almanac/values.yaml").read_text())[1]
#: The chart's, a newer one, the manifests', and that of the reference's chart.
META_TAGS = (CHART_TAG, "next", "latest", "1.8.11-c1.2.0-meta")
DATA = "docker.io/chengshiwen/influxdb:1.8.11-c1.2.0-data"
WITHOUT_SHELL = "localhost/influxd:latest"
PAUSE = "localhost/pause:latest"


def add(archive, content):
    """Returns the new file's name, which is its digest."""
    member = tarfile.TarInfo(hashlib.sha256(content).hexdigest())
    member.size = len(content)
    archive.addfile(member, io.BytesIO(content))
    return member.name


def layer_of(programs):
    """`programs` maps names in /usr/bin to paths."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w", dereference=True) as files:
        for name, path in programs.items():
            files.add(path, "usr/bin/" + name)
    return layer.getvalue()


def write(path, others):
    """Writes an archive in the format of `docker save`. DATA stands in for the reference's public image.

    `others` maps the tags of further images to their programs.
    """
    shutil.copy(os.environ["ALMANAC_TEST_IMAGE"], path)
    with tarfile.open(path) as archive:
        meta, = json.load(archive.extractfile("manifest.json"))
        base = json.load(archive.extractfile(meta["Config"]))
    with tarfile.open(path, "a") as archive:
        def derive(tag, layers, is_bare=False, **settings):
            digests = ([] if is_bare else base["rootfs"]["diff_ids"]) + ["sha256:" + layer for layer in layers]
            config = {**base, "history": [], "rootfs": {"type": "layers", "diff_ids": digests},
                      "config": {"Env": base["config"]["Env"], **settings}}
            return {"Config": add(archive, json.dumps(config).encode()), "RepoTags": [tag],
                    "Layers": ([] if is_bare else meta["Layers"]) + layers}
        with_programs = {DATA: {"influxd": data_node.real_program().path}, **others}
        manifest = json.dumps([{**meta, "RepoTags": [f"{META}:{tag}" for tag in META_TAGS]},
                               derive(PAUSE, [], Entrypoint=["/bin/sleep", "infinity"]),
                               derive(WITHOUT_SHELL, [add(archive, bare_layer())], is_bare=True),
                               *(derive(tag, [add(archive, layer_of(programs))], Volumes={"/var/lib/influxdb": {}})
                                 for tag, programs in with_programs.items())]).encode()
        member = tarfile.TarInfo("manifest.json")   # The last file of a name counts.
        member.size = len(manifest)
        archive.addfile(member, io.BytesIO(manifest))
