#include "gcs/head/outboxes.h"

#include "core/control/call_faults.h"
#include "core/control/kj_error.h"
#include "core/control/recovery_wire.h"
#include "gcs/head/head_state.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kMostBytes = 4u << 20;  // of one message, far below the limit of a reader
constexpr std::size_t kMostActors = 2'000;
constexpr auto kEndPatience = 30 * kj::SECONDS;

CallFaults place_faults("head.place.lose_request", "head.place.lose_reply");
CallFaults destroy_faults("head.destroy.lose_request", "head.destroy.lose_reply");
CallFaults end_job_faults("head.end_job.lose_request", "head.end_job.lose_reply");
FaultPoint place_twice("head.place.twice"), destroy_twice("head.destroy.twice");

}  // namespace

NodeOutbox::NodeOutbox(HeadState& head, NodeId id, wire::Agent::Client agent)
    : silence(head.timer().now(), head.options().heartbeat_timeout),
      head_(head),
      id_(id),
      agent_(kj::mv(agent)),
      tasks_(head) {}

void NodeOutbox::start_job(const JobInfo& info) {
  if (auto ending = endings_.find(info.job); ending != endings_.end()) {
    ending->second.start = info;
    return;
  }
  flush();
  auto request = agent_.startJobRequest();
  write(request.initInfo(), info);
  const JobRecord* job = head_.core().job(info.job);
  request.setStartedUnixMs(job != nullptr ? job->started_at : 0);
  request.setDriverExited(job == nullptr || job->ended);
  if (!info.owner.empty()) head_.access().write_owner(request.initOwner(), info.job);
  tasks_.add(request.send().ignoreResult());
}

// The agent limits the time for staging.
void NodeOutbox::check_program(const CheckProgram& check) {
  auto request = agent_.checkProgramRequest();
  request.setJob(check.job.value);
  auto answered = [this, check](Cause refusal, bool can_run) {
    head_.apply_later(ProgramChecked{id_, check.gang, check.epoch, std::move(refusal), can_run});
  };
  tasks_.add(request.send().then(
      [answered](capnp::Response<wire::Agent::CheckProgramResults>&& response) {
        if (!response.hasRefusal()) return answered(nullptr, true);
        answered(std::make_shared<Error>(read_failure(response.getRefusal())), false);
      },
      [answered](kj::Exception&&) { answered(nullptr, false); }));
}

void NodeOutbox::place(PlaceActor place) {
  if (auto ending = endings_.find(place.job); ending != endings_.end()) {
    give_up_later(place);
    ending->second.places.push_back(std::move(place));
    return;
  }
  if (!destroys_.empty()) send_destroys();
  bytes_ += place.spec->args.size() + 256;
  places_.push_back(std::move(place));
  if (bytes_ >= kMostBytes || places_.size() >= kMostActors) send_places();
}

// A process that hangs in the kernel cannot be killed, and its job may never end there.
void NodeOutbox::give_up_later(const PlaceActor& place) {
  tasks_.add(head_.timer()
                 .afterDelay(kEndPatience)
                 .then([this, job = place.job, actor = place.spec->actor, incarnation = place.incarnation] {
                   auto ending = endings_.find(job);
                   if (ending == endings_.end()) return;
                   auto given_up = std::erase_if(ending->second.places, [&](const PlaceActor& one) {
                     return one.spec->actor == actor && one.incarnation == incarnation;
                   });
                   if (given_up == 0) return;
                   auto why = std::make_shared<Error>(
                       ErrorKind::unavailable,
                       "earlier processes of its job on the node were killed but have not exited");
                   head_.apply_later(ActorFailed{id_, actor, incarnation, std::move(why)});
                 }));
}

void NodeOutbox::destroy(Destroy destroy) {
  for (auto& [job, ending] : endings_) {
    std::erase_if(ending.places, [&](const PlaceActor& one) {
      return one.spec->actor == destroy.actor && one.incarnation == destroy.incarnation;
    });
  }
  if (!places_.empty()) send_places();
  destroys_.push_back(destroy);
  if (destroys_.size() >= kMostActors) send_destroys();
}

void NodeOutbox::flush() {
  if (!places_.empty()) send_places();
  if (!destroys_.empty()) send_destroys();
}

void NodeOutbox::send_places() {
  auto request = agent_.placeRequest();
  auto list = request.initPlacements(static_cast<unsigned>(places_.size()));
  std::vector<std::pair<ActorId, std::uint32_t>> sent;
  for (unsigned i = 0; i < list.size(); ++i) {
    const PlaceActor& from = places_[i];
    write(list[i].initSpec(), *from.spec);
    list[i].setIncarnation(from.incarnation);
    list[i].setJob(from.job.value);
    list[i].setProcess(from.process.value);
    list[i].setServed(from.served);
    if (from.spec->durability || from.recovery.is_trial)
      write_recovery(list[i].initRecovery(), from.recovery);
    if (!from.gpus.empty()) {
      auto gpus = list[i].initGpus(static_cast<unsigned>(from.gpus.size()));
      for (unsigned g = 0; g < gpus.size(); ++g) gpus.set(g, from.gpus[g]);
    }
    sent.emplace_back(from.spec->actor, from.incarnation);
  }
  places_.clear();
  bytes_ = 0;
  if (place_twice.fires()) {
    auto again = agent_.placeRequest();
    again.setPlacements(request.getPlacements().asReader());
    tasks_.add(again.send().ignoreResult());
  }
  // Outcomes come as events; only a refusal of the whole message shows here.
  tasks_.add(place_faults.send(request).catch_([this, sent = kj::mv(sent)](kj::Exception&& failure) {
    auto why = std::make_shared<Error>(error_of(failure));
    for (auto [actor, incarnation] : sent) head_.apply_later(ActorFailed{id_, actor, incarnation, why, true});
  }));
}

void NodeOutbox::send_destroys() {
  auto request = agent_.destroyRequest();
  auto list = request.initActors(static_cast<unsigned>(destroys_.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setActor(destroys_[i].actor.value);
    list[i].setIncarnation(destroys_[i].incarnation);
  }
  auto sent = std::make_shared<std::vector<Destroy>>(std::move(destroys_));
  destroys_.clear();
  if (destroy_twice.fires()) {
    auto again = agent_.destroyRequest();
    again.setActors(request.getActors().asReader());
    tasks_.add(again.send().ignoreResult());
  }
  tasks_.add(destroy_faults.send(request).then(
      [this, sent] {
        for (const Destroy& one : *sent) {
          head_.apply_later(ActorDestroyed{one.node, one.actor, one.incarnation});
        }
      },
      [this, sent](kj::Exception&&) {
        return tasks_.add(head_.timer().afterDelay(head_.options().retry).then([this, sent] {
          for (const Destroy& one : *sent) destroy(one);
          flush();
        }));
      }));
}

void NodeOutbox::end_job(JobId job, std::uint64_t order) {
  auto [ending, fresh] = endings_.try_emplace(job);
  ending->second = {order, std::nullopt, {}};  // what waited has never begun
  if (!fresh) return;
  flush();
  send_end_job(job);
}

void NodeOutbox::send_end_job(JobId job) {
  auto request = agent_.endJobRequest();
  request.setJob(job.value);
  tasks_.add(end_job_faults.send(request).then(
      [this, job] { job_ended(job); },
      [this, job](kj::Exception&&) {
        return tasks_.add(
            head_.timer().afterDelay(head_.options().retry).then([this, job] { send_end_job(job); }));
      }));
}

void NodeOutbox::job_ended(JobId job) {
  Ending ending = std::move(endings_.at(job));
  endings_.erase(job);
  head_.apply_later(JobEndedOn{id_, job, ending.order});
  if (ending.start) start_job(*ending.start);
  for (PlaceActor& one : ending.places) {
    if (head_.core().wants(one)) place(std::move(one));
  }
  flush();
}

kj::Promise<void> NodeOutbox::shut_down(const std::string& reason) {
  flush();
  auto request = agent_.shutdownRequest();
  request.setReason(text(reason));
  return request.send().ignoreResult().catch_([](kj::Exception&&) {});
}

ClientOutbox::ClientOutbox(HeadState& head, ProcessId process, std::uint64_t generation,
                           wire::JobClient::Client client)
    : head_(head), process_(process), generation_(generation), client_(kj::mv(client)), tasks_(head) {}

void ClientOutbox::changed(ActorState state) { states_.add(std::move(state)); }

void ClientOutbox::output(Output output) {
  if (output.lines.empty() && !output_.empty() && output_.back().process == output.process &&
      output_.back().is_error == output.is_error) {
    output_.back().dropped += output.dropped;
    if (!output.unfinished.empty()) output_.back().unfinished = std::move(output.unfinished);
    return;
  }
  output_.push_back(std::move(output));
}

kj::Promise<void> ClientOutbox::when_printed() {
  if (output_.empty() && !printing_) return kj::READY_NOW;
  auto paf = kj::newPromiseAndFulfiller<void>();
  when_printed_.push_back(kj::mv(paf.fulfiller));
  return kj::mv(paf.promise);
}

void ClientOutbox::node_lost(NodeId node) {
  auto request = client_.nodeLostRequest();
  request.setNode(node.value);
  tasks_.add(request.send().ignoreResult().catch_([](kj::Exception&&) {}));
}

void ClientOutbox::warn(const Warn& warning) {
  auto request = client_.leaveSoonRequest();
  request.setNoticeMs(static_cast<std::uint32_t>(warning.notice));
  request.setWhy(text(warning.why));
  // One that cannot answer has nothing to save.
  auto answered = request.send().ignoreResult().catch_([](kj::Exception&&) {});
  tasks_.add(answered.then([this] { head_.apply_later(Ready{process_}); }));
}

void ClientOutbox::group_broken(const GroupBroken& broken) {
  auto request = client_.groupBrokenRequest();
  request.setGroup(broken.group);
  request.setGeneration(broken.generation);
  request.setRank(broken.rank);
  write_failure(request.initFailure(), broken.why);
  tasks_.add(request.send().ignoreResult().catch_([](kj::Exception&&) {}));
}

void ClientOutbox::flush() {
  if (!states_.empty() && !changing_) {
    auto request = client_.changedRequest();
    std::size_t count = std::min(states_.size(), kMostActors);
    auto list = request.initStates(static_cast<unsigned>(count));
    for (auto to : list) {
      ActorState state = states_.take();
      head_.access().write_state(to, state, state.spec ? state.spec->user : "");  // Its spawner is its owner.
    }
    changing_ = true;
    auto done = [this] {
      changing_ = false;
      if (!states_.empty()) head_.flush_client(process_);
    };
    tasks_.add(request.send().ignoreResult().then(kj::cp(done), [done](kj::Exception&&) { done(); }));
  }
  if (!output_.empty() && !printing_) {
    Output next = std::move(output_.front());
    output_.pop_front();
    auto request = client_.outputRequest();
    request.setProcess(next.process.value);
    request.setNode(text(next.node));
    auto list = request.initLines(static_cast<unsigned>(next.lines.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.set(i, text(next.lines[i]));
    request.setDropped(next.dropped);
    request.setError(next.is_error);
    if (!next.unfinished.empty()) request.setUnfinished(text(next.unfinished));
    printing_ = true;
    auto done = [this] {
      printing_ = false;
      if (!output_.empty()) return head_.flush_client(process_);
      for (auto& waiting : std::exchange(when_printed_, {})) waiting->fulfill();
    };
    tasks_.add(request.send().ignoreResult().then(kj::cp(done), [done](kj::Exception&&) { done(); }));
  }
}

}  // namespace troupe::gcs
