#include "runtime/process/in_process_cluster.h"

#include <fmt/core.h>
#include <sched.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <thread>

#include "core/config/host_id.h"
#include "core/control/kj_error.h"
#include "runtime/process/wire_types.h"

namespace troupe {
namespace {

constexpr std::uint64_t kNode = 1, kJob = 1, kProcess = 1;
constexpr const char* kName = "this program";

[[noreturn]] void needs_cluster(const char* what) {
  kj::throwFatalException(kj_exception(Error(
      ErrorKind::invalid_argument,
      fmt::format(
          "{} require a cluster, but this program runs in a single process (RuntimeOptions::in_process)",
          what))));
}

// Returns 0 unless the actor is the first partition of a keyed service.
std::uint16_t partitions_of(wire::ActorSpec::Reader spec) {
  auto partitioning = spec.getOptions().getPartitioning();
  return partitioning.getIndex() == 0 ? partitioning.getCount() : 0;
}

}  // namespace

// ---- the worker's calls to its node ----

class InProcessCluster::Host final : public wire::WorkersAgent::Server {
 public:
  explicit Host(InProcessCluster& of) : of_(of) {}
  kj::Promise<void> register_(RegisterContext context) override {
    of_.worker_ = context.getParams().getWorker();
    context.getResults().setJob(kJob);
    return kj::READY_NOW;
  }
  kj::Promise<void> report(ReportContext context) override {
    for (auto event : context.getParams().getEvents()) of_.report(event);
    of_.place_waiting();
    return kj::READY_NOW;
  }

 private:
  InProcessCluster& of_;
};

// ---- the driver's calls to the head ----

class InProcessCluster::Session final : public wire::Session::Server {
 public:
  explicit Session(InProcessCluster& of) : of_(of) {}

  kj::Promise<void> spawn(SpawnContext context) override {
    auto actors = context.getParams().getActors();
    auto results = context.getResults().initSpawned(actors.size());
    for (unsigned i = 0; i < actors.size(); ++i) {
      results[i].setActor(actors[i].getActor());
      auto spawned = of_.spawn(actors[i]);
      if (spawned)
        results[i].setActor(*spawned);
      else
        write_failure(results[i].initFailure(), spawned.error());
    }
    of_.place_waiting();
    return kj::READY_NOW;
  }
  kj::Promise<void> resolve(ResolveContext context) override {
    auto params = context.getParams();
    std::uint64_t id = params.getActor();
    std::uint32_t after = params.getAfter();
    bool over = params.getOver();
    auto known = of_.actors_.find(id);
    if (known == of_.actors_.end()) {
      auto state = context.getResults().initState();
      state.setActor(id);
      state.setPhase(wire::ActorPhase::DEAD);
      write_failure(state.initFailure(),
                    Error(ErrorKind::actor_died, "actor " + to_string(ActorId{id}) + " is not known"));
      return kj::READY_NOW;
    }
    Actor& actor = *known->second;
    if (params.getNow() || answers(actor, after, over)) {
      write(context.getResults().initState(), id, actor);
      return kj::READY_NOW;
    }
    auto paf = kj::newPromiseAndFulfiller<void>();
    actor.waiters.push_back({after, over, kj::mv(paf.fulfiller)});
    return paf.promise.then([this, context, id]() mutable {
      auto known = of_.actors_.find(id);
      if (known != of_.actors_.end()) write(context.getResults().initState(), id, *known->second);
    });
  }
  kj::Promise<void> find(FindContext context) override {
    std::string name = context.getParams().getName().cStr();
    auto at = of_.names_.find(name);
    if (at == of_.names_.end())
      return kj_exception(Error(ErrorKind::not_found, fmt::format("actor {} not found", name)));
    write(context.getResults().initState(), at->second, *of_.actors_.at(at->second));
    return kj::READY_NOW;
  }
  kj::Promise<void> kill(KillContext context) override {
    auto params = context.getParams();
    auto at = of_.actors_.find(params.getActor());
    if (at == of_.actors_.end())
      return kj_exception(Error(ErrorKind::not_found,
                                fmt::format("actor {} not found", to_string(ActorId{params.getActor()}))));
    std::uint32_t over = at->second->incarnation;
    Error why(ErrorKind::cancelled, "it was killed");
    for (std::uint16_t i = 1; i < partitions_of(at->second->read()) && !params.getNoRestart(); ++i)
      of_.ended(at->first + i, why, true);
    of_.ended(at->first, why, !params.getNoRestart());
    context.getResults().setOver(at->second->phase == ActorPhase::dead ? kAllIncarnations : over);
    of_.place_waiting();
    return kj::READY_NOW;
  }
  kj::Promise<void> nodes(NodesContext context) override {
    auto node = context.getResults().initNodes(1)[0];
    node.setNode(kNode);
    node.setName(kName);
    node.setAlive(true);
    node.setHostId(host_id().c_str());
    node.setPid(::getpid());
    node.setObjectsPath(of_.objects_->path().c_str());
    auto amounts = [](auto to, const Resources& from) {
      unsigned i = 0;
      for (const auto& [name, units] : from.all()) {
        to[i].setName(name.c_str());
        to[i++].setUnits(units);
      }
    };
    amounts(node.initTotal(static_cast<unsigned>(of_.total_.all().size())), of_.total_);
    amounts(node.initFree(static_cast<unsigned>(of_.free_.all().size())), of_.free_);
    return kj::READY_NOW;
  }
  kj::Promise<void> limits(LimitsContext context) override {
    context.getResults().setSilenceMs(1000);
    return kj::READY_NOW;
  }
  kj::Promise<void> why(WhyContext context) override {
    auto at = of_.actors_.find(context.getParams().getActor());
    if (at != of_.actors_.end() && waits(*at->second)) {
      std::string reason =
          fmt::format("({}) waiting for {}; available: {}", at->second->read().getClassName().cStr(),
                      at->second->resources.describe(), of_.free_.describe());
      context.getResults().setReason(reason.c_str());
    }
    return kj::READY_NOW;
  }
  kj::Promise<void> flushOutput(FlushOutputContext) override { return kj::READY_NOW; }
  kj::Promise<void> leave(LeaveContext) override { return kj::READY_NOW; }
  kj::Promise<void> lend(LendContext context) override {
    auto at = of_.actors_.find(context.getParams().getActor());
    bool lends = context.getParams().getOn();
    if (at != of_.actors_.end() && at->second->holds) of_.lend(*at->second, lends);
    if (context.getParams().getActor() == 0)  // A thread that belongs to no actor is waiting.
      of_.free_.set_units("cpu", of_.free_.units("cpu") + (lends ? Resources::kOne : -Resources::kOne));
    of_.place_waiting();
    return kj::READY_NOW;
  }
  kj::Promise<void> giveWay(GiveWayContext) override { return kj::READY_NOW; }
  kj::Promise<void> takeOver(TakeOverContext) override { return kj::READY_NOW; }  // There is only one build.
  kj::Promise<void> keptMessages(KeptMessagesContext) override {
    return kj::READY_NOW;
  }  // The actor logs them.
  kj::Promise<void> journalLoad(JournalLoadContext) override { needs_cluster("journals in the store"); }
  // A gang reserves nothing: its actors use the machine's resources like other actors.
  kj::Promise<void> gangCreate(GangCreateContext context) override {
    auto asked = context.getParams().getGang();
    Resources sum;
    std::vector<std::string> places;
    for (auto alike : asked.getBundles()) {
      for (std::uint32_t i = 0; i < alike.getCount() && of_.total_.covers(sum); ++i) {
        sum.add(read_resources(alike.getResources()));
        places.emplace_back(kName);
      }
    }
    if (!of_.total_.covers(sum))
      return kj_exception(Error(
          ErrorKind::infeasible,
          fmt::format("the gang needs {}, but this machine has {}", sum.describe(), of_.total_.describe())));
    of_.gangs_[asked.getGang()] = places.size();
    write_gang(context.getResults().initState(), asked.getGang());
    return kj::READY_NOW;
  }
  kj::Promise<void> gangAwait(GangAwaitContext context) override {
    std::uint64_t gang = context.getParams().getGang();
    if (of_.gangs_.count(gang) == 0) return kj_exception(Error(ErrorKind::not_found, "the gang was removed"));
    write_gang(context.getResults().initState(), gang);
    return kj::READY_NOW;
  }
  kj::Promise<void> gangRemove(GangRemoveContext context) override {
    std::uint64_t gang = context.getParams().getGang();
    of_.gangs_.erase(gang);
    std::vector<std::uint64_t> members;
    for (auto& [id, actor] : of_.actors_) {
      if (actor->read().getOptions().getGang() == gang) members.push_back(id);
    }
    for (std::uint64_t id : members)
      of_.ended(id, Error(ErrorKind::cancelled, "its gang was removed"), false);
    of_.place_waiting();
    return kj::READY_NOW;
  }
  kj::Promise<void> groupJoin(GroupJoinContext) override { needs_cluster("groups"); }

 private:
  void write_gang(wire::GangState::Builder to, std::uint64_t gang) {
    to.setGang(gang);
    to.setPhase(wire::GangPhase::PLACED);
    to.setEpoch(1);
    auto nodes = to.initNodes(static_cast<unsigned>(of_.gangs_.at(gang)));
    for (unsigned i = 0; i < nodes.size(); ++i) nodes.set(i, kName);
  }

  InProcessCluster& of_;
};

// ---- the cluster ----

InProcessCluster::InProcessCluster(ControlLoop& loop, Participant& participant, const Token& token)
    : loop_(loop), participant_(participant), token_(token) {
  (void)total_.set("cpu", std::max(1u, std::thread::hardware_concurrency()));
  (void)total_.set("memory", static_cast<double>(::sysconf(_SC_PHYS_PAGES)) *
                                 static_cast<double>(::sysconf(_SC_PAGESIZE)));
  free_ = total_;
}

InProcessCluster::~InProcessCluster() noexcept(false) {
  host_ = nullptr;
  objects_ = nullptr;
  std::error_code ignored;
  if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
  if (!socket_directory_.empty()) std::filesystem::remove_all(socket_directory_, ignored);
}

Result<void> InProcessCluster::start() {
  constexpr std::size_t kLongestForSocket = 100;
  const char* given = std::getenv("TMPDIR");
  std::error_code none;
  std::string directory =
      std::filesystem::absolute(given != nullptr && ::access(given, W_OK) == 0 ? given : "/tmp", none) /
      "troupe-XXXXXX";
  if (::mkdtemp(directory.data()) == nullptr)
    return system_error(errno, fmt::format("cannot create {}", directory));
  directory_ = directory;
  if (directory.size() > kLongestForSocket) {
    directory = "/tmp/troupe-XXXXXX";
    if (::mkdtemp(directory.data()) == nullptr)
      return system_error(errno, fmt::format("cannot create {}", directory));
  }
  socket_directory_ = directory;
  ObjectServiceOptions store(token_);
  store.memory = kObjectMemory;
  store.populate = 0;
  store.folder = directory_ + "/objects";
  store.socket = socket_directory_ + "/store";
  store.name = kName;
  objects_ = std::make_unique<ObjectService>(loop_, std::move(store));
  if (auto started = objects_->start(); !started) return started;
  objects_->named({kNode}, kName);

  participant_.identify({kJob}, {kProcess});
  WorkerStart start;
  start.process = kProcess;
  start.job = kJob;
  start.node = kNode;
  start.node_name = kName;
  start.host_id = host_id();
  start.isolation = 1;
  start.journals = directory_ + "/journals";
  host_ = std::make_unique<WorkerServant>(loop_, participant_, start);
  Endpoint place;
  place.process = {kProcess};
  place.node = {kNode};
  place.host_id = start.host_id;
  place.pid = ::getpid();
  host_->start(place, kj::heap<Host>(*this), [](const std::string&) {});
  participant_.plane().use_session(kj::heap<Session>(*this));
  return {};
}

kj::Promise<void> InProcessCluster::end() {
  has_ended_ = true;
  KJ_IF_MAYBE (worker, worker_) {
    return worker->endRequest().send().ignoreResult();
  }
  return kj::READY_NOW;
}

Result<std::uint64_t> InProcessCluster::spawn(wire::ActorSpec::Reader spec) {
  std::uint64_t id = spec.getActor();
  auto options = spec.getOptions();
  std::string name = options.getName().cStr();
  // A constructor that runs again gets the child that it has spawned before.
  for (auto at = actors_.begin(); options.getFollowsOwner() && at != actors_.end(); ++at) {
    wire::ActorSpec::Reader known = at->second->read();
    if (known.getOwner() == spec.getOwner() && at->second->phase != ActorPhase::dead &&
        known.getOptions().getDurability().getKey() == options.getDurability().getKey())
      return at->first;
  }
  if (auto taken = names_.find(name); !name.empty() && taken != names_.end()) {
    std::string held = actors_.at(taken->second)->read().getClassName().cStr();
    if (options.getGetOrCreate() && held == spec.getClassName().cStr()) return taken->second;
    return Error(ErrorKind::already_exists, "the name " + name + " is taken by an actor of class " + held);
  }
  if (actors_.count(id) > 0) return id;
  auto actor = std::make_unique<Actor>();
  actor->spec.setRoot(spec);
  if (options.getDurability().getIsPlaceDefault())  // There is no store.
    actor->spec.getRoot<wire::ActorSpec>().getOptions().getDurability().setPlace(wire::JournalPlace::NODE);
  actor->resources = read_resources(options.getResources());
  actor->restarts_left = options.getMaxRestarts();
  if (std::string node = options.getNode().cStr(); !node.empty() && node != kName) {
    return Error(ErrorKind::infeasible,
                 fmt::format("the actor requires node {}, but this program runs in a single process", node));
  }
  if (!total_.covers(actor->resources)) {
    return Error(ErrorKind::infeasible, fmt::format("the actor needs {}, but this machine has {}",
                                                    actor->resources.describe(), total_.describe()));
  }
  if (!name.empty()) names_[name] = id;
  actors_[id] = std::move(actor);
  waiting_.push_back(id);
  for (std::uint16_t index = 1; index < partitions_of(spec); ++index) {
    capnp::MallocMessageBuilder copy;
    copy.setRoot(spec);
    auto partition = copy.getRoot<wire::ActorSpec>();
    partition.setActor(id + index);
    partition.setOwner(id);
    partition.getOptions().setName("");
    partition.getOptions().setDetached(false);
    partition.getOptions().setFollowsOwner(true);
    partition.getOptions().getPartitioning().setIndex(index);
    partition.getOptions().getDurability().setKey(options.getDurability().getKey() + index);
    if (auto spawned = spawn(partition); !spawned) return spawned;
  }
  return id;
}

// The first in line is never overtaken.
void InProcessCluster::place_waiting() {
  while (!waiting_.empty() && !has_ended_) {
    auto at = actors_.find(waiting_.front());
    if (at != actors_.end() && waits(*at->second)) {
      if (!free_.covers(at->second->resources)) return;
      begin(*at->second);
    }
    waiting_.pop_front();
  }
}

void InProcessCluster::begin(Actor& actor) {
  free_.subtract(actor.resources);
  actor.holds = true;
  actor.phase = ActorPhase::starting;
  ++actor.incarnation;
  KJ_IF_MAYBE (worker, worker_) {
    auto request = worker->placeRequest();
    auto placement = request.initPlacements(1)[0];
    placement.setSpec(actor.read());
    placement.setIncarnation(actor.incarnation);
    placement.setJob(kJob);
    placement.setProcess(kProcess);
    placement.setServed(actor.incarnation > 1);
    placement.initRecovery();
    loop_.spawn("placing an actor", request.send().ignoreResult());
  }
}

// Reclaiming lent CPUs may make the free count negative until other actors release theirs.
void InProcessCluster::lend(Actor& actor, bool on) {
  if (std::exchange(actor.lends, on) == on) return;
  std::int64_t cpus = actor.resources.units("cpu");
  free_.set_units("cpu", free_.units("cpu") + (on ? cpus : -cpus));
}

void InProcessCluster::report(wire::NodeEvent::Reader event) {
  if (event.isActorAlive()) {
    auto alive = event.getActorAlive();
    auto at = actors_.find(alive.getOf().getActor());
    if (at == actors_.end() || at->second->incarnation != alive.getOf().getIncarnation() ||
        at->second->phase != ActorPhase::starting)
      return;
    at->second->phase = ActorPhase::alive;
    at->second->place = std::make_shared<const Endpoint>(read_endpoint(alive.getEndpoint()));
    notify(at->first, *at->second);
  } else if (event.isActorFailed()) {
    auto failed = event.getActorFailed();
    auto at = actors_.find(failed.getOf().getActor());
    if (at != actors_.end() && at->second->incarnation == failed.getOf().getIncarnation())
      ended(at->first, read_failure(failed.getFailure()), true);
  }
}

void InProcessCluster::ended(std::uint64_t id, const Error& why, bool may_restart) {
  Actor& actor = *actors_.at(id);
  if (actor.phase == ActorPhase::dead) return;
  KJ_IF_MAYBE (worker, worker_) {
    auto request = worker->destroyRequest();
    auto one = request.initActors(1)[0];
    one.setActor(id);
    one.setIncarnation(actor.incarnation);
    loop_.spawn("stopping an actor", request.send().ignoreResult());
  }
  lend(actor, false);
  if (std::exchange(actor.holds, false)) free_.add(actor.resources);
  bool ran = !waits(actor);
  bool again = may_restart && (!ran || actor.restarts_left != 0);
  if (again && ran && actor.restarts_left > 0) --actor.restarts_left;
  auto error = std::make_shared<Error>(why);
  error->actor = {id};
  error->incarnation = actor.incarnation;
  error->node = {kNode};
  actor.failure = error;
  actor.place = nullptr;
  actor.phase = again ? ActorPhase::restarting : ActorPhase::dead;
  std::string name = actor.read().getOptions().getName().cStr();
  if (!again && !name.empty()) names_.erase(name);
  if (again && ran) waiting_.push_back(id);
  notify(id, actor);
  std::vector<std::uint64_t> owned;
  for (auto& [other, one] : actors_) {
    auto options = one->read().getOptions();
    bool lives_on = options.getDetached() || (again && options.getFollowsOwner());
    if (one->read().getOwner() == id && !lives_on) owned.push_back(other);
  }
  for (std::uint64_t other : owned) ended(other, Error(ErrorKind::cancelled, "its owner exited"), false);
  if (again) return;
  dead_.push_back(id);
  while (dead_.size() > kMaxDead) {
    actors_.erase(dead_.front());
    dead_.pop_front();
  }
}

bool InProcessCluster::waits(const Actor& actor) {
  return actor.phase == ActorPhase::pending || actor.phase == ActorPhase::restarting;
}

bool InProcessCluster::answers(const Actor& actor, std::uint32_t after, bool over) {
  if (actor.phase == ActorPhase::dead || (actor.phase == ActorPhase::alive && actor.incarnation > after))
    return true;
  return over && after > 0 && (actor.incarnation > after || actor.phase == ActorPhase::restarting);
}

void InProcessCluster::write(wire::ActorState::Builder to, std::uint64_t id, Actor& actor) {
  to.setActor(id);
  to.setIncarnation(actor.incarnation);
  to.setPhase(static_cast<wire::ActorPhase>(actor.phase));
  to.setClassName(actor.read().getClassName());
  to.setDurable(actor.read().getOptions().hasDurability());
  to.setPartitions(partitions_of(actor.read()));
  if (actor.place) write_endpoint(to.initEndpoint(), *actor.place);
  if (actor.failure && actor.phase != ActorPhase::alive) write_failure(to.initFailure(), *actor.failure);
}

// The driver has spawned every actor, so it receives all updates.
void InProcessCluster::notify(std::uint64_t id, Actor& actor) {
  auto update = participant_.plane().client().changedRequest();
  write(update.initStates(1)[0], id, actor);
  loop_.spawn("sending an actor update", update.send().ignoreResult());
  std::erase_if(actor.waiters, [&](Waiter& waiter) {
    if (!answers(actor, waiter.after, waiter.over)) return false;
    waiter.notify->fulfill();
    return true;
  });
}

}  // namespace troupe
