#include "actors/jobs/records.h"

#include <utility>
#include "core/cluster/wire.h"

namespace troupe::tools {
namespace {

// The job's actors can request its labels too, so a bundle reserves plenty of each.
constexpr std::int64_t kLabelAmount = 10'000;

void write_data_list(capnp::List<capnp::Data>::Builder to, const std::vector<std::string>& from) {
  for (unsigned i = 0; i < to.size(); ++i) to.set(i, data_of(from[i]));
}

JobAttempt read_attempt(wire::Attempt::Reader from) {
  JobAttempt out{.number = from.getNumber(),
                 .tasks = from.getTasks(),
                 .started_ms = from.getStartedUnixMs(),
                 .ended_ms = from.getEndedUnixMs(),
                 .cause = from.getCause(),
                 .status = from.getStatus(),
                 .message = from.getMessage().cStr(),
                 .failed_node = from.getFailedNode().cStr(),
                 .last_lines = bytes_of(from.getLastLines())};
  for (auto node : from.getNodes()) out.nodes.emplace_back(node.cStr());
  return out;
}

}  // namespace

JobSpec read_job_spec(wire::JobSpec::Reader from) {
  JobSpec out{.name = from.getName().cStr(),
              .user = from.getUser().cStr(),
              .workdir = bytes_of(from.getWorkdir()),
              .tree = from.getTree().cStr(),
              .nodes = from.getNodes(),
              .launch = from.getLaunch(),
              .queue = from.getQueue().cStr(),
              .priority = from.getPriority(),
              .estimate_ms = from.getEstimateMs(),
              .time_limit_ms = from.getTimeLimitMs(),
              .grace_ms = from.getGraceMs(),
              .retries = from.getRetries(),
              .preemptible = from.getPreemptible(),
              .output = bytes_of(from.getOutput()),
              .error = bytes_of(from.getError()),
              .array_limit = from.getArrayLimit(),
              .interactive = from.getInteractive()};
  out.topology = read_topology(from.getTopology());
  if (out.queue.empty()) out.queue = "default";
  for (auto word : from.getCommand()) out.command.push_back(bytes_of(word));
  for (auto amount : from.getResources()) out.resources.set_units(amount.getName().cStr(), amount.getUnits());
  for (std::uint64_t id : from.getAfter()) out.after.push_back(id);
  return out;
}

void write_job_spec(wire::JobSpec::Builder to, const JobSpec& from) {
  to.setName(from.name);
  to.setUser(from.user);
  write_data_list(to.initCommand(static_cast<unsigned>(from.command.size())), from.command);
  to.setWorkdir(data_of(from.workdir));
  write_data_list(to.initEnvironment(static_cast<unsigned>(from.environment.size())), from.environment);
  to.setTree(from.tree);
  to.setUploadName(from.upload_name);
  auto amounts = to.initResources(static_cast<unsigned>(from.resources.all().size()));
  for (unsigned i = 0; i < amounts.size(); ++i) {
    amounts[i].setName(from.resources.all()[i].first);
    amounts[i].setUnits(from.resources.all()[i].second);
  }
  to.setNodes(from.nodes);
  to.setLaunch(from.launch);
  to.setQueue(from.queue);
  to.setPriority(from.priority);
  to.setEstimateMs(from.estimate_ms);
  to.setTimeLimitMs(from.time_limit_ms);
  to.setGraceMs(from.grace_ms);
  to.setRetries(from.retries);
  to.setPreemptible(from.preemptible);
  to.setOutput(data_of(from.output));
  to.setError(data_of(from.error));
  to.setAfter(kj::arrayPtr(from.after.data(), from.after.size()));
  to.setArrayLimit(from.array_limit);
  to.setInteractive(from.interactive);
  if (!from.topology.empty()) write_topology(to.initTopology(), from.topology);
}

BatchJob read_batch_job(wire::BatchJob::Reader from, std::shared_ptr<const JobSpec> spec) {
  BatchJob out{.id = from.getJob(),
               .submission = from.getSubmission(),
               .spec = std::move(spec),
               .array_index = from.getArrayIndex(),
               .state = from.getState(),
               .held = from.getHeld(),
               .reason = from.getReason().cStr(),
               .status = from.getStatus(),
               .attempts = from.getAttempts(),
               .starts = from.getStarts(),
               .submitted_ms = from.getSubmittedUnixMs(),
               .began_ms = from.getBeganUnixMs(),
               .ended_ms = from.getEndedUnixMs(),
               .run_ms = from.getRunMs()};
  for (auto attempt : from.getHistory()) out.history.push_back(read_attempt(attempt));
  return out;
}

void require_label(JobSpec& spec, const std::string& label) {
  spec.resources.set_units(label, kLabelAmount * Resources::kOne);
}

}  // namespace troupe::tools
