#include "runtime/agent/tasks/task_id.h"

#include <fmt/core.h>

#include <sstream>

namespace troupe::node_tasks {

TaskId TaskId::read(wire::TaskKey::Reader from) {
  return {from.getJob(), from.getAttempt(), from.getRank(), from.getStartedUnixMs()};
}

void TaskId::write(wire::TaskKey::Builder to) const {
  to.setJob(job);
  to.setAttempt(attempt);
  to.setRank(rank);
  to.setStartedUnixMs(started_unix_ms);
}

std::string TaskId::name() const { return fmt::format("{}.{}.{}.{}", job, attempt, rank, started_unix_ms); }

std::optional<TaskId> TaskId::parse(const std::string& name) {
  TaskId id;
  char dot = 0;
  std::istringstream in(name);
  in >> id.job >> dot >> id.attempt >> dot >> id.rank >> dot >> id.started_unix_ms;
  if (!in || id.name() != name) return std::nullopt;
  return id;
}

}  // namespace troupe::node_tasks
