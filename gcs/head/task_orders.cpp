#include "gcs/head/task_orders.h"

#include "core/control/kj_error.h"
#include "gcs/head/job_wire.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {

void write_task(wire::Task::Builder to, const HeadState& head, const TaskKey& task) {
  const ControlStore& core = head.core();
  const BatchJob& job = *core.batch().job(task.job);
  write(to.initKey(), task);
  write(to.initSpec(), core.batch().spec(job), Secrets::included);
  to.setGang(job.gang.value);
  if (const Part* part = core.placement().bundles().part(job.gang, task.rank)) {
    auto gpus = to.initGpus(part->gpus.size());
    for (unsigned i = 0; i < gpus.size(); ++i) gpus.set(i, part->gpus[i]);
  }
  to.setArrayJob(job.array_index < 0 ? 0 : job.submission.value);
  to.setArrayIndex(job.array_index);
  if (const NodeRecord* first = core.node(job.places.front().node))
    to.setMasterAddress(text(first->info.address));
  to.setMasterPort(job.port);
  to.setAgentTimeoutMs(core.batch().options().node_timeout);
  to.setAppendsOutput(job.has_started_before(task.rank));
  if (core.batch().spec(job).is_slurm_script) {
    const std::vector<std::string>& nodes = job.history.back().nodes;
    auto names = to.initNodeNames(nodes.size());
    for (unsigned i = 0; i < names.size(); ++i) names.set(i, text(nodes[i]));
  }
  if (!core.batch().spec(job).owner.empty()) head.access().write_owner(to.initOwner(), job.id);
}

void send_order(HeadState& head, const RunTask& order) {
  NodeOutbox* node = head.node(order.node);
  if (node == nullptr || !head.core().batch().expects(order.task)) return;
  auto request = node->agent().castAs<wire::TaskAgent>().runTaskRequest();
  write_task(request.initTask(), head, order.task);
  head.background(request.send().ignoreResult().catch_([&head, order](kj::Exception&& failure) {
    Error error = error_of(failure);
    if (connection_lost(failure) || error.kind == ErrorKind::unavailable) return;
    TaskStatus status{order.task, AttemptCause::node_lost, kNoStatus,
                      "it cannot start jobs: " + error.message};
    head.apply_later(TasksReported{0, order.node, {std::move(status)}});
  }));
}

void send_order(HeadState& head, const LimitTask& order) {
  NodeOutbox* node = head.node(order.node);
  const JobTable& batch = head.core().batch();
  if (node == nullptr || !batch.expects(order.task)) return;
  auto request = node->agent().castAs<wire::TaskAgent>().changeTaskRequest();
  write(request.initKey(), order.task);
  request.setTimeLimitMs(batch.spec(*batch.job(order.task.job)).time_limit);
  head.background(request.send().ignoreResult());
}

void send_order(HeadState& head, const StopTask& order) {
  NodeOutbox* node = head.node(order.node);
  if (node == nullptr) return;
  auto request = node->agent().castAs<wire::TaskAgent>().stopTaskRequest();
  write(request.initKey(), order.task);
  request.setGraceMs(order.grace);
  head.background(request.send().ignoreResult());
}

}  // namespace troupe::gcs
