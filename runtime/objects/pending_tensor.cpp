#include "runtime/objects/pending_tensor.h"

#include <fmt/core.h>

#include "core/base/clock.h"
#include "core/base/throws_error.h"
#include "runtime/device/current_stream.h"
#include "runtime/device/devices.h"
#include "runtime/device/polling_backoff.h"

namespace troupe {

HeldTensor* PendingTensor::hold(const Tensor& tensor) {
  auto devices = Devices::get();
  // An unusable device is reported when the tensor is sent.
  if (!devices || !(*devices)->memory().check(tensor.device())) return new HeldTensor(tensor);
  return new PendingTensor(tensor, current_work((*devices)->driver(), tensor.device().index));
}

void PendingTensor::hand_over(const Tensor& tensor) {
  auto devices = Devices::get();
  if (!devices || !(*devices)->memory().check(tensor.device())) return;
  int index = tensor.device().index;
  if (auto queued = current_work((*devices)->driver(), index).block(index, nullptr); !queued)
    throw ThrowsError(queued.error());
}

StreamFence PendingTensor::producer_of(const HeldTensor& held) {
  const auto* pending = dynamic_cast<const PendingTensor*>(&held);
  return pending != nullptr ? pending->producer_ : StreamFence();
}

Tensor PendingTensor::open(const TensorLayout&) {
  if (auto ready = wait_for_producer([this] { return producer_.done(); }); !ready)
    throw ThrowsError(ready.error());
  return tensor;
}

Result<void> wait_for_producer(const std::function<Result<bool>()>& is_done) {
  std::int64_t deadline = steady_ns() + Devices::kPatienceNs;
  for (PollingBackoff backoff;; backoff.pause()) {
    auto done = is_done();
    if (!done) return done.error();
    if (*done) return {};
    if (steady_ns() >= deadline)
      return Error(ErrorKind::deadline_exceeded,
                   fmt::format("the GPU work that produces a tensor in a call did not finish within {} s; "
                               "synchronize the stream before you pass the result of a longer computation",
                               Devices::kPatienceNs / 1'000'000'000));
  }
}

Result<std::shared_ptr<void>> share_fence(DeviceDriver& driver, int device, const StreamFence& producer,
                                          DeviceDriver::Handle& handle) {
  auto made = driver.make_shared_event(device, handle);
  if (!made) return made.error();
  std::shared_ptr<void> event(*made, [&driver, device](void* unused) { driver.drop_event(device, unused); });
  // A stream of the pool would delay unrelated copies until the producer has finished.
  auto stream = driver.make_stream(device);
  if (!stream) return stream.error();
  auto queued = producer.block(device, *stream);
  if (queued) queued = driver.record(device, event.get(), *stream);
  driver.drop_stream(device, *stream);
  if (!queued) return queued.error();
  return event;
}

}  // namespace troupe
