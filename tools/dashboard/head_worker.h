// The dashboard's connection to the head. It runs the users' requests, and notifies subscribers of changes.
// In a busy cluster, it delays notifications so that the resulting queries take a fortieth of its time.
//
// Owner: the dashboard. Thread: any may call it. A thread of its own communicates with the head.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "core/config/head_client.h"
#include "core/http/server.h"

namespace troupe::tools {

class HeadWorker {
 public:
  explicit HeadWorker(std::string head) : head_(std::move(head)), thread_([this] { run(); }) {}
  ~HeadWorker();
  HeadWorker(const HeadWorker&) = delete;
  HeadWorker& operator=(const HeadWorker&) = delete;

  // If the task throws, the exception's message is the reason for the failure.
  using Task = std::function<void(HeadClient& client)>;
  void act(Task task, std::function<void(const std::string& why)> failed);
  // The stream receives a higher number after each change. Returns false if there are too many streams.
  bool follow(HttpStream stream);

 private:
  using Clock = std::chrono::steady_clock;
  struct Act {
    Task task;
    std::function<void(const std::string&)> failed;
  };
  void run();
  void act_now(const Act& act);
  void poll_changes(HeadClient& client);

  std::string head_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Act> acts_;
  std::vector<HttpStream> streams_;
  std::uint64_t number_ = 0;
  bool ends_ = false;
  // Only the worker's thread uses these.
  std::unique_ptr<HeadClient> client_;
  std::uint64_t tables_ = 0, reports_ = 0;  // Their values at the last notification.
  Clock::time_point notified_at_{}, tables_notified_at_{};
  Clock::duration spent_{};  // The time spent on tasks since the last notification.
  std::thread thread_;       // It is last, because it uses the other members.
};

}  // namespace troupe::tools
