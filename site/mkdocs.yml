# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The manual as a site. Run `./dev docs`, which collects the pages first. The menus come from
# docs/README.md and docs/internals/README.md.
site_name: Almanac
docs_dir: !ENV ALMANAC_SITE_PAGES
# A browser that opens the files without a server needs links to files.
use_directory_urls: false
# The search of MkDocs and of its themes needs a server too, so the theme has its own page for it.
plugins: []
theme:
  name: null
  custom_dir: theme
  static_templates: [search.html]
hooks: [routes.py, hooks.py]
