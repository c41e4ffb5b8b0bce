// Reports tasks to the head. At most one report is in flight. A task is reported at once when it has ended or
// reserved a port, and otherwise once a second if it is new to the head, its log has grown or its use was
// measured again. A failed report is repeated after a second.
//
// Owner: TaskHost. Thread: the control thread. Logs are read on the given background thread.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/control/background.h"
#include "core/control/executor.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/agent/tasks/task_log.h"

namespace troupe::node_tasks {

class TaskReporter {
 public:
  // `on_acknowledged` is called when a head has stored a task's result. The reporter has forgotten it by
  // then.
  TaskReporter(Executor& loop, Background& reader, std::function<void(const TaskId&)> on_acknowledged)
      : loop_(loop), reader_(reader), on_acknowledged_(std::move(on_acknowledged)) {}

  void add(const TaskId& id, std::string directory, std::uint16_t port, std::vector<unsigned> gpus = {});
  void ended(const TaskId& id, TaskResult result);
  bool has(const TaskId& id) const { return entries_.contains(id); }
  std::vector<TaskId> tasks() const;

  // Reports everything again to this head.
  void connect(wire::Membership::Client membership);
  void disconnect();
  std::weak_ptr<void> connection() const { return connection_; }  // It expires with the current head.
  // Notifies the head that the node starts no more tasks.
  void close();
  // Must be called once a second.
  void tick();

  // Resolves when the head has acknowledged all results and close(), when there is no head, or when the head
  // has acknowledged nothing for two seconds. The reporter must outlive the promise.
  kj::Promise<void> drain();

 private:
  struct Entry {
    TaskId id;
    std::string directory;
    std::uint16_t port = 0;
    std::vector<unsigned> gpus;
    std::chrono::steady_clock::time_point added = std::chrono::steady_clock::now();
    std::optional<TaskResult> result;
    // What the current head has acknowledged. There is no stamp if it does not know the task.
    std::optional<LogStamp> stamp;
    std::uint64_t log_size = 0;
    TaskUse use;

    bool is_urgent() const { return result || (port != 0 && !stamp); }
  };
  struct Status {
    Entry entry;
    std::string log_tail;
  };
  struct Report {
    std::vector<Status> statuses;
    bool is_complete = true;
  };

  static TaskUse latest_use(const Entry& entry);
  static Report collect(const std::vector<Entry>& entries);
  bool has_urgent_update() const;
  void flush();
  kj::Promise<void> send(Report report);
  void acknowledge(const Report& report);
  void wake_waiter();

  Executor& loop_;
  Background& reader_;
  std::function<void(const TaskId&)> on_acknowledged_;
  std::map<TaskId, Entry> entries_;
  kj::Maybe<wire::TaskMembership::Client> head_;
  std::shared_ptr<int> connection_;  // Expires with `head_`, which invalidates the report in flight.
  bool is_busy_ = false;             // A report is in flight or waits for its retry.
  bool is_scan_due_ = false;         // The next report also covers the tasks that are not urgent.
  bool is_closed_ = false;
  bool head_knows_closed_ = false;
  kj::Own<kj::PromiseFulfiller<bool>> waiter_;
};

}  // namespace troupe::node_tasks
