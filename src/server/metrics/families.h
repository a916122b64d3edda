// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Collects metrics, and prints them in Prometheus's text format.
//
// Layer: server/metrics. Only this folder's source files include it.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include "base/clock.h"
#include "base/counters.h"
#include "base/text/valid_utf8.h"
#include "model/events/event.h"

namespace almanac::server::metrics {

using Labels = std::vector<prometheus::ClientMetric::Label>;
using prometheus::MetricType;

inline double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

inline double Number(std::uint64_t value) { return static_cast<double>(value); }

/// Escapes label values that are not valid UTF-8, because one invalid byte makes Prometheus reject
/// the whole scrape. Escaping keeps different values distinct.
inline Labels WithValidText(Labels labels) {
  for (auto& label : labels) {
    if (ValidUtf8Bytes(label.value) < label.value.size())
      label.value = model::EventText(label.value);
  }
  return labels;
}

/// A list of metric families. Begin() starts a family, and the values that follow belong to it.
class Families {
 public:
  void Begin(std::string_view name, std::string_view help, MetricType type) {
    prometheus::MetricFamily& family = families_.emplace_back();
    family.name = "almanac_" + std::string(name);
    family.help = help;
    family.type = type;
  }
  void Value(double value, Labels labels = {}) {
    prometheus::MetricFamily& family = families_.back();
    prometheus::ClientMetric& metric = family.metric.emplace_back();
    metric.label = WithValidText(std::move(labels));
    (family.type == MetricType::Counter ? metric.counter.value : metric.gauge.value) = value;
  }
  void Values(const DurationHistogram& histogram, Labels labels = {}) {
    prometheus::ClientMetric& metric = families_.back().metric.emplace_back();
    metric.label = WithValidText(std::move(labels));
    std::uint64_t seen = 0;
    const auto counts = histogram.counts();
    for (std::size_t i = 0; i < counts.size(); ++i) {
      seen += counts[i];
      const double bound = i < DurationHistogram::kBounds.size()
                               ? Seconds(DurationHistogram::kBounds[i])
                               : std::numeric_limits<double>::infinity();
      metric.histogram.bucket.push_back({seen, bound});
    }
    metric.histogram.sample_count = seen;
    metric.histogram.sample_sum = Seconds(histogram.sum());
  }
  void Counter(std::string_view name, std::string_view help, std::uint64_t value) {
    Begin(name, help, MetricType::Counter);
    Value(Number(value));
  }
  void Gauge(std::string_view name, std::string_view help, double value) {
    Begin(name, help, MetricType::Gauge);
    Value(value);
  }
  void Histogram(std::string_view name, std::string_view help, const DurationHistogram& values) {
    Begin(name, help, MetricType::Histogram);
    Values(values);
  }
  [[nodiscard]] std::string Text() const {
    std::ostringstream out;
    prometheus::TextSerializer().Serialize(out, families_);
    return out.str();
  }

 private:
  std::vector<prometheus::MetricFamily> families_;
};

}  // namespace almanac::server::metrics
