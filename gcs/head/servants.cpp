#include "gcs/head/servants.h"

#include <algorithm>
#include <map>

#include "core/control/recovery_wire.h"
#include "gcs/head/cancellation.h"

#include "core/blobs/blob_servant.h"
#include "core/control/kj_error.h"
#include "core/control/release_wire.h"
#include "gcs/head/job_wire.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {

namespace {

// A node that hangs does not hold up the end of a program for longer.
constexpr auto kOutputPatience = 2 * kj::SECONDS;
// Nor do actors that take long to end; more than their node gives them.
constexpr auto kLeavePatience = 6 * kj::SECONDS, kLook = 2 * kj::MILLISECONDS;
constexpr Time kMaxUpgradeTimeout = Time{1} << 40;  // Longer ones would overflow the timer.

// A light actor that was killed is dead at once, while its destructor may still run in one of them.
bool has_ending_workers(const ControlStore& core, JobId job, const std::vector<NodeId>& nodes) {
  for (NodeId id : nodes) {
    const NodeRecord* node = core.node(id);
    if (node == nullptr || node->phase != NodePhase::alive) continue;
    for (ProcessId one : node->processes) {
      const ProcessRecord* process = core.process(one);
      if (process != nullptr && process->job == job && process->ending != 0) return true;
    }
  }
  return false;
}

// Resolves when nothing runs of the job but what outlives it, or at the limit.
kj::Promise<void> job_over(std::weak_ptr<HeadState> weak, JobId id, std::vector<NodeId> nodes,
                           kj::TimePoint limit) {
  auto head = weak.lock();
  if (!head || head->timer().now() >= limit) return kj::READY_NOW;
  const JobRecord* job = head->core().job(id);
  const ActorRecord* left = job != nullptr ? job->actors.first() : nullptr;
  while (left != nullptr && head->core().outlives_job(*left)) left = left->in_job.next;
  if (left == nullptr && (job == nullptr || job->ended) && !has_ending_workers(head->core(), id, nodes))
    return kj::READY_NOW;
  return head->timer().afterDelay(kLook).then(
      [weak, id, nodes = std::move(nodes), limit] { return job_over(weak, id, nodes, limit); });
}

}  // namespace

void HeadServant::admit_node(const NodeInfo& info) const {
  if (head().options().requires_tls && !has_certificate_)
    deny("node " + info.name, "a node must present a TLS certificate of the cluster's certificate authority");
}

kj::Promise<void> HeadServant::join(JoinContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  NodeInfo info = read(params.getInfo());
  require_compatible({"this node"}, params.getInfo().getRelease(), {"the head"});
  admit_node(info);
  std::vector<JobId> jobs;
  for (auto job : params.getJobs()) jobs.push_back({job});
  NodeId was{params.getWas()};
  std::vector<TaskKey> tasks;
  for (auto task : params.getTasks()) tasks.push_back(read(task));
  auto agent = params.getAgent();
  context.releaseParams();
  // Registered with the answer itself: commands to the node may follow in the same turn.
  return head()
      .ask(
          [&](RequestId request) {
            return NodeJoin{request, std::move(info), std::move(jobs), was, std::move(tasks)};
          },
          [head = &head(), agent = kj::mv(agent)](const Answer& answer) mutable {
            head->add_node(std::get<NodeJoined>(answer).node, kj::mv(agent));
          })
      .then([this, context](kj::Own<Answer>&& answer) mutable {
        const auto& joined = std::get<NodeJoined>(*answer);
        auto results = context.getResults();
        results.setNode(joined.node.value);
        write_current_release(results.initRelease());
        results.setName(text(joined.name));
        results.setMembership(kj::heap<MembershipServant>(head_, joined.node, head().node(joined.node)));
      });
}

kj::Promise<void> HeadServant::openJob(OpenJobContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  JobInfo info = read(params.getInfo());
  require_compatible(PeerRole::program("this program"), params.getInfo().getRelease(), {"the head"});
  info.owner = caller().user;
  if (const JobRecord* known = head().core().job(info.job);
      known != nullptr && known->info.owner != info.owner)
    deny("job " + to_string(info.job), "only its owner can reconnect to a job");
  auto client = params.getClient();
  context.releaseParams();
  auto generation = std::make_shared<std::uint64_t>(0);
  return head()
      .ask([&](RequestId request) { return JobOpen{request, std::move(info)}; },
           [head = &head(), client = kj::mv(client), generation](const Answer& answer) mutable {
             *generation = head->add_client(std::get<JobOpened>(answer).process, kj::mv(client));
           })
      .then([this, context, generation](kj::Own<Answer>&& answer) mutable {
        const auto& opened = std::get<JobOpened>(*answer);
        auto results = context.getResults();
        results.setJob(opened.job.value);
        if (!opened.returned)
          audit("run", "job " + to_string(opened.job), describe_job(head().core(), opened.job));
        write_current_release(results.initRelease());
        results.setProcess(opened.process.value);
        results.setSession(kj::heap<SessionServant>(head_, claim(), opened.job, opened.process, *generation));
      });
}

kj::Promise<void> HeadServant::admin(AdminContext context) {
  context.getResults().setAdmin(kj::heap<AdminServant>(head_, claim()));
  return kj::READY_NOW;
}

kj::Promise<void> HeadServant::blobs(BlobsContext context) {
  context.getResults().setStore(kj::heap<Guarded<BlobServant>>(head_, claim(), caller().user));
  return kj::READY_NOW;
}

kj::Promise<void> HeadServant::programFile(ProgramFileContext context) {
  JobId job{context.getParams().getJob()};
  require(Access::own, job);
  auto blob = head().program_files(job).blob_of(job, context.getParams().getIndex());
  return blob.then(
      [context](const std::string& hash) mutable { context.getResults().setBlob(hash.c_str()); });
}

kj::Promise<void> HeadServant::alive(AliveContext context) {
  context.getResults().setSure(head().sure());
  context.getResults().setHead(head().number());
  return kj::READY_NOW;
}

MembershipServant::~MembershipServant() {
  if (auto head = head_.lock()) head->node_gone(node_, peer_, "its connection was closed");
}

void MembershipServant::report_one(wire::NodeEvent::Reader event) {
  switch (event.which()) {
    case wire::NodeEvent::ACTOR_ALIVE: {
      auto alive = event.getActorAlive();
      head().apply(ActorAlive{node_,
                              {alive.getOf().getActor()},
                              alive.getOf().getIncarnation(),
                              read_endpoint(alive.getEndpoint())});
      break;
    }
    case wire::NodeEvent::ACTOR_FAILED: {
      auto failed = event.getActorFailed();
      head().apply(ActorFailed{node_,
                               {failed.getOf().getActor()},
                               failed.getOf().getIncarnation(),
                               std::make_shared<Error>(read_failure(failed.getFailure()))});
      break;
    }
    case wire::NodeEvent::PROCESS_ENDED: {
      auto ended = event.getProcessEnded();
      head().apply(ProcessEnded{node_,
                                {ended.getProcess()},
                                std::make_shared<Error>(read_failure(ended.getFailure())),
                                ended.getCannotRun()});
      break;
    }
    case wire::NodeEvent::OUTPUT: {
      auto output = event.getOutput();
      const JobRecord* job = head().core().job({output.getJob()});
      const NodeRecord* node = head().core().node(node_);
      ClientOutbox* driver = job != nullptr ? head().client(job->driver) : nullptr;
      if (driver == nullptr || node == nullptr) break;
      ClientOutbox::Output told{{output.getProcess()},        output.getError(),  node->info.name, {},
                                text(output.getUnfinished()), output.getDropped()};
      for (auto line : output.getLines()) told.lines.push_back(text(line));
      driver->output(std::move(told));
      head().flush_client(job->driver);
      break;
    }
  }
}

kj::Promise<void> MembershipServant::report(ReportContext context) {
  head().seen(node_);
  for (auto event : context.getParams().getEvents()) report_one(event);
  context.releaseParams();
  return head().ask([](RequestId request) { return Acknowledge{request}; }).ignoreResult();
}

kj::Promise<void> MembershipServant::printed(PrintedContext context) {
  allow_cancellation(context);
  const JobRecord* job = head().core().job({context.getParams().getJob()});
  ClientOutbox* driver = job != nullptr ? head().client(job->driver) : nullptr;
  return driver == nullptr ? kj::Promise<void>(kj::READY_NOW) : driver->when_printed();
}

kj::Promise<void> MembershipServant::heartbeat(HeartbeatContext context) {
  head().seen(node_);
  context.getResults().setIntervalMs(
      static_cast<std::uint32_t>(head().peers().heartbeat_interval() / kj::MILLISECONDS));
  context.getResults().setSure(head().sure());
  context.getResults().setHead(head().number());
  return kj::READY_NOW;
}

kj::Promise<void> MembershipServant::workerSession(WorkerSessionContext context) {
  head().seen(node_);
  auto params = context.getParams();
  ProcessId process{params.getProcess()};
  auto client = params.getClient();
  context.releaseParams();
  return head()
      .ask([&](RequestId request) { return SessionOpen{request, node_, process}; })
      .then([this, context, process, client = kj::mv(client)](kj::Own<Answer>&& answer) mutable {
        JobId job = std::get<SessionOpened>(*answer).job;
        // The session would have the rights of the cluster token.
        if (head().core().owner_of(job) == nullptr)
          kj::throwFatalException(kj_exception(Error(ErrorKind::not_found, "the worker's job has finished")));
        std::uint64_t generation = head().add_client(process, kj::mv(client));
        context.getResults().setSession(
            kj::heap<SessionServant>(head_, head().access().claim_of(job), job, process, generation));
      });
}

kj::Promise<void> MembershipServant::unknownActors(UnknownActorsContext context) {
  std::vector<std::uint64_t> unknown;
  for (auto id : context.getParams().getAsked()) {
    if (head().core().actor({id}) == nullptr) unknown.push_back(id);
  }
  context.getResults().setUnknown(kj::arrayPtr(unknown.data(), unknown.size()));
  return head().ask([](RequestId request) { return Acknowledge{request}; }).ignoreResult();
}

// Asked by an agent that may be on its way out: it is answered as long as it is connected.
kj::Promise<void> MembershipServant::checkJournals(CheckJournalsContext context) {
  auto journals = context.getParams().getJournals();
  auto fates = context.getResults().initFates(journals.size());
  for (unsigned i = 0; i < journals.size(); ++i) {
    const ActorRecord* record = head().core().actor({journals[i].getActor()});
    if (record == nullptr || !record->spec->durability ||
        record->spec->durability->key != journals[i].getKey())
      fates.set(i, wire::JournalFate::UNKNOWN);
    else if (record->is_deleted())
      fates.set(i, wire::JournalFate::DELETED);
  }
  // What was decided last must be durable before files go.
  return head().ask([](RequestId request) { return Acknowledge{request}; }).ignoreResult();
}

kj::Promise<void> MembershipServant::nodes(NodesContext context) {
  view_nodes(head().core(), [&](unsigned n) { return context.getResults().initNodes(n); });
  return kj::READY_NOW;
}

SessionServant::~SessionServant() {
  if (auto head = head_.lock()) head->client_gone(process_, generation_);
}

kj::Promise<void> SessionServant::spawn(SpawnContext context) {
  head().refuse_if_overloaded();
  Spawn spawn;
  spawn.session = process_;
  auto actors = context.getParams().getActors();
  spawn.actors.reserve(actors.size());
  std::map<unsigned, SpawnResult> refused;  // By the index in the request.
  for (unsigned i = 0; i < actors.size(); ++i) {
    std::shared_ptr<ActorSpec> spec = read(actors[i]);
    if (Cause refusal = admit_actor(*spec))
      refused[i] = {spec->actor, std::move(refusal)};
    else
      spawn.actors.push_back(std::move(spec));
  }
  const ProcessRecord* process = head().core().process(process_);
  bool outlives_driver = std::any_of(spawn.actors.begin(), spawn.actors.end(),
                                     [](const SpecPtr& spec) { return spec->detached || spec->durability; });
  if (process != nullptr && outlives_driver) head().program_files(job_).retain(process->job);
  context.releaseParams();
  allow_cancellation(context);
  return head()
      .ask([&](RequestId request) {
        spawn.request = request;
        return std::move(spawn);
      })
      .then([context, refused = std::move(refused)](kj::Own<Answer>&& answer) mutable {
        auto& results = std::get<std::vector<SpawnResult>>(*answer);
        for (const auto& [index, result] : refused) results.insert(results.begin() + index, result);
        context.getResults().setKnowsVariables(true);
        context.getResults().setKnowsServices(true);
        auto list = context.getResults().initSpawned(static_cast<unsigned>(results.size()));
        for (unsigned i = 0; i < list.size(); ++i) {
          list[i].setActor(results[i].actor.value);
          list[i].setResumed(results[i].is_resumed);
          if (!results[i].warning.empty()) list[i].setWarning(text(results[i].warning));
          if (results[i].failure) write_failure(list[i].initFailure(), *results[i].failure);
        }
      });
}

kj::Promise<void> SessionServant::resolve(ResolveContext context) {
  auto params = context.getParams();
  ActorId actor{params.getActor()};
  std::uint32_t after = params.getAfter();
  bool over = params.getOver();
  allow_cancellation(context);
  return head()
      .ask([&](RequestId request) { return Resolve{request, process_, actor, after, over, params.getNow()}; })
      .then([this, context](kj::Own<Answer>&& answer) mutable {
        write_state(context.getResults().initState(), std::get<ActorState>(*answer));
      });
}

kj::Promise<void> SessionServant::find(FindContext context) {
  std::string name = actor_key(text(context.getParams().getName()));
  if (const ActorRecord* actor = head().core().actor(head().core().named(name)))
    require(Access::call, *actor);
  allow_cancellation(context);
  return head()
      .ask([&](RequestId request) { return Find{request, std::move(name)}; })
      .then([this, context](kj::Own<Answer>&& answer) mutable {
        write_state(context.getResults().initState(), std::get<ActorState>(*answer));
      });
}

kj::Promise<void> SessionServant::kill(KillContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  if (const ActorRecord* actor = head().core().actor({params.getActor()})) {
    require(Access::own, *actor);
    if (actor->spec->detached || actor->spec->user != caller().user)
      audit("kill", "actor " + to_string(actor->spec->actor), actor->spec->full_name());
  }
  allow_cancellation(context);
  return head()
      .ask([&](RequestId request) { return Kill{request, {params.getActor()}, params.getNoRestart()}; })
      .then([context](kj::Own<Answer>&& answer) mutable {
        context.getResults().setOver(std::get<Done>(*answer).over);
      });
}

kj::Promise<void> SessionServant::takeOver(TakeOverContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  ActorId actor{params.getActor()};
  if (const ActorRecord* record = head().core().actor(actor);
      record != nullptr && record->spec->user != caller().user)
    deny("actor " + to_string(actor), "only a program of the same user can take over an actor");
  if (const ProcessRecord* process = head().core().process(process_))
    head().program_files(job_).retain(process->job);
  std::shared_ptr<ActorSpec> asked = params.hasAsked() ? read(params.getAsked()) : nullptr;
  if (Cause refusal = asked ? admit_actor(*asked) : nullptr) return kj_exception(*refusal);
  allow_cancellation(context);
  return head()
      .ask([&](RequestId request) {
        return TakeOver{request,
                        process_,
                        actor,
                        read_consent(params.getConsent()),
                        std::min(params.getTimeoutMs(), kMaxUpgradeTimeout),
                        asked,
                        params.getReplacesArguments()};
      })
      .then([this, context, actor, asked](kj::Own<Answer>&& answer) mutable {
        const ControlStore& core = head().core();
        auto results = context.getResults();
        results.setOver(std::get<Done>(*answer).over);
        results.setKnowsServices(true);
        results.setKeepsOtherArguments(asked && core.actor(actor) != nullptr &&
                                       core.actor(actor)->spec->args != asked->args);
        std::vector<ActorId> followers = core.followers_of(actor);
        std::erase_if(followers, [&](ActorId follower) { return core.actor(follower)->is_stopped; });
        auto list = results.initFollowers(static_cast<unsigned>(followers.size()));
        for (unsigned i = 0; i < list.size(); ++i) list.set(i, followers[i].value);
      });
}

kj::Promise<void> SessionServant::lend(LendContext context) {
  head().apply(Lend{process_, {context.getParams().getActor()}, context.getParams().getOn()});
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::giveWay(GiveWayContext context) {
  ActorId worker{context.getParams().getActor()};
  bool with_gang = context.getParams().getWithGang();
  const ControlStore& core = head().core();
  std::vector<ActorId> wanted;
  if (!worker) {
    wanted = core.wanted_workers(process_);
  } else if (const ActorRecord* record = core.actor(worker);
             record != nullptr && record->process == process_) {
    if (core.should_give_way(worker, with_gang)) wanted.push_back(worker);
    head().apply(Renew{process_, worker, with_gang});
  }
  context.getResults().setWanted(!wanted.empty());
  auto list = context.getResults().initActors(static_cast<unsigned>(wanted.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, wanted[i].value);
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::nodes(NodesContext context) {
  view_nodes(head().core(), [&](unsigned n) { return context.getResults().initNodes(n); });
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::retainProgram(RetainProgramContext context) {
  allow_cancellation(context);
  const ProcessRecord* process = head().core().process(process_);
  if (process == nullptr) return kj::READY_NOW;
  return head().program_files(job_).when_retained(process->job);
}

kj::Promise<void> SessionServant::limits(LimitsContext context) {
  kj::Duration silence = head().peers().longest_usual_silence();
  context.getResults().setSilenceMs(static_cast<std::uint32_t>(silence / kj::MILLISECONDS));
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::why(WhyContext context) {
  const auto& actors = head().core().actors();
  auto at = actors.find({context.getParams().getActor()});
  if (at == actors.end()) return kj::READY_NOW;
  require(Access::read, at->second);
  context.getResults().setReason(text(describe_wait(head().core(), at->second)));
  context.getResults().setClassName(text(at->second.spec->class_name));
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::flushOutput(FlushOutputContext context) {
  allow_cancellation(context);
  const ProcessRecord* process = head().core().process(process_);
  if (process == nullptr) return kj::READY_NOW;
  return output_told(process->job, nodes_of(process->job));
}

std::vector<NodeId> SessionServant::nodes_of(JobId id) const {
  std::vector<NodeId> nodes;
  const JobRecord* job = head().core().job(id);
  if (job == nullptr) return nodes;
  for (const auto& [id, there] : job->nodes) {
    if (there.started) nodes.push_back(id);
  }
  return nodes;
}

kj::Promise<void> SessionServant::output_told(JobId id, const std::vector<NodeId>& nodes) {
  const JobRecord* job = head().core().job(id);
  if (job == nullptr) return kj::READY_NOW;
  kj::Vector<kj::Promise<void>> told;
  for (NodeId one : nodes) {
    NodeOutbox* node = head().node(one);
    if (node == nullptr) continue;
    auto request = node->agent().flushOutputRequest();
    request.setJob(id.value);
    told.add(request.send().ignoreResult().catch_([](kj::Exception&&) {}));
  }
  return kj::joinPromises(told.releaseAsArray())
      .exclusiveJoin(head().timer().afterDelay(kOutputPatience))
      .then([weak = head_, driver = job->driver]() -> kj::Promise<void> {
        auto head = weak.lock();
        ClientOutbox* client = head ? head->client(driver) : nullptr;
        return client == nullptr ? kj::Promise<void>(kj::READY_NOW) : client->when_printed();
      });
}

kj::Promise<void> SessionServant::leave(LeaveContext context) {
  const ProcessRecord* process = head().core().process(process_);
  if (process == nullptr || process->node) return kj::READY_NOW;  // a worker does not end its job
  allow_cancellation(context);
  JobId job = process->job;
  auto nodes = nodes_of(job);
  head().apply_later(JobEnd{0, job, "its driver exited", EndCause::finished});
  return job_over(head_, job, nodes, head().timer().now() + kLeavePatience).then([this, job, nodes] {
    return output_told(job, nodes);
  });
}

}  // namespace troupe::gcs
