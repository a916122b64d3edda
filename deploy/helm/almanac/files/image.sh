#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Refuses an image whose gateway cannot serve the client port. The chart and the Compose file run it in that image.
#
#   REMEDY  the operator's next step
[[ $(influxd-gateway help 2>&1) != *-http-listen* ]] || exit 0
echo "Almanac's image has no gateway that serves port 8086 and /ready, so no data node would get clients."
echo "It needs version 0.13.0 or newer. $REMEDY"
exit 1
