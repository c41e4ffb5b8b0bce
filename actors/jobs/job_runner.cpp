#include "actors/jobs/job_runner.h"

#include <fmt/core.h>
#include <stdlib.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <optional>

#include "actors/jobs/job_keeper.h"
#include "actors/jobs/output_relay.h"
#include "actors/support/folders/tree.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/metrics.h"
#include "troupe/program.h"
#include "troupe/runtime.h"
#include "troupe/text.h"

namespace troupe::jobs {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

const LibraryClasses<JobRunner> known;

constexpr auto kLook = 50ms, kAgain = 1000ms;
constexpr auto kFarewell = 2000ms;  // of its notice, for this actor: to tell that the command has ended
constexpr int kNotFound = 127;      // as shells have it

std::int64_t unix_now() { return std::time(nullptr); }

// The shipped folder, as long as the command runs.
class Copy {
 public:
  explicit Copy(const std::string& tree) : path_((fs::temp_directory_path() / "troupe-job-XXXXXX").string()) {
    if (::mkdtemp(path_.data()) == nullptr)
      throw_failure(system_error(errno, fmt::format("cannot create the directory {}", path_)));
    Blobs blobs;
    folders::unpack(blobs, tree, path_);
  }
  ~Copy() {
    std::error_code none;
    fs::remove_all(path_, none);
  }
  Copy(const Copy&) = delete;
  Copy& operator=(const Copy&) = delete;
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace

JobRunner::JobRunner(std::uint64_t number, const JobPlan& plan)
    : number_(number),
      plan_(plan),
      node_(context().node_name()),
      log_(context().job().value),
      self_(context().self<JobRunner>()),
      thread_([this] { attend(); }) {}

namespace {

Bundle place_of(const JobPlan& plan) {
  Bundle bundle;
  bundle.cpus(plan.cpus).gpus(plan.gpus);
  if (plan.memory > 0) bundle.memory(plan.memory);
  constexpr double kPlenty = 10'000;  // the actors in this place may ask for its labels too
  for (const std::string& label : plan.labels) bundle.resource(label, kPlenty);
  if (!plan.node.empty()) bundle.resource("node=" + plan.node, kPlenty);
  return bundle;
}

Gang places_of(std::uint64_t number, const JobPlan& plan) {
  GangOptions options;
  options.name(runner_name(number)).get_or_create().ends_with_actors();
  options.queue(plan.queue).priority(plan.priority).estimate(std::chrono::milliseconds(plan.estimate_ms));
  if (plan.preemptible) options.preemptible(std::chrono::milliseconds(plan.notice_ms) + kFarewell);
  return Gang(static_cast<int>(plan.nodes), place_of(plan), options);
}

}  // namespace

// What the command has reserved is for the actors of the programs that it starts. Of that the runner takes
// the memory alone, which is a limit of the command's.
Handle<JobRunner> spawn_runner(std::uint64_t number, JobPlan plan, std::string* waiting) {
  Gang gang = places_of(number, plan);
  plan.gang = to_string(ActorId{gang.id().value});
  ActorOptions where = gang.seat(0);
  where.name(runner_name(number)).get_or_create().detached().max_restarts(-1);
  if (plan.memory > 0) where.memory(plan.memory);
  auto runner = spawn<JobRunner>(where, number, plan);
  if (waiting != nullptr) try {
      *waiting = gang.waiting().get();
    } catch (const NotFound&) {
      // It has ended already.
    }
  return runner;
}

std::string with_numbers(std::string text) {
  for (std::size_t at = 0; (at = text.find(kRunners, at)) != std::string::npos;)
    text.replace(at, kRunners.size(), "job ");
  return text;
}

JobRunner::~JobRunner() {
  ends_ = is_unwanted_ = leaving_->has_left = true;
  thread_.join();
}

void JobRunner::stop() { is_unwanted_ = true; }

// While the head is away nobody can be told.
bool JobRunner::insist(const std::function<bool()>& tell) const {
  for (;; std::this_thread::sleep_for(kAgain)) {
    try {
      return tell();
    } catch (const Unavailable&) {
      if (ends_) return false;
    }
  }
}

void JobRunner::attend() {
  on_preempt([leaving = leaving_](std::chrono::milliseconds left) {
    leaving->left_ms = left.count();
    leaving->is_asked = true;
    while (!leaving->has_left) std::this_thread::sleep_for(kLook);
  });
  try {
    auto keeper = find<JobKeeper>(kKeeperName);
    OutputRelay relay(keeper, number_);
    for (bool goes_on = true; goes_on;) {
      if (!insist([&] { return keeper.call<&JobKeeper::begin>(number_, node_, log_, unix_now()).get(); }))
        break;
      std::string how;
      std::int32_t status = run(how, relay);
      if (ends_) return;  // with its node, perhaps: the next one decides
      relay.flush();
      if (leaving_->is_asked && !is_unwanted_) {
        insist([&] { return keeper.call<&JobKeeper::yield>(number_, unix_now()).get(), true; });
        leaving_->has_left = true;
        return;
      }
      telemetry::tell_end("the command of job " + std::to_string(number_), how, status != 0 && !is_unwanted_);
      goes_on = insist([&] { return keeper.call<&JobKeeper::end>(number_, status, how, unix_now()).get(); });
    }
  } catch (const Failure& failure) {
    // The keeper hears of this actor's end.
    std::fprintf(stderr, "job %llu: %s\n", static_cast<unsigned long long>(number_), failure.what());
  }
  leaving_->has_left = true;
  (void)self_.kill();
}

// The programs that it starts find there which places are theirs.
std::vector<std::string> JobRunner::environment() const {
  std::vector<std::string> all = {"TROUPE_NOTICE_MS=" + std::to_string(plan_.notice_ms),
                                  "TROUPE_JOB=" + std::to_string(number_)};
  if (!plan_.gang.empty()) {
    all.push_back("TROUPE_GANG=" + plan_.gang);
    std::string places = "TROUPE_GANG_PLACES=" + std::to_string(plan_.nodes);
    Resources each = place_of(plan_).resources();
    for (const auto& [name, units] : each.all()) places += " " + name + " " + std::to_string(units);
    all.push_back(places);
  }
  if (plan_.cpus >= 1 && std::getenv("OMP_NUM_THREADS") == nullptr)
    all.push_back("OMP_NUM_THREADS=" + std::to_string(static_cast<int>(plan_.cpus)));
  all.insert(all.end(), plan_.environment.begin(), plan_.environment.end());
  return all;
}

// A node that is about to go may leave it less than its notice.
std::chrono::milliseconds JobRunner::grace() const {
  std::chrono::milliseconds notice(plan_.notice_ms), left(leaving_->left_ms);
  return leaving_->is_asked
             ? std::min(notice, left - std::min<std::chrono::milliseconds>(kFarewell, left / 2))
             : notice;
}

std::int32_t JobRunner::run(std::string& how, OutputRelay& relay) {
  try {
    std::optional<Copy> copy;
    if (!plan_.tree.empty()) copy.emplace(plan_.tree);
    std::string folder = copy ? copy->path() : plan_.folder;
    if (std::error_code none; !fs::is_directory(folder, none))
      throw_failure(Error(
          ErrorKind::not_found,
          fmt::format(
              "the working directory {} does not exist on node {}; submit with --upload-workdir to copy it",
              folder, node_)));
    ChildProgram program({.command = plan_.command,
                          .environment = environment(),
                          .folder = folder,
                          .ends_with_thread = true,
                          .grace = std::chrono::milliseconds(plan_.notice_ms)});
    bool is_told = false;
    std::string too_much;
    while (program.runs(kLook, [&](std::string_view text) {
      relay.add(text);
      std::fwrite(text.data(), 1, text.size(), stdout);
      std::fflush(stdout);
    })) {
      relay.look();
      if ((is_unwanted_ || leaving_->is_asked) && !std::exchange(is_told, true)) program.end(grace());
      if (plan_.memory <= 0 || !too_much.empty()) continue;
      // Before the node ends this actor with it, and nobody could say why.
      if (std::uint64_t used = program.memory(); static_cast<double>(used) > plan_.memory) {
        too_much =
            fmt::format("ran out of memory: used {} but requested {}; submit the job with a larger --memory",
                        text::format_size(used), text::format_size(plan_.memory));
        program.end(0ms);
      }
    }
    how = too_much.empty() ? program.ending() : too_much;
    return program.status();
  } catch (const Failure& failure) {
    how = failure.error().message;
    std::printf("%s\n", how.c_str());
    return kNotFound;
  }
}

}  // namespace troupe::jobs
