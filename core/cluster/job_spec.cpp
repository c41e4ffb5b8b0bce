#include "core/cluster/job_spec.h"

#include <initializer_list>

#include "core/cluster/wire.h"

namespace troupe {
namespace {

static_assert(static_cast<int>(wire::JobLaunch::GPU) == static_cast<int>(JobLaunch::gpu));
static_assert(static_cast<int>(wire::BatchState::STOPPED) == static_cast<int>(JobState::stopped));
static_assert(static_cast<int>(wire::WaitReason::BEGIN_TIME) == static_cast<int>(WaitReason::begin_time));
static_assert(static_cast<int>(wire::AttemptCause::REQUEUED) == static_cast<int>(AttemptCause::requeued));

template <class Enum>
const char* enumerator_name(Enum value, std::initializer_list<const char*> names) {
  auto index = static_cast<std::size_t>(value);
  return index < names.size() ? names.begin()[index] : "unknown";
}

std::string string_from(capnp::Text::Reader from) { return {from.cStr(), from.size()}; }

void write_data_list(capnp::List<capnp::Data>::Builder to, const std::vector<std::string>& from) {
  for (unsigned i = 0; i < to.size(); ++i) to.set(i, data_of(from[i]));
}

void write_job_ids(capnp::List<std::uint64_t>::Builder to, const std::vector<JobId>& from) {
  for (unsigned i = 0; i < to.size(); ++i) to.set(i, from[i].value);
}

}  // namespace

const char* name_of(JobLaunch launch) { return enumerator_name(launch, {"once", "node", "gpu"}); }

const char* name_of(JobState state) {
  return enumerator_name(state, {"waiting", "running", "stopping", "succeeded", "failed", "stopped"});
}

const char* name_of(WaitReason reason) {
  return enumerator_name(reason, {"none", "held", "dependency", "array_limit", "retry_delay", "resources",
                                  "queue_limit", "new_nodes", "unusable_nodes", "infeasible", "begin_time"});
}

const char* name_of(AttemptCause cause) {
  return enumerator_name(
      cause, {"none", "exited", "time_limit", "out_of_memory", "node_lost", "stopped", "not_started",
              "killed", "preempted", "drained", "overran_estimate", "requeued"});
}

JobSpec read_job_spec(wire::JobSpec::Reader from) {
  JobSpec spec{.name = string_from(from.getName()),
               .user = string_from(from.getUser()),
               .workdir = bytes_of(from.getWorkdir()),
               .tree = string_from(from.getTree()),
               .upload_name = string_from(from.getUploadName()),
               .resources = read_resources(from.getResources()),
               .nodes = from.getNodes(),
               .launch = static_cast<JobLaunch>(from.getLaunch()),
               .queue = string_from(from.getQueue()),
               .priority = from.getPriority(),
               .estimate = from.getEstimateMs(),
               .time_limit = from.getTimeLimitMs(),
               .grace = from.getGraceMs(),
               .retries = from.getRetries(),
               .preemptible = from.getPreemptible(),
               .output = bytes_of(from.getOutput()),
               .error = bytes_of(from.getError()),
               .array_limit = from.getArrayLimit(),
               .interactive = from.getInteractive(),
               .topology = read_topology(from.getTopology()),
               .owner = string_from(from.getOwner()),
               .begin = from.getBeginUnixMs(),
               .is_slurm_script = from.getIsSlurmScript(),
               .requirements = bytes_of(from.getRequirements()),
               .image = bytes_of(from.getImage()),
               .no_requeue = from.getNoRequeue(),
               .comment = from.getComment().cStr(),
               .is_singleton = from.getIsSingleton(),
               .script_path = bytes_of(from.getScriptPath())};
  for (auto word : from.getCommand()) spec.command.push_back(bytes_of(word));
  for (auto entry : from.getEnvironment()) spec.environment.push_back(bytes_of(entry));
  for (std::uint64_t id : from.getAfter()) spec.after.push_back({id});
  for (std::uint64_t id : from.getAfterAny()) spec.after_any.push_back({id});
  for (std::uint64_t id : from.getAfterFailure()) spec.after_failure.push_back({id});
  for (auto name : from.getExcludedNodes()) spec.excluded_nodes.push_back(string_from(name));
  for (auto name : from.getAllowedNodes()) spec.allowed_nodes.push_back(string_from(name));
  spec.takes_whole_nodes = from.getTakesWholeNodes();
  return spec;
}

void write_job_spec(wire::JobSpec::Builder to, const JobSpec& from) {
  to.setName(from.name);
  to.setUser(from.user);
  write_data_list(to.initCommand(from.command.size()), from.command);
  to.setWorkdir(data_of(from.workdir));
  write_data_list(to.initEnvironment(from.environment.size()), from.environment);
  to.setTree(from.tree);
  to.setUploadName(from.upload_name);
  write_amounts([&](unsigned size) { return to.initResources(size); }, from.resources);
  to.setNodes(from.nodes);
  to.setLaunch(static_cast<wire::JobLaunch>(from.launch));
  to.setQueue(from.queue);
  to.setPriority(from.priority);
  to.setEstimateMs(from.estimate);
  to.setTimeLimitMs(from.time_limit);
  to.setGraceMs(from.grace);
  to.setRetries(from.retries);
  to.setPreemptible(from.preemptible);
  to.setOutput(data_of(from.output));
  to.setError(data_of(from.error));
  write_job_ids(to.initAfter(from.after.size()), from.after);
  if (!from.after_any.empty()) write_job_ids(to.initAfterAny(from.after_any.size()), from.after_any);
  if (!from.after_failure.empty())
    write_job_ids(to.initAfterFailure(from.after_failure.size()), from.after_failure);
  to.setBeginUnixMs(from.begin);
  if (!from.excluded_nodes.empty())
    write_texts(to.initExcludedNodes(from.excluded_nodes.size()), from.excluded_nodes);
  if (!from.allowed_nodes.empty())
    write_texts(to.initAllowedNodes(from.allowed_nodes.size()), from.allowed_nodes);
  to.setTakesWholeNodes(from.takes_whole_nodes);
  to.setIsSlurmScript(from.is_slurm_script);
  if (!from.requirements.empty()) to.setRequirements(data_of(from.requirements));
  if (!from.image.empty()) to.setImage(data_of(from.image));
  to.setNoRequeue(from.no_requeue);
  if (!from.comment.empty()) to.setComment(from.comment);
  if (!from.script_path.empty()) to.setScriptPath(data_of(from.script_path));
  to.setIsSingleton(from.is_singleton);
  to.setArrayLimit(from.array_limit);
  to.setInteractive(from.interactive);
  if (!from.topology.empty()) write_topology(to.initTopology(), from.topology);
  if (!from.owner.empty()) to.setOwner(from.owner);
}

JobAttempt read_attempt(wire::Attempt::Reader from) {
  JobAttempt attempt{.number = from.getNumber(),
                     .tasks = from.getTasks(),
                     .started = from.getStartedUnixMs(),
                     .ended = from.getEndedUnixMs(),
                     .cause = static_cast<AttemptCause>(from.getCause()),
                     .status = from.getStatus(),
                     .message = string_from(from.getMessage()),
                     .failed_node = string_from(from.getFailedNode()),
                     .last_lines = bytes_of(from.getLastLines())};
  for (auto node : from.getNodes()) attempt.nodes.push_back(string_from(node));
  if (from.hasUse()) attempt.use = read_attempt_use(from.getUse());
  return attempt;
}

void write_attempt(wire::Attempt::Builder to, const JobAttempt& from, bool has_use) {
  to.setNumber(from.number);
  auto nodes = to.initNodes(from.nodes.size());
  for (unsigned i = 0; i < nodes.size(); ++i) nodes.set(i, from.nodes[i]);
  to.setTasks(from.tasks);
  to.setStartedUnixMs(from.started);
  to.setEndedUnixMs(from.ended);
  to.setCause(static_cast<wire::AttemptCause>(from.cause));
  to.setStatus(from.status);
  to.setMessage(from.message);
  if (!from.failed_node.empty()) to.setFailedNode(from.failed_node);
  if (!from.last_lines.empty()) to.setLastLines(data_of(from.last_lines));
  if (has_use && !from.use.tasks.empty()) write_attempt_use(to.initUse(), from.use);
}

}  // namespace troupe
