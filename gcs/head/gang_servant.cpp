// The session's calls for gangs.
#include "core/control/kj_error.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/servants.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {

kj::Promise<void> SessionServant::gangCreate(GangCreateContext context) {
  head().refuse_if_overloaded();
  auto gang = context.getParams().getGang();
  std::shared_ptr<GangSpec> spec = read(gang);
  spec->demand.user = caller().user;
  spec->demand.queue = admit_to_queue(gang.getQueue().size() > 0 ? text(gang.getQueue()) : queue_of_program(),
                                      spec->demand.priority);
  QueueBounds bounds = head().core().bounds_of(spec->demand.queue);
  spec->demand.notice = bounds.bounded_grace(spec->demand.notice);
  for (Resources& bundle : spec->demand.bundles) {
    if (auto completed = bounds.complete(bundle); !completed) return kj_exception(completed.error());
  }
  auto make = [&](RequestId request) { return GangCreate{request, process_, spec}; };
  return head().ask(make).then([context](kj::Own<Answer>&& answer) mutable {
    write(context.getResults().initState(), std::get<GangState>(*answer));
  });
}

kj::Promise<void> SessionServant::gangAwait(GangAwaitContext context) {
  head().refuse_if_overloaded();
  auto params = context.getParams();
  GangId gang{params.getGang()};
  require_own_id(gang.value, "the gang");
  std::uint32_t after = params.getAfter();
  bool now = params.getNow();
  allow_cancellation(context);
  auto make = [&](RequestId request) { return GangAwait{request, process_, gang, after, now}; };
  return head().ask(make).then([context](kj::Own<Answer>&& answer) mutable {
    write(context.getResults().initState(), std::get<GangState>(*answer));
  });
}

kj::Promise<void> SessionServant::gangRemove(GangRemoveContext context) {
  GangId gang{context.getParams().getGang()};
  require_own_id(gang.value, "the gang");
  auto make = [&](RequestId request) { return GangRemove{request, gang}; };
  return head().ask(make).ignoreResult();
}

}  // namespace troupe::gcs
