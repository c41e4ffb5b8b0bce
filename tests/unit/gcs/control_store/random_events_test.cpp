// Random histories, seeded: after every event all invariants hold, and at the end nothing is left over.
#include <gtest/gtest.h>

#include <cstdlib>
#include <random>

#include "disk.h"
#include "script.h"

namespace troupe::gcs {
namespace {

// How often the histories reached what matters; none may be rare by accident.
struct Reached {
  int alive = 0, restarting = 0, dead = 0, infeasible = 0, returned_nodes = 0, destroyed = 0, dangling = 0;
  int placed_gangs = 0, moved_gangs = 0, warned = 0, seated = 0;
  int hand_overs = 0, trials = 0, resumed = 0;
  int followers = 0, changed_journals = 0, journal_moves = 0;
};

// A cluster of agents that carry out orders late, twice, or never, beside requests drawn at random.
class History {
 public:
  // `damaging`: each restart of the head finds its store damaged.
  History(std::uint64_t seed, Reached& reached, bool damaging)
      : reached_(reached),
        damaging_(damaging),
        random_(seed),
        core_(std::make_unique<ControlStore>(options())) {}

  static ControlStore::Options options() {
    ControlStore::Options o;
    o.dead_actors = 20;
    o.dead_jobs = 3;
    o.dead_nodes = 3;
    o.id_block = 4;
    return o;
  }

  bool has_durable_actors = false;

  void run(int events) {
    for (int i = 0; i < events; ++i) {
      now_ += static_cast<Time>(pick(200));
      if (pick(300) == 0) {
        restart();
      } else {
        apply(has_durable_actors && pick(2) == 0 ? draw_for_durable_actors() : draw());
      }
      if (::testing::Test::HasFailure()) return;
    }
  }

  void finish() {
    for (int job = 1; job <= 200; ++job) apply(JobEnd{1, {static_cast<std::uint64_t>(job)}, "end"});
    for (int node = 1; node <= 400; ++node) apply(NodeLost{{static_cast<std::uint64_t>(node)}, "end"});
    for (ActorId actor : has_durable_actors ? spawned_ : std::vector<ActorId>()) apply(Kill{1, actor});
    now_ += 1'000'000;
    apply(Tick{});
    ASSERT_EQ(core_->count(ActorPhase::pending) + core_->count(ActorPhase::starting) +
                  core_->count(ActorPhase::alive) + core_->count(ActorPhase::restarting),
              0u);
    ASSERT_LE(core_->actors().size(), 20u);
    ASSERT_LE(core_->jobs().size(), 3u);
    ASSERT_LE(
        std::ranges::count_if(core_->nodes(), [](const auto& one) { return !one.second.awaits_repair(); }),
        3);
    ASSERT_LE(disk_.actors(), 20u);
    ASSERT_EQ(core_->placement().waiting(), 0u);
    for (const auto& [id, gang] : core_->gangs()) ASSERT_TRUE(gang.spec->detached) << "a gang is left over";
  }

 private:
  std::uint64_t pick(std::uint64_t n) { return random_() % n; }

  void apply(Event event) {
    Actions out;
    core_->begin_turn(++turn_);
    core_->apply(std::move(event), now_, out);
    after(out);
  }

  void after(const Actions& out) {
    disk_.write(*core_, out);
    std::string bad = core_->check();
    ASSERT_EQ(bad, "") << "turn " << turn_;
    for (const auto& [id, gang] : core_->gangs()) {
      if (gang.phase != GangPhase::placed || epochs_[id] == gang.epoch) continue;
      ++(gang.epoch == 1 ? reached_.placed_gangs : reached_.moved_gangs);
      epochs_[id] = gang.epoch;
    }
    for (const Action& action : out) {
      if (const auto* warn = std::get_if<Warn>(&action.what)) {
        ++reached_.warned;
        warned_.push_back(warn->process);
      }
      if (const auto* place = std::get_if<PlaceActor>(&action.what)) {
        reached_.seated += place->spec->seat.gang && !place->spec->seat.elsewhere;
        ASSERT_TRUE(damaging_ || place->incarnation >= newest_[place->spec->actor])
            << "an incarnation came twice";
        newest_[place->spec->actor] = place->incarnation;
        places_.push_back(*place);
        reached_.trials += place->recovery.is_trial;
        reached_.followers += place->spec->follows_owner;
        reached_.changed_journals += place->recovery.previous_journal.has_value();
      }
      if (const auto* move = std::get_if<MoveJournal>(&action.what)) {
        ++reached_.journal_moves;
        moves_.push_back(move->actor);
      }
      reached_.hand_overs += std::holds_alternative<HandOver>(action.what);
      if (const auto* notify = std::get_if<Notify>(&action.what)) {
        reached_.alive += notify->state.phase == ActorPhase::alive;
        reached_.restarting += notify->state.phase == ActorPhase::restarting;
        reached_.dead += notify->state.phase == ActorPhase::dead;
        reached_.infeasible += notify->state.infeasible;
      }
      if (const auto* destroy = std::get_if<Destroy>(&action.what)) {
        destroys_.push_back(*destroy);
        ++reached_.destroyed;
      }
      if (const auto* end = std::get_if<EndJob>(&action.what)) ends_.push_back(*end);
      if (const auto* reply = std::get_if<Reply>(&action.what)) {
        ASSERT_TRUE(open_.erase(reply->request) == 1 || reply->request == 1) << "answered twice";
        if (const auto* joined = std::get_if<NodeJoined>(&reply->answer)) {
          reached_.returned_nodes += !nodes_seen_.insert(joined->node).second;
        }
        if (const auto* spawned = std::get_if<std::vector<SpawnResult>>(&reply->answer))
          reached_.resumed += !spawned->empty() && spawned->front().is_resumed;
        if (const auto* opened = std::get_if<JobOpened>(&reply->answer)) {
          ASSERT_TRUE(processes_seen_.insert(opened->process).second) << "a process id came twice";
          sessions_.push_back(opened->process);
        }
      }
    }
  }

  RequestId request() {
    open_.insert(++request_);
    return request_;
  }

  void restart() {
    core_ = std::make_unique<ControlStore>(options());
    open_.clear();
    Actions out;
    core_->begin_turn(++turn_);
    if (damaging_) disk_.damage(random_);
    for (const Dangling& one : core_->restore(disk_.snapshot(), now_, out)) {
      if (!damaging_) {
        ADD_FAILURE() << "normal operation left " << to_string(one.actor) << ": " << one.wrong;
      }
      if (one.set_aside) disk_.erase(one.actor);
      ++reached_.dangling;
    }
    after(out);
  }

  ActorId some_actor() {
    if (spawned_.empty()) return {};
    return spawned_[pick(spawned_.size())];
  }

  SpecPtr some_spec(ProcessId session) {
    auto spec = std::make_shared<ActorSpec>();
    bool again = pick(10) == 0 && !spawned_.empty();
    spec->actor = again ? some_actor() : actor_of(session, pick(10) == 0 ? 0 : ++next_[session]);
    spec->class_name = "C";
    spec->isolation = pick(2) ? Isolation::light : Isolation::process;
    spec->max_restarts = static_cast<std::int32_t>(pick(4)) - 1;
    spec->detached = pick(6) == 0;
    spec->shared = pick(2) == 0;
    if (pick(4) == 0) spec->name = std::string(1, static_cast<char>('a' + pick(4)));
    spec->get_or_create = pick(8) == 0;
    if (pick(2)) (void)spec->resources.set("cpu", static_cast<double>(pick(5)) / 2);
    if (pick(4) == 0) (void)spec->resources.set("gpu", pick(2) ? 0.3 : static_cast<double>(pick(4)));
    if (pick(10) == 0) spec->node = "n" + std::to_string(pick(4));
    if (pick(3) == 0) spec->owner = some_actor();
    if (pick(2) == 0 && !gangs_.empty()) {
      spec->seat = {gangs_[gangs_.size() - 1 - pick(std::min<std::size_t>(gangs_.size(), 4))],
                    pick(2) ? kAnyBundle : static_cast<std::uint32_t>(pick(3)), pick(3) == 0};
    }
    if (spec->actor) spawned_.push_back(spec->actor);
    return spec;
  }

  GangPtr some_gang(ProcessId session) {
    auto spec = std::make_shared<GangSpec>();
    Demand& demand = spec->demand;
    demand.id = {actor_of(session, ++next_[session]).value};
    Resources bundle;
    if (pick(3)) (void)bundle.set("cpu", static_cast<double>(pick(5)) / 2);
    if (pick(3) == 0) (void)bundle.set("gpu", pick(2) ? 0.3 : static_cast<double>(1 + pick(2)));
    demand.bundles.assign(1 + pick(3), bundle);
    demand.strategy = static_cast<Strategy>(pick(4));
    demand.priority = static_cast<std::int32_t>(pick(3));
    demand.estimate = static_cast<Time>(pick(2) * pick(10'000));
    demand.preemptible = pick(4) != 0;
    demand.notice = static_cast<Time>(pick(2'000));
    if (pick(4) == 0) spec->name = std::string(1, static_cast<char>('a' + pick(4)));
    spec->get_or_create = !spec->name.empty() && pick(2) == 0;
    spec->detached = pick(8) == 0;
    if (pick(4) == 0) spec->owner = some_actor();
    gangs_.push_back(demand.id);
    return spec;
  }

  GangId some_gang() { return gangs_.empty() ? GangId{} : gangs_[pick(gangs_.size())]; }

  ProcessId some_session() {
    if (!places_.empty() && pick(2)) {
      const PlaceActor& place = places_[pick(places_.size())];
      return place.process;
    }
    return sessions_.empty() ? ProcessId{1} : sessions_[pick(sessions_.size())];
  }

  Event draw_for_services() {
    const PlaceActor& place = places_[places_.size() - 1 - pick(std::min<std::size_t>(places_.size(), 4))];
    auto spec = std::make_shared<ActorSpec>(*place.spec);
    const ActorRecord* moving = moves_.empty() ? nullptr : core_->actor(moves_[pick(moves_.size())]);
    std::uint64_t kind = pick(7);
    if (kind < 3 && spec->durability) {
      spec->owner = std::exchange(spec->actor, actor_of(place.process, ++next_[place.process]));
      spec->name = pick(3) == 0 ? "child" : "";
      spec->get_or_create = !spec->name.empty();
      spec->detached = false;
      spec->follows_owner = true;
      spec->seat = {};
      spec->partitioning = {};
      spec->durability->key = 100 + pick(3);
      spawned_.push_back(spec->actor);
      return Spawn{request(), place.process, {spec}};
    }
    if (kind == 3) return NodeDrain{request(), "n" + std::to_string(pick(4)), pick(2) == 0, 0, true};
    if (kind == 4 && moving != nullptr)
      return JournalMoved{request(), moving->spec->actor, moving->incarnation, moving->home,
                          "n" + std::to_string(pick(4))};
    if (!spec->durability) spec->durability.emplace();
    spec->durability->place = pick(2) == 0 ? Durability::Place::store : Durability::Place::node;
    (void)spec->resources.set("cpu", static_cast<double>(pick(2)) / 2);
    return TakeOver{request(), some_session(), spec->actor, {}, 2000, spec};
  }

  Event draw_for_durable_actors() {
    if (places_.empty() || pick(4) == 0) {
      ProcessId session = some_session();
      ActorSpec spec = *some_spec(session);
      spec.durability.emplace().place = pick(2) == 0 ? Durability::Place::store : Durability::Place::node;
      spec.durability->key = 10 * pick(3);
      spec.name = std::string(1, static_cast<char>('a' + pick(4)));
      spec.get_or_create = true;
      spec.detached = pick(2) == 0;
      spec.resources = {};
      if (spec.name == "a") {
        spec.partitioning = {"a", 2};
        ++next_[session];
      }
      return Spawn{request(), session, {std::make_shared<ActorSpec>(spec)}};
    }
    if (pick(4) == 0) return draw_for_services();
    const PlaceActor& place = places_[places_.size() - 1 - pick(std::min<std::size_t>(places_.size(), 3))];
    ActorId actor = place.spec->actor;
    Cause fault = pick(3) == 0 ? std::make_shared<Error>(ErrorKind::mismatch, "wrong") : nullptr;
    switch (pick(12)) {
      case 0:
        return JobOpen{request(), {.fingerprint = pick(3)}};
      case 1:
      case 2:
        return TakeOver{request(), some_session(), actor, {pick(4) == 0}, static_cast<Time>(pick(3) * 2000)};
      case 3:
        return HandedOver{actor, place.incarnation, fault};
      case 4:
        return RestoreState{request(), actor};
      case 5:
        return ResumeActor{request(), some_actor()};
      case 6:
        return ActorFailed{place.node, actor, place.incarnation, fault};
      case 7:
      case 8:
        return ActorDestroyed{place.node, actor, place.incarnation};
      default:
        return ActorAlive{place.node, actor, place.incarnation,
                          Endpoint{place.process, place.node, "", "", "", 0}};
    }
  }

  Event draw() {
    PlaceActor none{{1}, std::make_shared<ActorSpec>(), 1, {1}, {1}, {}};
    bool old = pick(8) == 0;
    auto recent = [&](const auto& all) {
      return all[old ? pick(all.size()) : all.size() - 1 - pick(std::min<std::size_t>(all.size(), 12))];
    };
    PlaceActor place = places_.empty() ? none : recent(places_);
    ActorId actor = place.spec->actor;
    switch (pick(27)) {
      case 0:
      case 1: {
        NodeInfo info{"n" + std::to_string(pick(4)), "h", static_cast<std::int32_t>(pick(6)), "", {}};
        (void)info.resources.set("cpu", static_cast<double>(pick(6)));
        (void)info.resources.set("gpu", static_cast<double>(pick(4)));
        if (pick(5) == 0) info.name.clear();
        return NodeJoin{request(), info};
      }
      case 2: {
        if (pick(3) == 0) return NodeLost{{1 + pick(8)}, "lost"};
        return NodeDrain{request(), "n" + std::to_string(pick(4)), pick(2) == 0,
                         pick(2) ? -1 : static_cast<Time>(pick(500))};
      }
      case 3:
        return JobOpen{request(), {}};
      case 4: {
        if (pick(4) == 0) return JobEnd{0, {1 + pick(10)}, "gone"};
        return Acknowledge{request()};
      }
      case 5:
      case 6:
      case 7:
      case 8: {
        ProcessId session = some_session();
        Spawn spawn{request(), session, {}};
        for (std::uint64_t n = pick(4); n > 0; --n) spawn.actors.push_back(some_spec(session));
        return spawn;
      }
      case 9:
        return Resolve{request(), some_session(), some_actor(), static_cast<std::uint32_t>(pick(3)),
                       pick(2) == 0};
      case 10:
        return Kill{request(), some_actor(), pick(2) == 0};
      case 11:
        return Find{request(), std::string(1, static_cast<char>('a' + pick(4)))};
      case 12:
      case 13:
      case 14:
        return ActorAlive{place.node, actor, place.incarnation,
                          Endpoint{place.process, place.node, "", "", "", 0}};
      case 15:
        return ActorFailed{place.node, actor, place.incarnation, nullptr};
      case 16:
        return ProcessEnded{place.node, place.process, nullptr};
      case 17: {
        if (destroys_.empty()) return Tick{};
        Destroy destroy = recent(destroys_);
        return ActorDestroyed{destroy.node, destroy.actor, destroy.incarnation};
      }
      case 18: {
        if (ends_.empty()) return SessionClosed{{99}};
        EndJob end = recent(ends_);
        return JobEndedOn{end.node, end.job, end.order};
      }
      case 19:
        return TakeOver{request(), some_session(), some_actor()};
      case 20:
        return Lend{place.process, actor, pick(2) == 0};
      case 21:
      case 22: {
        ProcessId session = some_session();
        return GangCreate{request(), session, some_gang(session)};
      }
      case 23:
        return GangAwait{request(), some_session(), some_gang(), static_cast<std::uint32_t>(pick(3)),
                         pick(2) == 0};
      case 24:
        return GangRemove{request(), some_gang()};
      case 25:
        return Ready{warned_.empty() ? ProcessId{1} : recent(warned_)};
      default:
        return Tick{};
    }
  }

  Reached& reached_;
  const bool damaging_;
  std::set<NodeId> nodes_seen_;
  std::mt19937_64 random_;
  std::unique_ptr<ControlStore> core_;
  Disk disk_;
  Time now_ = 1'000;
  Turn turn_ = 0;
  RequestId request_ = 1;
  std::set<RequestId> open_;
  std::vector<ProcessId> sessions_;
  std::set<ProcessId> processes_seen_;
  std::vector<ActorId> spawned_;
  std::vector<GangId> gangs_;
  std::vector<ProcessId> warned_;
  std::map<GangId, std::uint32_t> epochs_;
  std::map<ProcessId, std::uint64_t> next_;
  std::map<ActorId, std::uint32_t> newest_;
  std::vector<PlaceActor> places_;
  std::vector<ActorId> moves_;
  std::vector<Destroy> destroys_;
  std::vector<EndJob> ends_;
};

// TROUPE_SEEDS: how many histories, for a long search.
std::uint64_t seeds() {
  const char* told = std::getenv("TROUPE_SEEDS");
  return told == nullptr ? 1000 : std::strtoull(told, nullptr, 10);
}

TEST(ControlStoreRandomEvents, InvariantsHoldThroughUpgradesAndStops) {
  Reached reached;
  for (std::uint64_t seed = 1; seed <= seeds() && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    History history(seed, reached, false);
    history.has_durable_actors = true;
    history.run(400);
    if (!HasFailure()) history.finish();
  }
  EXPECT_GT(reached.hand_overs, 200);
  EXPECT_GT(reached.trials, 200);
  EXPECT_GT(reached.resumed, 200);
  EXPECT_GT(reached.followers, 100);
  EXPECT_GT(reached.changed_journals, 5);
  EXPECT_GT(reached.journal_moves, 20);
}

TEST(ControlStoreRandomEvents, InvariantsHoldAfterEachAndNothingIsLeft) {
  Reached reached;
  for (std::uint64_t seed = 1; seed <= seeds(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    History history(seed, reached, false);
    history.run(250);
    if (HasFailure()) return;
    history.finish();
    if (HasFailure()) return;
  }
  EXPECT_GT(reached.alive, 1'000);
  EXPECT_GT(reached.restarting, 1'000);
  EXPECT_GT(reached.dead, 1'000);
  EXPECT_GT(reached.infeasible, 100);
  EXPECT_GT(reached.returned_nodes, 20);
  EXPECT_GT(reached.destroyed, 1'000);
  EXPECT_GT(reached.placed_gangs, 1'000);
  EXPECT_GT(reached.moved_gangs, 100);
  EXPECT_GT(reached.warned, 20);
  EXPECT_GT(reached.seated, 1'000);
}

TEST(ControlStoreRandomEvents, InvariantsHoldOnADamagedStore) {
  Reached reached;
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    History history(seed, reached, true);
    history.run(250);
    if (HasFailure()) return;
    history.finish();
    if (HasFailure()) return;
  }
  EXPECT_GT(reached.dangling, 1'000);
}

}  // namespace
}  // namespace troupe::gcs
