#include "actors/train/loops/loop_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <random>
#include <utility>

#include "actors/support/checked.h"
#include "core/base/clock.h"
#include "troupe/metrics.h"
#include "troupe/runtime.h"

namespace troupe::train {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kQuietWaitMs = 60'000, kMaxListeningGapMs = 1'000;
constexpr int kMaxFailedStarts = 10;  // The head may not yet know that a node is lost.
constexpr std::size_t kMaxDescribedRanks = 3;

Settings settings_with_name(const std::string& name) {
  Settings settings;
  settings.folder = name;
  return settings;
}

const char* phrase_of(RankFailure::Cause cause) {
  using enum RankFailure::Cause;
  switch (cause) {
    case died:
      return "has died:";
    case silent:
      return "does not respond";
    case hung:
      return "has not reached the collective operation in which other ranks wait. It is here:";
    case returned_early:
      return "has returned while other ranks wait in a collective operation; all ranks must run equally many "
             "steps";
    case uploading:
      return "has not finished the upload of its checkpoint";
    case missing_report:
      return "has not made a report that other ranks have made; all ranks must call report() equally often";
    default:
      return "has raised an exception:";
  }
}

// The ranks of a node are consecutive, as torchrun's are.
std::vector<RankAssignment> assign_ranks(const std::vector<RankPlace>& places, const RankAssignment& shared) {
  std::vector<RankAssignment> all;
  for (auto begin = places.begin(), end = begin; begin != places.end(); begin = end) {
    end =
        std::find_if(begin, places.end(), [&](const RankPlace& place) { return place.node != begin->node; });
    RankAssignment own = shared;
    own.node_rank = all.empty() ? 0 : all.back().node_rank + 1;
    own.local_ranks = static_cast<std::uint32_t>(end - begin);
    for (auto place = begin; place != end; ++place)
      own.gpus_of_node += place->gpus.empty() ? "" : place->gpus + ",";
    for (; own.local_rank < own.local_ranks; ++own.local_rank) {
      own.rank = static_cast<std::uint32_t>(all.size());
      all.push_back(own);
    }
  }
  return all;
}

}  // namespace

LoopRun::LoopRun(LoopOptions options, RankLauncher& launcher)
    : options_(std::move(options)),
      launcher_(launcher),
      storage_(RunStorage::open(options_.storage)),
      index_text_(storage_->read_index()),
      index_(index_text_ ? CheckpointIndex::parse(*index_text_, options_.storage) : CheckpointIndex()),
      status_(settings_with_name(options_.storage)),
      gangs_(options_.min_ranks, options_.max_ranks, options_.resources, options_.gang) {
  // Only a job is preempted, and another program keeps its own way to handle SIGTERM.
  if (std::getenv("TROUPE_JOB") != nullptr)
    on_preempt([notice = notice_](std::chrono::milliseconds left) { notice->wait(left); });
}

LoopRun::~LoopRun() {
  stop();
  notice_->is_over = true;
}

void LoopRun::stop() {
  members_.clear();
  if (mailbox_) (void)std::exchange(mailbox_, {}).kill();
  state_.reset();
  notice_->may_exit = true;
  raise_alert("slow_rank", "");
}

void LoopRun::start_ranks() {
  for (ActorOptions& options : gangs_.await_bundles())
    members_.push_back({launcher_.start(std::move(options)), members_.size()});
  // Its death shows in its calls.
  mailbox_ = spawn<RankMailbox>(gangs_.beside_first_rank().on_failure([](const ActorFailure&) {}));
  std::vector<Future<RankPlace>> places;
  places.reserve(members_.size());
  for (Member& member : members_) places.push_back(member.process->place());
  launcher_.begin_attempt(members_.size());
  std::map<std::string, std::size_t> node_order;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    // An elastic rank may have lost its resources, and would wait for them.
    if (!places[i].wait_for(i < options_.min_ranks ? std::chrono::milliseconds(options_.timeout_ms) + 5min
                                                   : 1min))
      throw_failure(Error(ErrorKind::unavailable, fmt::format("the process of rank {} has not started", i)));
    members_[i].place = places[i].get();
    node_order.emplace(members_[i].place.node, node_order.size());
  }
  std::ranges::stable_sort(members_, {}, [&](const Member& member) { return node_order[member.place.node]; });
}

void LoopRun::check_is_only_driver() const {
  if (storage_->read_index() != index_text_)
    throw_failure(Error(ErrorKind::already_exists, "another program is training in " + options_.storage));
}

void LoopRun::start() {
  check_is_only_driver();
  const std::int64_t began = steady_ms();
  const bool is_first = attempt_.empty();
  std::random_device random;
  attempt_ = fmt::format("{:08x}", random());
  storage_->begin_attempt(attempt_, index_.names());
  for (int tries = 1; members_.empty(); ++tries) {
    try {
      start_ranks();
    } catch (const Failure& failure) {
      const bool is_loss =
          failure.kind() == ErrorKind::actor_died || failure.kind() == ErrorKind::unavailable;
      if (!is_loss || tries == kMaxFailedStarts) throw;
      announce(fmt::format("training is starting its ranks again: {}", failure.what()));
      stop();
    }
  }
  RankAssignment shared{.ranks = static_cast<std::uint32_t>(members_.size()),
                        .first_address = members_[0].place.address,
                        .first_port = members_[0].place.port,
                        .storage = options_.storage,
                        .attempt = attempt_};
  if (!index_.entries.empty()) {
    shared.checkpoint = options_.storage + "/" + index_.entries.back().name;
    shared.first_report = index_.entries.back().report + 1;
  }
  announce(fmt::format("training is starting {} {} in {}{}", shared.ranks,
                       shared.ranks == 1 ? "rank" : "ranks", options_.storage,
                       index_.entries.empty() ? "" : ", from " + index_.entries.back().name));
  std::vector<RankPlace> places(members_.size());
  std::ranges::transform(members_, places.begin(), &Member::place);
  for (const RankAssignment& own : assign_ranks(places, shared))
    members_[own.rank].running = members_[own.rank].process->run(mailbox_, own);
  listened_at_ = reported_at_ = steady_ms();
  state_.emplace(members_.size(), shared.first_report, listened_at_);
  delivery_ = mailbox_.call<&RankMailbox::take>();
  straggler_detector_ = {};
  wants_checkpoint_ = must_restart_ = has_announced_wait_ = notice_->may_exit = false;
  progress_.step = notice_->step = notice_->saved_step = shared.first_report;
  progress_.ranks.clear();
  for (const RankPlace& place : places) progress_.ranks.push_back({place.node, place.pid});
  status_.add_lost_time(is_first ? "startup" : "recovery", static_cast<double>(listened_at_ - began) / 1000);
  status_.formed(places[0].job, 1, shared.first_report);
}

void LoopRun::receive() {
  if (steady_ms() - listened_at_ > kMaxListeningGapMs) state_->forgive_silence(steady_ms());
  const bool has_mail = delivery_.wait_for(20ms);
  listened_at_ = steady_ms();
  for (std::uint32_t rank = 0; rank < members_.size(); ++rank) {
    try {
      if (members_[rank].running.valid() && members_[rank].running.ready())
        std::exchange(members_[rank].running, {}).get();
    } catch (const Failure& failure) {
      state_->note_death(rank, failure.what(), listened_at_);
    }
  }
  try {
    if (has_mail)
      for (RankUpdate& update : std::exchange(delivery_, mailbox_.call<&RankMailbox::take>()).get())
        state_->add(std::move(update), listened_at_);
  } catch (const Failure& failure) {
    state_->note_death(0, failure.what(), listened_at_);  // The mailbox is on its node.
  }
}

bool LoopRun::is_preempted() const {
  for (std::size_t rank = 0; rank < members_.size(); ++rank)
    if (state_->is_preempted(rank)) return true;
  return false;
}

void LoopRun::direct() {
  mailbox_.tell<&RankMailbox::direct>(Directive{wants_checkpoint_, state_->next_report()});
}

void LoopRun::watch() {
  if (const bool has_notice = is_preempted() || notice_->is_given;
      !wants_checkpoint_ && (has_notice || gangs_.has_more())) {
    announce(has_notice ? "training is being preempted, and stops at its next checkpoint"
                        : "training adds ranks at its next checkpoint");
    wants_checkpoint_ = true;
    direct();
  }
  const std::vector<RankFailure> awaited = state_->awaited_ranks(listened_at_, kQuietWaitMs);
  if (!std::exchange(has_announced_wait_, !awaited.empty()) && !awaited.empty())
    announce(fmt::format("training has waited a minute, and fails after {} s: {}", options_.timeout_ms / 1000,
                         describe(awaited)));
  if (const std::optional<std::vector<double>> busy = state_->take_busy_seconds()) {
    for (std::size_t rank = 0; rank < busy->size(); ++rank)
      progress_.ranks[rank].busy = (*busy)[rank] * progress_.last_step.seconds;
    const std::optional<Straggler> slow = straggler_detector_.observe(*busy);
    const std::string message = slow ? describe_straggler(*slow, progress_.ranks[slow->rank]) : "";
    if (progress_.slow.empty() && slow) announce(message);
    raise_alert("slow_rank", progress_.slow = message);
    status_.update(progress_);
  }
}

std::string LoopRun::commit(const std::vector<RankReport>& parts) {
  check_is_only_driver();
  const std::string wanted =
      std::ranges::max_element(parts, {}, &RankReport::checkpoint_name)->checkpoint_name;
  std::string name = storage_->seal(attempt_, parts[0].number, wanted);
  index_.entries.push_back({parts[0].number, name, parts[0].metrics, parts[0].score});
  const std::vector<std::string> surplus = index_.keep(options_.kept_checkpoints);
  storage_->write_index(*(index_text_ = index_.to_text()));
  must_restart_ = wants_checkpoint_;
  direct();
  for (const std::string& old : surplus) storage_->remove(old);
  status_.add_checkpoint(notice_->saved_step = parts[0].number + 1);
  return name;
}

LoopEvent LoopRun::complete(std::vector<RankReport> parts) {
  LoopEvent event;
  if (std::ranges::any_of(parts, &RankReport::has_files)) event.checkpoint = commit(parts);
  progress_.step = notice_->step = parts[0].number + 1;
  const double seconds = static_cast<double>(listened_at_ - std::exchange(reported_at_, listened_at_)) / 1000;
  progress_.last_step = {.step = progress_.step, .loss = parts[0].loss.value_or(NAN), .seconds = seconds};
  status_.add_steps({progress_.last_step}, parts.size());
  status_.update(progress_);
  for (RankReport& part : parts) event.metrics.push_back(std::move(part.metrics));
  return event;
}

std::string LoopRun::describe(const std::vector<RankFailure>& failures) const {
  std::vector<std::string> lines;
  for (const RankFailure& one : std::span(failures).first(std::min(failures.size(), kMaxDescribedRanks)))
    lines.push_back(fmt::format("rank {} on {} (process {}) {}{}{}", one.rank, members_[one.rank].place.node,
                                members_[one.rank].place.pid, phrase_of(one.cause),
                                one.details.empty() ? "" : "\n", one.details));
  if (failures.size() > lines.size())
    lines.push_back(fmt::format("{} more ranks have failed", failures.size() - lines.size()));
  return fmt::format("{}", fmt::join(lines, "\n"));
}

LoopEvent LoopRun::fail(std::vector<RankFailure> failures) {
  LoopEvent event{.description = describe(failures)};
  event.failures = std::move(failures);
  const bool counts = !is_preempted();  // The grace period has ended before the next checkpoint.
  event.is_final = is_over_ = counts && ++failures_ > options_.max_failures && options_.max_failures >= 0;
  must_restart_ = true;
  if (is_over_) return event;
  announce(fmt::format("training is recovering from {}: {}",
                       counts ? fmt::format("failure {}", failures_) : "a preemption", event.description));
  status_.set_state("recovering");
  return event;
}

// The ranks end only at the next call, so that the caller can still read the objects of an event.
std::optional<LoopEvent> LoopRun::next() {
  while (!is_over_) {
    if (state_ && must_restart_) {
      for (std::size_t rank = 0; rank < members_.size(); ++rank)
        if (state_->is_preempted(rank)) gangs_.give_up(members_[rank].bundle);
      stop();
    }
    if (!state_ && notice_->is_given) {
      status_.set_state("preempted");
      Promise<void> exit;
      (void)exit.future().wait_for(1min);  // The handler of the notice ends this process.
    }
    if (!state_) start();
    if (std::optional<std::vector<RankReport>> parts = state_->take_report())
      return complete(std::move(*parts));
    if (state_->has_succeeded()) {
      returned_value_ = state_->returned_value();
      status_.set_state("succeeded");
      is_over_ = true;
    } else if (std::vector<RankFailure> failures = state_->failures(listened_at_, options_.timeout_ms);
               !failures.empty()) {
      return fail(std::move(failures));
    } else {
      watch();
      receive();
    }
  }
  return std::nullopt;
}

}  // namespace troupe::train
