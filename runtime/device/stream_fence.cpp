#include "runtime/device/stream_fence.h"

#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "runtime/device/background.h"

namespace troupe {
namespace {

// Events are reused, so that a collective creates none. A stream that waits for an event is not affected when
// the event is recorded again.
class EventPool {
 public:
  static EventPool& get() {
    static auto* pool = new EventPool;  // Fences may outlive static objects.
    return *pool;
  }

  Result<DeviceDriver::Event> take(DeviceDriver& driver, int device) {
    {
      std::lock_guard lock(mutex_);
      if (auto& idle = idle_[device]; !idle.empty()) {
        DeviceDriver::Event event = idle.back();
        idle.pop_back();
        return event;
      }
    }
    return driver.make_event(device);
  }

  void give_back(int device, DeviceDriver::Event event) {
    std::lock_guard lock(mutex_);
    idle_[device].push_back(event);
  }

 private:
  std::mutex mutex_;
  std::map<int, std::vector<DeviceDriver::Event>> idle_;
};

}  // namespace

struct StreamFence::Record {
  Record(DeviceDriver& its_driver, int its_device) : driver(its_driver), device(its_device) {}
  Record(const Record&) = delete;
  ~Record() {
    if (event != nullptr) EventPool::get().give_back(device, event);
  }

  DeviceDriver& driver;
  const int device;
  DeviceDriver::Event event = nullptr;
  std::optional<Error> error;
};

StreamFence StreamFence::after(DeviceDriver& driver, int device, DeviceDriver::Stream stream) {
  auto record = std::make_shared<Record>(driver, device);
  if (auto event = EventPool::get().take(driver, device)) {
    record->event = *event;
    if (auto recorded = driver.record(device, *event, stream); !recorded) record->error = recorded.error();
  } else {
    record->error = event.error();
  }
  StreamFence fence;
  fence.records_.push_back(std::move(record));
  return fence;
}

void StreamFence::add(const StreamFence& other) {
  records_.insert(records_.end(), other.records_.begin(), other.records_.end());
}

Result<bool> StreamFence::done() const {
  for (const auto& record : records_) {
    if (record->error) return *record->error;
    auto done = record->driver.done(record->device, record->event);
    if (!done || !*done) return done;
  }
  return true;
}

bool StreamFence::is_over() const {
  auto is_done = done();
  return !is_done || *is_done;
}

Result<void> StreamFence::block(int device, DeviceDriver::Stream stream) const {
  for (const auto& record : records_) {
    if (record->error) return *record->error;
    if (auto queued = record->driver.wait(device, stream, record->event); !queued) return queued;
  }
  return {};
}

void release_after(StreamFence fence, std::shared_ptr<const void> memory) {
  release_when([fence = std::move(fence)] { return fence.is_over(); }, std::move(memory));
}

}  // namespace troupe
