#include "runtime/objects/process_servant.h"

#include <capnp/schema.h>

#include <utility>

#include "core/blobs/blob_servant.h"
#include "core/control/kj_error.h"
#include "runtime/objects/range_request.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

constexpr std::uint32_t kMostBlanks = 256, kMostListed = 10'000;
// A borrower's word may overtake the creator's, which is waited for as long as processes of the node wait for
// it. Whether it can still come is looked at so often.
constexpr auto kPause = 100 * kj::MILLISECONDS;
constexpr int kTries = StoreCore::kUnborn / (kPause / kj::MILLISECONDS);

std::shared_ptr<ObjectState> locked(const std::weak_ptr<ObjectState>& weak) {
  auto state = weak.lock();
  if (!state)
    kj::throwFatalException(kj_exception(Error(ErrorKind::unavailable, "the object store has shut down")));
  return state;
}

void write_blank(wire::Blank::Builder to, const StoreCore::Blank& blank) {
  to.setSlot(blank.slot);
  to.setOffset(blank.offset);
  to.setSize(blank.size);
  to.setTouched(blank.touched);
}

StoreCore::Now limit(StoreCore::Now now, std::uint64_t patience_ms) {
  constexpr std::uint64_t kLongest = std::uint64_t{1} << 40;
  return now + static_cast<StoreCore::Now>(std::min(patience_ms, kLongest));
}

}  // namespace

// ---- processes ----

kj::Promise<void> ProcessServant::attach(AttachContext context) {
  auto state = locked(state_);
  if (process_ != 0)
    return kj_exception(Error(ErrorKind::invalid_argument, "the process is already attached"));
  process_ = state->attach(connection_, context.getParams(), context.getResults());
  return kj::READY_NOW;
}

kj::Promise<void> ProcessServant::update(UpdateContext context) {
  auto ops = context.getParams().getOps();
  auto state = locked(state_);
  state->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    for (auto op : ops) {
      ObjectId id = read_id(op.getId());
      switch (op.which()) {
        case wire::ObjectOp::CREATED:
          core.created(process_, id, op.getCreated().getSlot(), op.getCreated().getSize(),
                       op.getCreated().getWatched(), now, out);
          break;
        case wire::ObjectOp::DROP:
          core.drop(process_, id, now, out);
          break;
        case wire::ObjectOp::SENT:
          core.sent(process_, id, read_transit(op.getSent()), now, out);
          break;
        case wire::ObjectOp::CLAIM:
          core.claim(process_, id, read_transit(op.getClaim()), now, out);
          break;
        case wire::ObjectOp::EXPIRE:
          core.expire(process_, op.getExpire(), now);
          break;
        case wire::ObjectOp::DISCARD:
          core.discard(process_, op.getDiscard(), now, out);
          break;
      }
    }
  });
  for (auto op : ops) {
    if (op.isCreated()) state->told_of(read_id(op.getId()));
    if (op.isClaim()) state->succession().claimed(read_id(op.getId()), read_transit(op.getClaim()));
  }
  return kj::READY_NOW;
}

kj::Promise<void> ProcessServant::lease(LeaseContext context) {
  auto params = context.getParams();
  auto blanks =
      locked(state_)->core().lease(process_, params.getSize(), std::min(params.getCount(), kMostBlanks));
  auto list = context.getResults().initBlanks(static_cast<unsigned>(blanks.size()));
  for (unsigned i = 0; i < blanks.size(); ++i) write_blank(list[i], blanks[i]);
  return kj::READY_NOW;
}

kj::Promise<void> ProcessServant::create(CreateContext context) {
  auto state = locked(state_);
  auto params = context.getParams();
  auto* client = state->client(process_);
  if (client == nullptr)
    return kj_exception(Error(ErrorKind::invalid_argument, "the process is not attached"));
  auto paf = kj::newPromiseAndFulfiller<StoreCore::Blank>();
  auto ticket = params.getTicket();
  client->creating[ticket] = kj::mv(paf.fulfiller);
  auto answered = paf.promise.then(
      [context](StoreCore::Blank blank) mutable { write_blank(context.getResults().initBlank(), blank); });
  state->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.create(process_, ticket, params.getSize(), limit(now, params.getPatienceMs()), now, out);
  });
  return answered;
}

kj::Promise<void> ProcessServant::get(GetContext context) {
  auto state = locked(state_);
  auto params = context.getParams();
  auto* client = state->client(process_);
  if (client == nullptr)
    return kj_exception(Error(ErrorKind::invalid_argument, "the process is not attached"));
  auto paf = kj::newPromiseAndFulfiller<StoreCore::Found>();
  auto ticket = params.getTicket();
  client->getting[ticket] = kj::mv(paf.fulfiller);
  auto answered = paf.promise.then([context](StoreCore::Found found) mutable {
    auto results = context.getResults();
    results.setSlot(found.slot);
    results.setOffset(found.offset);
    results.setSize(found.size);
  });
  state->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.get(process_, ticket, read_id(params.getId()), limit(now, params.getPatienceMs()), now, out);
  });
  return answered;
}

kj::Promise<void> ProcessServant::cancel(CancelContext context) {
  auto state = locked(state_);
  auto ticket = context.getParams().getTicket();
  if (auto* client = state->client(process_)) {
    auto give_up = [&](auto& table) {
      auto at = table.find(ticket);
      if (at == table.end()) return;
      at->second->reject(kj_exception(Error(ErrorKind::cancelled, "the process cancelled the request")));
      table.erase(at);
    };
    give_up(client->creating);
    give_up(client->getting);
  }
  state->task_arguments().release({process_, ticket});
  state->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.cancel(process_, ticket, now, out);
  });
  return kj::READY_NOW;
}

kj::Promise<void> ProcessServant::prepareTask(PrepareTaskContext context) {
  constexpr std::size_t kMaxNameBytes = 200;
  auto state = locked(state_);
  if (state->client(process_) == nullptr)
    return kj_exception(Error(ErrorKind::invalid_argument, "the process is not attached"));
  auto params = context.getParams();
  TaskAdmission::Task task{{process_, params.getTicket()},
                           std::string(params.getName().cStr()).substr(0, kMaxNameBytes),
                           {},
                           state->now()};
  for (auto argument : params.getArguments())
    task.arguments.emplace_back(read_id(argument.getId()), argument.getSize());
  return state->task_arguments().prepare(std::move(task)).then([context](TaskArguments::Slots slots) mutable {
    context.getResults().setSlots(kj::arrayPtr(std::as_const(slots).data(), slots.size()));
  });
}

kj::Promise<void> ProcessServant::readRanges(ReadRangesContext context) {
  return RangeRequest::serve(*locked(state_), context, RangeRequest::Reach::cluster);
}

// ---- other nodes ----

OtherStoreServant::~OtherStoreServant() noexcept(false) {
  if (auto state = state_.lock(); state && from_) state->peers().went(from_);
}

capnp::Capability::Server::DispatchCallResult OtherStoreServant::dispatchCall(
    std::uint64_t interface, std::uint16_t method,
    capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer> context) {
  auto is = [&](const char* name) {
    return method == capnp::Schema::from<wire::OtherStore>().getMethodByName(name).getOrdinal();
  };
  if (interface == capnp::typeId<wire::RemoteStoreDoor>() &&
      (peer_ == StorePeer::cluster || peer_ == StorePeer::driver))
    return door_.dispatchCall(interface, method, context);
  bool is_allowed = peer_ == StorePeer::cluster ||
                    (interface == capnp::typeId<wire::OtherStore>() &&
                     (peer_ == StorePeer::user_store || is("memory") || is("list") || is("users")));
  if (!is_allowed)
    kj::throwFatalException(kj_exception(
        Error(ErrorKind::unauthenticated, "permission denied: only nodes may make this request")));
  return wire::NodeDoor::Server::dispatchCall(interface, method, context);
}

kj::Promise<void> OtherStoreServant::blobs(BlobsContext context) {
  context.getResults().setStore(kj::heap<BlobServant>());
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::hello(HelloContext context) {
  auto state = locked(state_);
  if (from_) return kj_exception(Error(ErrorKind::invalid_argument, "the handshake was already completed"));
  from_ = {context.getParams().getNode()};
  if (from_) state->peers().came(from_);
  context.getResults().setNode(state->node().value);
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::borrow(BorrowContext context) { return lend(context, 0); }

kj::Promise<void> OtherStoreServant::lend(BorrowContext context, int tries) {
  auto state = locked(state_);
  if (!from_) return kj_exception(Error(ErrorKind::invalid_argument, "the handshake has not been completed"));
  auto refs = context.getParams().getRefs();
  if (tries < kTries) {
    for (auto ref : refs) {
      if (!state->core().may_come(read_id(ref.getId()))) continue;
      // Later words of this caller wait for this one's answer or do no harm: a claim of what is lent here.
      return state->until_told_of(read_id(ref.getId()), kPause).then([this, context, tries]() mutable {
        return lend(context, tries + 1);
      });
    }
  }
  std::vector<std::uint32_t> unknown;
  state->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    for (unsigned i = 0; i < refs.size(); ++i) {
      if (!core.lend(from_, read_id(refs[i].getId()), read_transit(refs[i].getTransit()), now, out))
        unknown.push_back(i);
    }
  });
  auto list = context.getResults().initUnknown(static_cast<unsigned>(unknown.size()));
  for (unsigned i = 0; i < unknown.size(); ++i) list.set(i, unknown[i]);
  return state->succession().wait_out_drain();
}

kj::Promise<void> OtherStoreServant::give(GiveContext context) {
  auto ids = context.getParams().getIds();
  locked(state_)->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    for (auto id : ids) core.take_back(from_, read_id(id), now, out);
  });
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::claimed(ClaimedContext context) {
  auto transits = context.getParams().getTransits();
  locked(state_)->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    for (auto transit : transits) core.claimed(read_transit(transit), now, out);
  });
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::source(SourceContext context) { return source(context, 0); }

kj::Promise<void> OtherStoreServant::source(SourceContext context, int tries) {
  auto state = locked(state_);
  auto params = context.getParams();
  if (tries < kTries && state->core().may_come(read_id(params.getId()))) {
    return state->until_told_of(read_id(params.getId()), kPause).then([this, context, tries]() mutable {
      return source(context, tries + 1);
    });
  }
  if (!from_) return kj_exception(Error(ErrorKind::invalid_argument, "the handshake has not been completed"));
  if (state->puller() == nullptr)
    return kj_exception(Error(ErrorKind::unavailable, "this node does not serve objects to other nodes"));
  ObjectAsker asker{from_, params.getHost().cStr(), params.getPort(), {params.getFailed()}};
  return state->puller()->source(read_id(params.getId()), asker).then([context](ObjectSource source) mutable {
    auto results = context.getResults();
    results.setNode(source.node.value);
    results.setHost(source.host.c_str());
    results.setPort(source.port);
    results.setSize(source.size);
  });
}

kj::Promise<void> OtherStoreServant::fetched(FetchedContext context) {
  auto state = locked(state_);
  auto params = context.getParams();
  if (from_ && state->puller() != nullptr)
    state->puller()->fetched(read_id(params.getId()), from_, params.getWhole());
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::vacate(VacateContext context) {
  return locked(state_)
      ->vacate(context.getParams().getDespiteHolders())
      .then([context](Vacancy vacancy) mutable {
        context.getResults().setLeft(vacancy.left);
        context.getResults().setHeld(vacancy.held);
      });
}

kj::Promise<void> OtherStoreServant::fetchSmall(FetchSmallContext context) {
  return SmallFetches::serve(*locked(state_), context);
}

kj::Promise<void> OtherStoreServant::readRanges(ReadRangesContext context) {
  return RangeRequest::serve(*locked(state_), context, RangeRequest::Reach::this_node);
}

kj::Promise<void> OtherStoreServant::inherited(InheritedContext context) {
  auto state = locked(state_);
  if (!from_) return kj_exception(Error(ErrorKind::invalid_argument, "the handshake has not been completed"));
  auto ids = context.getParams().getIds();
  NodeId gone{context.getParams().getGone()};
  if (gone != state->node()) state->peers().gone(gone);
  std::vector<std::uint32_t> indexes;
  for (unsigned i = 0; i < ids.size(); ++i) {
    if (state->succession().owners().home_of(read_id(ids[i])) == state->node()) indexes.push_back(i);
  }
  context.getResults().setIndexes(kj::arrayPtr(std::as_const(indexes).data(), indexes.size()));
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::users(UsersContext context) {
  locked(state_)->describe_users(context.getResults());
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::keep(KeepContext context) {
  context.getResults().setLeft(locked(state_)->succession().keep(context.getParams().getObjects()));
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::home(HomeContext context) {
  auto state = locked(state_);
  ObjectId id = read_id(context.getParams().getId());
  context.getResults().setNode(state->succession().owners().advertised_owner(id, state->node()).value);
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::memory(MemoryContext context) {
  locked(state_)->fill(context.getResults().initMemory());
  return kj::READY_NOW;
}

kj::Promise<void> OtherStoreServant::list(ListContext context) {
  auto state = locked(state_);
  std::uint32_t limit = std::min(context.getParams().getLimit(), kMostListed);
  auto views = state->core().list(limit == 0 ? kMostListed : limit, state->now());
  auto list = context.getResults().initObjects(static_cast<unsigned>(views.size()));
  for (unsigned i = 0; i < views.size(); ++i) {
    const auto& from = views[i];
    auto to = list[i];
    write_id(to.initId(), from.id);
    to.setSize(from.size);
    to.setState(from.state);
    to.setHolders(from.holders);
    to.setTransits(from.transits);
    auto nodes = to.initBorrowers(static_cast<unsigned>(from.borrowers.size()));
    for (unsigned n = 0; n < nodes.size(); ++n) nodes.set(n, from.borrowers[n].value);
    to.setPinned(from.pinned);
    to.setAgeMs(static_cast<std::uint64_t>(from.age));
    to.setPid(from.pid);
  }
  context.getResults().setTotal(state->core().objects());
  return kj::READY_NOW;
}

}  // namespace troupe
