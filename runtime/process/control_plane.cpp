#include "runtime/process/control_plane.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>

#include "core/base/log.h"
#include "core/control/background.h"
#include "core/control/kj_error.h"
#include "core/control/state_transfer.h"
#include "core/control/waits_wire.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/process/inspection.h"
#include "runtime/process/own_program.h"
#include "runtime/process/pending_messages.h"
#include "runtime/process/preemption_warning.h"
#include "runtime/process/wire_types.h"
#include "runtime/process/worker_servant.h"
#include "runtime/waits/wait_inspector.h"

namespace troupe {

namespace {

struct Ignore final : kj::TaskSet::ErrorHandler {
  void taskFailed(kj::Exception&& failure) override {
    log(Level::warning, "control plane: " + error_of(failure).describe());
  }
};

}  // namespace

class ControlPlane::Client final : public wire::JobClient::Server {
 public:
  explicit Client(ControlPlane& plane) : plane_(plane), inspection_(plane.loop_.timer()) {}
  kj::Promise<void> changed(ChangedContext context) override {
    for (auto state : context.getParams().getStates()) plane_.told(read_news(state));
    return kj::READY_NOW;
  }
  kj::Promise<void> output(OutputContext context) override {
    auto params = context.getParams();
    WorkerOutput output{params.getNode().cStr(),       params.getProcess(), params.getError(), {},
                        params.getUnfinished().cStr(), params.getDropped()};
    for (auto line : params.getLines()) output.lines.emplace_back(line.cStr(), line.size());
    print_output(plane_.screen_, output);
    return kj::READY_NOW;
  }
  kj::Promise<void> nodeLost(NodeLostContext context) override {
    plane_.lost({context.getParams().getNode()});
    return kj::READY_NOW;
  }
  kj::Promise<void> groupBroken(GroupBrokenContext context) override {
    auto params = context.getParams();
    plane_.groups_.broken(params.getGroup(), params.getGeneration(), params.getRank(),
                          read_failure(params.getFailure()));
    return kj::READY_NOW;
  }
  kj::Promise<void> leaveSoon(LeaveSoonContext context) override {
    return handle_preemption_warning(plane_.loop_,
                                     std::chrono::milliseconds(context.getParams().getNoticeMs()));
  }
  kj::Promise<void> readProgramFile(ReadProgramFileContext context) override {
    auto piece = read_own_program_file(context.getParams().getIndex(), context.getParams().getAt());
    if (!piece) return kj_exception(piece.error());
    context.getResults().setBytes({reinterpret_cast<const kj::byte*>(piece->data()), piece->size()});
    return kj::READY_NOW;
  }
  kj::Promise<void> stacks(StacksContext context) override {
    return inspection_.stacks().then(
        [context](const std::string& text) mutable { context.getResults().setText(text.c_str()); });
  }
  kj::Promise<void> flightRecord(FlightRecordContext context) override {
    return inspection_.flight_record(context.getParams().getGroup(), {context.getParams().getActor()})
        .then([context](const std::string& record) mutable {
          context.getResults().setRecord({reinterpret_cast<const kj::byte*>(record.data()), record.size()});
        });
  }
  kj::Promise<void> handOver(HandOverContext context) override {
    auto of = context.getParams().getOf();
    if (!context.getParams().hasPause()) return host().hand_over({of.getActor()}, of.getIncarnation());
    context.getResults().setKeepsPause(true);
    return host().pause({of.getActor()}, of.getIncarnation(),
                        context.getParams().getPause().endedRequest().send().ignoreResult());
  }
  kj::Promise<void> exportState(ExportStateContext context) override {
    auto of = context.getParams().getOf();
    return host().export_state({of.getActor()}, of.getIncarnation()).then([context](Bytes&& state) mutable {
      context.getResults().setSource(serve_state(std::move(state)));
    });
  }
  kj::Promise<void> settleMessages(SettleMessagesContext context) override {
    auto of = context.getParams().getOf();
    return host().settle_kept_messages({of.getActor()}, of.getIncarnation(),
                                       context.getParams().getDiscards());
  }
  kj::Promise<void> pendingMessages(PendingMessagesContext context) override {
    if (plane_.hooks_.lanes == nullptr) return kj::READY_NOW;
    return hand_over_lanes(plane_.loop_.timer(), *plane_.hooks_.lanes)
        .then([this, context](PendingMessages&& pending) mutable {
          // The losses that a lane has noticed before it responded are in the loop's queue by now.
          auto [flushed, task] = cross_thread_task<bool>([] { return true; });
          plane_.loop_.post(std::move(task));
          return flushed.then([this, context, pending = std::move(pending)](bool) mutable {
            pending.unsent.insert(plane_.unreported_losses_.begin(), plane_.unreported_losses_.end());
            write_pending_messages(context.getResults().initPending(), pending);
          });
        });
  }
  kj::Promise<void> waits(WaitsContext context) override {
    return wait_inspector().report().then([context](const WaitReport& report) mutable {
      write_wait_report(context.getResults().initReport(), report);
    });
  }
  kj::Promise<void> deadlock(DeadlockContext context) override {
    auto params = context.getParams();
    if (params.getFails())
      wait_inspector().fail({params.getRequest(), Error(ErrorKind::cycle, params.getText().cStr())});
    else
      log(Level::warning, params.getText().cStr());
    return kj::READY_NOW;
  }

 private:
  WaitInspector& wait_inspector() {
    KJ_REQUIRE(plane_.hooks_.lanes != nullptr, "this process has no lanes");
    return wait_inspector_ ? *wait_inspector_
                           : wait_inspector_.emplace(plane_.loop_.timer(), *plane_.hooks_.lanes);
  }
  WorkerServant& host() const {
    WorkerServant* found = plane_.hooks_.host();
    KJ_REQUIRE(found != nullptr, "this process hosts no actors");
    return *found;
  }

  ControlPlane& plane_;
  Inspection inspection_;
  std::optional<WaitInspector> wait_inspector_;
};

ControlPlane::ControlPlane(Executor& loop, LinkIdentity self, Hooks hooks)
    : loop_(loop),
      self_(std::move(self)),
      hooks_(std::move(hooks)),
      session_(loop, [this](const Error& why) { give_up(why); }),
      groups_(session_),
      gangs_(session_),
      unwanted_(loop, session_),
      notices_(loop, session_,
               {[this](ActorId actor) {
                  auto at = known_.find(actor);
                  return at != known_.end() && !at->second.waiters.empty();
                },
                [this](const std::string& class_name) { return runs_functions(class_name); }}),
      spawns_([this](std::vector<SpawnRequest> part) { send_spawns(std::move(part)); }),
      on_failure_(kj::heap<Ignore>()),
      tasks_(kj::heap<kj::TaskSet>(*on_failure_)) {}

ControlPlane::~ControlPlane() noexcept(false) { tasks_ = nullptr; }

wire::JobClient::Client ControlPlane::client() { return kj::heap<Client>(*this); }

void ControlPlane::use_session(wire::Session::Client session) {
  bool anew = session_.number() > 0;
  session_.use(kj::mv(session));
  ask_for_limits();
  if (!anew) return;
  unwanted_.end();
  // What was told while there was no session is not known: everything is asked for again, when it is needed.
  std::vector<ActorId> wanted;
  for (auto& [actor, known] : known_) {
    bool only_here =
        known.news.failure && known.news.phase == ActorPhase::dead && known.news.incarnation == 0;
    if (only_here || known.unsent) continue;
    bool was_ours = std::exchange(known.ours, false);
    if (was_ours && known.waiters.empty()) known.news = ActorNews();
    if (was_ours && !known.waiters.empty()) wanted.push_back(actor);
  }
  for (ActorId actor : wanted) ask(actor, known_.at(actor));
  drop_links_to_lost_nodes();
  groups_.resume();
}

void ControlPlane::ask_for_limits() {
  session_.request(
      [this](wire::Session::Client& session) {
        return session.limitsRequest().send().then([this](auto&& limits) {
          verdict_ = std::max(kVerdict, limits.getSilenceMs() * kj::MILLISECONDS + kNewsOfLoss);
        });
      },
      [](const Error&) {}, false);  // without an answer the limit stays
}

// Those that were lost while nobody could tell.
void ControlPlane::drop_links_to_lost_nodes() {
  std::set<NodeId> used;
  for (auto& [key, weak] : places_) {
    if (auto place = weak.lock()) used.insert(place->node);
  }
  if (used.empty()) return;
  nodes([this, used](Result<std::vector<NodeSummary>> answer) {
    if (!answer) return;
    std::set<NodeId> lost = used;
    for (const NodeSummary& node : *answer) {
      if (!node.lost) lost.erase(node.id);
    }
    for (NodeId node : lost) this->lost(node);
  });
}

// What was known of actors there is of the past, though the head's news of how they ended may come later.
void ControlPlane::lost(NodeId node) {
  lost_[node] = question_;
  if (lost_.size() > kMostLost) lost_.erase(lost_.begin());
  for (auto& [actor, known] : known_) {
    if (is_lost(known.news)) known.news.phase = ActorPhase::restarting;
  }
  hooks_.node_lost(node);
}

bool ControlPlane::is_lost(const ActorNews& news) const {
  return news.phase == ActorPhase::alive && news.place && lost_.count(news.place->node) > 0;
}

void ControlPlane::give_up(const Error& why) {
  for (auto& [actor, known] : known_) {
    auto waiters = std::move(known.waiters);
    known.waiters.clear();
    for (const Waiter& waiter : waiters) {
      waiter.lane->post_function(
          [lane = waiter.lane, actor = actor, why] { lane->routes().learn_failed(actor, why); });
    }
  }
}

// ---- spawning ----

void ControlPlane::spawn(std::vector<SpawnRequest> requests) {
  for (auto& request : requests) {
    Known& known = known_[request.actor];
    known.ours = known.unsent = true;
  }
  spawns_.spawn(std::move(requests));
}

void ControlPlane::send_spawns(std::vector<SpawnRequest> requests) {
  auto part = std::make_shared<std::vector<SpawnRequest>>(std::move(requests));
  for (const SpawnRequest& one : *part) known_[one.actor].unsent = false;
  session_.request([this, part](wire::Session::Client& session) { return send_spawns(session, *part); },
                   [this, part](const Error& why) {
                     for (const SpawnRequest& one : *part) {
                       spawn_failed(one.actor, one.class_name, why);
                       unwanted_.add(one.actor);
                     }
                     spawns_.answered();
                   });
}

kj::Promise<void> ControlPlane::send_spawns(wire::Session::Client& session,
                                            const std::vector<SpawnRequest>& part) {
  auto call = session.spawnRequest();
  auto list = call.initActors(static_cast<unsigned>(part.size()));
  std::vector<std::pair<ActorId, std::string>> actors;
  for (unsigned i = 0; i < list.size(); ++i) {
    write_spec(list[i], part[i]);
    actors.emplace_back(part[i].actor, part[i].class_name);
  }
  return call.send().then([this, actors](capnp::Response<wire::Session::SpawnResults> answer) {
    auto spawned = answer.getSpawned();
    for (unsigned i = 0; i < spawned.size() && i < actors.size(); ++i) {
      if (spawned[i].hasFailure()) {
        spawn_failed(actors[i].first, actors[i].second, read_failure(spawned[i].getFailure()));
      }
    }
    spawns_.answered();
  });
}

void ControlPlane::spawn_failed(ActorId actor, const std::string& class_name, const Error& why) {
  ActorNews news;
  news.actor = actor;
  news.class_name = class_name;
  news.phase = ActorPhase::dead;
  news.failure = std::make_shared<const Error>(why);
  hooks_.died(news);
  changed(std::move(news));
}

void ControlPlane::spawn_named(SpawnRequest request, std::function<void(ActorId)> resumed,
                               Answer<ActorId> answer) {
  auto shared = std::make_shared<SpawnRequest>(std::move(request));
  // Before it is sent: when it has to be sent again, news of it may come before the answer.
  known_[shared->actor].ours = true;
  auto answered = [this, answer, asked = shared->actor](Result<ActorId> which) {
    if (!which || *which != asked) known_[asked].ours = false;
    forget_if_unused(asked);
    answer(std::move(which));
  };
  session_.request(
      [this, shared, resumed, answered](wire::Session::Client& session) {
        auto call = session.spawnRequest();
        write_spec(call.initActors(1)[0], *shared);
        return call.send().then(
            [this, shared, resumed, answered](capnp::Response<wire::Session::SpawnResults> response) {
              auto spawned = response.getSpawned()[0];
              if (shared->get_or_create && shared->detached && !spawned.hasFailure())
                asked_for_[{spawned.getActor()}] = shared;
              if (spawned.hasWarning()) log(Level::warning, spawned.getWarning().cStr());
              if (spawned.getResumed()) resumed({spawned.getActor()});
              if (spawned.hasFailure())
                answered(read_failure(spawned.getFailure()));
              else
                answered(ActorId{spawned.getActor()});
            });
      },
      [this, shared, answered](const Error& why) {
        unwanted_.add(shared->actor);
        answered(why);
      });
}

void ControlPlane::find(const std::string& name, const std::string& class_name, Answer<FoundActor> answer) {
  session_.request(
      [name, class_name, answer](wire::Session::Client& session) {
        auto call = session.findRequest();
        call.setName(name.c_str());
        return call.send().then([answer, name,
                                 class_name](capnp::Response<wire::Session::FindResults> response) {
          auto state = response.getState();
          if (!class_name.empty() && state.getClassName() != class_name.c_str()) {
            answer(Error(
                ErrorKind::invalid_argument,
                "the actor \"" + name + "\" is a " + state.getClassName().cStr() + ", not a " + class_name));
            return;
          }
          answer(FoundActor{{state.getActor()}, state.getPartitions(), state.getClassName().cStr()});
        });
      },
      answer);
}

void ControlPlane::kill(ActorId actor, bool no_restart, Answer<bool> answer) {
  if (auto at = known_.find(actor); at != known_.end() && at->second.unsent)
    return spawns_.behind([this, actor, no_restart, answer] { kill(actor, no_restart, answer); });
  session_.request(
      [this, actor, no_restart, answer](wire::Session::Client& session) {
        auto call = session.killRequest();
        call.setActor(actor.value);
        call.setNoRestart(no_restart);
        return call.send().then(
            [this, actor, no_restart, answer](capnp::Response<wire::Session::KillResults> result) {
              // A call made after the kill must not reach it while it is being ended.
              bool dead = no_restart || result.getOver() == kAllIncarnations;
              if (dead) asked_for_.erase(actor);
              if (dead || result.getOver() > 0)
                hooks_.incarnation_over(actor, dead ? kAllIncarnations : result.getOver(), nullptr, dead);
              answer(true);
            });
      },
      answer, no_restart);  // a second one would end the next incarnation
}

void ControlPlane::lend_cpus(ActorId actor, bool on) {
  auto lend = [actor, on](wire::Session::Client& session) {
    auto call = session.lendRequest();
    call.setActor(actor.value);
    call.setOn(on);
    return call.send().ignoreResult();
  };
  session_.request(lend, [](const Error&) {});
}

void ControlPlane::should_give_way(ActorId worker, bool with_gang, Answer<WantedWorkers> answer) {
  auto ask = [worker, with_gang, answer](wire::Session::Client& session) {
    auto request = session.giveWayRequest();
    request.setActor(worker.value);
    request.setWithGang(with_gang);
    return request.send().then([answer](capnp::Response<wire::Session::GiveWayResults> result) {
      WantedWorkers wanted{result.getWanted(), {}};
      for (std::uint64_t actor : result.getActors()) wanted.actors.push_back({actor});
      answer(std::move(wanted));
    });
  };
  session_.request(ask, answer);
}

void ControlPlane::nodes(Answer<std::vector<NodeSummary>> answer) {
  session_.request(
      [answer](wire::Session::Client& session) {
        return session.nodesRequest().send().then(
            [answer](capnp::Response<wire::Session::NodesResults> response) {
              std::vector<NodeSummary> out;
              for (auto node : response.getNodes()) {
                out.push_back({{node.getNode()},
                               node.getName().cStr(),
                               node.getHostId().cStr(),
                               node.getAlive(),
                               node.getLost(),
                               node.getPid(),
                               read_resources(node.getTotal()),
                               read_resources(node.getFree()),
                               node.getClosed(),
                               node.getAddress().cStr()});
              }
              answer(std::move(out));
            });
      },
      answer);
}

void ControlPlane::flush_output(std::function<void()> done) {
  KJ_IF_MAYBE (session, session_.current()) {
    loop_.spawn("flushing the remaining output",
                session->flushOutputRequest().send().ignoreResult().then(
                    [done] { done(); }, [done](kj::Exception&&) { done(); }));
    return;
  }
  done();
}

void ControlPlane::leave(std::function<void()> done) {
  KJ_IF_MAYBE (session, session_.current()) {
    auto retained = session->retainProgramRequest().send().ignoreResult().catch_([](kj::Exception&&) {});
    auto left =
        retained.then([head = *session]() mutable { return head.leaveRequest().send().ignoreResult(); });
    loop_.spawn("leaving", left.then([done] { done(); }, [done](kj::Exception&&) { done(); }));
    return;
  }
  done();
}

// ---- finding actors ----

void ControlPlane::describe(ActorId actor, std::optional<std::uint32_t> after, Answer<ActorNews> answer) {
  session_.request(
      [actor, after, answer](wire::Session::Client& session) {
        auto call = session.resolveRequest();
        call.setActor(actor.value);
        call.setAfter(after.value_or(0));
        call.setNow(!after);
        return call.send().then([answer](auto&& response) { answer(read_news(response.getState())); });
      },
      answer);
}

bool ControlPlane::answers(const ActorNews& news, std::uint32_t after) {
  return news.phase == ActorPhase::dead || news.infeasible ||
         (news.phase == ActorPhase::alive && news.incarnation > after);
}

void ControlPlane::resolve(ActorId actor, std::uint32_t after, Lane& lane) {
  Known& known = known_[actor];
  // Its node may be back, and the announcement of that may have been lost with a head.
  bool is_doubtful = known.news.infeasible;
  if (answers(known.news, after) && !is_doubtful) {
    lane.post_function([&lane, news = known.news] { lane.routes().learn(news); });
    // What the head does not tell us changes of is asked anew each time.
    if (!known.ours) known.news = ActorNews();
    forget_if_unused(actor);
    return;
  }
  std::uint64_t number = ++waiter_number_;
  known.waiters.push_back({&lane, after, number});
  if (!known.ours || is_doubtful) ask(actor, known);
  if (session_.hopeless()) return give_up(session_.trouble());
  notices_.waits(actor);
  // Only a lane whose link broke needs a verdict in bounded time; an actor that waits for its place may take
  // long.
  if (after == 0) return;
  tasks_->add(loop_.timer().afterDelay(verdict_).then([this, actor, number] {
    auto at = known_.find(actor);
    if (at == known_.end()) return;
    auto& waiters = at->second.waiters;
    auto waiter =
        std::find_if(waiters.begin(), waiters.end(), [&](const Waiter& w) { return w.number == number; });
    if (waiter == waiters.end()) return;
    Lane* lane = waiter->lane;
    waiters.erase(waiter);
    lane->post_function([lane, actor] {
      lane->routes().learn_failed(
          actor, Error(ErrorKind::deadline_exceeded, "the head has no record of the actor exiting"));
    });
  }));
}

bool ControlPlane::runs_functions(const std::string& class_name) const {
  return class_name == "functions" && std::any_of(known_.begin(), known_.end(), [&](const auto& one) {
           return one.second.ours && one.second.news.phase == ActorPhase::alive &&
                  one.second.news.class_name == class_name;
         });
}

void ControlPlane::ask(ActorId actor, Known& known) {
  std::uint32_t after = known.waiters.empty() ? 0 : known.waiters.front().after;
  for (const Waiter& waiter : known.waiters) after = std::min(after, waiter.after);
  if (known.asked && known.asked_after == after) return;
  known.asked = true;
  known.asked_after = after;
  std::uint64_t question = known.question = ++question_;
  // Calls in flight to an incarnation whose link broke end when it is known to be over: the next may be long
  // in coming.
  bool over = after > known.over;
  session_.request(
      [this, actor, after, over, question](wire::Session::Client& session) {
        auto call = session.resolveRequest();
        call.setActor(actor.value);
        call.setAfter(after);
        call.setOver(over);
        return call.send().then(
            [this, actor, after, over, question](capnp::Response<wire::Session::ResolveResults> response) {
              auto news = read_news(response.getState());
              news.actor = actor;
              auto at = known_.find(actor);
              if (at != known_.end() && at->second.question == question) at->second.asked = false;
              if (over && !answers(news, after)) {
                if (at != known_.end()) at->second.over = std::max(at->second.over, after);
                hooks_.incarnation_over(actor, after, news.failure, false);
              }
              changed(std::move(news), question);
            });
      },
      [this, actor, question](const Error& why) { ask_failed(actor, question, why); });
}

void ControlPlane::ask_failed(ActorId actor, std::uint64_t question, const Error& why) {
  auto at = known_.find(actor);
  if (at == known_.end()) return;
  if (at->second.question == question) at->second.asked = false;
  auto waiters = std::move(at->second.waiters);
  at->second.waiters.clear();
  for (const Waiter& waiter : waiters) {
    waiter.lane->post_function([lane = waiter.lane, actor, why] { lane->routes().learn_failed(actor, why); });
  }
  forget_if_unused(actor);
}

void ControlPlane::told(ActorNews news) {
  if (news.phase == ActorPhase::dead) hooks_.died(news);
  if (news.phase == ActorPhase::dead || news.phase == ActorPhase::restarting) {
    hooks_.incarnation_over(news.actor, news.incarnation, news.failure, news.phase == ActorPhase::dead);
  }
  changed(std::move(news));
}

void ControlPlane::forget_old_places() {
  if (places_.size() < sweep_places_at_) return;
  std::erase_if(places_, [](const auto& entry) { return entry.second.expired(); });
  sweep_places_at_ = std::max<std::size_t>(64, 2 * places_.size());
}

void ControlPlane::changed(ActorNews news, std::uint64_t question) {
  if (news.place) {
    // One copy for all actors of a place.
    auto& shared = places_[{news.place->process, news.place->lane}];
    if (auto kept = shared.lock())
      news.place = kept;
    else
      shared = news.place;
    forget_old_places();
  }
  ActorId actor = news.actor;
  auto at = known_.find(actor);
  if (at == known_.end()) return;
  Known& known = at->second;
  // News may cross answers on the way: what is older than what we know is dropped.
  if (news.incarnation < known.news.incarnation && news.phase != ActorPhase::dead) return;
  if (is_lost(news)) {
    auto lost = lost_.find(news.place->node);
    if (question <= lost->second) {
      // It may have been on its way when the node was lost.
      known.asked = false;
      ask(actor, known);
      return;
    }
    lost_.erase(lost);
  }
  if (known.ours && news.infeasible && !known.news.infeasible && news.failure) {
    log(Level::warning, fmt::format("actor {} ({}) is pending: {}", to_string(actor), news.class_name,
                                    news.failure->message));
  }
  // How the incarnation before ended is what its callers want to know.
  if (news.phase == ActorPhase::alive && !news.failure) news.failure = known.news.failure;
  known.news = std::move(news);
  answer_waiters(known);
  if (!known.ours) {
    known.news = ActorNews();
    if (!known.waiters.empty()) ask(actor, known);  // the head answers a question once
  }
  forget_if_unused(actor);
}

void ControlPlane::answer_waiters(Known& known) {
  auto waiters = std::move(known.waiters);
  known.waiters.clear();
  for (const Waiter& waiter : waiters) {
    if (!answers(known.news, waiter.after)) {
      known.waiters.push_back(waiter);
      continue;
    }
    waiter.lane->post_function([lane = waiter.lane, news = known.news] { lane->routes().learn(news); });
  }
}

void ControlPlane::forget_if_unused(ActorId actor) {
  auto at = known_.find(actor);
  if (at == known_.end() || !at->second.waiters.empty() || at->second.asked) return;
  // A dead actor of ours is asked about at most by handles that have not heard yet: the head remembers it a
  // while.
  if (!at->second.ours || at->second.news.phase == ActorPhase::dead) {
    if (at->second.ours && at->second.news.failure && at->second.news.incarnation == 0)
      return;  // it never existed in the head: we alone know why
    known_.erase(at);
  }
}

std::string ControlPlane::class_of(ActorId actor) const {
  auto at = known_.find(actor);
  return at == known_.end() ? std::string() : at->second.news.class_name;
}

// ---- links ----

void ControlPlane::connect(std::shared_ptr<const Endpoint> place, Lane& lane) {
  tasks_->add(hooks_.connect(*place, self_, lane)
                  .then(
                      [place, &lane](kj::Own<OpenedLink> opened) {
                        auto shared = std::make_shared<OpenedLink>(std::move(*opened));
                        lane.post_function([&lane, place, shared] {
                          lane.routes().linked(*place, std::move(shared->link), shared->theirs);
                        });
                      },
                      [place, &lane](kj::Exception&& failure) {
                        Error why = error_of(failure);
                        lane.post_function([&lane, place, why] { lane.routes().linked(*place, why); });
                      }));
}

}  // namespace troupe
