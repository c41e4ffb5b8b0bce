#include "gcs/head/job_migration.h"

#include <fmt/core.h>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {

kj::Promise<void> migrate_jobs(HeadState& head) {
  const ActorRecord* record = head.core().actor(head.core().named(kLegacyManagerName));
  if (record == nullptr || record->spec->class_name != "troupe::jobs::JobKeeper" ||
      !head.options().read_legacy_jobs)
    return kj::READY_NOW;
  ActorId manager = record->spec->actor;
  auto pair = kj::newPromiseAndFulfiller<Result<std::vector<Entry>>>();
  auto done = std::make_shared<decltype(pair.fulfiller)>(kj::mv(pair.fulfiller));
  head.writable_store().read_journal(
      std::to_string(manager.value),
      [done](Result<std::vector<Entry>> journal) { (*done)->fulfill(std::move(journal)); });
  return pair.promise.then([&head, manager](const Result<std::vector<Entry>>& journal) {
    if (!journal) kj::throwFatalException(kj_exception(journal.error()));
    auto jobs = head.options().read_legacy_jobs(*journal);
    if (!jobs)
      return log(Level::error,
                 fmt::format("cannot migrate the earlier release's jobs, which stay in the journal of "
                             "actor {}: {}",
                             kLegacyManagerName, jobs.error().message));
    log(Level::info, fmt::format("migrating {} jobs of the earlier release", jobs->size()));
    head.apply(ImportJobs{manager, std::move(*jobs)});
  });
}

}  // namespace troupe::gcs
