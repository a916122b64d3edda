# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
almanac_library(server_membership
  SOURCES join/admission.cc peer/asking.cc join/founding.cc group_roster.cc peer/http_peer_api.cc join/joiner.cc leadership_transfer.cc
          member.cc member_joining.cc member_standing.cc member_upkeep.cc
          join/join_list.cc join/readmission.cc join/readmission_plan.cc join/service_survey.cc
          membership_actions.cc peer/membership_json.cc join/reachability.cc join/readdress.cc remove/removal.cc remove/removal_job.cc remove/retirement.cc
  DEPS almanac_store almanac_http_client almanac_server_auth
  PRIVATE_DEPS almanac_http_identify almanac_http_json)
almanac_test(peer_api_test PROGRAM server_tests
  SOURCES peer/http_peer_api_test.cc
  DEPS almanac_server_membership almanac_http_server)
# TSan cannot run these two: their fake consensus holds its own lock while it calls the member, which the real one
# never does, and one test ends a server whose workers still run.
almanac_test(admission_test PROGRAM server_tests
  SOURCES join/admission_test.cc peer/asking_test.cc catch_up_test.cc join/joiner_test.cc
  join/readmission_plan_test.cc join/service_survey_test.cc
  DEPS almanac_server_membership almanac_testing)
almanac_test(removal_test PROGRAM server_tests
  SOURCES leadership_transfer_test.cc member_test.cc remove/removal_test.cc remove/retirement_test.cc
  DEPS almanac_server_membership almanac_testing)
