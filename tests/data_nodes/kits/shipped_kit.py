# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The timers that conf/examples/influxdb.conf gives a data node."""
import dataclasses
import re
import tomllib
from pathlib import Path

import scenario
import status_kit

_EXAMPLE = tomllib.loads(re.sub(r"@\w+@", '""', Path(scenario.ROOT, "conf/examples/influxdb.conf").read_text()))

#: For `data_node.Settings.extra`: the example's keys for writes between nodes, without its paths and TLS.
SECTIONS = {section: {key: value for key, value in _EXAMPLE[section].items() if not key.startswith(("dir", "https-"))}
            for section in ("coordinator", "hinted-handoff")}
#: A node's own defaults, with those keys.
SETTINGS = dataclasses.replace(status_kit.DEFAULTS, extra={**status_kit.DEFAULTS.extra, **SECTIONS})
