#include "actors/sweep/trial/program_trial.h"

#include <fmt/core.h>

#include <filesystem>
#include <thread>

#include "actors/sweep/controller/trial_clock.h"
#include "actors/sweep/storage/directory.h"
#include "actors/sweep/trial/bounded_log.h"
#include "actors/sweep/trial/drain.h"
#include "actors/sweep/trial/report_sources.h"
#include "actors/sweep/trial/trial_observer.h"
#include "troupe/context.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLastLines = 8;

struct Termination {
  Ending ending;
  std::string note;
};

// Decides when a trial's processes are terminated.
class Supervision {
 public:
  Supervision(const Plan& plan, Link& link) : plan_(plan), link_(link) {}

  std::optional<Termination> check() {
    TrialClock::Duration elapsed = clock_.tick();
    const Directive& directive = link_.directive();
    if (node_is_drained()) return Termination{Ending::interrupted, "its node is draining"};
    if (context().cancelled() || directive.kind == Directive::Kind::interrupt)
      return Termination{Ending::interrupted, "the trial was interrupted"};
    if (directive.kind == Directive::Kind::stop) {
      if (directive.renewals > 0)
        link_.notice(
            "a trial kept reporting after its last step and was terminated, possibly before it saved its "
            "files; "
            "make it stop at step $TROUPE_UNTIL");
      return Termination{Ending::stopped, ""};
    }
    if (directive.kind == Directive::Kind::finish) {
      if (std::exchange(renewals_, directive.renewals) != directive.renewals || !finishing_since_)
        finishing_since_ = elapsed;
      if (elapsed - *finishing_since_ < std::chrono::seconds(directive.timeout_seconds)) return {};
      return Termination{Ending::stopped,
                         fmt::format("the trial was terminated because it did not exit within {}s of "
                                     "its last step or the end of the sweep",
                                     directive.timeout_seconds)};
    }
    if (plan_.trial_time.count() == 0 || elapsed <= plan_.trial_time) return {};
    return Termination{Ending::timed_out, plan_.timeout_note()};
  }

 private:
  const Plan& plan_;
  Link& link_;
  TrialClock clock_;
  std::optional<TrialClock::Duration> finishing_since_;
  std::uint32_t renewals_ = 0;
};

// The trial's commands on other nodes. Those that still run are terminated with this object.
class FollowerRuns {
 public:
  FollowerRuns() = default;
  FollowerRuns(const FollowerRuns&) = delete;
  FollowerRuns& operator=(const FollowerRuns&) = delete;
  ~FollowerRuns() { cancel(); }

  void add(Future<std::string> run) { runs_.push_back(std::move(run)); }
  bool are_running() const { return !runs_.empty(); }
  void cancel() {
    for (Future<std::string>& run : std::exchange(runs_, {})) run.cancel();
  }
  std::optional<Termination> check() {
    for (std::size_t i = runs_.size(); i-- > 0;) {
      if (!runs_[i].wait_for(1ms)) continue;
      Future<std::string> run = std::move(runs_[i]);
      runs_.erase(runs_.begin() + static_cast<std::ptrdiff_t>(i));
      if (std::string failure = run.get(); !failure.empty())
        return Termination{Ending::failed, std::move(failure)};
    }
    return {};
  }

 private:
  std::vector<Future<std::string>> runs_;
};

std::string copy_hint(const std::string& directory) {
  if (std::filesystem::exists(journal_of(directory))) return {};
  return fmt::format(
      "\nthe trial ran on {} in a copy of the program's directory, which omits files listed in .gitignore "
      "and files outside that directory",
      context().node_name());
}

// Returns how the trial ended, unless its own exit status decides that.
std::optional<Termination> supervise(const Plan& plan, ChildProgram& program, FollowerRuns& followers,
                                     ReportSources& sources, TrialObserver& observer, BoundedLog& log,
                                     Link& link) {
  ChildProgram::OnOutput on_output = [&](std::string_view text) {
    log.write(text);
    sources.output(text);
  };
  Supervision supervision(plan, link);
  std::optional<Termination> termination;
  for (;;) {
    if (!program.runs(50ms, on_output)) {
      if (!followers.are_running() || program.status() != 0) return termination;
      std::this_thread::sleep_for(20ms);
    }
    sources.poll();
    observer.poll();
    link.flush();
    if (termination) continue;
    termination = supervision.check();
    if (!termination) termination = followers.check();
    if (!termination) continue;
    program.terminate();
    followers.cancel();
  }
}

}  // namespace

void ProgramRunner::run(const Plan& plan, const std::string& directory, const Assignment& trial, Link& link) {
  std::string own = create_trial_directory(directory, trial.trial);
  BoundedLog log(own + "/log");
  ReportSources sources(plan, own, trial, link);
  // The last trial's processes on other nodes may still be running, and would join this one at the same port.
  if (!port_ || !followers_.empty() || !port_->is_free()) port_.emplace();
  Rendezvous rendezvous{followers_.empty() ? "" : node_address(), port_->number()};
  std::optional<ChildProgram> program;
  try {
    program.emplace(setup_.prepare(plan, directory, trial, rendezvous));
  } catch (const Failure& failure) {
    return link.ended(Ending::failed, failure.error().message + copy_hint(directory));
  }
  FollowerRuns followers;
  for (const StartFollower& start : followers_) {
    ++rendezvous.node_rank;
    followers.add(start(trial, rendezvous));
  }
  TrialObserver observer(plan, directory, trial.trial, link);
  std::optional<Termination> termination = supervise(plan, *program, followers, sources, observer, log, link);
  sources.end(!termination && program->status() == 0);
  observer.end();
  std::string last = without_escape_codes(log.last_lines(kLastLines));
  log.close();
  if (termination) return link.ended(termination->ending, std::move(termination->note));
  if (program->status() == 0 && !sources.failure().empty())
    return link.ended(Ending::failed, sources.failure());
  // The last lines explain a trial that turns out to have reported nothing.
  if (program->status() == 0) return link.ended(Ending::complete, sources.has_reported() ? "" : last);
  link.ended(Ending::failed, fmt::format("the program {}{}{}", program->ending(),
                                         last.empty() ? "" : ":\n" + last, copy_hint(directory)));
}

}  // namespace troupe::sweep
