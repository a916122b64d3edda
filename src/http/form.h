// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parameters of a request, read as Go's net/http reads them: query, urlencoded body, multipart
// body.
//
// Layer: http.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"
#include "http/message.h"

namespace almanac::http {

/// Named values; of several values for one name the first counts. Immutable once parsed.
///
/// Holds at most limits::kParametersMax names; more are dropped, so that look-ups stay cheap
/// whatever is sent.
class Form {
 public:
  /// Empty and missing are different answers.
  [[nodiscard]] std::optional<std::string_view> Get(std::string_view name) const;
  [[nodiscard]] std::size_t size() const { return values_.size(); }
  [[nodiscard]] auto begin() const { return values_.begin(); }
  [[nodiscard]] auto end() const { return values_.end(); }
  /// Fails if a pair was dropped, because it was malformed or beyond the limit.
  [[nodiscard]] Status CheckWhole() const;

  /// Keeps what is there already under that name.
  void AddIfNew(std::string name, std::string value);
  void NoteDropped() { has_dropped_ = true; }

 private:
  std::vector<std::pair<std::string, std::string>> values_;
  bool has_dropped_ = false;
};

/// Pairs of "a=1&b=2". A pair with a bad %-escape or a ';' is dropped without an error.
[[nodiscard]] Form QueryParameters(std::string_view raw_query);

/// The same pairs encoded anew, sorted by name, as Go's url.Values has them.
[[nodiscard]] std::string SortedQuery(std::string_view raw_query);

/// Body and query together, as Go reads them: what is in the query counts after an urlencoded body,
/// and before a multipart one. The body of a POST, PUT or PATCH is read if its Content-Type is
/// application/x-www-form-urlencoded or multipart/form-data, else not at all. An uploaded file is
/// no parameter; the first one of each name goes to `files`, if that is given.
[[nodiscard]] Form ParseForm(const Request& request, Form* files = nullptr);

}  // namespace almanac::http
