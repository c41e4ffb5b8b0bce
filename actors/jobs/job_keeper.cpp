#include "actors/jobs/job_keeper.h"

#include <fmt/core.h>

#include <cstdio>
#include <ctime>
#include <set>
#include <utility>

#include "troupe/blob.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/metrics.h"
#include "troupe/runtime.h"

namespace troupe::jobs {
namespace {

using namespace std::chrono_literals;

const LibraryClasses<JobKeeper> known;

constexpr auto kLook = 100ms;
constexpr int kLooksForNodes = 10;
constexpr std::uint32_t kFormat = 2;  // 1: without outputs

void forget_folder(std::uint64_t number) {
  try {
    Blobs().unshare("jobs/" + std::to_string(number));
  } catch (const Failure& failure) {
    std::fprintf(stderr, "job %llu: cannot remove its uploaded working directory from the head: %s\n",
                 static_cast<unsigned long long>(number), failure.what());
  }
}

}  // namespace

JobKeeper::JobKeeper()
    : self_(context().self<JobKeeper>()),
      timer_(every(
          kLook, [this] { look_after(); }, TimerAccess::read_only)) {}

void JobKeeper::submit(std::uint64_t number, const JobPlan& plan, std::int64_t now) {
  table_.add(number, plan, now);
  outputs_.forget_if([this](std::uint64_t job) { return table_.find(job) == nullptr; });
}

void JobKeeper::stop(std::uint64_t number) {
  if (table_.find(number) == nullptr)
    throw_failure(Error(ErrorKind::not_found, fmt::format("no submitted job has the ID {}", number)));
  table_.stop(number);
}

bool JobKeeper::begin(std::uint64_t number, const std::string& node, std::uint64_t log, std::int64_t now) {
  return table_.begin(number, node, log, now);
}
bool JobKeeper::end(std::uint64_t number, std::int32_t status, const std::string& how, std::int64_t now) {
  return table_.end(number, status, how, now);
}
void JobKeeper::lose(std::uint64_t number, const std::string& why, std::int64_t now) {
  table_.lose(number, why, now);
}

void JobKeeper::yield(std::uint64_t number, std::int64_t now) { table_.yield(number, now); }

void JobKeeper::lose_node(std::uint64_t number, std::int64_t now) { table_.lose_node(number, now); }
void JobKeeper::forget(std::uint64_t number) { table_.forget(number); }

void JobKeeper::wrote(std::uint64_t number, std::uint64_t process, std::uint64_t end,
                      const std::string& text) {
  if (table_.find(number) != nullptr) outputs_.add(number, process, end, text);
}

void JobKeeper::look_after() {
  std::erase_if(known_, [this](auto& one) {
    const JobState* job = table_.find(one.first);
    bool is_over = job == nullptr || job->has_ended();
    if (is_over && job != nullptr && !job->plan.tree.empty()) forget_folder(one.first);
    if (is_over && one.second.runner) (void)one.second.runner.kill();  // it may wait for a place yet
    return is_over;
  });
  for (const auto& [number, job] : table_.all())
    if (!job.has_ended()) look_after(number, job, known_[number]);
  show();
  if (++looks_ % kLooksForNodes == 0) look_for_nodes();
}

// To the head a submitted job is its submitter, which has ended: lists take the state from here.
void JobKeeper::show() {
  std::erase_if(shown_, [&](const auto& one) {
    bool is_forgotten = table_.find(one.first) == nullptr;
    if (is_forgotten) telemetry::show("submitted", std::to_string(one.first), "");
    return is_forgotten;
  });
  for (const auto& [number, job] : table_.all()) {
    if (std::exchange(shown_[number], job.phase) == job.phase) continue;
    const char* phase = job.has_ended() ? "ended" : job.phase == JobPhase::waiting ? "waiting" : "running";
    std::string reason =
        job.has_ended() ? to_string(job.phase) + (job.note.empty() ? "" : ": " + job.note) : "";
    telemetry::show("submitted", std::to_string(number),
                    R"({"submitted":true,"name":)" + telemetry::quote(job.plan.name) +
                        ",\"phase\":" + telemetry::quote(phase) + ",\"reason\":" + telemetry::quote(reason) +
                        ",\"ended\":" + std::to_string(job.ended) + "}");
  }
}

// Whoever runs a job may end without a word, and hears here that it is to stop.
void JobKeeper::look_after(std::uint64_t number, const JobState& job, Known& known) {
  auto lose = [&](const Failure& failure) {
    (void)self_.call<&JobKeeper::lose>(number, failure.error().message, std::time(nullptr));
  };
  try {
    if (!known.runner) {
      // Its submitter has gone before it made one, or the cluster was ended meanwhile.
      constexpr std::int64_t kPatience = 2;
      try {
        known.runner = find<JobRunner>(runner_name(number));
      } catch (const NotFound&) {
        if (std::time(nullptr) - job.submitted <= kPatience) return;
        if (job.phase == JobPhase::stopping) throw;
        known.runner = spawn_runner(number, job.plan);
      }
    }
    if (!known.end.valid()) known.end = known.runner.ended();
    if (job.phase == JobPhase::stopping && !std::exchange(known.is_told, true)) {
      if (job.node.empty())
        (void)known.runner.kill();  // it waits for a place
      else
        (void)known.runner.call<&JobRunner::stop>();
    }
    // Fails, and is asked for again, while no node could ever run it.
    if (known.end.ready())
      (void)self_.call<&JobKeeper::lose>(number, known.end.get().message, std::time(nullptr));
  } catch (const InvalidArgument& failure) {
    lose(failure);  // it is refused, and always will be
  } catch (const Failure& failure) {
    // One that can run it may come.
    if (job.phase == JobPhase::stopping) lose(failure);
  }
}

// After a restart of the head they need some time to come back.
void JobKeeper::look_for_nodes() {
  constexpr std::int64_t kPatience = 10;
  std::set<std::string> there, missing;
  try {
    for (const NodeDescription& node : nodes())
      if (node.alive) there.insert(node.name);
  } catch (const Failure&) {
    return;  // nobody knows
  }
  std::int64_t now = std::time(nullptr);
  for (const auto& [number, job] : table_.all()) {
    if (job.has_ended() || job.node.empty() || there.count(job.node) > 0) continue;
    missing.insert(job.node);
    if (now - gone_.try_emplace(job.node, now).first->second >= kPatience)
      (void)self_.call<&JobKeeper::lose_node>(number, now);
  }
  std::erase_if(gone_, [&](const auto& one) { return missing.count(one.first) == 0; });
}

void JobKeeper::save(Writer& to) const {
  encode(to, kFormat);
  encode(to, table_);
  encode(to, outputs_);
}

void JobKeeper::load(Reader& from) {
  std::uint32_t format = 0;
  decode(from, format);
  if (format > kFormat)
    throw_failure(Error(ErrorKind::mismatch, "the job table was written by a newer version of Troupe"));
  decode(from, table_);
  if (format >= 2) decode(from, outputs_);
}

}  // namespace troupe::jobs
