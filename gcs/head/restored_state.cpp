#include "gcs/head/restored_state.h"

#include "gcs/head/head_state.h"
#include "gcs/head/record_codec.h"
#include "gcs/observer/observer.h"

namespace troupe::gcs {

kj::Promise<void> adopt_restored_state(HeadState& head) {
  const std::optional<RestoreRecord>& record = head.options().restored;
  if (!record || record->stage == RestoreRecord::Stage::adopted) return kj::READY_NOW;
  if (Observer* observer = head.observer())
    observer->record_event({head.now(),
                            "head",
                            "the head",
                            "was restored from " + record->backup_name(),
                            true,
                            {RestoreRecord::warning()}});
  // A process that has outlived the old head is ahead of its restored journal, and would leave a gap in it.
  std::vector<ActorId> ahead;
  for (const auto& [id, actor] : head.core().actors()) {
    if (journal_in_store(actor) && actor.phase == ActorPhase::starting) ahead.push_back(id);
  }
  for (ActorId id : ahead) head.apply(Kill{0, id, false});
  return head.ask([](RequestId request) { return Acknowledge{request}; }).ignoreResult();
}

}  // namespace troupe::gcs
