// A head that was restored from a backup is older than its nodes, which may run tasks that it does not know.
// These keep running, and their node takes no other work meanwhile, because the head cannot tell what they
// use.
#include <fmt/core.h>

#include <algorithm>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr Time kUnknownTaskGrace = 10'000;

}  // namespace

// A task from before the oldest record belongs to an earlier cluster that has used the node's directory.
bool ControlStore::is_newer_than_records(const TaskKey& task) const {
  const BatchJob* job = batch_.job(task.job);
  if (oldest_record_ == 0 || task.started < oldest_record_) return false;
  return job == nullptr || task.attempt > job->starts ||
         (task.attempt == job->starts && task.started != job->history.back().started);
}

void ControlStore::reconcile_unexpected_task(NodeId id, const TaskKey& task, Actions& out) {
  const BatchJob* job = batch_.job(task.job);
  NodeRecord& node = nodes_.at(id);
  bool is_newer = is_newer_than_records(task);
  bool is_kept = is_newer && (job == nullptr || (!job->is_running() && job->state != JobState::stopped));
  is_older_than_nodes_ = is_older_than_nodes_ || is_newer;
  if (is_kept) {
    auto counter = static_cast<int>(Counter::job);
    if (task.job.value >= next_[counter]) next_[counter] = limits_[counter] = task.job.value + 1;
    node.unknown_tasks.insert(task);
    update_openness(id);
    if (job != nullptr)
      batch_.hold_back(
          task.job, fmt::format("node {} has run it since the head's state was saved", node.info.name), now_);
  } else {
    // An attempt that was replaced must not write its checkpoint beside the new one.
    bool is_replaced = job != nullptr && (!job->is_finished() || job->starts > task.attempt);
    out.push_back({turn_, StopTask{id, task, is_replaced ? 0 : kUnknownTaskGrace}});
    if (job != nullptr && !is_newer) return;
  }
  std::string what = fmt::format("the head has no record of attempt {}, which node {} has started; {}",
                                 task.attempt, node.info.name, is_kept ? "it continues" : "it is stopped");
  out.push_back({0, JobUpdate{task.job, false, true, std::move(what), node.info.name, true}});
}

void ControlStore::report_unknown_task(NodeId id, const TaskStatus& status, Actions& out) {
  auto node = nodes_.find(id);
  if (status.cause == AttemptCause::none || node == nodes_.end() ||
      node->second.unknown_tasks.erase(status.key) == 0)
    return;
  update_openness(id);
  bool has_failed = status.cause != AttemptCause::exited || status.status != 0;
  out.push_back({0, JobUpdate{status.key.job, false, has_failed,
                              fmt::format("attempt {}, of which the head has no record, {}",
                                          status.key.attempt, status.message),
                              node->second.info.name}});
}

bool ControlStore::stop_unknown_tasks(JobId job, Actions& out) {
  if (!is_older_than_nodes_) return false;
  bool has_any = false;
  for (const auto& [id, node] : nodes_) {
    for (const TaskKey& task : node.unknown_tasks) {
      if (task.job != job) continue;
      out.push_back({turn_, StopTask{id, task, kUnknownTaskGrace}});
      has_any = true;
    }
  }
  return has_any;
}

}  // namespace troupe::gcs
