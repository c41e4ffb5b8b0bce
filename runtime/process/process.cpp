#include "runtime/process/process.h"

#include <fmt/core.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <mutex>
#include <new>
#include <system_error>
#include <thread>

#include "core/base/log.h"
#include "core/base/program_id.h"
#include "core/base/throws_error.h"
#include "core/config/head_connection.h"
#include "core/config/host_id.h"
#include "core/control/kj_error.h"
#include "core/control/loop.h"
#include "core/os/affinity.h"
#include "core/os/forked.h"
#include "core/os/open_files.h"
#include "core/os/signals.h"
#include "runtime/call/actor_cell.h"
#include "runtime/device/devices.h"
#include "runtime/objects/object_client.h"
#include "runtime/objects/shared_tensors.h"
#include "runtime/process/crash_report.h"
#include "runtime/process/driver_session.h"
#include "runtime/process/fingerprint.h"
#include "runtime/process/in_process_cluster.h"
#include "runtime/process/job_info.h"
#include "runtime/process/lane_shutdown.h"
#include "runtime/process/last_messages.h"
#include "runtime/process/link_listener.h"
#include "runtime/process/object_store.h"
#include "runtime/process/own_cluster.h"
#include "runtime/process/participant.h"
#include "runtime/process/reports.h"
#include "runtime/process/worker_servant.h"
#include "runtime/worker/interpreter.h"
#include "runtime/worker/worker_exit.h"

namespace troupe {
namespace {

std::atomic<Process*> the_process{nullptr};
std::atomic<bool> is_fork{false};  // of a process that had a runtime
// How long a program waits at its end for its actors' destructors and for what they have written.
constexpr std::chrono::seconds kLeave{8};

constexpr int kMostLanes = 64;  // handles keep a bit for each

[[noreturn]] void end_group() {
  ::kill(0, SIGKILL);
  ::_exit(1);
}

[[noreturn]] void end_as_failed() {
  std::fflush(nullptr);
  ::_exit(1);
}

[[noreturn]] void give_up(const std::string& why) {
  log(Level::error, why);
  ::_exit(1);
}

// Of a worker that has no actors yet. What it lacks it may have in a moment.
[[noreturn]] void could_not_start(const Error& why) {
  log(Level::error, "this worker could not start: " + why.describe());
  ::_exit(why.kind == ErrorKind::resource_exhausted ? kNoRoomStatus : 1);
}

// An interpreter runs signal handlers only there, and its libraries expect that thread.
bool runs_actor_on_main_thread(const WorkerStart& start) {
  return interpreter() != nullptr && start.isolation == 0;
}

// In a handler.
Error start_error() {
  try {
    throw;
  } catch (const std::system_error& e) {
    return Error(system_error(e.code().value(), "").kind, e.what());
  } catch (const std::bad_alloc&) {
    return Error(ErrorKind::resource_exhausted, "out of memory");
  } catch (const kj::Exception& e) {
    Error error = error_of(e);
    if (error.kind == ErrorKind::overloaded) error.kind = ErrorKind::resource_exhausted;
    return error;
  } catch (...) {
    return Error(ErrorKind::internal, exception_text());
  }
}

}  // namespace

// Order of destruction: lanes first (their threads use everything else), then, on the control thread, plane
// and connection, then the loop.
class Process::Impl {
 public:
  std::unique_ptr<OwnCluster> own_cluster;  // ends when all else here has
  // Lives on the control thread.
  std::unique_ptr<ControlLoop> loop;
  LastMessages last_messages;
  Participant participant;
  std::unique_ptr<telemetry::Reporter> reporter;
  std::unique_ptr<DriverSession> session;
  std::unique_ptr<InProcessCluster> inner;  // in its place, for a program that is all of its cluster
  // A worker's:
  std::unique_ptr<LinkListener> links;
  std::unique_ptr<WorkerServant> host;
  kj::Own<RpcConnection> agent;
  std::once_flag first_outside;
  std::thread control;                          // a driver's; a worker's is its main thread, or is detached
  std::atomic<bool> failed{false};              // the driver ends for a failure of its actors
  std::atomic<bool> leaving{false};             // how its actors end is of no interest any more
  std::atomic<bool> has_abandoned_lane{false};  // Its threads may still use this object and the loop.

  std::optional<std::string> head_option;
  std::string program;
  std::vector<std::string> arguments;
  NodeId node;
  std::string node_name, tcp_host;
  std::optional<Token> token;

  Participant::Outside outside(const Token& token);
  // The driver's control thread.
  void run_driver(const Token& token, bool in_process, std::promise<Result<void>>& ready);
  void end_inner_actors();
  void see_messages_off() {
    if (!inner && !failed) last_messages.flush(participant);
  }
  void leave();  // in order, while their lanes run
  DriverSession::Hooks way_to_head();
};

Process::Process(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {
  the_process = this;
  share_tensors();
  in_forked_children(leave_to_parent);
}

void Process::leave_to_parent() {
  Process* process = the_process.exchange(nullptr);
  if (process == nullptr) return;
  is_fork = true;
  Lane::forget_thread();
  current() = Current();
  for (auto& lane : process->impl_->participant.lanes()) lane->orphan();
  ObjectClient::leave_to_parent();
}

Error Process::error_of_forks() {
  if (interpreter() != nullptr)
    return Error(
        ErrorKind::invalid_argument,
        "this process was forked from one that is connected to a cluster, and cannot use that connection: "
        "fork before the first call of Troupe, or use the start method \"spawn\" of multiprocessing");
  return Error(ErrorKind::invalid_argument,
               "this process was forked from a process with a troupe::Runtime, which only the parent can "
               "use: fork before creating the Runtime, or execute a program that creates its own");
}

Process& Process::get() {
  Process* process = the_process.load(std::memory_order_acquire);
  if (process == nullptr && is_fork) throw ThrowsError(error_of_forks());
  if (process == nullptr) {
    throw ThrowsError(Error(ErrorKind::invalid_argument,
                            "no troupe::Runtime exists: create one at the start of main and keep it alive"));
  }
  return *process;
}

bool Process::running() { return the_process.load(std::memory_order_acquire) != nullptr; }

Participant::Outside Process::Impl::outside(const Token& token) {
  Participant::Outside outside;
  outside.connect = [this, token](const Endpoint& place, const LinkIdentity& self, Lane& lane) {
    return open_link(*loop, place, self, token, lane.doorbell());
  };
  outside.fail = [this](const Error& why) {
    if (leaving) return;
    log(Level::error, fmt::format("{}: {}", host ? "this worker keeps running" : "this program is exiting",
                                  why.describe()));
    std::fflush(nullptr);
    if (host || failed.exchange(true)) return;
    // What its actors wrote last may tell why.
    auto end = [] { end_as_failed(); };
    participant.plane().flush_output(end);
    loop->spawn("stopping this program", loop->timer().afterDelay(1 * kj::SECONDS).then(end));
  };
  return outside;
}

// ---- the driver ----

void Process::Impl::run_driver(const Token& token, bool in_process, std::promise<Result<void>>& ready) {
  loop = std::make_unique<ControlLoop>();
  auto end = [this] {
    leave_store();
    reporter = nullptr;
    session = nullptr;
    inner = nullptr;
    participant.stop();
    if (!has_abandoned_lane) loop = nullptr;
  };
  try {
    LinkIdentity self;
    self.fingerprint = fingerprint();
    self.host_id = host_id();
    participant.start(*loop, self, outside(token));
    use_driver_store(*loop, token, participant);
    if (in_process) {
      inner = std::make_unique<InProcessCluster>(*loop, participant, token);
      if (auto started = inner->start(); !started) kj::throwFatalException(kj_exception(started.error()));
    } else {
      session = std::make_unique<DriverSession>(*loop, participant.plane(), way_to_head());
      session->enter().wait(loop->scope());
      reporter = report_through(*loop, participant.plane());
    }
  } catch (const kj::Exception& e) {
    end();
    ready.set_value(error_of(e));
    return;
  }
  ready.set_value(Result<void>());
  loop->run();
  end();
}

void Process::Impl::end_inner_actors() {
  auto ended = std::make_shared<std::promise<void>>();
  auto waiting = ended->get_future();
  loop->post([this, ended] {
    loop->spawn("stopping the actors", inner->end().then([ended] { ended->set_value(); }));
  });
  waiting.wait_for(kLeave);
}

// The last report tells the head that this is no crash.
void Process::Impl::leave() {
  if (reporter) {
    auto told = std::make_shared<std::promise<void>>();
    auto waiting = told->get_future();
    loop->post([this, told] {
      loop->spawn("sending the final report", reporter->flush(true).then([told] { told->set_value(); }));
    });
    waiting.wait_for(kLeave);
  }
  participant.leave(kLeave);
}

DriverSession::Hooks Process::Impl::way_to_head() {
  DriverSession::Hooks hooks;
  hooks.has_revocable_token = token && !token->claim().empty();
  hooks.connect = [this] { return find_head(*loop, head_option); };
  hooks.describe = [this](wire::JobInfo::Builder to) {
    write_job_info(to, program, arguments, participant.identity());
  };
  hooks.client = [this] { return participant.plane().client(); };
  hooks.opened = [this](JobId job, ProcessId process) { participant.identify(job, process); };
  return hooks;
}

Result<std::unique_ptr<Process>> Process::start_driver(const std::string& head, const std::string& program,
                                                       const std::vector<std::string>& arguments,
                                                       const ProcessOptions& options) {
  if (running()) return Error(ErrorKind::invalid_argument, "this process already has a troupe::Runtime");
  if (is_fork) return error_of_forks();
  if (options.in_process) return start_in_process(options);
  allow_many_open_files();
  std::unique_ptr<OwnCluster> own;
  if (head.empty() && options.own_cluster && OwnCluster::is_needed()) {
    auto started = OwnCluster::start(options.has_durable_classes);
    if (!started) return started.error();
    own = std::move(*started);
  }
  auto cluster = find_cluster(head.empty() ? std::optional<std::string>() : head);
  // A head that has ended may be about to be replaced; what is wrong otherwise stays so.
  if (!cluster && cluster.error().kind != ErrorKind::unavailable) return cluster.error();
  auto token = cluster_token(false);
  if (!token) return token.error();
  auto impl = std::make_unique<Impl>();
  std::promise<Result<void>> ready;
  auto started = ready.get_future();
  if (!head.empty()) impl->head_option = head;
  impl->program = program;
  impl->arguments = arguments;
  impl->token = *token;
  impl->tcp_host = cluster ? host_towards(cluster->addresses.front()) : "127.0.0.1";
  // Before the control thread, which goes through the lanes.
  LaneOptions lane;
  lane.drivable = true;
  lane.poll = options.poll;
  impl->participant.lanes().push_back(std::make_unique<Lane>(lane, impl->participant));
  impl->control = thread_without_signals(
      [&impl = *impl, &ready, token = *token] { impl.run_driver(token, false, ready); });
  auto result = started.get();
  if (!result) {
    impl->control.join();
    // It has waited for a head that may have been about to come back.
    bool alone = head.empty() && options.own_cluster && !own && result.error().kind == ErrorKind::unavailable;
    if (!alone || !OwnCluster::is_needed_after_all()) return result.error();
    auto made = OwnCluster::start(options.has_durable_classes);
    if (!made) return made.error();
    ProcessOptions inside = options;
    inside.own_cluster = false;
    auto joined = start_driver(head, program, arguments, inside);
    if (joined) (*joined)->impl_->own_cluster = std::move(*made);
    return joined;
  }
  impl->own_cluster = std::move(own);
  auto process = std::unique_ptr<Process>(new Process(std::move(impl)));
  process->impl_->participant.lanes().front()->start();
  static const int once = std::atexit(leave_at_exit);
  (void)once;
  return process;
}

Result<std::unique_ptr<Process>> Process::start_in_process(const ProcessOptions& options) {
  auto token = Token::random();
  if (!token) return token.error();
  auto impl = std::make_unique<Impl>();
  impl->token = *token;
  auto& lanes = impl->participant.lanes();
  // There are more lanes than CPUs, because a function that joins a thread blocks its lane.
  int others =
      std::clamp<int>(2 * static_cast<int>(std::thread::hardware_concurrency()) + 2, 4, kMostLanes - 1);
  for (int n = 0; n <= others; ++n) {
    LaneOptions lane;
    lane.index = n;
    lane.drivable = n == 0;
    lane.hand_off = n > 0;
    lane.poll = options.poll;
    lanes.push_back(std::make_unique<Lane>(lane, impl->participant));
  }
  std::promise<Result<void>> ready;
  auto started = ready.get_future();
  impl->control = thread_without_signals(
      [&impl = *impl, &ready, token = *token] { impl.run_driver(token, true, ready); });
  if (auto result = started.get(); !result) {
    impl->control.join();
    return result.error();
  }
  auto process = std::unique_ptr<Process>(new Process(std::move(impl)));
  for (auto& lane : process->impl_->participant.lanes()) lane->start();
  return process;
}

// exit() destroys no local Runtime, but it is an end in order: actors end so too, and what they wrote is
// shown.
void Process::leave_at_exit() {
  Process* process = the_process;
  if (process == nullptr || Lane::own() != nullptr) return;
  Impl& impl = *process->impl_;
  if (impl.host || impl.control.get_id() == std::this_thread::get_id()) return;
  impl.leaving = true;
  impl.see_messages_off();
  impl.leave();
}

Process::~Process() {
  if (is_fork) {  // all of it is the parent's
    (void)impl_.release();
    return;
  }
  tsan::LibraryScope hidden;
  auto& lanes = impl_->participant.lanes();
  impl_->leaving = true;
  impl_->see_messages_off();
  auto deadline = std::chrono::steady_clock::now() + kLeave;
  if (impl_->inner) impl_->end_inner_actors();
  for (auto some : {std::span(lanes).first(1), std::span(lanes).subspan(1)}) {
    if (!stop_lanes(some, "the program is disconnecting from the cluster", deadline))
      impl_->has_abandoned_lane = true;
  }
  // A lane may have called an actor on a lane that had already stopped. Running the tasks that are left there
  // returns such calls, which would otherwise never end.
  for (auto& lane : lanes) {
    if (impl_->inner && lane->try_enter()) lane->leave();
  }
  impl_->leave();
  if (impl_->control.joinable()) {
    impl_->loop->stop();
    impl_->control.join();
  }
  if (impl_->failed) end_as_failed();
  the_process = nullptr;
  if (impl_->has_abandoned_lane) {
    impl_->own_cluster = nullptr;
    static auto* const kept = new std::vector<std::unique_ptr<Impl>>;
    kept->push_back(std::move(impl_));
    return;
  }
  lanes.clear();
}

// ---- a worker ----

void Process::run_worker(const WorkerStart& start, const ProcessOptions& options) {
  tsan::LibraryScope hidden;
  if (interpreter() != nullptr) interpreter()->on_worker_start();
  begin_worker_exit_handlers();
  log_to("worker " + std::to_string(start.process));
  if (!start.cpus.empty() && !run_on_cpus(parse_cpu_list(start.cpus)))
    log(Level::warning, fmt::format("CPUs {} are not available, so this worker is not pinned", start.cpus));
  std::promise<void> started;
  auto control = [&] {
    try {
      start_worker(start, options);
    } catch (...) {
      could_not_start(start_error());
    }
    started.set_value();
    SignalsBlocked for_the_actors;
    get().impl_->loop->run();
    ::_exit(0);  // not reached: the agent's end kills the process group
  };
  if (!runs_actor_on_main_thread(start)) control();
  std::future<void> has_started = started.get_future();
  try {
    thread_without_signals(control).detach();
  } catch (...) {
    could_not_start(start_error());
  }
  has_started.wait();
  get().lane_at(0)->run_here();
  for (;;) ::pause();  // The control thread ends the process.
}

void Process::start_worker(const WorkerStart& start, const ProcessOptions& options) {
  auto token = Token::parse(start.token_hex);
  auto impl = std::make_unique<Impl>();
  Impl& i = *impl;
  i.loop = std::make_unique<ControlLoop>();
  LinkIdentity self;
  self.process = {start.process};
  self.job = {start.job};
  self.fingerprint = fingerprint();
  self.host_id = start.host_id;
  i.node = {start.node};
  i.node_name = start.node_name;
  i.tcp_host = start.tcp_host.empty() ? "127.0.0.1" : start.tcp_host;
  if (start.set_devices)
    Devices::set_share(static_cast<double>(start.gpu_units) / static_cast<double>(Resources::kOne));
  new Process(std::move(impl));  // to the end of the program
  report_crashes();
  auto& lanes = i.participant.lanes();
  // One more than there are for actors is for other threads, and has none before one of them comes.
  int count = std::max(1, std::min(start.lanes, kMostLanes - 1));
  meter_calls(count);
  for (int n = 0; n <= count; ++n) {
    LaneOptions lane;
    lane.index = n;
    lane.drivable = n == count;
    lane.hand_off = start.isolation != 0 && !lane.drivable;
    lane.poll = options.poll;
    lanes.push_back(std::make_unique<Lane>(lane, i.participant));
    if (!lane.drivable && !(n == 0 && runs_actor_on_main_thread(start))) lanes.back()->start();
  }
  if (!token) {
    log(Level::error, fmt::format("the agent passed an invalid token: {}", token.error().message));
    ::_exit(2);
  }
  i.token = *token;
  i.participant.start(*i.loop, self, i.outside(*token));
  use_worker_store(*i.loop, *token, start.socket_dir);
  i.host = std::make_unique<WorkerServant>(*i.loop, i.participant, start);
  i.reporter = report_through(*i.loop, i.participant.plane());
  i.host->last_words = [&i] { return i.reporter->flush(false); };
  if (options.worker_exit_handlers) {
    // Joining the actors' threads runs their thread-local destructors. The agent limits the time for all
    // this.
    i.host->exit_process = [&lanes, count] {
      if (stop_lanes(std::span(lanes).first(count), "the worker is exiting", {})) exit_worker();
    };
  }
  i.links = std::make_unique<LinkListener>(
      *i.loop, self, *token, lanes,
      [&host = *i.host](std::uint16_t lane, std::unique_ptr<Link> link, bool is_foreign) {
        host.take_link(lane, std::move(link), is_foreign);
      });
  auto place = i.links->listen(start);
  if (!place) could_not_start(place.error());
  i.agent = kj::heap<RpcConnection>(kj::heap<SocketStream>(*i.loop, UniqueFd(start.channel_fd)));
  // Nothing that this process or its actors started survives its agent.
  i.loop->spawn("channel", i.agent->on_disconnect().then([] { end_group(); }));
  i.host->start(*place, i.agent->bootstrap().castAs<wire::WorkersAgent>(), give_up);
}

// ---- requests ----

JobId Process::job() const { return impl_->participant.identity().job; }
NodeId Process::node() const { return impl_->node; }
ActorId Process::program() const {
  return impl_->host ? ActorId() : program_of(impl_->participant.identity().process);
}
const std::string& Process::node_name() const { return impl_->node_name; }
const std::string& Process::tcp_host() const { return impl_->tcp_host; }
const Token& Process::token() const { return *impl_->token; }

Lane* Process::lane_at(std::uint16_t index) { return impl_->participant.lane_at(index); }

Lane& Process::default_lane() {
  if (Lane* own = Lane::own()) return *own;
  Lane& lane = *impl_->participant.lanes().back();
  if (!lane.started()) [[unlikely]]
    std::call_once(impl_->first_outside, [&] { lane.start(); });
  return lane;
}

ActorId Process::spawn(SpawnRequest request) {
  bool detached = request.detached;
  ActorId actor = impl_->participant.spawn(std::move(request));
  if (detached) impl_->last_messages.outlives_driver(actor);
  return actor;
}

void Process::spawn_named(SpawnRequest request, Answer<ActorId> answer) {
  if (request.detached || (request.durability && !request.name.empty())) {
    answer = [this, answer, count = request.id_count()](Result<ActorId> actor) {
      for (std::uint16_t i = 0; actor && i < count; ++i)
        impl_->last_messages.outlives_driver({actor->value + i});
      answer(std::move(actor));
    };
  }
  impl_->participant.spawn_named(std::move(request), std::move(answer));
}

void Process::find(const std::string& name, const std::string& class_name, Answer<FoundActor> answer) {
  impl_->participant.find(name, class_name, std::move(answer));
}

const KnownServices& Process::known_services() const { return impl_->participant.known_services(); }

void Process::kill(ActorId actor, bool no_restart, Answer<bool> answer) {
  impl_->participant.kill(actor, no_restart, std::move(answer));
}
void Process::lend_cpus(ActorId actor, bool on) { impl_->participant.lend_cpus(actor, on); }
void Process::should_give_way(ActorId worker, bool with_gang, Answer<WantedWorkers> answer) {
  impl_->participant.should_give_way(worker, with_gang, std::move(answer));
}
void Process::take_over(const TakeOverRequest& request, Answer<bool> answer) {
  impl_->participant.take_over(request, std::move(answer));
}

void Process::nodes(Answer<std::vector<NodeSummary>> answer) { impl_->participant.nodes(std::move(answer)); }

GangId Process::create_gang(GangRequest request, Answer<GangUpdate> answer) {
  return impl_->participant.create_gang(std::move(request), std::move(answer));
}

void Process::await_gang(GangId gang, std::optional<std::uint32_t> after, Answer<GangUpdate> answer) {
  impl_->participant.await_gang(gang, after, std::move(answer));
}

void Process::remove_gang(GangId gang) { impl_->participant.remove_gang(gang); }

void Process::on_failure(ActorId owner, FailureHandler handler) {
  impl_->participant.on_failure(owner, std::move(handler));
}

std::uint64_t Process::new_group() { return impl_->participant.new_group(); }

void Process::join_group(GroupJoinRequest request, GroupJoined joined, GroupBroken broken) {
  impl_->participant.join_group(std::move(request), std::move(joined), std::move(broken));
}

void Process::post_to_group(GroupPostRequest request, GroupPosted posted) {
  impl_->participant.post_to_group(std::move(request), std::move(posted));
}

void Process::leave_group(std::uint64_t group, ActorId actor, std::uint32_t incarnation) {
  impl_->participant.leave_group(group, actor, incarnation);
}

}  // namespace troupe
