#include "tools/gpu_emulator/streams.h"

#include <pthread.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <thread>
#include <vector>

#include "tools/gpu_emulator/context.h"
#include "tools/gpu_emulator/machine.h"

namespace gpu_emulator {
namespace {

constexpr std::chrono::microseconds kPollInterval{200};

// Handles are numbers that are never reused, so that the use of a destroyed object is always noticed.
struct Handles {
  std::recursive_mutex mutex;
  std::uintptr_t last = 16;
  std::map<cudaStream_t, std::shared_ptr<Stream>> streams;
  std::map<int, cudaStream_t> default_streams;
  std::vector<std::weak_ptr<Stream>> running_streams;  // includes destroyed streams that still have work
  std::map<cudaEvent_t, std::shared_ptr<Event>> events;

  template <class Handle>
  Handle next() {
    return reinterpret_cast<Handle>(++last);  // NOLINT(performance-no-int-to-ptr)
  }
};

Handles& handles() {
  static auto* all = new Handles;
  return *all;
}

thread_local Stream* stream_of_this_thread = nullptr;

}  // namespace

Stream::Waiting::Waiting() {
  if (stream_of_this_thread != nullptr) stream_of_this_thread->is_waiting_ = true;
}

Stream::Waiting::~Waiting() {
  if (stream_of_this_thread != nullptr) stream_of_this_thread->is_waiting_ = false;
}

bool StreamPoint::is_reached() const {
  if (!stream) return true;
  std::lock_guard lock(stream->mutex_);
  return stream->finished_ >= position;
}

void StreamPoint::wait() const {
  if (is_reached()) return;
  Stream::Waiting waiting;
  std::unique_lock lock(stream->mutex_);
  stream->changed_.wait(lock, [&] { return stream->finished_ >= position; });
}

cudaStream_t Stream::create(int device, Kind kind) {
  auto stream = std::make_shared<Stream>(device, kind);
  std::lock_guard lock(handles().mutex);
  auto handle = handles().next<cudaStream_t>();
  std::thread([stream, number = handles().last] { stream->run(number); }).detach();
  std::erase_if(handles().running_streams, [](const auto& one) { return one.expired(); });
  handles().running_streams.push_back(stream);
  handles().streams.emplace(handle, std::move(stream));
  if (kind != Kind::legacy_default) ++counters().streams;
  return handle;
}

std::shared_ptr<Stream> Stream::find(cudaStream_t handle, int device) {
  thread_local std::array<cudaStream_t, kMaxGpus> per_thread{};
  std::lock_guard lock(handles().mutex);
  if (handle == nullptr || handle == cudaStreamLegacy) {
    cudaStream_t& stream = handles().default_streams[device];
    if (stream == nullptr) stream = create(device, Kind::legacy_default);
    handle = stream;
  } else if (handle == cudaStreamPerThread) {
    cudaStream_t& stream = per_thread.at(static_cast<std::size_t>(device));
    if (stream == nullptr) stream = create(device, Kind::blocking);
    handle = stream;
  }
  if (auto found = handles().streams.find(handle); found != handles().streams.end()) return found->second;
  report_violation("a stream that was destroyed or never created is used");
  return nullptr;
}

// CUDA Runtime API, cudaStreamDestroy: it returns at once, and the stream is released when its work has
// completed.
bool Stream::destroy(cudaStream_t handle) {
  std::lock_guard all(handles().mutex);
  std::shared_ptr<Stream> stream = find(handle, current_device());
  if (!stream || handles().streams.erase(handle) == 0) return false;
  --counters().streams;
  std::lock_guard lock(stream->mutex_);
  stream->is_destroyed_ = true;
  stream->changed_.notify_all();
  return true;
}

void Stream::synchronize_device(int device) {
  std::vector<StreamPoint> ends;
  {
    std::lock_guard lock(handles().mutex);
    for (const auto& weak : handles().running_streams) {
      if (auto stream = weak.lock(); stream && (device < 0 || stream->device_ == device))
        ends.push_back(stream->end());
    }
  }
  for (const StreamPoint& end : ends) end.wait();
}

bool Stream::have_settled(int device) {
  std::lock_guard lock(handles().mutex);
  return std::ranges::all_of(handles().running_streams, [&](const auto& weak) {
    std::shared_ptr<Stream> stream = weak.lock();
    return !stream || stream->device_ != device || stream->is_waiting_ || stream->end().is_reached();
  });
}

StreamPoint Stream::end() {
  std::lock_guard lock(mutex_);
  return {shared_from_this(), queued_};
}

// CUDA Runtime API, "Stream synchronization behavior": the legacy default stream and the blocking streams of
// its context wait for each other. Non-blocking streams do not take part.
StreamPoint Stream::enqueue(std::function<void()> work) {
  std::lock_guard all(handles().mutex);
  std::vector<StreamPoint> earlier;
  if (kind_ != Kind::non_blocking) {
    Kind partner = kind_ == Kind::blocking ? Kind::legacy_default : Kind::blocking;
    for (const auto& weak : handles().running_streams) {
      if (auto other = weak.lock(); other && other->device_ == device_ && other->kind_ == partner)
        earlier.push_back(other->end());
    }
  }
  std::lock_guard lock(mutex_);
  queue_.emplace_back([earlier = std::move(earlier), work = std::move(work)] {
    for (const StreamPoint& point : earlier) point.wait();
    work();
  });
  changed_.notify_all();
  return {shared_from_this(), ++queued_};
}

void Stream::run(std::uint64_t number) {
  sigset_t signals;
  ::sigfillset(&signals);
  ::sigdelset(&signals, SIGSEGV);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  stream_of_this_thread = this;
  Jitter jitter(number * kMaxGpus + static_cast<std::uint64_t>(card_of(device_)));
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [&] { return is_destroyed_ || !queue_.empty(); });
    if (queue_.empty()) return;
    std::function<void()> work = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    std::this_thread::sleep_for(jitter.pause());
    while (card_state(card_of(device_)).hangs != 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    if (device_status(device_) == cudaSuccess) work();
    work = nullptr;
    lock.lock();
    ++finished_;
    changed_.notify_all();
  }
}

struct Event::Shared {
  std::atomic<std::uint64_t> recorded, completed;
  std::atomic<int> is_destroyed;
};

Event::~Event() {
  if (exported_fd_ < 0) return;
  if (shared_) shared_->is_destroyed = 1;
  ::close(exported_fd_);
}

cudaEvent_t Event::add(std::shared_ptr<Event> event, int fd) {
  if (fd >= 0) {
    void* memory = ::mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED) return nullptr;
    event->shared_.reset(static_cast<Shared*>(memory),
                         [](Shared* mapped) { ::munmap(mapped, sizeof(Shared)); });
  }
  ++counters().events;
  std::lock_guard lock(handles().mutex);
  return handles().events.emplace(handles().next<cudaEvent_t>(), std::move(event)).first->first;
}

cudaEvent_t Event::create(int device, bool is_interprocess) {
  auto event = std::make_shared<Event>(device);
  if (is_interprocess) {
    event->exported_fd_ = ::memfd_create("gpu-emulator-event", MFD_CLOEXEC);
    if (event->exported_fd_ < 0 || ::ftruncate(event->exported_fd_, sizeof(Shared)) != 0) return nullptr;
  }
  return add(event, event->exported_fd_);
}

cudaEvent_t Event::open(int device, const IpcHandle& handle) {
  int fd = handle.open();
  if (fd < 0) return nullptr;
  cudaEvent_t event = add(std::make_shared<Event>(device), fd);
  ::close(fd);
  return event;
}

std::shared_ptr<Event> Event::find(cudaEvent_t handle) {
  std::lock_guard lock(handles().mutex);
  if (auto found = handles().events.find(handle); found != handles().events.end()) return found->second;
  report_violation("an event that was destroyed or never created is used");
  return nullptr;
}

bool Event::destroy(cudaEvent_t handle) {
  std::lock_guard lock(handles().mutex);
  if (!find(handle)) return false;
  handles().events.erase(handle);
  --counters().events;
  return true;
}

bool Event::export_to(IpcHandle& handle) const {
  if (exported_fd_ >= 0) handle = IpcHandle::of(exported_fd_, card_of(device_));
  return exported_fd_ >= 0;
}

void Event::record(Stream& stream) {
  std::uint64_t number = shared_ ? ++shared_->recorded : 0;
  StreamPoint point = stream.enqueue([shared = shared_, number] {
    if (shared) shared->completed = number;
  });
  std::lock_guard lock(mutex_);
  last_record_ = std::move(point);
}

// CUDA Runtime API, cudaIpcOpenEventHandle: using the event after its exporter has destroyed it is undefined.
std::uint64_t Event::last_shared_record() const {
  if (shared_->is_destroyed != 0)
    report_violation("an imported event is used after its exporter destroyed it");
  return shared_->recorded;
}

// CUDA Runtime API, cudaEventRecord: an event that was never recorded stands for no work.
bool Event::is_complete() {
  if (shared_) return shared_->completed >= last_shared_record();
  std::lock_guard lock(mutex_);
  return last_record_.is_reached();
}

// CUDA Runtime API, cudaEventRecord: a wait uses the event's state at the time of the call, and later records
// do not affect it.
void Event::block(Stream& stream) {
  if (shared_) {
    stream.enqueue([shared = shared_, number = last_shared_record()] {
      while (shared->completed < number) std::this_thread::sleep_for(kPollInterval);
    });
    return;
  }
  std::unique_lock lock(mutex_);
  StreamPoint point = last_record_;
  lock.unlock();
  stream.enqueue([point = std::move(point)] { point.wait(); });
}

}  // namespace gpu_emulator
