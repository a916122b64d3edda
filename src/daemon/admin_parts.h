// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The admin service as the configuration asks for it (contracts 21).
//
// Layer: apps.
#pragma once

#include <memory>
#include <string>

#include "admin/admin_service.h"
#include "base/clock.h"
#include "base/error.h"
#include "config/config.h"
#include "daemon/tls_parts.h"
#include "server/auth/authenticator.h"

namespace almanac::apps {

/// Borrowed for the life of the service.
struct AdminEnvironment {
  const server::Config& config;
  const TlsParts& tls;
  server::Authenticator& auth;
  const Clock& clock;
};

/// `meta_address`: of this process's own meta server. Null where the service is off, or where the
/// port that nobody chose is taken: then another node of this machine has it, and a warning says
/// so. A chosen one that is taken is an error.
[[nodiscard]] Result<std::unique_ptr<admin::AdminService>> StartAdmin(
    const AdminEnvironment& environment, const std::string& meta_address,
    const std::string& version);

}  // namespace almanac::apps
