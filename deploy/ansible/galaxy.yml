# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
---
namespace: almanac
name: cluster
# scripts/pack_collection writes the version of the release here.
version: 0.0.0
description: Installs and changes a secured InfluxDB cluster with Almanac
readme: README.md
authors: [The Almanac Authors]
license: [Apache-2.0]
tags: [database, influxdb]
build_ignore: [.ansible-lint, "*__pycache__"]
