# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: almanac
description: A clustered InfluxDB 1.x, with Almanac's meta servers and the data nodes of chengshiwen/influxdb-cluster
version: 0.13.0
appVersion: 0.13.0
kubeVersion: ">=1.25.0-0"
