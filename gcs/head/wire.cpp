#include "gcs/head/wire.h"

#include "core/control/kj_error.h"
#include "core/os/process.h"
#include "core/programs/manifest_wire.h"

namespace troupe::gcs {
namespace {

std::vector<std::string> texts(capnp::List<capnp::Text>::Reader from) {
  std::vector<std::string> all;
  all.reserve(from.size());
  for (auto one : from) all.push_back(text(one));
  return all;
}

template <class Init>
void write_texts(Init&& init, const std::vector<std::string>& from) {
  auto list = init(static_cast<unsigned>(from.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, text(from[i]));
}

static_assert(static_cast<int>(wire::ActorPhase::PENDING) == static_cast<int>(ActorPhase::pending));
static_assert(static_cast<int>(wire::ActorPhase::DEAD) == static_cast<int>(ActorPhase::dead));

}  // namespace

Resources read(capnp::List<wire::Amount>::Reader from) { return read_resources(from); }

NodeInfo read(wire::NodeInfo::Reader from) {
  return {text(from.getName()),
          text(from.getHostId()),
          from.getPid(),
          text(from.getAddress()),
          read(from.getResources()),
          text(from.getObjectsPath()),
          from.getObjectsPort(),
          from.getExpiresUnixMs(),
          {from.getGpuDistances().begin(), from.getGpuDistances().end()},
          text(from.getUsersObjectsPath()),
          text(from.getIsolationProblem()),
          from.getPrice(),
          from.getIsUnchecked()};
}

std::vector<NodeFault> read(capnp::List<wire::NodeFault>::Reader from) {
  std::vector<NodeFault> all;
  all.reserve(from.size());
  for (auto one : from)
    all.push_back(
        {one.getGpu(), text(one.getCause()), text(one.getReason()), one.getSinceUnixMs(), one.getIsOver()});
  return all;
}

void write(capnp::List<wire::NodeFault>::Builder to, const std::vector<NodeFault>& from) {
  for (unsigned i = 0; i < to.size(); ++i) {
    to[i].setGpu(from[i].gpu);
    to[i].setCause(text(from[i].cause));
    to[i].setReason(text(from[i].reason));
    to[i].setSinceUnixMs(from[i].since);
  }
}

JobInfo read(wire::JobInfo::Reader from) {
  JobInfo info;
  info.job = {from.getJob()};
  info.name = text(from.getName());
  info.executable = text(from.getExecutable());
  info.fingerprint = from.getFingerprint();
  info.arguments = texts(from.getArguments());
  info.environment = texts(from.getEnvironment());
  info.directory = text(from.getDirectory());
  info.host_id = text(from.getHostId());
  info.pid = from.getPid();
  info.manifest = read_manifest(from.getManifest());
  info.owner = text(from.getOwner());
  info.batch_job = {static_cast<std::uint64_t>(from.getBatchJob())};
  if (from.getBatchJob() < 0) {  // A release before 0.4 has stored the record.
    std::string variable = find_variable(info.environment, "TROUPE_JOB").value_or("");
    info.batch_job = {std::strtoull(variable.c_str(), nullptr, 10)};
  }
  return info;
}

std::shared_ptr<ActorSpec> read(wire::ActorSpec::Reader from) {
  auto spec = std::make_shared<ActorSpec>();
  auto args = from.getArgs();
  auto options = from.getOptions();
  spec->actor = {from.getActor()};
  spec->class_name = text(from.getClassName());
  spec->args.assign(reinterpret_cast<const char*>(args.begin()), args.size());
  spec->owner = {from.getOwner()};
  spec->name = text(options.getName());
  spec->detached = options.getDetached();
  spec->get_or_create = options.getGetOrCreate();
  spec->isolation = options.getIsolation() == wire::Isolation::LIGHT ? Isolation::light : Isolation::process;
  spec->resources = read(options.getResources());
  spec->node = text(options.getNode());
  spec->max_restarts = options.getMaxRestarts();
  if (options.hasDurability()) spec->durability = read_durability(options.getDurability());
  spec->partitioning = read_partitioning(options);
  spec->follows_owner = options.getFollowsOwner();
  spec->restart_window = options.getRestartWindow();
  spec->shared = options.getShared();
  spec->pinned = options.getPinned();
  spec->threads = options.getThreads();
  spec->environment = texts(options.getEnvironment());
  spec->user = text(from.getUser());
  spec->queue = text(from.getQueue());
  // 0 is any: one below it in unsigned numbers.
  spec->seat = {{options.getGang()}, options.getBundle() - 1, options.getElsewhere()};
  return spec;
}

void write(wire::NodeInfo::Builder to, const NodeInfo& from) {
  to.setName(text(from.name));
  to.setHostId(text(from.host_id));
  to.setPid(from.pid);
  to.setAddress(text(from.address));
  write_amounts([&](unsigned n) { return to.initResources(n); }, from.resources);
  if (!from.objects_path.empty()) to.setObjectsPath(text(from.objects_path));
  to.setObjectsPort(from.objects_port);
  to.setRunsJobs(true);
  to.setExpiresUnixMs(from.expires);
  to.setSupportsUsers(true);
  to.setPrice(from.price);
  to.setIsUnchecked(from.is_unchecked);
  to.setChangesTasks(true);
  to.setSignalsSteps(true);
  if (!from.users_objects_path.empty()) to.setUsersObjectsPath(text(from.users_objects_path));
  if (!from.isolation_problem.empty()) to.setIsolationProblem(text(from.isolation_problem));
  if (!from.gpu_distances.empty()) to.setGpuDistances({from.gpu_distances.data(), from.gpu_distances.size()});
}

void write(wire::JobInfo::Builder to, const JobInfo& from) {
  to.setJob(from.job.value);
  to.setName(text(from.name));
  to.setExecutable(text(from.executable));
  to.setFingerprint(from.fingerprint);
  write_texts([&](unsigned n) { return to.initArguments(n); }, from.arguments);
  write_texts([&](unsigned n) { return to.initEnvironment(n); }, from.environment);
  to.setDirectory(text(from.directory));
  if (!from.manifest.files.empty()) write_manifest(to.initManifest(), from.manifest);
  if (!from.owner.empty()) to.setOwner(text(from.owner));
  to.setHostId(text(from.host_id));
  to.setPid(from.pid);
  to.setHasOutbox(true);
  to.setBatchJob(static_cast<std::int64_t>(from.batch_job.value));
}

void write(wire::ActorSpec::Builder to, const ActorSpec& from) {
  to.setActor(from.actor.value);
  to.setClassName(text(from.class_name));
  to.setArgs(capnp::Data::Reader(reinterpret_cast<const capnp::byte*>(from.args.data()), from.args.size()));
  to.setOwner(from.owner.value);
  if (!from.user.empty()) to.setUser(text(from.user));
  if (!from.queue.empty()) to.setQueue(text(from.queue));
  auto options = to.initOptions();
  if (!from.name.empty()) options.setName(text(from.name));
  options.setDetached(from.detached);
  options.setGetOrCreate(from.get_or_create);
  options.setIsolation(wire_isolation(from.isolation));
  if (!from.resources.empty()) {
    write_amounts([&](unsigned n) { return options.initResources(n); }, from.resources);
  }
  if (!from.node.empty()) options.setNode(text(from.node));
  options.setMaxRestarts(from.max_restarts);
  if (from.durability) write_durability(options.initDurability(), *from.durability);
  if (from.partitioning.count > 0) write_partitioning(options.initPartitioning(), from.partitioning);
  options.setFollowsOwner(from.follows_owner);
  options.setRestartWindow(from.restart_window);
  options.setShared(from.shared);
  options.setPinned(from.pinned);
  options.setThreads(from.threads);
  if (!from.environment.empty())
    write_texts([&](unsigned n) { return options.initEnvironment(n); }, from.environment);
  options.setGang(from.seat.gang.value);
  options.setBundle(from.seat.bundle + 1);
  options.setElsewhere(from.seat.elsewhere);
}

void write(wire::ActorState::Builder to, const ActorState& from) {
  to.setActor(from.actor.value);
  to.setIncarnation(from.incarnation);
  to.setPhase(wire_phase(from.phase));
  if (from.endpoint) write_endpoint(to.initEndpoint(), *from.endpoint);
  if (from.failure) write_failure(to.initFailure(), *from.failure);
  if (from.spec) to.setClassName(text(from.spec->class_name));
  to.setInfeasible(from.infeasible);
  to.setDurable(from.spec && from.spec->durability);
  to.setStopped(from.is_stopped);
  if (from.spec) to.setPartitions(from.spec->partitions());
}

}  // namespace troupe::gcs
