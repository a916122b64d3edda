# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
