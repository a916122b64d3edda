// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/verification.h"

#include <openssl/x509_vfy.h>

namespace almanac::tls {

std::string DescribeVerification(long code) {
  switch (code) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "the server's certificate has expired: renew it on that server";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "the server's certificate is not valid yet: check the clocks of both machines";
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return "the server's certificate is signed by an unknown authority: configure that "
             "authority's CA file, add it to the system's trust store, or check that this is the "
             "right server";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "the server's certificate is for another name: use a name that it lists, or reissue "
             "it with this name";
    default:
      return "the server's certificate was rejected: " +
             std::string(X509_verify_cert_error_string(code));
  }
}

}  // namespace almanac::tls
