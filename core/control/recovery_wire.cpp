#include "core/control/recovery_wire.h"

#include "core/cluster/wire.h"
#include "core/control/kj_error.h"

namespace troupe {

Consent read_consent(wire::Consent::Reader from) { return {from.getReplays(), from.getDiscards()}; }

void write_consent(wire::Consent::Builder to, Consent from) {
  to.setReplays(from.replays);
  to.setDiscards(from.discards);
}

Recovery read_recovery(wire::Recovery::Reader from) {
  Recovery out{from.getIsTrial(), from.getRestores(), read_consent(from.getConsent()), nullptr};
  if (from.hasPreviousEnd()) out.previous_end = std::make_shared<Error>(read_failure(from.getPreviousEnd()));
  if (from.hasPreviousJournal()) out.previous_journal = read_durability(from.getPreviousJournal());
  return out;
}

void write_recovery(wire::Recovery::Builder to, const Recovery& from) {
  to.setIsTrial(from.is_trial);
  to.setRestores(from.restores);
  write_consent(to.initConsent(), from.consent);
  if (from.previous_end) write_failure(to.initPreviousEnd(), *from.previous_end);
  if (from.previous_journal) write_durability(to.initPreviousJournal(), *from.previous_journal);
}

}  // namespace troupe
