# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Fails the file calls of real data nodes during Almanac's operations, and checks that no point is lost.

docs/internals/simulation.md describes the method. Import `scenario` first: it puts scripts/lib/nodes on the path.
"""
