#include "runtime/agent/servants.h"

#include "core/control/kj_error.h"
#include "core/programs/manifest_wire.h"
#include "runtime/agent/agent_state.h"
#include "runtime/agent/tasks/cancellation.h"
#include "runtime/agent/tasks/task_host.h"

namespace troupe {
namespace {

constexpr std::uint32_t kMostLines = 100'000;

std::shared_ptr<AgentState> locked(const std::weak_ptr<AgentState>& weak) {
  auto state = weak.lock();
  if (!state)
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "the node is shutting down")));
  return state;
}

std::string string_of(capnp::Text::Reader from) { return std::string(from.cStr(), from.size()); }

// The reference is valid until the control thread's next turn.
node_tasks::TaskHost& tasks_of(const std::weak_ptr<AgentState>& weak) {
  auto* tasks = locked(weak)->tasks();
  if (tasks == nullptr)
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "this node does not run batch jobs")));
  return *tasks;
}

void write_log_chunk(wire::LogChunk::Builder to, const node_tasks::LogChunk& from) {
  to.setStart(from.start);
  to.setSize(from.size);
  to.setWriteError(from.write_error);
  auto pieces = to.initPieces(static_cast<unsigned>(from.pieces.size()));
  for (unsigned i = 0; i < pieces.size(); ++i) {
    const std::string& bytes = from.pieces[i].bytes;
    pieces[i].setIsError(from.pieces[i].is_error);
    pieces[i].setBytes({reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()});
  }
}

}  // namespace

kj::Promise<void> AgentServant::startJob(StartJobContext context) {
  auto info = context.getParams().getInfo();
  JobDescription job;
  job.id = info.getJob();
  job.name = string_of(info.getName());
  job.executable = string_of(info.getExecutable());
  job.directory = string_of(info.getDirectory());
  job.fingerprint = info.getFingerprint();
  job.manifest = read_manifest(info.getManifest());
  job.started_unix_ms = context.getParams().getStartedUnixMs();
  job.driver_exited = context.getParams().getDriverExited();
  for (auto argument : info.getArguments()) job.arguments.push_back(string_of(argument));
  for (auto variable : info.getEnvironment()) job.environment.push_back(string_of(variable));
  if (info.getOwner().size() > 0) locked(state_)->set_owner(job, context.getParams().getOwner());
  return locked(state_)->in_order(head_, [this, job = std::move(job)]() mutable {
    locked(state_)->start_job(std::move(job));
    return kj::Promise<void>(kj::READY_NOW);
  });
}

kj::Promise<void> AgentServant::checkProgram(CheckProgramContext context) {
  return locked(state_)->in_order(head_, [this, context]() mutable {
    auto checked = locked(state_)->check_program(context.getParams().getJob());
    return checked.then([context](std::optional<Error> refusal) mutable {
      if (refusal) write_failure(context.getResults().initRefusal(), *refusal);
    });
  });
}

kj::Promise<void> AgentServant::place(PlaceContext context) {
  return locked(state_)->in_order(head_, [this, context]() mutable {
    locked(state_)->place(context.getParams().getPlacements());
    return kj::Promise<void>(kj::READY_NOW);
  });
}

kj::Promise<void> AgentServant::destroy(DestroyContext context) {
  std::vector<WorkerProcess::Placed> actors;
  for (auto one : context.getParams().getActors()) actors.push_back({one.getActor(), one.getIncarnation()});
  return locked(state_)->in_order(
      head_, [this, actors = std::move(actors)] { return locked(state_)->destroy(actors); });
}

kj::Promise<void> AgentServant::endJob(EndJobContext context) {
  return locked(state_)->in_order(
      head_, [this, context]() mutable { return locked(state_)->end_job(context.getParams().getJob()); });
}

kj::Promise<void> AgentServant::shutdown(ShutdownContext context) {
  // The head exits once it has the answer, and only the head knows which actors the shutdown has deleted.
  auto state = state_.lock();
  auto removed = state ? state->remove_deleted_journals() : kj::Promise<void>(kj::READY_NOW);
  shutdown_(string_of(context.getParams().getReason()));
  return removed;
}

kj::Promise<void> AgentServant::logs(LogsContext context) {
  auto params = context.getParams();
  auto result =
      locked(state_)->logs(params.getJob(), params.getProcess(), std::min(params.getLines(), kMostLines));
  if (!result) return kj_exception(result.error());
  context.getResults().setText(result->c_str());
  return kj::READY_NOW;
}

kj::Promise<void> AgentServant::flushOutput(FlushOutputContext context) {
  return locked(state_)->flush_output(context.getParams().getJob());
}

kj::Promise<void> AgentServant::readJournal(ReadJournalContext context) {
  auto state = locked(state_);
  return state->journal_transfer().read(state->locate_journal(context.getParams().getJournal()),
                                        context.getResults().initContents());
}

kj::Promise<void> AgentServant::storeJournal(StoreJournalContext context) {
  auto state = locked(state_);
  return state->journal_transfer().store(state->locate_journal(context.getParams().getJournal()),
                                         context.getParams().getContents());
}

kj::Promise<void> AgentServant::dropJournal(DropJournalContext context) {
  auto state = locked(state_);
  return state->journal_transfer().drop(state->locate_journal(context.getParams().getJournal()));
}

kj::Promise<void> AgentServant::keptFiles(KeptFilesContext context) {
  auto params = context.getParams();
  return locked(state_)
      ->kept_files(params.getOwner(), params.getIsLeaving())
      .then([context](std::vector<KeptDirectory>&& kept) mutable {
        write_kept_directories(context.getResults().initDirectories(static_cast<unsigned>(kept.size())),
                               kept);
      });
}

kj::Promise<void> AgentServant::runTask(RunTaskContext context) {
  return locked(state_)->in_order(head_, [this, context]() mutable {
    tasks_of(state_).run(context.getParams().getTask());
    return kj::Promise<void>(kj::READY_NOW);
  });
}

kj::Promise<void> AgentServant::stopTask(StopTaskContext context) {
  return locked(state_)->in_order(head_, [this, context]() mutable {
    auto params = context.getParams();
    tasks_of(state_).stop(node_tasks::TaskId::read(params.getKey()), params.getGraceMs());
    return kj::Promise<void>(kj::READY_NOW);
  });
}

kj::Promise<void> AgentServant::changeTask(ChangeTaskContext context) {
  return locked(state_)->in_order(head_, [this, context]() mutable {
    auto params = context.getParams();
    auto id = node_tasks::TaskId::read(params.getKey());
    if (params.getTimeLimitMs() >= 0)
      tasks_of(state_).request(id, node_tasks::kLimitRequest, params.getTimeLimitMs());
    if (params.getSignal() != 0) tasks_of(state_).request(id, node_tasks::kSignalRequest, params.getSignal());
    return kj::Promise<void>(kj::READY_NOW);
  });
}

kj::Promise<void> AgentServant::readTaskLog(ReadTaskLogContext context) {
  node_tasks::allow_cancellation(context);
  // A queued command outlives a canceled call, so it must not use the context.
  auto in_turn = locked(state_)->in_order(head_, [] { return kj::Promise<void>(kj::READY_NOW); });
  auto read = in_turn.then([this, context]() mutable {
    auto params = context.getParams();
    return tasks_of(state_).read_log(node_tasks::TaskId::read(params.getKey()), params.getPosition(),
                                     params.getLastLines());
  });
  return read.then([context](Result<node_tasks::LogChunk>&& chunk) mutable -> kj::Promise<void> {
    if (!chunk) return kj_exception(chunk.error());
    write_log_chunk(context.getResults().initChunk(), *chunk);
    return kj::READY_NOW;
  });
}

kj::Promise<void> AgentServant::execInTask(ExecInTaskContext context) {
  return locked(state_)->in_order(head_, [this, context]() mutable -> kj::Promise<void> {
    auto params = context.getParams();
    auto process = tasks_of(state_).exec(params.getTask(), params.getRequest());
    if (!process) return kj_exception(process.error());
    context.getResults().setProcess(kj::mv(*process));
    return kj::READY_NOW;
  });
}

kj::Promise<void> WorkersAgentServant::register_(RegisterContext context) {
  auto params = context.getParams();
  std::uint64_t job = 0;
  locked(state_)->register_worker(process_, params.getWorker(), params.getClient(), params.getFingerprint(),
                                  job);
  context.getResults().setJob(job);
  return kj::READY_NOW;
}

kj::Promise<void> WorkersAgentServant::report(ReportContext context) {
  locked(state_)->worker_report(process_, context.getParams().getEvents());
  return kj::READY_NOW;
}

}  // namespace troupe
