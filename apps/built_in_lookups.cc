// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps a static program from loading the NSS modules that the host's nsswitch.conf names. They are
// built for another glibc, and crash it. The sources "files" and "dns" are part of glibc itself.
//
// Layer: apps. Only the static programs link this file.
#include <cstdlib>
#include <initializer_list>

#include <nss.h>

namespace {

[[gnu::constructor(101)]] void UseBuiltInLookups() {
  if (__nss_configure_lookup("hosts", "files dns") != 0) std::abort();
  for (const char* database : {"passwd", "group", "initgroups", "services", "protocols"}) {
    if (__nss_configure_lookup(database, "files") != 0) std::abort();
  }
}

}  // namespace
