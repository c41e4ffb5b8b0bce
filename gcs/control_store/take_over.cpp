// Transfers an actor to another job, whose build it runs from then on.
#include <fmt/core.h>

#include <utility>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

void ControlStore::on(TakeOver& e, Actions& out) {
  auto refuse = [&](ErrorKind kind, std::string why) {
    reply(e.request, Error(kind, std::move(why)), turn_, out);
  };
  auto at = actors_.find(e.actor);
  auto from = processes_.find(e.session);
  if (at == actors_.end() || at->second.phase == ActorPhase::dead)
    return refuse(ErrorKind::not_found, fmt::format("actor {} not found", to_string(e.actor)));
  if (from == processes_.end() || from->second.ending)
    return refuse(ErrorKind::cancelled, "the session's process has exited");
  ActorRecord& record = at->second;
  if (!record.spec->detached || !(record.spec->shared || record.spec->durability)) {
    return refuse(
        ErrorKind::invalid_argument,
        fmt::format(
            "cannot take over {} {}: only a detached actor of a shared class can move to another program",
            record.spec->class_name, to_string(e.actor)));
  }
  JobId heir = from->second.job;
  std::uint32_t over = 0;
  if (record.job != heir && record.heir != heir) {
    over = record.incarnation;
    name_heir(record, heir);
    record.history = {};  // Earlier failures belong to the old build.
    record.failure = nullptr;
    persist(record, out);
    if (record.phase == ActorPhase::starting || record.phase == ActorPhase::alive) {
      Cause why = failure(ErrorKind::cancelled, "another build of its program took it over", record);
      incarnation_over(record, std::move(why), Lease::held, true, out, false);
    } else if (!record.node) {
      inherit(record, out);
      if (record.phase == ActorPhase::restarting && !placement_.waits(record.spec->actor))
        requeue(record, now_);
    }
  }
  reply(e.request, Done{"actor " + to_string(e.actor), over}, record.written, out);
}

// A job's record is retained while the job is the heir of an actor.
void ControlStore::name_heir(ActorRecord& record, JobId heir) {
  JobId before = std::exchange(record.heir, heir);
  if (heir) ++jobs_.at(heir).heirs;
  if (!before) return;
  --jobs_.at(before).heirs;
  close_job_if_gone(before);
}

// Completes the transfer once the actor no longer runs in a process of the old job.
void ControlStore::inherit(ActorRecord& record, Actions& out) {
  if (!record.heir || record.phase == ActorPhase::dead) return;
  JobId from = record.job;
  JobRecord &before = jobs_.at(from), &after = jobs_.at(record.heir);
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
