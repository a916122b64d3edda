// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/membership_parts.h"

namespace almanac::apps {

MembershipParts::MembershipParts(const server::MemberOptions& self,
                                 const MembershipEnvironment& env)
    : replicas_(env.replicas),
      clock_(env.clock),
      member_(self, {env.store, env.replicas, env.directory, env.node_file, env.peers, env.pool,
                     env.clock, env.random}),
      actions_(env.store, env.clock),
      readmission_({actions_, env.store, member_, env.peers, env.pool, env.clock}),
      admission_({actions_, env.store, member_, env.peers, env.clock, env.random, env.resolve,
                  env.probe, &readmission_}),
      joiner_(self.join, {env.store, member_, admission_, env.peers, env.pool, env.clock,
                          env.random, env.resolve}),
      service_survey_({member_, env.client, env.scheme, env.resolve, env.pool, env.clock}),
      removals_({actions_, env.store, member_, env.peers, env.pool, env.clock, env.random}),
      retirement_({env.store, member_, env.peers, env.pool, env.clock}) {
  env.replicas.SetPeerCheck([this](RaftId peer) { return member_.CheckPeer(peer); });
  env.replicas.SetOnRefused([this](RaftId peer, bool as_removed, const std::string& reason) {
    retirement_.OnRefused(peer, as_removed, reason);
  });
  env.replicas.SetOnUnjoinedPeer([this](RaftId peer) { readmission_.OnUnjoinedPeer(peer); });
  env.replicas.SetOnCalled([this](bool has_proved) { member_.OnCalled(has_proved); });
}

MembershipParts::~MembershipParts() {
  replicas_.SetOnCalled(nullptr);
  member_.Stop(clock_.Now());  // Its replica calls the other parts.
}

void MembershipParts::Tick() {
  member_.Tick();
  joiner_.Tick();
  service_survey_.Tick();
  readmission_.Tick();
  removals_.Tick();
  retirement_.Tick();
}

void MembershipParts::Stop(Deadline handover) {
  joiner_.Stop();
  readmission_.Stop();
  member_.Stop(handover);
}

}  // namespace almanac::apps
