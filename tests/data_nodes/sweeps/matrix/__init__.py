# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Every command that touches data nodes, in every condition of a node, judged by one oracle.

docs/internals/simulation.md describes it; matrix_test.py runs it.
"""
