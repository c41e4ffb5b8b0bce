// Moves an actor to another job, whose build it runs from then on, to other options, or to an exported state.
//
// A durable actor first saves its state with the old build. The new incarnation then starts as a trial. The
// upgrade is complete when that is alive, and otherwise the actor returns to the old job.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {
namespace {

constexpr std::uint8_t kMaxFailedStarts = 5;

std::string describe(const ActorRecord& record) {
  const ActorSpec& spec = *record.spec;
  if (spec.partitioning.count > 0)
    return fmt::format("partition {} of {} {}", spec.partitioning.index, spec.class_name,
                       spec.partitioning.service);
  return fmt::format("{} {}", spec.class_name, spec.name.empty() ? to_string(spec.actor) : spec.name);
}

}  // namespace

// Trying again would fail in the same way.
bool ControlStore::is_own_fault(const Error& failure) {
  constexpr ErrorKind kKinds[] = {ErrorKind::actor_error, ErrorKind::internal, ErrorKind::invalid_argument,
                                  ErrorKind::mismatch, ErrorKind::not_found};
  return is_crash(failure) || std::ranges::count(kKinds, failure.kind) > 0;
}

// Such an actor is still restarted, because its cause may be repaired, but its callers stop waiting.
bool ControlStore::cannot_start(const ActorRecord& record) {
  return record.spec->durability && record.failed_starts >= kMaxFailedStarts;
}

bool ControlStore::is_same_build(JobId one, JobId other) const {
  const JobInfo& first = jobs_.at(one).info;
  const JobInfo& second = jobs_.at(other).info;
  return first.fingerprint == second.fingerprint &&
         std::ranges::equal(first.manifest.files, second.manifest.files, {}, &ProgramFile::build,
                            &ProgramFile::build);
}

void ControlStore::on(TakeOver& e, Actions& out) {
  auto refuse = [&](ErrorKind kind, std::string why) {
    reply(e.request, Error(kind, std::move(why)), turn_, out);
  };
  auto at = actors_.find(e.actor);
  auto from = processes_.find(e.session);
  if (at == actors_.end() || at->second.is_deleted())
    return refuse(ErrorKind::not_found, fmt::format("actor {} not found", to_string(e.actor)));
  if (from == processes_.end() || from->second.ending)
    return refuse(ErrorKind::cancelled, "the session's process has exited");
  ActorRecord& record = at->second;
  JobId job = from->second.job;
  const ActorRecord& leader = leader_of(record);
  bool is_own_durable =
      record.spec->durability && (record.spawner() == e.session || leader.spawner() == e.session);
  if (!is_own_durable && !(leader.spec->detached && (leader.spec->shared || leader.spec->durability))) {
    return refuse(
        ErrorKind::invalid_argument,
        fmt::format(
            "cannot take over {} {}: only a detached actor of a shared class can move to another program",
            record.spec->class_name, to_string(e.actor)));
  }
  Result<SpecPtr> spec =
      e.asked ? upgraded_spec(record, *e.asked, e.replaces_arguments) : spec_to_follow(record);
  if (!spec)
    return refuse(spec.error().kind,
                  fmt::format("{} was left unchanged: {}", describe(record), spec.error().message));
  bool is_under_way =
      record.upgrade && (!*spec || (record.upgrade->to_spec && *record.upgrade->to_spec == **spec));
  if (is_under_way && !record.upgrade->restores && is_same_build(record.upgrade->to, job)) {
    record.upgrade->consent.replays |= e.consent.replays;
    record.upgrade->consent.discards |= e.consent.discards;
    return record.upgrade->requests.push_back(e.request);
  }
  // With consent, the same build gets past a replay that diverges.
  bool may_recover = record.failed_starts > 0 || (e.consent.replays && record.phase != ActorPhase::alive);
  if (!record.upgrade && !record.is_stopped && is_same_build(record.next_job(), job) && !*spec &&
      !may_recover)
    return reply(e.request, Done{"actor " + to_string(e.actor)}, record.written, out);
  Upgrade upgrade{
      .from = record.next_job(), .to = job, .consent = e.consent, .to_spec = *spec, .requests = {e.request}};
  if (e.timeout > 0) upgrade.timeout = e.timeout;
  request_upgrade(record, std::move(upgrade), out);
}

void ControlStore::on(RestoreState& e, Actions& out) {
  auto at = actors_.find(e.actor);
  bool is_missing = at == actors_.end() || at->second.is_deleted();
  const ActorRecord* owner = e.spec && e.spec->follows_owner ? actor(e.spec->owner) : nullptr;
  if (is_missing && (owner == nullptr || owner->phase == ActorPhase::dead)) {
    return reply(e.request,
                 Error(ErrorKind::not_found, fmt::format("actor {} not found", to_string(e.actor))), turn_,
                 out);
  }
  ActorRecord& record = is_missing ? recreate_follower(e.spec, out) : at->second;
  if (auto refusal = record.is_stopped ? resume_in_place(record, out) : std::nullopt)
    return reply(e.request, std::move(*refusal), turn_, out);
  JobId job = record.next_job();
  Upgrade upgrade{.from = job, .to = job, .consent = e.consent, .restores = true, .requests = {e.request}};
  auto spec = std::make_shared<ActorSpec>(*record.settled_spec());
  if (has_lost_home(record)) spec->node.clear();
  if (e.spec) {
    spec->args = e.spec->args;
    spec->durability->key = e.spec->durability->key;
  }
  if (*spec != *record.settled_spec()) upgrade.to_spec = std::move(spec);
  request_upgrade(record, std::move(upgrade), out);
}

bool ControlStore::has_lost_home(const ActorRecord& record) const {
  return !record.home.empty() && !node_named(record.home);
}

void ControlStore::request_upgrade(ActorRecord& record, Upgrade upgrade, Actions& out) {
  auto refuse = [&](ErrorKind kind, const std::string& why) {
    for (RequestId request : upgrade.requests)
      reply(request, Error(kind, fmt::format("{} was left unchanged: {}", describe(record), why)), turn_,
            out);
  };
  if (record.upgrade) return refuse(ErrorKind::unavailable, "another upgrade or restore is in progress");
  bool may_become_feasible = upgrade.restores ? has_lost_home(record) : upgrade.to_spec && !record.served;
  if (record.infeasible && !may_become_feasible) return refuse(ErrorKind::infeasible, waiting_reason(record));
  if (record.is_stopped) {
    return refuse(ErrorKind::actor_died,
                  "it is stopped; resume it with get_or_create() or `troupe durable resume`");
  }
  if (upgrade.to_spec) upgrade.from_spec = record.settled_spec();
  begin_upgrade(record, std::move(upgrade));
  persist(record, out);
  continue_upgrade(record, out);
}

void ControlStore::begin_upgrade(ActorRecord& record, Upgrade upgrade) {
  ++jobs_.at(upgrade.from).heirs;
  ++jobs_.at(upgrade.to).heirs;
  upgrade.deadline = now_ + upgrade.timeout;
  wakes_.insert({upgrade.deadline, record.spec->actor});
  record.upgrade = std::make_unique<Upgrade>(std::move(upgrade));
}

// If the old build cannot start, the new build is tried without a snapshot. It refuses the journal's calls
// unless the user has consented.
void ControlStore::continue_upgrade(ActorRecord& record, Actions& out) {
  if (!record.served || record.upgrade->restores || cannot_start(record))
    begin_trial(record, out);
  else if (record.endpoint)
    out.push_back({record.written, HandOver{record.process, record.spec->actor, record.incarnation}});
}

bool ControlStore::wants(const HandOver& hand_over) const {
  const ActorRecord* record = actor(hand_over.actor);
  return record != nullptr && record->upgrade && !record->upgrade->is_trial && record->endpoint &&
         record->incarnation == hand_over.incarnation;
}

void ControlStore::on(HandedOver& e, Actions& out) {
  if (!wants(HandOver{{}, e.actor, e.incarnation})) return;
  ActorRecord& record = actors_.at(e.actor);
  if (e.failure && !record.upgrade->consent.replays)
    fail_upgrade(record, "it could not save its state", e.failure, out);
  else
    begin_trial(record, out);
}

void ControlStore::begin_trial(ActorRecord& record, Actions& out) {
  record.upgrade->is_trial = true;
  record.upgrade->from_home = record.home;
  if (!record.served || (record.upgrade->restores && has_lost_home(record))) record.home.clear();
  const char* why =
      record.upgrade->restores ? "its state is being restored" : "another build of its program took it over";
  restart_for_upgrade(record, record.upgrade->to, record.upgrade->to_spec, why, out);
}

// The next incarnation starts at once and belongs to `job`. It takes `spec`, unless that is null. Earlier
// failures are not held against it.
void ControlStore::restart_for_upgrade(ActorRecord& record, JobId job, SpecPtr spec, const char* why,
                                       Actions& out) {
  if (spec) record.next_spec = std::move(spec);
  name_heir(record, job == record.job ? JobId() : job);
  record.history = {};
  record.avoided.clear();
  record.failed_starts = 0;
  persist(record, out);
  if (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive)
    return incarnation_over(record, failure(ErrorKind::cancelled, why, record), Lease::held, true, out,
                            false);
  if (record.phase == ActorPhase::restarting) announce(record, out);
  if (record.node) return;
  inherit(record, out);
  enqueue_anew(record);
  request_journal_move(record, out);
  if (record.phase == ActorPhase::restarting && !placement_.waits(record.spec->actor)) requeue(record, now_);
}

// A trial that was killed, or whose node was lost, is repeated a few times.
void ControlStore::start_failed(ActorRecord& record, Actions& out) {
  if (!record.upgrade) return;
  if (!record.upgrade->is_trial) return continue_upgrade(record, out);
  if (is_own_fault(*record.failure) || ++record.upgrade->failed_trials == kMaxFailedStarts)
    fail_upgrade(record, "its new incarnation could not start", record.failure, out);
}

void ControlStore::upgrade_timed_out(ActorRecord& record, Actions& out) {
  Upgrade& upgrade = *record.upgrade;
  if (record.phase == ActorPhase::dead) return;  // Its burial ends the upgrade.
  if (!upgrade.is_trial && upgrade.consent.replays) {
    upgrade.deadline = now_ + upgrade.timeout;
    wakes_.insert({upgrade.deadline, record.spec->actor});
    return begin_trial(record, out);
  }
  std::string reason = record.endpoint ? "a method or save() is still running" : waiting_reason(record);
  Cause cause = failure(ErrorKind::deadline_exceeded,
                        reason.empty() ? "its constructor or its recovery is still running" : reason, record);
  fail_upgrade(
      record,
      fmt::format("{} within {} ms",
                  upgrade.is_trial ? "its new incarnation did not start" : "it did not save its state",
                  upgrade.timeout),
      cause, out);
}

void ControlStore::fail_upgrade(ActorRecord& record, const std::string& problem, const Cause& cause,
                                Actions& out) {
  Upgrade upgrade = *record.upgrade;
  // Callers repeat a request that fails as unavailable.
  bool is_late = cause->kind == ErrorKind::deadline_exceeded;
  // The trial of a restore replaces the snapshot as soon as it has loaded the state.
  bool has_refused = upgrade.failed_trials == 0 && is_own_fault(*cause) && !is_crash(*cause);
  const char* outcome = !upgrade.restores ? "keeps its previous build"
                        : has_refused     ? "keeps its previous state"
                                          : "may have either its previous or the restored state";
  auto error = std::make_shared<Error>(
      is_late ? cause->kind : ErrorKind::mismatch,
      fmt::format("{} {}, because {}: {}", describe(record), outcome, problem, cause->message));
  error->actor = record.spec->actor;
  error->backtrace = cause->backtrace;
  if (upgrade.is_trial) record.home = upgrade.from_home;
  if (record.phase != ActorPhase::dead) {
    if (upgrade.is_trial)
      restart_for_upgrade(record, upgrade.from, upgrade.from_spec, "its upgrade has failed", out);
    // An owner must not be served by another build than its own.
    if (!record.spec->detached && !record.spec->follows_owner && upgrade.from != upgrade.to)
      doomed_.push_back({record.spec->actor, error});
    else if (record.endpoint)
      advance(record, Trigger::alive, out);
  }
  end_upgrade(record, *error, out);
}

void ControlStore::complete_upgrade(ActorRecord& record, Actions& out) {
  Upgrade upgrade = *record.upgrade;
  if (!record.spec->has_journal_on_node()) record.home.clear();
  end_upgrade(record, Done{"actor " + to_string(record.spec->actor), record.incarnation - 1}, out);
  if (!upgrade.restores) upgrade_followers(record, upgrade.consent, upgrade.timeout, out);
}

void ControlStore::end_upgrade(ActorRecord& record, const Answer& answer, Actions& out) {
  std::unique_ptr<Upgrade> upgrade = std::move(record.upgrade);
  persist(record, out);
  if (record.wake_at != upgrade->deadline) wakes_.erase({upgrade->deadline, record.spec->actor});
  for (RequestId request : upgrade->requests) reply(request, answer, record.written, out);
  release_claim(upgrade->from);
  release_claim(upgrade->to);
}

void ControlStore::release_claim(JobId job) {
  --jobs_.at(job).heirs;
  close_job_if_gone(job);
}

// A job's record is retained while the job is the heir of an actor.
void ControlStore::name_heir(ActorRecord& record, JobId heir) {
  if (heir) ++jobs_.at(heir).heirs;
  if (JobId before = std::exchange(record.heir, heir)) release_claim(before);
}

// Completes the transfer once the actor no longer runs in a process of the old job.
void ControlStore::inherit(ActorRecord& record, Actions& out) {
  if (record.phase == ActorPhase::dead) return;
  if (record.next_spec) {
    replace_spec(record, std::exchange(record.next_spec, nullptr));
    persist(record, out);
  }
  if (!record.heir) return;
  JobId from = record.job;
  JobRecord& before = jobs_.at(from);
  JobRecord& after = jobs_.at(record.heir);
  before.actors.remove(record);
  --before.live;
  record.job = record.heir;
  after.actors.add(record);
  ++after.live;
  name_heir(record, {});
  persist(record, out);
  close_job_if_gone(from);
}

}  // namespace troupe::gcs
