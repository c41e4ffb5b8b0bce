// The dashboard's connection to the head: does what visitors ask for, and tells those who follow when
// something has changed: at once, and in a busy cluster so seldom that their questions take a fortieth of its
// time.
//
// Owner: the dashboard. Thread: one of its own talks to the head; calls may come from any.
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

  // What the task throws is the reason.
  using Task = std::function<void(HeadClient& client)>;
  void act(Task task, std::function<void(const std::string& why)> failed);
  // Told a higher number after each change. False: there are enough of them.
  bool follow(HttpStream stream);

 private:
  using Clock = std::chrono::steady_clock;
  struct Act {
    Task task;
    std::function<void(const std::string&)> failed;
  };
  void run();
  void act_now(const Act& act);
  void look(HeadClient& client);

  std::string head_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Act> acts_;
  std::vector<HttpStream> streams_;
  std::uint64_t number_ = 0;
  bool ends_ = false;
  // Of the thread alone.
  std::unique_ptr<HeadClient> client_;
  std::uint64_t tables_ = 0, reports_ = 0;  // as they were last told
  Clock::time_point told_at_{}, tables_told_at_{};
  Clock::duration spent_{};  // since it last told
  std::thread thread_;       // last: it uses all else
};

}  // namespace troupe::tools
