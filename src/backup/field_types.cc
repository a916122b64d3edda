// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/field_types.h"

#include <algorithm>
#include <array>
#include <utility>

#include "datanode/point_encoder.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kConflictsNamedMax = 10;
/// The names are indexed by the numeric value of tsm::ValueType.
constexpr std::array<std::string_view, 5> kValueTypeNames{"float", "integer", "boolean", "string",
                                                          "unsigned"};

std::string_view EscapedMeasurementOf(std::string_view series) {
  std::size_t end = series.find(',', 1);
  while (end != std::string_view::npos && series[end - 1] == '\\') end = series.find(',', end + 1);
  return series.substr(0, end);
}

std::string QuotedName(std::string_view name) {
  const std::string described = datanode::DescribeKey(name);
  return described.substr(described.find('"'));
}

}  // namespace

std::string NameOfType(tsm::ValueType type) {
  return std::string(kValueTypeNames.at(static_cast<std::size_t>(type)));
}

std::optional<tsm::ValueType> ParseTypeName(std::string_view name) {
  const auto found = std::ranges::find(kValueTypeNames, name);
  if (found == kValueTypeNames.end()) return std::nullopt;
  return static_cast<tsm::ValueType>(found - kValueTypeNames.begin());
}

Status ForEachKey(const SpooledFile& file,
                  const std::function<void(const tsm::IndexReader&)>& visit) {
  const Result<std::uint64_t> offset = file.ReadIndexOffset(0, file.size());
  if (!offset) return std::unexpected(offset.error());
  const std::unique_ptr<tsm::Source> bytes = file.ReadFrom(*offset);
  tsm::IndexReader index(tsm::SectionReader(*bytes, file.size() - *offset), *offset);
  while (true) {
    const Result<bool> has_key = index.Next();
    if (!has_key) return std::unexpected(has_key.error());
    if (!*has_key) return {};
    visit(index);
  }
}

Result<std::set<tsm::ValueType>> FieldTypes::Add(const SpooledFile& file) {
  std::set<tsm::ValueType> conflicting;
  auto measurement = measurements_.end();  // The measurement of the previous key.
  const auto add = [&](const tsm::IndexReader& index) {
    const tsm::ValueType type = index.type();
    const auto parts = datanode::KeyParts::Of(index.key());
    const std::string_view name = EscapedMeasurementOf(parts.series);
    if (measurement == measurements_.end() || measurement->first != name) {
      measurement = measurements_.try_emplace(std::string(name)).first;
    }
    Fields& fields = measurement->second;
    auto field = fields.find(parts.field);
    if (field == fields.end()) field = fields.emplace(parts.field, Field{type, type}).first;
    field->second.latest = type;
    if (field->second.kept == type) return;
    field->second.conflicting.insert(type);
    conflicting.insert(type);
  };
  return ForEachKey(file, add).transform([&] { return conflicting; });
}

bool FieldTypes::HasConflictingType(std::string_view key, tsm::ValueType type) const {
  const auto parts = datanode::KeyParts::Of(key);
  const auto measurement = measurements_.find(EscapedMeasurementOf(parts.series));
  if (measurement == measurements_.end()) return false;
  const auto field = measurement->second.find(parts.field);
  return field != measurement->second.end() && field->second.kept != type;
}

bool FieldTypes::KeepLatestTypes() {
  bool has_changed = false;
  for (auto& [measurement, fields] : measurements_) {
    for (auto& [name, field] : fields) {
      if (field.kept == field.latest) continue;
      field = {field.latest, field.latest};
      has_changed = true;
    }
  }
  return has_changed;
}

std::vector<TypeConflict> FieldTypes::Conflicts() const {
  std::vector<TypeConflict> conflicts;
  for (const auto& [measurement, fields] : measurements_) {
    for (const auto& [name, field] : fields) {
      if (field.conflicting.empty() || conflicts.size() == kConflictsNamedMax) continue;
      TypeConflict& conflict = conflicts.emplace_back();
      conflict.field = "field " + QuotedName(name) + " of measurement " +
                       QuotedName(datanode::KeyParts::Of(measurement).Measurement());
      conflict.kept = field.kept;
      for (const tsm::ValueType type : field.conflicting)
        conflict.others.push_back(NameOfType(type));
    }
  }
  return conflicts;
}

}  // namespace almanac::backup
