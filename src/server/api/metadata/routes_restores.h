// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The routes for backups and restores of points. influxd-ctl moves the points; a server only keeps
// the reservations and records.
//
// Layer: server/api. As in routes.h, none blocks.
#pragma once

#include "server/api/call.h"

namespace almanac::server::routes {

void ShowRestores(const CallPtr& call);
void ChangeRestore(const CallPtr& call);
void ReportBackup(const CallPtr& call);
void ReportMerge(const CallPtr& call);
void ClaimForMerge(const CallPtr& call);

}  // namespace almanac::server::routes
