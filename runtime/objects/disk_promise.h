// Turns an operation of SpillDisk into a promise. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <memory>
#include <utility>

#include "core/control/kj_error.h"

namespace troupe {

// Runs the operation that `begin` starts. It keeps `memory` alive meanwhile, even if the promise is dropped.
template <class F>
kj::Promise<void> on_disk(std::shared_ptr<const void> memory, F begin) {
  auto pair = kj::newPromiseAndFulfiller<void>();
  // The disk's thread may drop the last copy of the callback, so the callback must not own the fulfiller.
  auto done = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(pair.fulfiller));
  begin([weak = std::weak_ptr(done), memory = std::move(memory)](const Result<void>& result) {
    if (auto to = weak.lock()) result ? (*to)->fulfill() : (*to)->reject(kj_exception(result.error()));
  });
  return pair.promise.attach(kj::mv(done));
}

}  // namespace troupe
