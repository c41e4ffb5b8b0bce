// Runs the control store, the autoscaler and the layout of Slurm scripts together, on generated node types,
// queues and work. An exhaustive search that shares no code with them judges these rules:
//
// * Work that fits the nodes which its constraints permit, and which can start, runs.
// * No node is launched for work that cannot use it.
// * Work runs only on permitted nodes, and within its user's limit.
//
// TROUPE_SEEDS sets the number of histories.
#include <fmt/format.h>

#include <cstdlib>
#include <random>

#include "actors/jobs/slurm_layout.h"
#include "gcs/head/fleet_snapshot.h"
#include "tests/autoscaler/fleet_model.h"
#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::fleet_tests {
namespace {

constexpr Time kTurn = 5'000, kRunTime = 20'000, kBootTime = 10'000, kMaxHistory = 3'600'000;
constexpr const char* kProvider = "simulated";

struct Work {
  Need need;
  std::string user;
  std::string name;  // As the autoscaler calls it.
  JobId job;
  ActorId actor;
  GangId gang;
  bool must_run = false;
  Time started = 0;
  bool has_finished = false;
};

class History {
 public:
  explicit History(unsigned seed)
      : random_(seed),
        world_(generate_world(random_)),
        cluster_({.types = world_.types}),
        scaler_(world_.types, {.idle = 30'000, .young = 30'000}) {}

  void run() {
    say(world_.describe());
    for (const Site& site : world_.sites)
      if (!site.name.empty()) join(site.name, site.total, 0);
    cluster_.apply(SetQueues{0, world_.queues});
    for (std::size_t count = 1 + random_.below(6); count > 0; --count) {
      submit();
      for (std::size_t turns = random_.below(2) * random_.below(12); turns > 0; --turns) turn();
    }
    auto is_due = [](const Work& work) { return !work.has_finished && (work.must_run || work.started != 0); };
    Time deadline = cluster_.now + kMaxHistory;
    do {
      turn();
    } while (cluster_.now < deadline && std::ranges::any_of(work_, is_due) && !testing::Test::HasFailure());
    for (const Work& work : work_)
      if (is_due(work) && cluster_.now >= deadline) ADD_FAILURE() << work.name << " fits, but has not run";
    if (testing::Test::HasFailure()) std::fputs(trace_.c_str(), stderr);
  }

 private:
  struct Launch {
    const NodeType* type;
    Time at;
  };

  const ControlStore& core() const { return cluster_.core(); }
  void say(const std::string& line) { trace_ += fmt::format("{} {}\n", cluster_.now / 1000, line); }

  // ---- work ----

  void submit() {
    Work work{generate_need(random_, world_), random_.pick<const char*>({"ada", "bob"})};
    switch (random_.below(4)) {
      case 0:
        submit_job(work);
        break;
      case 1:
        submit_script(work);
        break;
      case 2:
        spawn_actor(work);
        break;
      default:
        create_gang(work);
    }
    if (work.name.empty()) return;
    work.must_run = world_.fits(work.need, Sites::starting);
    say(fmt::format("{} of {}: {}{}", work.name, work.user, work.need.describe(),
                    work.must_run ? " (fits)" : ""));
    work_.push_back(std::move(work));
  }

  void send_job(Work& work) {
    const Need& need = work.need;
    JobSpec spec = job_tests::spec_of(1);
    spec.user = work.user + "@login";
    spec.resources = need.bundles.front();
    spec.nodes = static_cast<std::uint32_t>(need.bundles.size());
    spec.launch = need.strategy == Strategy::strict_spread ? JobLaunch::node : JobLaunch::once;
    spec.queue = need.queue;
    spec.time_limit = need.duration;
    spec.topology.required = need.is_in_one_rack ? "rack" : "";
    spec.excluded_nodes = need.excluded;
    spec.allowed_nodes = need.allowed;
    spec.takes_whole_nodes = need.is_exclusive;
    work.job = cluster_.submit(spec);
    work.name = "job " + to_string(work.job);
  }

  void submit_job(Work& work) {
    Need& need = work.need;
    need.bundles.assign(need.bundles.size(), Resources(need.bundles.front()));
    need.strategy = random_.pick({Strategy::pack, Strategy::strict_spread});
    need.duration = random_.pick<Time>({0, 600'000, 2 * kLifetime});
    if (random_.one_in(8)) need.allowed = {"fixed0", "fixed1"};
    send_job(work);
  }

  // What the head tells `troupe job submit`.
  jobs::QueueNodes look_up_nodes(const Need& need) const {
    NodeFilter filter = core().filter_of_queue(need.queue);
    jobs::QueueNodes queue{{}, !filter.admits_all()};
    for (NodeId id : core().nodes_of_queue(need.queue, need.duration)) {
      const NodeRecord& node = *core().node(id);
      queue.nodes.push_back({node.info.name, node.info.resources, core().accepts_work(node)});
    }
    for (auto [type, count] : core().launchable(filter, need.duration))
      queue.nodes.push_back({"", type->resources, true, count});
    return queue;
  }

  void submit_script(Work& work) {
    Script script = generate_script(random_);
    Need& need = work.need;
    need = {.strategy = Strategy::strict_spread,
            .queue = need.queue,
            .duration = random_.pick<Time>({0, 2 * kLifetime})};
    say(fmt::format("#SBATCH {} in queue {}", script.directives(), need.queue));
    bool fits = world_.fits(script, need);
    jobs::JobRequest request;
    try {
      need.is_exclusive = jobs::lay_out_tasks(
                              jobs::parse_directives("#SBATCH " + script.directives()).resources,
                              [&] { return look_up_nodes(need); }, request)
                              .takes_whole_nodes;
    } catch (const jobs::InvalidOption& refusal) {
      EXPECT_FALSE(fits) << "the script fits, but was refused: " << refusal.what();
      return;
    }
    Resources bundle = job_tests::spec_of(request.cpus, request.gpus).resources;
    (void)bundle.set("memory", request.memory);
    for (const std::string& label : request.labels) (void)bundle.set(label, 1);
    need.bundles.assign(request.nodes, bundle);
    EXPECT_EQ(need.is_exclusive, script.is_exclusive);
    EXPECT_GE(request.cpus * request.nodes, script.tasks * script.cpus_per_task);
    EXPECT_TRUE(!fits || world_.fits(need, Sites::all))
        << "the script fits, but its layout does not: " << need.describe();
    send_job(work);
  }

  // Returns the program's process, and the ID for its request.
  std::pair<ProcessId, std::uint64_t> start_program(const Work& work) {
    JobInfo info;
    info.environment = {"USER=" + work.user};
    ProcessId driver = std::get<JobOpened>(cluster_.apply(JobOpen{1, info})).process;
    return {driver, driver.value << kActorCounterBits | 1};
  }

  void spawn_actor(Work& work) {
    work.need = {.bundles = {random_.one_in(4) ? Resources() : work.need.bundles.front()},
                 .queue = work.need.queue};
    auto [driver, id] = start_program(work);
    auto spec = std::make_shared<ActorSpec>();
    spec->actor = work.actor = {id};
    spec->resources = work.need.bundles.front();
    spec->queue = work.need.queue;
    cluster_.apply(Spawn{1, driver, {spec}});
    work.name = "actor " + to_string(work.actor) + " ()";
  }

  void create_gang(Work& work) {
    Need& need = work.need;
    auto [driver, id] = start_program(work);
    auto spec = std::make_shared<GangSpec>();
    spec->demand = {.id = {id}, .bundles = need.bundles, .strategy = need.strategy, .queue = need.queue};
    spec->demand.topology.required = need.is_in_one_rack ? "rack" : "";
    spec->excluded_nodes = need.excluded;
    work.gang = spec->demand.id;
    cluster_.apply(GangCreate{1, driver, spec});
    work.name = "job " + to_string(core().gang(work.gang)->job);
  }

  // Returns the node of each bundle, or none while the work waits.
  std::vector<NodeId> nodes_of(const Work& work) const {
    if (work.actor) {
      NodeId node = core().actor(work.actor)->node;
      return node ? std::vector{node} : std::vector<NodeId>();
    }
    std::vector<NodeId> nodes;
    if (const auto* parts =
            core().placement().bundles().parts(work.job ? cluster_.job(work.job).gang : work.gang))
      for (const Part& part : *parts) nodes.push_back(part.node);
    return nodes;
  }

  void finish(Work& work, const std::vector<NodeId>& nodes) {
    if (work.actor) cluster_.apply(Kill{1, work.actor});
    if (work.gang) cluster_.apply(GangRemove{1, work.gang});
    for (NodeId id : nodes)
      if (work.job) cluster_.exit(core().node(id)->info.name, work.job, 0);
    work.has_finished = !work.job || cluster_.job(work.job).is_finished();
  }

  void follow(Work& work) {
    std::vector<NodeId> nodes = nodes_of(work);
    if (nodes.empty()) return;
    if (work.started != 0) {
      if (cluster_.now >= work.started + kRunTime) finish(work, nodes);
      return;
    }
    work.started = cluster_.now;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const NodeInfo& node = core().node(nodes[i])->info;
      say(fmt::format("{} runs on {}", work.name, node.name));
      Site site{node.name, node.resources, node.expires == 0 ? 0 : kLifetime};
      EXPECT_TRUE(world_.permits(work.need, i, site)) << work.name << " must not run on " << node.name;
    }
  }

  std::size_t running_jobs(const Work& like) const {
    return std::ranges::count_if(work_, [&](const Work& other) {
      return other.job && other.user == like.user && other.need.queue == like.need.queue &&
             cluster_.job(other.job).is_running();
    });
  }

  // ---- nodes ----

  void join(const std::string& name, const Resources& total, Time lifetime) {
    cluster_.agents[name].info = {name,  name, 1, "10.0.0.1",
                                  total, "",   0, lifetime == 0 ? 0 : cluster_.now + lifetime};
    cluster_.join(name);
  }

  std::vector<Machine> list_machines() {
    std::vector<Machine> listed;
    for (const auto& [name, launch] : machines_) {
      Startup startup = world_.startups.at(launch.type->name);
      if (startup == Startup::joins && cluster_.now >= launch.at + kBootTime &&
          !cluster_.agents.contains(name))
        join(name, launch.type->resources, launch.type->lifetime);
      listed.push_back(
          {name, startup == Startup::stays_queued ? Machine::State::queued : Machine::State::running, ""});
    }
    return listed;
  }

  void launch(const Instance& instance, Orders& out) {
    const NodeType& type = *scaler_.type(instance.type);
    say(fmt::format("launch {} {}", instance.name, instance.why));
    auto work = std::ranges::find(work_, instance.why.substr(std::strlen("for ")), &Work::name);
    ASSERT_NE(work, work_.end());
    bool is_usable = false;
    for (std::size_t i = 0; i < work->need.bundles.size(); ++i)
      is_usable = is_usable || world_.permits(work->need, i, {instance.name, type.resources, type.lifetime});
    EXPECT_TRUE(is_usable && world_.fits(work->need, Sites::all))
        << work->name << " cannot use " << instance.name;
    if (work->job) {
      EXPECT_LT(running_jobs(*work), world_.max_jobs(work->need.queue))
          << work->name << " is at its user's limit";
    }
    Startup startup = world_.startups.at(type.name);
    if (startup == Startup::is_refused)
      return scaler_.refused(instance.number, "no capacity", cluster_.now, out);
    if (startup == Startup::gets_no_answer) return;
    machines_[instance.name] = {&type, cluster_.now};
    scaler_.launched(instance.number, cluster_.now, out);
  }

  // Does what gcs/head/fleet_orders.cpp does.
  void carry_out(const Orders& orders) {
    for (std::uint64_t number : orders.write) {
      const Instance* instance = scaler_.instance(number);
      cluster_.apply(SetInstance{0, number, instance != nullptr ? std::optional(*instance) : std::nullopt});
    }
    Orders more;
    for (std::uint64_t number : orders.launch) launch(*scaler_.instance(number), more);
    for (const Orders::Close& close : orders.close) cluster_.apply(NodeDrain{0, close.node, true});
    for (const std::string& name : orders.reopen) cluster_.apply(NodeDrain{0, name, false});
    for (const std::string& name : orders.remove) cluster_.apply(NodeRemove{0, name});
    for (const std::string& name : orders.remove) machines_.erase(name);
    for (const Orders::End& end : orders.end) {
      say("end " + end.name);
      machines_.erase(end.name);
    }
    if (!more.write.empty()) carry_out(more);
  }

  void turn() {
    cluster_.advance(kTurn);
    Orders orders;
    scaler_.listed(kProvider, list_machines(), cluster_.now, orders);
    std::map<std::string, std::uint64_t> no_objects;
    for (const auto& [name, launch] : machines_) no_objects[name] = 0;
    for (const auto& [name, agent] : cluster_.agents)
      if (!agent.tasks.empty()) cluster_.report(name);
    for (Work& work : work_)
      if (!work.has_finished) follow(work);
    while (std::optional<Event> report = cluster_.next_actor_report()) cluster_.apply(std::move(*report));
    for (const Work& work : work_) EXPECT_LE(running_jobs(work), world_.max_jobs(work.need.queue));
    scaler_.decide(take_fleet_snapshot(core(), no_objects, false, cluster_.now), cluster_.now, orders);
    carry_out(orders);
  }

  Random random_;
  World world_;
  job_tests::JobCluster cluster_;
  Autoscaler scaler_;
  std::map<std::string, Launch> machines_;
  std::vector<Work> work_;
  std::string trace_;
};

TEST(FleetSimulation, WorkThatFitsRunsAndNoNodeIsLaunchedInVain) {
  const char* count = std::getenv("TROUPE_SEEDS");
  for (unsigned seed = 1; seed <= (count != nullptr ? std::stoul(count) : 2000) && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    History(seed).run();
  }
}

}  // namespace
}  // namespace troupe::gcs::fleet_tests
