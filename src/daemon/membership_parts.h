// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of influxd-meta that makes it a member of a group, lets others in, and lets members go.
//
// Layer: apps.
#pragma once

#include <string>
#include <vector>

#include "daemon/replicas.h"
#include "server/membership/join/admission.h"
#include "server/membership/join/joiner.h"
#include "server/membership/join/service_survey.h"
#include "server/membership/member.h"
#include "server/membership/membership_actions.h"
#include "server/membership/remove/removal.h"
#include "server/membership/remove/retirement.h"

namespace almanac::apps {

/// Everything around it; outlives it.
struct MembershipEnvironment {
  store::Store& store;
  Replicas& replicas;
  store::MetaDirectory& directory;
  store::NodeFile& node_file;
  server::PeerApi& peers;
  WorkerPool& pool;
  const Clock& clock;
  Random& random;
  server::ResolveHost resolve;
  server::ProbeHost probe;
  http::Sender& client;  ///< Adds no credential.
  std::string scheme;
};

/// Thread-safe once made.
class MembershipParts {
 public:
  MembershipParts(const server::MemberOptions& self, const MembershipEnvironment& environment);
  ~MembershipParts();
  MembershipParts(const MembershipParts&) = delete;
  MembershipParts& operator=(const MembershipParts&) = delete;

  [[nodiscard]] server::Member& member() { return member_; }
  [[nodiscard]] const server::Member& member() const { return member_; }
  [[nodiscard]] server::MembershipActions& actions() { return actions_; }
  [[nodiscard]] server::Admission& admission() { return admission_; }
  [[nodiscard]] server::Removals& removals() { return removals_; }
  [[nodiscard]] server::Retirement& retirement() { return retirement_; }

  /// A few times a second; never blocks.
  void Tick();
  /// Leadership is handed over first. Nothing starts a replica any more.
  void Stop(Deadline handover);

 private:
  Replicas& replicas_;
  const Clock& clock_;
  server::Member member_;
  server::MembershipActions actions_;
  server::Readmission readmission_;
  server::Admission admission_;
  server::Joiner joiner_;
  server::ServiceSurvey service_survey_;
  server::Removals removals_;
  server::Retirement retirement_;
};

}  // namespace almanac::apps
