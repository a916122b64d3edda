// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/progress_report.h"

#include <algorithm>
#include <utility>

#include "base/journal.h"
#include "ctl/output/live_line.h"
#include "ctl/output/wrapped_text.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::milliseconds kRedrawPause{100};
/// With less room beside the bar, the start of an activity would say nothing.
constexpr std::size_t kActivityColumnsMin = 20;
constexpr std::uint64_t kWholePercent = 100;

LiveLine* BarFor(const Invocation& invocation, const ProgressStyle& style) {
  const Environment& environment = invocation.environment();
  const bool draws = style.may_draw_bar && invocation.output() == Output::kText &&
                     (style.uses_stderr || environment.is_out_terminal);
  return draws ? environment.live_line : nullptr;
}

std::string WithActivity(const std::string& text, const Progress& progress) {
  return progress.activity.empty() ? text : text + "; " + progress.activity;
}

std::string BarText(const Progress& progress, std::size_t width) {
  const std::size_t cells = std::clamp<std::size_t>(width / 7, 5, 30);
  const std::size_t filled = cells * std::min(progress.percent, kWholePercent) / kWholePercent;
  const std::string bar = "[" + std::string(filled, '#') + std::string(cells - filled, '.') + "] ";
  const std::string whole = bar + WithActivity(progress.text, progress);
  if (whole.size() <= width || progress.brief.empty()) return whole;
  const std::string brief = bar + progress.brief;
  const std::string longer = WithActivity(brief, progress);
  return longer.size() <= width || brief.size() + kActivityColumnsMin <= width ? longer : brief;
}

}  // namespace

std::uint64_t PercentOf(std::uint64_t part, std::uint64_t whole) {
  if (whole == 0) return 0;
  if (part >= whole) return kWholePercent;
  const double percent = 100 * static_cast<double>(part) / static_cast<double>(whole);
  return std::min(static_cast<std::uint64_t>(percent), kWholePercent - 1);
}

ProgressReport::ProgressReport(Invocation& invocation, const ProgressStyle& style)
    : clock_(invocation.environment().clock),
      lines_(style.uses_stderr ? invocation.err() : invocation.out()),
      is_on_stderr_(style.uses_stderr),
      bar_(BarFor(invocation, style)),
      due_at_(clock_.Now() + (bar_ == nullptr ? style.first_line_after : Duration::zero())) {}

ProgressReport::~ProgressReport() {
  if (bar_ != nullptr) bar_->Erase();
}

void ProgressReport::Show(const Progress& progress) {
  if (!is_due()) return;
  if (bar_ != nullptr) {
    due_at_ = clock_.Now() + kRedrawPause;
    bar_->Draw(BarText(progress, bar_->width()));
    return;
  }
  std::string line = WithActivity(progress.text, progress);
  if (line == printed_) return;
  due_at_ = clock_.Now() + kProgressLinePause;
  if (is_on_stderr_) lines_ << log::JournalPrefix(log::Level::kInfo);
  PrintFitted(line, lines_);
  lines_.flush();
  printed_ = std::move(line);
}

}  // namespace almanac::ctl
