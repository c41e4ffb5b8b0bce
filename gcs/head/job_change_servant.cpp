// The head's calls that change jobs (core/protocol/jobs.capnp).
#include <fmt/core.h>
#include <kj/debug.h>

#include <array>
#include <csignal>

#include "core/control/kj_error.h"
#include "gcs/head/job_wire.h"
#include "gcs/head/servants.h"
#include "gcs/head/views.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr auto kSignalTimeout = 10 * kj::SECONDS;

template <class Init>
void write_job_numbers(Init init, const std::vector<JobId>& ids) {
  auto list = init(static_cast<unsigned>(ids.size()));
  for (unsigned i = 0; i < list.size(); ++i) list.set(i, ids[i].value);
}

SpecUpdate read_update(wire::JobChange::Update::Reader from) {
  SpecUpdate update;
  if (from.getTimeLimitMs() >= 0) update.time_limit = from.getTimeLimitMs();
  if (from.getHasPriority()) update.priority = from.getPriority();
  if (from.getQueue().size() > 0) update.queue = text(from.getQueue());
  return update;
}

std::string describe_update(const SpecUpdate& update) {
  std::string out;
  if (update.time_limit) out += fmt::format(", time limit {}s", *update.time_limit / 1000);
  if (update.priority) out += fmt::format(", priority {}", *update.priority);
  if (update.queue) out += ", queue " + *update.queue;
  return out.empty() ? out : out.substr(2);
}

}  // namespace

JobFilter AdminServant::own_jobs(wire::JobFilter::Reader from) const {
  head().refuse_if_overloaded();
  JobFilter filter = read(from);
  if (caller().is_administrator()) return filter;
  for (JobId id : filter.ids) require(Access::own, id);
  if (!filter.user.empty() && filter.user != caller().user)
    deny("user " + filter.user, "changing the jobs of another user requires the role administrator");
  filter.owner = caller().user;
  return filter;
}

kj::Promise<JobsChanged> AdminServant::apply_change(ChangeJobs event) {
  if (!caller().has_cluster_token()) event.user = caller().user;
  auto make = [&](RequestId request) {
    event.request = request;
    return event;
  };
  return head().ask(make).then([this, event](kj::Own<Answer>&& answer) {
    constexpr std::array kActions = {"stop", "hold", "release", "requeue", "update"};
    auto& changed = std::get<JobsChanged>(*answer);
    for (const std::vector<JobId>* ids : {&changed.jobs, &changed.programs})
      for (const std::string& target : describe_job_ranges(*ids))
        audit(kActions.at(static_cast<std::size_t>(event.change)), target, describe_update(event.update));
    return std::move(changed);
  });
}

template <class Context>
kj::Promise<void> AdminServant::change_jobs(Context context, ChangeJobs::Change change, std::string user) {
  return apply_change({0, change, own_jobs(context.getParams().getFilter()), std::move(user)})
      .then([context](const JobsChanged& changed) mutable {
        write_job_numbers([&](unsigned size) { return context.getResults().initJobs(size); }, changed.jobs);
      });
}

kj::Promise<void> AdminServant::stopJobs(StopJobsContext context) {
  return change_jobs(context, ChangeJobs::Change::stop, text(context.getParams().getUser()));
}

kj::Promise<void> AdminServant::holdJobs(HoldJobsContext context) {
  return change_jobs(context, ChangeJobs::Change::hold, "");
}

kj::Promise<void> AdminServant::releaseJobs(ReleaseJobsContext context) {
  return change_jobs(context, ChangeJobs::Change::release, "");
}

// Either all selected jobs can be reached, or none gets the signal.
kj::Promise<JobsChanged> AdminServant::signal_jobs(const JobFilter& filter, int signal) {
  auto refuse = [](ErrorKind kind, std::string why) { return kj_exception(Error(kind, std::move(why))); };
  if (int number = signal & ~kSignalForSteps; number < 1 || number > SIGRTMAX)
    return refuse(ErrorKind::invalid_argument,
                  fmt::format("the signal must be between 1 and {}, got {}", SIGRTMAX, signal));
  auto selected = head().core().select_batch_jobs(filter);
  if (!selected) return kj_exception(selected.error());
  JobsChanged changed;
  std::vector<std::pair<NodeOutbox*, TaskKey>> tasks;
  for (const BatchJob* job : *selected) {
    if (!job->is_running()) continue;
    for (std::uint32_t rank = 0; rank < job->places.size(); ++rank) {
      const TaskPlace& place = job->places[rank];
      if (place.is_over()) continue;
      NodeOutbox* node = head().node(place.node);
      if (node == nullptr || place.state != TaskState::started)
        return refuse(ErrorKind::invalid_argument,
                      fmt::format("node {} of job {} {}", job->history.back().nodes[rank], job->id.value,
                                  node == nullptr ? "is unreachable" : "has not started its command yet"));
      tasks.emplace_back(node, job->key(rank));
    }
    changed.jobs.push_back(job->id);
  }
  kj::Vector<kj::Promise<void>> sent;
  for (const auto& [node, key] : tasks) {
    auto request = node->agent().castAs<wire::TaskAgent>().changeTaskRequest();
    write(request.initKey(), key);
    request.setSignal(signal);
    sent.add(request.send().ignoreResult());
  }
  for (const std::string& target : describe_job_ranges(changed.jobs))
    audit("signal", target, std::to_string(signal & ~kSignalForSteps));
  return head().timer().timeoutAfter(kSignalTimeout, kj::joinPromises(sent.releaseAsArray())).then([changed] {
    return changed;
  });
}

kj::Promise<void> AdminServant::changeJobs(ChangeJobsContext context) {
  auto params = context.getParams();
  wire::JobChange::Reader change = params.getChange();
  constexpr std::array kActions = {"stop", "requeue", "signal", "update"};  // In the order of the union.
  if (auto kind = static_cast<std::size_t>(change.which()); kind < kActions.size())
    name_action(kActions.at(kind));
  ChangeJobs event{0, ChangeJobs::Change::stop, own_jobs(params.getFilter()), text(params.getUser())};
  if (change.isStop()) {
    event.with_programs = true;
    if (Time grace = change.getStop().getMaxGraceMs(); grace >= 0) event.max_grace = grace;
  } else if (change.isRequeue()) {
    event.change = ChangeJobs::Change::requeue;
  } else if (change.isUpdate()) {
    event.change = ChangeJobs::Change::update;
    event.update = read_update(change.getUpdate());
    auto selected = head().core().select_batch_jobs(event.filter);
    if (!selected) return kj_exception(selected.error());
    for (const BatchJob* job : *selected) {
      const JobSpec& spec = head().core().batch().spec(*job);
      if (!job->is_finished() && (event.update.queue || event.update.priority))
        (void)admit_to_queue(event.update.queue.value_or(spec.queue),
                             event.update.priority.value_or(spec.priority));
    }
  } else if (!change.isSignal()) {
    KJ_UNIMPLEMENTED("this kind of change");
  }
  auto done =
      change.isSignal() ? signal_jobs(event.filter, change.getSignal()) : apply_change(std::move(event));
  return done.then([context](const JobsChanged& changed) mutable {
    auto results = context.getResults();
    write_job_numbers([&](unsigned size) { return results.initJobs(size); }, changed.jobs);
    write_job_numbers([&](unsigned size) { return results.initPrograms(size); }, changed.programs);
  });
}

}  // namespace troupe::gcs
