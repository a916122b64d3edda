// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/caught_up.h"

#include <memory>
#include <optional>
#include <utility>

namespace almanac::server::routes {
namespace {

constexpr std::chrono::milliseconds kLook{2};
constexpr std::chrono::seconds kPatience{3};

/// Empty once it has run: news of the group and the end of patience both come. Confined to the
/// call's loop.
using Once = std::shared_ptr<std::function<void()>>;

void Run(const Once& answer) {
  if (const auto now = std::exchange(*answer, nullptr)) now();
}

/// No leader has confirmed that this server's state is current.
void RunUnconfirmed(const CallPtr& call, const Once& answer) {
  if (*answer != nullptr) call->SetHeader("Almanac-Stale", "true");
  Run(answer);
}

void RunWithIndex(const CallPtr& call, MetaIndex index, const Once& answer) {
  if (*answer == nullptr) return;
  if (call->context().store.view()->cluster->index() >= index) return Run(answer);
  call->exchange().loop().PostAfter(kLook,
                                    [call, index, answer] { RunWithIndex(call, index, answer); });
}

}  // namespace

void AnswerCaughtUp(const CallPtr& call, std::function<void()> answer) {
  const ApiContext& context = call->context();
  if (context.member.leadership().is_serving) return answer();
  const auto once = std::make_shared<std::function<void()>>(std::move(answer));
  call->exchange().loop().PostAfter(kPatience, [weak = std::weak_ptr(call), once] {
    if (const CallPtr waiting = weak.lock()) RunUnconfirmed(waiting, once);
  });
  context.reads.group_index.Ask([call, once](std::optional<MetaIndex> index) {
    call->exchange().loop().Post([call, once, index] {
      if (!index) return RunUnconfirmed(call, once);
      RunWithIndex(call, *index, once);
    });
  });
}

}  // namespace almanac::server::routes
