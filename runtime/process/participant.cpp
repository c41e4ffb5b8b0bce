#include "runtime/process/participant.h"

#include <fmt/core.h>

#include <future>
#include <utility>

#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/class_table.h"
#include "runtime/call/invocation.h"
#include "runtime/call/route.h"
#include "runtime/objects/losses.h"
#include "runtime/process/own_program.h"
#include "runtime/process/worker_servant.h"

namespace troupe {
namespace {

// A failure's handler, run as the owner's code. Deletes itself.
class OwnersTurn final : public Runnable {
 public:
  using Done = std::function<void(std::shared_ptr<Error> threw)>;
  OwnersTurn(ActorId owner, FailureHandler handler, ActorFailure failure, Done done)
      : owner_(owner), handler_(std::move(handler)), failure_(std::move(failure)), done_(std::move(done)) {}
  void run() override {
    ActorCell* cell = nullptr;
    if (owner_) {
      auto& actors = Lane::current()->actors();
      auto at = actors.find(owner_);
      // What it owned ends with it.
      if (at == actors.end() || at->second->ended()) return discard();
      cell = at->second;
      cell->enter();
    }
    Current before = std::exchange(current(), Current{cell, nullptr});
    std::shared_ptr<Error> threw;
    try {
      handler_(failure_);
    } catch (...) {
      threw = std::make_shared<Error>(current_error());
    }
    current() = before;
    if (cell != nullptr) cell->leave();
    done_(std::move(threw));
    delete this;
  }
  void discard() override { delete this; }

 private:
  ActorId owner_;
  FailureHandler handler_;
  ActorFailure failure_;
  Done done_;
};

}  // namespace

void Participant::start(Executor& loop, LinkIdentity self, Outside outside) {
  loop_ = &loop;
  self_ = std::move(self);
  outside_ = std::move(outside);
  supervisor_ = std::make_unique<Supervisor>(loop, supervision());
  plane_ = std::make_unique<ControlPlane>(loop, self_, hooks());
}

void Participant::stop() {
  plane_ = nullptr;
  supervisor_ = nullptr;
}

void Participant::identify(JobId job, ProcessId process) {
  // One that comes back to its head keeps its numbers, which the lanes read.
  if (self_.job == job && self_.process == process) return;
  self_.job = job;
  self_.process = process;
  plane_->identify(self_);
}

// ---- what the control plane and the supervisor tell ----

ControlPlane::Hooks Participant::hooks() {
  ControlPlane::Hooks hooks;
  hooks.node_lost = [this](NodeId lost) {
    note_lost_node(lost);
    if (host_ != nullptr) host_->node_lost(lost);
    for (auto& lane : lanes_) {
      if (!lane->started()) continue;  // it knows of no actor
      lane->post_function([lane = lane.get(), lost] { lane->routes().node_lost(lost); });
    }
  };
  hooks.incarnation_over = [this](ActorId actor, std::uint32_t incarnation,
                                  std::shared_ptr<const Error> cause, bool final) {
    if (!final) supervisor_->lives_on(actor, incarnation);
    for (auto& lane : lanes_) {
      if (!lane->started()) continue;
      lane->post_function([lane = lane.get(), actor, incarnation, cause, final] {
        lane->routes().incarnation_over(actor, incarnation, cause, final);
      });
    }
  };
  hooks.died = [this](const ActorNews& news) {
    Error why = news.failure ? *news.failure : Error(ErrorKind::actor_died, "it exited");
    supervisor_->died({news.actor, news.class_name, std::move(why)}, news.incarnation);
  };
  hooks.connect = outside_.connect;
  hooks.host = [this] { return host_; };
  hooks.lanes = &lanes_;
  return hooks;
}

Supervisor::Hooks Participant::supervision() {
  Supervisor::Hooks hooks;
  hooks.run = [this](ActorId owner, FailureHandler handler, ActorFailure failure,
                     std::function<void(std::shared_ptr<Error>)> done) {
    Lane* lane = !owner ? lanes_.front().get() : host_ ? host_->lane_of(owner) : nullptr;
    if (lane == nullptr) return;
    auto* item = new OwnersTurn(owner, std::move(handler), std::move(failure),
                                [this, done = std::move(done)](std::shared_ptr<Error> threw) {
                                  post([done, threw] { done(threw); });
                                });
    lane->schedule_from_anywhere(item);
  };
  hooks.fail = [this](ActorId owner, Error why) { fail_owner(owner, std::move(why)); };
  return hooks;
}

void Participant::fail_owner(ActorId owner, Error why) {
  if (owner && host_) return host_->fail(owner, why);
  outside_.fail(why);
}

// ---- requests ----

// Actors and groups are numbered alike, each with a counter of its own.
ActorId Participant::next_number(std::atomic<std::uint64_t>& counter, std::uint64_t count) {
  std::uint64_t n = counter.fetch_add(count) + 1;
  if (n + count - 1 > kActorsPerProcess) {
    throw ThrowsError(
        Error(ErrorKind::overloaded,
              fmt::format("this process has reached the limit of {} actors and groups that it can create",
                          kActorsPerProcess)));
  }
  return actor_of(self_.process, n);
}

void Participant::flush_spawns() {
  std::vector<Wanted> all;
  {
    std::lock_guard lock(mutex_);
    all.swap(wanted_);
    spawn_posted_ = false;
  }
  std::vector<SpawnRequest> actors;
  auto send = [&] {
    if (!actors.empty()) plane_->spawn(std::exchange(actors, {}));
  };
  for (Wanted& one : all) {
    if (one.make_gang) {
      send();
      one.make_gang();
    } else {
      supervise(one.actor);
      actors.push_back(std::move(one.actor));
    }
  }
  send();
}

void Participant::want(Wanted one) {
  bool post_it = false;
  {
    std::lock_guard lock(mutex_);
    wanted_.push_back(std::move(one));
    post_it = !std::exchange(spawn_posted_, true);
  }
  if (post_it) post([this] { flush_spawns(); });
}

void Participant::supervise(SpawnRequest& request) {
  for (std::uint16_t i = 0; i < request.id_count(); ++i) {
    ActorId actor{request.actor.value + i};
    if (request.detached)
      supervisor_->disown(actor);
    else if (request.owner || request.on_failure || request.kept)
      supervisor_->own(actor, request.owner, request.on_failure, request.kept);
  }
  request.on_failure = nullptr;
  request.kept = nullptr;
}

ActorId Participant::spawn(SpawnRequest request) {
  ActorId actor = request.actor = next_number(spawned_);
  want({std::move(request), nullptr});
  return actor;
}

ActorId Participant::spawn_named(SpawnRequest request, Answer<ActorId> answer) {
  ActorId asked = request.actor = next_number(spawned_, request.id_count());
  if (auto known = services_.find(request.name))
    services_.forget(known->id);  // The name may get a new service.
  post([this, request = std::move(request), answer = std::move(answer)]() mutable {
    flush_spawns();
    // A stopped actor that the spawn resumes keeps its own ID, and is supervised like a new one.
    auto resumed = [this, request](ActorId actor) mutable {
      request.actor = actor;
      supervise(request);
    };
    supervise(request);
    auto answered = [this, asked = request.actor, count = request.id_count(),
                     answer = std::move(answer)](Result<ActorId> which) {
      for (std::uint16_t i = 0; i < count && (!which || *which != asked); ++i)
        supervisor_->forget({asked.value + i});
      answer(std::move(which));
    };
    plane_->spawn_named(std::move(request), std::move(resumed), std::move(answered));
  });
  return asked;
}

void Participant::find(const std::string& name, const std::string& class_name, Answer<FoundActor> answer) {
  auto remember = [this, name, answer = std::move(answer)](Result<FoundActor> found) {
    if (found && found->partitions > 0) services_.add(name, *found);
    answer(std::move(found));
  };
  post([this, name, class_name, remember] { plane_->find(name, class_name, remember); });
}

void Participant::kill(ActorId actor, bool no_restart, Answer<bool> answer) {
  if (no_restart) services_.forget(actor);
  post([this, actor, no_restart, answer = std::move(answer)] {
    flush_spawns();
    plane_->kill(actor, no_restart, answer);
  });
}

void Participant::lend_cpus(ActorId actor, bool on) {
  post([this, actor, on] { plane_->lend_cpus(actor, on); });
}

void Participant::should_give_way(ActorId worker, bool with_gang, Answer<WantedWorkers> answer) {
  post([this, worker, with_gang, answer = std::move(answer)] {
    plane_->should_give_way(worker, with_gang, answer);
  });
}

void Participant::take_over(const TakeOverRequest& request, Answer<bool> answer) {
  post([this, request, answer = std::move(answer)] { plane_->take_over(request, answer); });
}

void Participant::ask_if_ending(ActorId actor, const std::function<void(bool)>& answer) {
  post([this, actor, answer] { plane_->ask_if_ending(actor, answer); });
}

void Participant::ask_if_starting(ActorId actor, const std::function<void(bool)>& answer) {
  post([this, actor, answer] {
    plane_->describe(actor, std::nullopt, [answer](const Result<ActorNews>& news) {
      answer(news && news->phase == ActorPhase::starting && !news->failure);
    });
  });
}

void Participant::ask_for_messages_of_workers(const std::function<void(PendingMessages)>& answer) {
  if (spawned_ == 0) return answer({});
  post([this, answer] { plane_->ask_for_messages_of_workers(answer); });
}

void Participant::check_incarnation(ActorId actor, std::uint32_t incarnation) {
  post([this, actor, incarnation] {
    if (!checked_actors_.insert(actor).second) return;
    plane_->describe(actor, std::nullopt, [this, actor, incarnation](const Result<ActorNews>& news) {
      checked_actors_.erase(actor);
      if (news && (news->incarnation > incarnation || news->phase == ActorPhase::dead))
        hooks().incarnation_over(actor, incarnation, news->failure, false);
    });
  });
}

void Participant::keeps_messages(ActorId actor, std::uint32_t incarnation, std::uint64_t count,
                                 const std::string& why) {
  post([this, actor, incarnation, count, why] {
    plane_->report_kept_messages(actor, incarnation, count, why);
  });
}

void Participant::nodes(Answer<std::vector<NodeSummary>> answer) {
  post([this, answer = std::move(answer)] { plane_->nodes(answer); });
}

// In one line with the actors: those that come after it may belong to it.
GangId Participant::create_gang(GangRequest request, Answer<GangUpdate> answer) {
  GangId gang = request.gang = {next_number(spawned_).value};
  want({{}, [this, request = std::move(request), answer = std::move(answer)] {
          plane_->gangs().create(request, answer);
        }});
  return gang;
}

void Participant::await_gang(GangId gang, std::optional<std::uint32_t> after, Answer<GangUpdate> answer) {
  post([this, gang, after, answer = std::move(answer)] { plane_->gangs().await(gang, after, answer); });
}

void Participant::remove_gang(GangId gang) {
  post([this, gang] {
    flush_spawns();
    plane_->gangs().remove(gang);
  });
}

void Participant::leave(std::chrono::milliseconds limit) {
  if (spawned_ == 0) return;
  auto shown = std::make_shared<std::promise<void>>();
  auto waiting = shown->get_future();
  post([this, shown] {
    flush_spawns();
    plane_->leave([shown] { shown->set_value(); });
  });
  // The wait continues while the head keeps reading this program's files, or sending its workers' output.
  bool has_told = false;
  std::uint64_t printed = outputs_printed();
  for (auto pieces = own_program_pieces_read(); waiting.wait_for(limit) == std::future_status::timeout;) {
    if (std::uint64_t now = outputs_printed(); std::exchange(printed, now) != now) continue;
    std::uint64_t before = std::exchange(pieces, own_program_pieces_read());
    if (pieces == before) return;
    if (!std::exchange(has_told, true))
      log(Level::info, "waiting for the head to store this program, which its detached actors need");
  }
}

void Participant::on_failure(ActorId owner, FailureHandler handler) {
  post([this, owner, handler = std::move(handler)] { supervisor_->set_handler(owner, handler); });
}

std::uint64_t Participant::new_group() { return next_number(groups_).value; }

void Participant::join_group(GroupJoinRequest request, GroupJoined joined, GroupBroken broken) {
  post(
      [this, request = std::move(request), joined = std::move(joined), broken = std::move(broken)]() mutable {
        plane_->groups().join(std::move(request), std::move(joined), std::move(broken));
      });
}

void Participant::post_to_group(GroupPostRequest request, GroupPosted posted) {
  post([this, request = std::move(request), posted = std::move(posted)]() mutable {
    plane_->groups().post(std::move(request), std::move(posted));
  });
}

void Participant::leave_group(std::uint64_t group, ActorId actor, std::uint32_t incarnation) {
  post([this, group, actor, incarnation] { plane_->groups().leave(group, actor, incarnation); });
}

void Participant::observed(ActorId actor, std::uint32_t incarnation) {
  services_.forget(actor);
  post([this, actor, incarnation] { supervisor_->observed(actor, incarnation); });
}

void Participant::lost(ActorId sender, ActorId target, std::uint64_t count, const Error& why) {
  std::lock_guard lock(mutex_);
  bool first = losses_.empty();
  losses_.try_emplace({sender, target}, 0, why).first->second.first += count;
  if (first) post([this] { flush_losses(); });
}

void Participant::flush_losses() {
  decltype(losses_) losses;
  {
    std::lock_guard lock(mutex_);
    losses.swap(losses_);
  }
  for (auto& [who, loss] : losses) {
    auto [sender, target] = who;
    ActorFailure failure{target, plane_->class_of(target), std::move(loss.second), loss.first};
    // The failure of a function's worker is hidden from the program, which simply gets another worker.
    if (host_ != nullptr && host_->runs_functions(sender) && !supervisor_->handles_losses(sender, target))
      plane_->report_lost_messages(failure);
    supervisor_->lost(sender, std::move(failure));
  }
}

void Participant::resolve(ActorId actor, std::uint32_t after, Lane& lane) {
  post([this, actor, after, &lane] {
    flush_spawns();
    plane_->resolve(actor, after, lane);
  });
}

void Participant::ask_if_durable(ActorId actor, const std::function<void(Result<bool>)>& answer) {
  post([this, actor, answer] {
    flush_spawns();
    plane_->describe(actor, std::nullopt, [answer](const Result<ActorNews>& news) {
      answer(news ? Result<bool>(news->durable) : news.error());
    });
  });
}

void Participant::connect(std::shared_ptr<const Endpoint> place, Lane& lane) {
  post([this, place = std::move(place), &lane] { plane_->connect(place, lane); });
}

Lane* Participant::lane_at(std::uint16_t index) {
  return index < lanes_.size() ? lanes_[index].get() : nullptr;
}

}  // namespace troupe
