// Streams and events. Each stream runs its work on a thread of its own. Thread-safe.
#pragma once

#include <cuda_runtime_api.h>

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "tools/gpu_emulator/memory.h"

namespace gpu_emulator {

class Stream;

// A position in a stream. The default value has always been reached.
struct StreamPoint {
  std::shared_ptr<Stream> stream;
  std::uint64_t position = 0;

  bool is_reached() const;
  void wait() const;
};

class Stream : public std::enable_shared_from_this<Stream> {
 public:
  enum class Kind { legacy_default, blocking, non_blocking };

  // Marks the stream whose kernel creates it as waiting. It has no effect on other threads.
  class Waiting {
   public:
    Waiting();
    Waiting(const Waiting&) = delete;
    ~Waiting();
  };

  static cudaStream_t create(int device, Kind kind);
  // The special handles name a stream of `device`. Reports a violation and returns null for an unknown
  // handle.
  static std::shared_ptr<Stream> find(cudaStream_t handle, int device);
  // The work that is queued still runs.
  static bool destroy(cudaStream_t handle);
  // Waits for all streams of the device, or of all devices if it is negative.
  static void synchronize_device(int device);
  // Returns whether each stream of the device is idle or waiting.
  static bool have_settled(int device);

  Stream(int device, Kind kind) : device_(device), kind_(kind) {}
  int device() const { return device_; }
  // The work is discarded if the device has failed.
  StreamPoint enqueue(std::function<void()> work);
  StreamPoint end();

 private:
  friend struct StreamPoint;
  void run(std::uint64_t number);

  const int device_;
  const Kind kind_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> queue_;
  std::uint64_t queued_ = 0, finished_ = 0;
  bool is_destroyed_ = false;
  std::atomic<bool> is_waiting_ = false;
};

class Event {
 public:
  static cudaEvent_t create(int device, bool is_interprocess);
  // Returns null if the handle cannot be opened.
  static cudaEvent_t open(int device, const IpcHandle& handle);
  // Reports a violation and returns null for an unknown handle.
  static std::shared_ptr<Event> find(cudaEvent_t handle);
  static bool destroy(cudaEvent_t handle);

  explicit Event(int device) : device_(device) {}
  Event(const Event&) = delete;
  ~Event();
  int device() const { return device_; }
  bool export_to(IpcHandle& handle) const;
  void record(Stream& stream);
  bool is_complete();
  void block(Stream& stream);

 private:
  struct Shared;
  static cudaEvent_t add(std::shared_ptr<Event> event, int fd);
  std::uint64_t last_shared_record() const;

  const int device_;
  std::mutex mutex_;
  StreamPoint last_record_;
  std::shared_ptr<Shared> shared_;  // of an interprocess event
  int exported_fd_ = -1;
};

}  // namespace gpu_emulator
