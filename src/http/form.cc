// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/form.h"

#include <algorithm>

#include "base/limits.h"
#include "http/url.h"

namespace almanac::http {
namespace {

constexpr std::string_view kSpace = " \t";

/// Cuts the text before the next `separator` off `rest`, and the separator.
std::string_view TakeUntil(std::string_view& rest, std::string_view separator) {
  const std::size_t end = rest.find(separator);
  const std::string_view taken = rest.substr(0, end);
  rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + separator.size());
  return taken;
}

/// Calls `take` with each name and its value. False if it skipped a malformed pair.
template <typename Take>
bool ForEachPair(std::string_view text, Take take) {
  bool is_whole = true;
  while (!text.empty()) {
    std::string_view value = TakeUntil(text, "&");
    if (value.empty()) continue;
    const bool has_semicolon = value.find(';') != std::string_view::npos;
    auto name = Unescape(TakeUntil(value, "="));
    auto decoded = Unescape(value);
    if (name && decoded && !has_semicolon) {
      take(std::move(*name), std::move(*decoded));
    } else {
      is_whole = false;
    }
  }
  return is_whole;
}

void AddPairs(Form& form, std::string_view text) {
  const bool is_whole = ForEachPair(text, [&](std::string name, std::string value) {
    form.AddIfNew(std::move(name), std::move(value));
  });
  if (!is_whole) form.NoteDropped();
}

/// "type; name=value; name="quoted value"" taken apart: Content-Type and Content-Disposition.
class ParameterizedValue {
 public:
  explicit ParameterizedValue(std::string_view text) {
    type_ = TrimSpace(text.substr(0, text.find(';')));
    rest_ = text.substr(std::min(text.find(';'), text.size()));
  }

  [[nodiscard]] bool Is(std::string_view type) const { return EqualsIgnoreCase(type_, type); }

  [[nodiscard]] std::optional<std::string> Parameter(std::string_view wanted) const {
    std::string_view rest = rest_;
    while (!rest.empty()) {
      rest.remove_prefix(1);  // The ';'.
      const std::size_t end = rest.find_first_of("=;");
      const std::string_view name = TrimSpace(rest.substr(0, end));
      if (end == std::string_view::npos) return std::nullopt;
      const bool has_value = rest[end] == '=';
      rest.remove_prefix(end);
      if (!has_value) continue;
      rest.remove_prefix(1);
      std::string value = TakeValue(rest);
      if (EqualsIgnoreCase(name, wanted)) return value;
    }
    return std::nullopt;
  }

 private:
  /// A token or a quoted string; leaves `rest` at the next ';'.
  static std::string TakeValue(std::string_view& rest) {
    std::string value;
    rest.remove_prefix(std::min(rest.find_first_not_of(kSpace), rest.size()));
    if (rest.starts_with('"')) {
      std::size_t i = 1;
      for (; i < rest.size() && rest[i] != '"'; ++i) {
        if (rest[i] == '\\' && i + 1 < rest.size()) ++i;
        value += rest[i];
      }
      rest.remove_prefix(std::min(i, rest.size()));
    } else {
      value = TrimSpace(rest.substr(0, rest.find(';')));
    }
    rest.remove_prefix(std::min(rest.find(';'), rest.size()));
    return value;
  }

  std::string_view type_;
  std::string_view rest_;  ///< Empty, or from the first ';' on.
};

/// One part behind its boundary: header lines, an empty line, the value.
void AddPart(Form& form, Form* files, std::string_view part) {
  std::optional<std::string> name;
  Form* into = &form;
  for (;;) {
    const std::size_t end = part.find("\r\n");
    if (end == std::string_view::npos) return;
    std::string_view line = part.substr(0, end);
    part.remove_prefix(end + 2);
    if (line.empty()) break;
    if (!EqualsIgnoreCase(TakeUntil(line, ":"), "Content-Disposition")) continue;
    const ParameterizedValue disposition(line);
    if (disposition.Parameter("filename")) into = files;
    if (!disposition.Is("form-data") || into == nullptr) return;
    name = disposition.Parameter("name");
  }
  if (name) into->AddIfNew(std::move(*name), std::string(part));
}

/// A body that is cut off counts for nothing.
void AddMultipart(Form& form, Form* files, std::string_view body, std::string_view boundary) {
  if (boundary.empty()) return;
  std::vector<std::string_view> parts;
  const std::string delimiter = "\r\n--" + std::string(boundary);
  // The first delimiter may open the body, without a line end before it.
  std::string_view rest = body;
  if (rest.starts_with(std::string_view(delimiter).substr(2))) {
    rest.remove_prefix(delimiter.size() - 2);
  } else {
    TakeUntil(rest, delimiter);
  }
  while (!rest.empty() && !rest.starts_with("--")) {
    // White space may stand between the boundary and its line end.
    TakeUntil(rest, "\r\n");
    const std::size_t end = rest.find(delimiter);
    if (end == std::string_view::npos) return;
    parts.push_back(rest.substr(0, end));
    rest.remove_prefix(end + delimiter.size());
  }
  if (rest.empty()) return;
  for (const std::string_view part : parts) AddPart(form, files, part);
}

bool MayCarryForm(std::string_view method) {
  return method == "POST" || method == "PUT" || method == "PATCH";
}

}  // namespace

std::optional<std::string_view> Form::Get(std::string_view name) const {
  for (const auto& [key, value] : values_) {
    if (key == name) return value;
  }
  return std::nullopt;
}

void Form::AddIfNew(std::string name, std::string value) {
  if (values_.size() >= limits::kParametersMax) return NoteDropped();
  if (!Get(name)) values_.emplace_back(std::move(name), std::move(value));
}

Status Form::CheckWhole() const {
  if (!has_dropped_) return {};
  return Fail(ErrorCode::kInvalid,
              "a parameter has a ';' or an invalid %-escape, or there are more than " +
                  std::to_string(limits::kParametersMax) + " parameters");
}

std::string SortedQuery(std::string_view raw_query) {
  std::vector<std::pair<std::string, std::string>> pairs;
  ForEachPair(raw_query, [&](std::string name, std::string value) {
    pairs.emplace_back(std::move(name), std::move(value));
  });
  std::ranges::stable_sort(pairs, {}, &std::pair<std::string, std::string>::first);
  std::string out;
  for (const auto& [name, value] : pairs) {
    out += (out.empty() ? "" : "&") + Escape(name) + "=" + Escape(value);
  }
  return out;
}

Form QueryParameters(std::string_view raw_query) {
  Form form;
  AddPairs(form, raw_query);
  return form;
}

Form ParseForm(const Request& request, Form* files) {
  Form form;
  const ParameterizedValue type(
      MayCarryForm(request.method) ? request.headers.Get("Content-Type").value_or("") : "");
  if (type.Is("application/x-www-form-urlencoded")) AddPairs(form, request.body);
  AddPairs(form, request.raw_query);
  // Behind the query, unlike the other kind: so does Go.
  if (type.Is("multipart/form-data")) {
    AddMultipart(form, files, request.body, type.Parameter("boundary").value_or(""));
  }
  return form;
}

}  // namespace almanac::http
