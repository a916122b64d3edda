// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/streamed_reply.h"

#include <memory>
#include <utility>

#include "server/api/on_worker.h"

namespace almanac::server::routes {
namespace {

/// Frees `next` on the pool. It may own much memory, and the connection drops it on its loop.
std::shared_ptr<NextPiece> FreedBy(WorkerPool& pool, NextPiece next) {
  auto owned = std::make_shared<NextPiece>(std::move(next));
  return {owned.get(), [&pool, owned](NextPiece*) {
            if (!pool.Submit([owned] { *owned = nullptr; })) *owned = nullptr;
          }};
}

http::BodySource SourceOn(WorkerPool& pool, NextPiece next) {
  return [&pool, shared = FreedBy(pool, std::move(next))](
             const std::function<void(Result<std::string>)>& deliver) {
    if (pool.Submit([shared, deliver] { deliver((*shared)()); })) return;
    deliver(Fail(ErrorCode::kExhausted, "too many large requests are queued"));
  };
}

}  // namespace

void ReplyInPieces(const CallPtr& call, std::string content_type, NextPiece next) {
  OnBulkWorker(call, [call, type = std::move(content_type), next = std::move(next)]() mutable {
    std::string first = next();
    const std::string second = first.empty() ? "" : next();
    if (second.empty()) return call->Reply(200, type, std::move(first));
    call->ReplyStreamed(type, first + second,
                        SourceOn(call->context().workers.bulk, std::move(next)));
  });
}

}  // namespace almanac::server::routes
