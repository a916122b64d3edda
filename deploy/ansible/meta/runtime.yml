# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
---
requires_ansible: ">=2.14.0"
