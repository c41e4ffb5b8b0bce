#include "runtime/agent/worker_process.h"

#include <fmt/core.h>
#include <sys/wait.h>
#include <csignal>
#include <utility>

#include "core/base/resources.h"
#include "core/control/kj_error.h"
#include "core/os/process.h"
#include "runtime/agent/line_reader.h"

namespace troupe {
namespace {

// A process outside the worker's group may hold its pipes open; the worker's end is not delayed longer than
// this.
constexpr auto kDrain = 300 * kj::MILLISECONDS;
// A worker without a channel is of no use to anybody.
constexpr auto kWithoutChannel = 2 * kj::SECONDS;
// One that does not answer has written what it has written.
constexpr auto kFlush = 1 * kj::SECONDS;

// For the destructors of a worker's actors, its static destructors and its exit handlers.
constexpr auto kFarewell = 5 * kj::SECONDS;

std::uint64_t memory_of(wire::ActorSpec::Reader spec) {
  for (auto amount : spec.getOptions().getResources()) {
    if (amount.getName() == "memory") return static_cast<std::uint64_t>(amount.getUnits() / Resources::kOne);
  }
  return 0;
}

kj::PromiseFulfillerPair<void> pair() { return kj::newPromiseAndFulfiller<void>(); }

}  // namespace

WorkerProcess::WorkerProcess(Executor& loop, std::uint64_t process_id, std::uint64_t job_id, bool is_light,
                             std::string shown, OnLine line, OnEnd end)
    : process(process_id),
      job(job_id),
      light(is_light),
      label(std::move(shown)),
      loop_(loop),
      on_line_(std::move(line)),
      on_end_(std::move(end)),
      over_(nullptr) {
  auto paf = pair();
  tell_over_ = kj::mv(paf.fulfiller);
  over_ = paf.promise.fork();
}

void WorkerProcess::launched(Starter::Ends ends, wire::WorkersAgent::Client host) {
  stage_ = Stage::launched;
  open_streams_ = 3;
  auto connection = kj::heap<RpcConnection>(kj::mv(ends.channel), kj::mv(host), true);
  auto weak = weak_from_this();
  auto launch = ++launch_;
  loop_.spawn("watching a worker's channel", connection->on_disconnect().then([weak, launch] {
    auto self = weak.lock();
    if (self && self->launch_ == launch) self->channel_ended();
  }));
  channel_ = kj::mv(connection);
  auto read = [&](Lines& lines, bool is_error) {
    lines.start(
        [weak, is_error](std::string_view text, bool finished) {
          if (auto self = weak.lock()) self->line({text, is_error, finished});
        },
        [weak, launch] {
          auto self = weak.lock();
          if (self && self->launch_ == launch) self->stream_ended();
        });
  };
  out_ = std::move(ends.out);
  err_ = std::move(ends.err);
  read(*out_, false);
  read(*err_, true);
}

void WorkerProcess::wait_again() {
  ++launch_;
  stage_ = Stage::waiting;
  pid_ = 0;
  open_streams_ = 0;
  out_.reset();
  err_.reset();
  channel_ = nullptr;
}

void WorkerProcess::started(pid_t pid) {
  if (over()) return;
  if (stage_ == Stage::launched) stage_ = Stage::running;
  pid_ = pid;  // it may have registered before this was told
  if (ending_) kill_group(pid_);
}

void WorkerProcess::registered(wire::Worker::Client worker) {
  // The message of its registration may overtake the launcher's answer.
  if (stage_ != Stage::ended) stage_ = Stage::registered;
  worker_ = kj::mv(worker);
  send_places();
}

void WorkerProcess::new_session(wire::Session::Client session) {
  KJ_IF_MAYBE (worker, worker_) {
    auto request = worker->newSessionRequest();
    request.setSession(kj::mv(session));
    loop_.spawn("sending a worker its session", request.send().ignoreResult());
  }
}

int WorkerProcess::ask_for_life() {
  if (unanswered_ > 0) {
    // Without a processor it cannot answer: that is not its silence.
    MainThread now = main_thread(pid_);
    std::uint64_t before = std::exchange(ran_, now.ran);
    bool starved = now.runnable && now.ran > 0 && now.ran == before;
    // Its control thread may be blocked in a write to a paused pipe.
    return starved || is_output_paused_ ? unanswered_ - 1 : unanswered_++;
  }
  KJ_IF_MAYBE (worker, worker_) {
    unanswered_ = 1;
    auto weak = weak_from_this();
    auto answered = [weak] {
      if (auto self = weak.lock()) self->unanswered_ = 0;
    };
    // A refusal is a sign of life too, and the end of the channel is seen elsewhere.
    auto on_reply = [weak, answered](capnp::Response<wire::Worker::PingResults> reply) {
      answered();
      if (auto self = weak.lock()) self->last_ping_.keep(kj::mv(reply));
    };
    loop_.spawn("pinging a worker",
                last_ping_.send(worker->pingRequest()).then(kj::mv(on_reply), [answered](kj::Exception&&) {
                  answered();
                }));
  }
  return 0;
}

void WorkerProcess::set_output_paused(bool is_paused) {
  is_output_paused_ = is_paused && !dying();
  if (out_) out_->set_paused(is_output_paused_);
  if (err_) err_->set_paused(is_output_paused_);
}

kj::Promise<void> WorkerProcess::flush_output() {
  kj::Promise<void> flushed = kj::READY_NOW;
  KJ_IF_MAYBE (worker, worker_) {
    flushed =
        worker->flushOutputRequest().send().ignoreResult().exclusiveJoin(loop_.timer().afterDelay(kFlush));
  }
  return flushed.catch_([](kj::Exception&&) {}).then([self = shared_from_this()] {
    if (self->over()) return;
    if (self->out_) self->out_->drain();
    if (self->err_) self->err_->drain();
  });
}

void WorkerProcess::keep(wire::Endpoint::Reader where) {
  if (endpoint) return;
  endpoint = std::make_unique<capnp::MallocMessageBuilder>(64);
  endpoint->setRoot(where);
}

void WorkerProcess::place(const std::vector<wire::Placement::Reader>& placements) {
  for (auto one : placements) {
    auto spec = one.getSpec();
    actors[spec.getActor()] = {one.getIncarnation(), memory_of(spec)};
  }
  KJ_IF_MAYBE (worker, worker_) {
    auto request = worker->placeRequest();
    auto list = request.initPlacements(static_cast<unsigned>(placements.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.setWithCaveats(i, placements[i]);
    loop_.spawn("placing actors", request.send().ignoreResult());
    return;
  }
  for (auto one : placements) {
    unsent_.push_back(std::make_unique<capnp::MallocMessageBuilder>());
    unsent_.back()->setRoot(one);
  }
}

void WorkerProcess::send_places() {
  KJ_IF_MAYBE (worker, worker_) {
    if (unsent_.empty() || ending_) return;
    auto request = worker->placeRequest();
    auto list = request.initPlacements(static_cast<unsigned>(unsent_.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      list.setWithCaveats(i, unsent_[i]->getRoot<wire::Placement>().asReader());
    }
    unsent_.clear();
    loop_.spawn("placing actors", request.send().ignoreResult());
  }
}

kj::Promise<void> WorkerProcess::destroy(const std::vector<Placed>& gone) {
  for (auto one : gone) actors.erase(one.actor);
  KJ_IF_MAYBE (worker, worker_) {
    auto request = worker->destroyRequest();
    auto list = request.initActors(static_cast<unsigned>(gone.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      list[i].setActor(gone[i].actor);
      list[i].setIncarnation(gone[i].incarnation);
    }
    // If the worker dies meanwhile, they are destroyed just as well.
    auto self = shared_from_this();
    return request.send().ignoreResult().catch_([self](kj::Exception&& failure) -> kj::Promise<void> {
      if (self->over() || self->dying() || failure.getType() == kj::Exception::Type::DISCONNECTED) {
        return self->when_over();
      }
      return kj::mv(failure);
    });
  }
  std::erase_if(unsent_, [&](const auto& message) {
    auto actor = message->template getRoot<wire::Placement>().getSpec().getActor();
    return actors.find(actor) == actors.end();
  });
  return kj::READY_NOW;
}

void WorkerProcess::kill(Error why) {
  if (over() || exited_) return;
  if (!ending_) ending_ = std::move(why);
  if (stage_ == Stage::waiting)
    finish();
  else if (kill_group)
    kill_group(pid_);
}

void WorkerProcess::end(Error why) {
  if (over() || dying()) return;
  KJ_IF_MAYBE (worker, worker_) {
    ending_ = std::move(why);
    set_output_paused(false);
    auto end = [weak = weak_from_this()] {
      if (auto self = weak.lock()) self->kill(*self->ending_);
    };
    auto ended = worker->endRequest().send().ignoreResult();
    auto timeout = loop_.timer().afterDelay(kFarewell).then([weak = weak_from_this()] {
      auto self = weak.lock();
      if (!self || self->over()) return;
      self->line({fmt::format("troupe: killing this worker, because its destructors and exit handlers have "
                              "not finished within {} s",
                              kFarewell / kj::SECONDS),
                  true, true});
    });
    loop_.spawn("stopping a worker's actors",
                ended.exclusiveJoin(kj::mv(timeout)).then(kj::cp(end), [end](kj::Exception&&) { end(); }));
    return;
  }
  kill(std::move(why));
}

void WorkerProcess::could_not_start(Error why) {
  if (over()) return;
  if (!ending_) ending_ = std::move(why);
  finish();
}

void WorkerProcess::exited(int wait_status) {
  if (over() || exited_) return;
  exited_ = true;
  wait_status_ = wait_status;
  set_output_paused(false);
  if (open_streams_ == 0) return finish();
  auto weak = weak_from_this();
  loop_.spawn("reading a worker's final output", loop_.timer().afterDelay(kDrain).then([weak] {
    if (auto self = weak.lock()) self->finish();
  }));
}

void WorkerProcess::channel_ended() {
  stream_ended();
  if (over() || exited_) return;
  auto weak = weak_from_this();
  loop_.spawn("stopping a worker", loop_.timer().afterDelay(kWithoutChannel).then([weak, launch = launch_] {
    auto self = weak.lock();
    if (self && self->launch_ == launch)
      self->kill(Error(ErrorKind::actor_died, "the worker closed its channel to the agent"));
  }));
}

void WorkerProcess::stream_ended() {
  if (--open_streams_ == 0 && exited_) finish();
}

void WorkerProcess::line(const Line& line) {
  if (line.is_error && line.finished) last_errors_.add(without_return(line.text), pid_);
  on_line_(*this, line);
}

// Callers of finish() may be streams and tasks of this object, so what it owns is destroyed in a turn of its
// own.
void WorkerProcess::finish() {
  if (over()) return;
  if (out_) out_->drain();
  if (err_) err_->drain();
  stage_ = Stage::ended;
  Error how = how_it_ended();
  loop_.post([self = shared_from_this()] {
    self->out_.reset();
    self->err_.reset();
    self->worker_ = nullptr;
    self->client = nullptr;
    self->channel_ = nullptr;
  });
  on_end_(*this, how);
  unsent_.clear();
  tell_over_->fulfill();
}

Error WorkerProcess::how_it_ended() const {
  if (ending_) return *ending_;
  Error error(ErrorKind::actor_died, "worker process " + std::to_string(process) + " (pid " +
                                         std::to_string(pid_) + ") " + describe_exit(wait_status_));
  error.wait_status = wait_status_;
  if (WIFSIGNALED(wait_status_) && WTERMSIG(wait_status_) == SIGKILL) {
    error.message += "; unless it was killed on purpose, the system may have run out of memory (OOM)";
  }
  return last_errors_.attach_to(std::move(error));
}

Error WorkerProcess::no_room() {
  out_->drain();
  err_->drain();
  return last_errors_.attach_to(
      Error(ErrorKind::resource_exhausted,
            fmt::format("worker process {} lacked the system resources to start", process)));
}

}  // namespace troupe
