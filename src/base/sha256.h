// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// SHA-256 of a stream, as `sha256sum` prints it.
//
// Layer: base.
#pragma once

#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace almanac {

/// Thread-compatible.
class Sha256 {
 public:
  Sha256();
  void Add(std::string_view bytes);
  /// Call it once.
  [[nodiscard]] std::string Finish();
  [[nodiscard]] static std::string Of(std::string_view bytes);

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace almanac
