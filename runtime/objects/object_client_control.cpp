// The control thread's half of ObjectClient: attaching, telling the store, asking it.
#include <fmt/core.h>

#include <algorithm>

#include "core/control/kj_error.h"
#include "runtime/objects/object_client.h"
#include "runtime/objects/object_session.h"
#include "runtime/objects/remote_store.h"
#include "runtime/objects/wire_objects.h"

namespace troupe {
namespace {

constexpr auto kIdle = 1 * kj::SECONDS;

constexpr unsigned kMostOps = 4096;  // in one message
constexpr auto kAskAgain = 5 * kj::SECONDS;
constexpr std::int64_t kLongestMs = std::int64_t{1} << 40;
constexpr auto kSlack = 5 * kj::SECONDS;  // for the store's own answer that there was no room in time

Error hangs() {
  return Error(ErrorKind::unavailable,
               "the node's object store is not responding: its node agent is hung or stopped");
}

StoreCore::Blank read_blank(wire::Blank::Reader from) {
  return {from.getSlot(), from.getOffset(), from.getSize(), from.getTouched()};
}

}  // namespace

// What the store tells this process.
class ObjectClient::Told final : public wire::ObjectClient::Server {
 public:
  Told(ObjectClient& client, std::weak_ptr<ObjectSession> session)
      : client_(client), session_(std::move(session)) {}
  kj::Promise<void> lost(LostContext context) override {
    auto session = session_.lock();
    if (!session) return kj::READY_NOW;
    Error why = read_failure(context.getParams().getFailure());
    for (auto id : context.getParams().getIds()) client_.lost(*session, read_id(id), why);
    return kj::READY_NOW;
  }
  kj::Promise<void> gone(GoneContext context) override {
    std::vector<ObjectId> ids;
    for (auto id : context.getParams().getIds()) ids.push_back(read_id(id));
    if (auto session = session_.lock()) client_.gone(*session, ids);
    return kj::READY_NOW;
  }
  kj::Promise<void> giveBack(GiveBackContext) override {
    if (auto session = session_.lock()) client_.give_back(*session, true);
    return kj::READY_NOW;
  }

 private:
  ObjectClient& client_;
  std::weak_ptr<ObjectSession> session_;
};

template <class T>
ObjectClient::Answer<T> ObjectClient::in_time(Answer<T> answer, std::int64_t patience_ms) {
  struct Waiting {
    Answer<T> answer;
    kj::Own<kj::PromiseFulfiller<void>> over;
  };
  auto paf = kj::newPromiseAndFulfiller<void>();
  auto waiting = std::make_shared<Waiting>(Waiting{std::move(answer), kj::mv(paf.fulfiller)});
  Answer<T> once = [waiting](Result<T> result) {  // one that comes too late is dropped, and what it holds
    auto to = std::exchange(waiting->answer, nullptr);
    if (!to) return;
    waiting->over->fulfill();
    to(std::move(result));
  };
  auto limit = std::clamp<std::int64_t>(patience_ms, 0, kLongestMs) * kj::MILLISECONDS + kSlack;
  auto late = outside_.loop->timer().afterDelay(limit).then([once] { once(hangs()); });
  outside_.loop->spawn("waiting for the object store", late.exclusiveJoin(kj::mv(paf.promise)));
  return once;
}
template ObjectClient::Answer<ObjectBytes> ObjectClient::in_time(Answer<ObjectBytes>, std::int64_t);

void ObjectClient::configure(Outside outside) {
  outside_ = std::move(outside);
  attaching_ = false;
  wanted_ = false;
  std::lock_guard lock(mutex_);
  loop_ = outside_.loop;
}

void ObjectClient::end() {
  std::shared_ptr<ObjectSession> session;
  {
    std::lock_guard lock(mutex_);
    loop_ = nullptr;
    session = session_;
  }
  if (session) flush(*session);
  if (session) ended(session);
  attach_failed(Error(ErrorKind::unavailable, "this program is disconnecting from the cluster"));
  outside_ = {};
}

// ---- attaching ----

void ObjectClient::when_attached(std::function<void(Result<std::shared_ptr<ObjectSession>>)> then) {
  if (auto session = this->session()) return then(session);
  waiting_.push_back(std::move(then));
  begin_attach();
}

void ObjectClient::begin_attach() {
  if (outside_.loop == nullptr || session()) return;
  wanted_ = true;
  if (std::exchange(attaching_, true)) return;
  auto made = std::make_shared<ObjectSession>();
  auto& loop = *outside_.loop;
  auto attach_locally = [this, &loop, made](const std::string& path) {
    Address address;
    address.path = path;
    auto connected = connect_authenticated(loop, address, *outside_.token);
    auto greeted = connected.then([](kj::Own<SocketStream> stream) {
      auto byte = kj::heap<char>();
      auto read = stream->read(byte.get(), 1, 1);
      return read.then(
          [stream = kj::mv(stream), byte = kj::mv(byte)](size_t) mutable { return kj::mv(stream); });
    });
    auto socket = std::make_shared<SocketStream*>();  // The session's connection owns it.
    auto asked = greeted.then([this, made, socket](kj::Own<SocketStream> stream) {
      auto fds = stream->take_fds();
      if (fds.size() != 2)
        kj::throwFatalException(kj_exception(Error(ErrorKind::mismatch, "the object store sent no memory")));
      auto table = ObjectTable::map({std::move(fds[0]), std::move(fds[1])});
      if (!table) kj::throwFatalException(kj_exception(table.error()));
      made->table = std::move(*table);
      made->copy.emplace(made->table->capacity());
      *socket = stream.get();
      auto connection = kj::heap<RpcConnection>(kj::mv(stream));
      auto store = connection->bootstrap().castAs<wire::ObjectStore>();
      auto request = store.attachRequest();
      request.setClient(kj::heap<Told>(*this, made));
      request.setTakesOverflow(true);
      made->store = kj::mv(store);
      made->connection = kj::mv(connection);
      return request.send();
    });
    return asked.then([this, made, socket](capnp::Response<wire::ObjectStore::AttachResults> answer) {
      if (auto fds = (*socket)->take_fds(); fds.size() == 1)
        made->table->set_overflow(std::make_unique<OverflowFile>(std::move(fds[0]), answer.getOverflow()));
      made->node = {answer.getNode()};
      made->cluster = answer.getCluster();
      made->process = answer.getProcess();
      made->pins.emplace(*made->table, answer.getPins());
    });
  };
  auto found = outside_.find_store().then([this, &loop, made, attach_locally](std::string where) {
    if (!RemoteStore::is_remote(where)) return attach_locally(where);
    return RemoteStore::attach(loop, where, *outside_.token, made, kj::heap<Told>(*this, made));
  });
  auto done = found.then([this, made] { attached(made); });
  auto late = loop.timer().afterDelay(kAttachMs * kj::MILLISECONDS).then([] {
    kj::throwFatalException(kj_exception(hangs()));
  });
  loop.spawn("attaching to the object store",
             done.exclusiveJoin(kj::mv(late)).catch_([this, made](kj::Exception&& failure) {
               made->store = nullptr;
               made->connection = nullptr;
               Error why = error_of(failure);
               why.message = "the node's object store cannot be used: " + why.message;
               attach_failed(why);
             }));
}

void ObjectClient::attached(std::shared_ptr<ObjectSession> session) {
  attaching_ = false;
  auto& loop = *outside_.loop;
  loop.spawn("watching the object store",
             session->connection->on_disconnect().then([this, weak = std::weak_ptr<ObjectSession>(session)] {
               if (auto self = weak.lock()) ended(self);
             }));
  {
    std::lock_guard lock(mutex_);
    session_ = session;
    trouble_ = nullptr;
  }
  node_ = session->remote ? 0 : session->node.value;  // It tells callers with whom they share memory.
  changed_.notify_all();
  for (auto& then : std::exchange(waiting_, {})) then(session);
}

void ObjectClient::attach_failed(const Error& why) {
  attaching_ = false;
  // What only would like to have a store asks again after a while.
  if (outside_.loop != nullptr)
    outside_.loop->spawn("object store",
                         outside_.loop->timer().afterDelay(kAskAgain).then([this] { wanted_ = false; }));
  {
    std::lock_guard lock(mutex_);
    trouble_ = std::make_shared<const Error>(why);
  }
  changed_.notify_all();
  for (auto& then : std::exchange(waiting_, {})) then(why);
}

void ObjectClient::ended(const std::shared_ptr<ObjectSession>& session) {
  if (session->dead.exchange(true)) return;
  auto why = std::make_shared<const Error>(
      ErrorKind::object_lost,
      fmt::format("the object store of node {} has shut down", to_string(session->node)));
  std::vector<Ref<ObjectHandle>> all;
  {
    std::lock_guard lock(mutex_);
    if (session_ == session) {
      session_ = nullptr;
      node_ = 0;
    }
    wanted_ = false;
    for (auto at = objects_.begin(); at != objects_.end();) {
      bool theirs = at->second.handle->session_ == session;
      if (theirs && at->second.handle->try_retain())
        all.push_back(Ref<ObjectHandle>::adopt(at->second.handle));
      at = theirs ? objects_.erase(at) : std::next(at);
    }
  }
  for (auto& object : all) object->mark_lost(why);
  std::unordered_map<ObjectId, std::shared_ptr<const void>> kept;
  {
    std::lock_guard lock(session->mutex);
    kept.swap(session->kept);
  }
  // A turn later: this may run on behalf of that connection.
  auto drop =
      kj::evalLast([store = kj::mv(session->store), connection = kj::mv(session->connection)]() mutable {
        store = nullptr;
        connection = nullptr;
      });
  session->store = nullptr;
  session->connection = nullptr;
  if (outside_.loop != nullptr) outside_.loop->spawn("detaching from the object store", kj::mv(drop));
}

// ---- telling ----

void ObjectClient::flush(ObjectSession& session) {
  std::vector<Op> ops;
  {
    std::lock_guard lock(session.mutex);
    session.posted = false;
    ops.swap(session.ops);
  }
  if (session.dead) return;
  KJ_IF_MAYBE (store, session.store) {
    for (std::size_t begin = 0; begin < ops.size(); begin += kMostOps) {
      auto count = static_cast<unsigned>(std::min<std::size_t>(kMostOps, ops.size() - begin));
      auto call = store->updateRequest();
      auto list = call.initOps(count);
      for (unsigned i = 0; i < count; ++i) {
        const Op& op = ops[begin + i];
        auto to = list[i];
        if (op.id) write_id(to.initId(), op.id);
        switch (op.what) {
          case Op::created:
          case Op::watched: {
            auto created = to.initCreated();
            created.setSlot(op.slot);
            created.setSize(op.size);
            created.setWatched(op.what == Op::watched);
            break;
          }
          case Op::drop:
            to.setDrop();
            break;
          case Op::sent:
            write_transit(to.initSent(), op.transit);
            break;
          case Op::claim:
            write_transit(to.initClaim(), op.transit);
            break;
          case Op::expire:
            to.setExpire(op.size);
            break;
          case Op::discard:
            to.setDiscard(op.slot);
            break;
        }
      }
      // When it is lost, so is the session.
      if (outside_.loop != nullptr)
        outside_.loop->spawn("notifying the object store",
                             call.send().ignoreResult().catch_([](kj::Exception&&) {}));
    }
  }
}

void ObjectClient::lost(ObjectSession& session, const ObjectId& id, const Error& why) {
  if (auto object = find(id); object && object->session_.get() == &session) declare_lost(*object, why);
}

void ObjectClient::gone(ObjectSession& session, const std::vector<ObjectId>& ids) {
  std::vector<std::shared_ptr<const void>> over;  // dropped without the lock
  std::lock_guard lock(session.mutex);
  for (const ObjectId& id : ids) {
    auto at = session.kept.find(id);
    if (at == session.kept.end()) continue;
    over.push_back(std::move(at->second));
    session.kept.erase(at);
  }
}

void ObjectClient::give_back(ObjectSession& session, bool wanted) {
  std::vector<StoreCore::Blank> all;
  {
    std::lock_guard lock(session.mutex);
    session.wanted |= wanted;
    for (auto& [size, blanks] : session.blanks) all.insert(all.end(), blanks.begin(), blanks.end());
    session.blanks.clear();
    for (const auto& blank : all) session.ops.push_back({Op::discard, {}, {}, blank.slot});
  }
  flush(session);
}

kj::Promise<void> ObjectClient::watch_idle(std::weak_ptr<ObjectSession> weak) {
  return outside_.loop->timer().afterDelay(kIdle).then([this, weak]() -> kj::Promise<void> {
    auto session = weak.lock();
    if (!session || session->dead) return kj::READY_NOW;
    {
      std::lock_guard lock(session->mutex);
      if (std::exchange(session->used, false)) return watch_idle(weak);
      session->watched = false;
    }
    give_back(*session);
    return kj::READY_NOW;
  });
}

void ObjectClient::refill(const std::shared_ptr<ObjectSession>& session, std::uint64_t size,
                          std::uint32_t count) {
  post([this, session, size, count] {
    auto done = [this, session, size](std::vector<StoreCore::Blank> got) {
      std::lock_guard lock(session->mutex);
      session->refilling.erase(size);
      if (got.empty()) return;
      session->wanted = false;
      if (!std::exchange(session->watched, true))
        outside_.loop->spawn("releasing idle object memory", watch_idle(session));
      auto& blanks = session->blanks[size];
      // The first given is the warmest: it is taken first.
      blanks.insert(blanks.begin(), got.rbegin(), got.rend());
    };
    KJ_IF_MAYBE (store, session->store) {
      flush(*session);
      auto call = store->leaseRequest();
      call.setSize(size);
      call.setCount(count);
      outside_.loop->spawn("reserving object memory",
                           call.send()
                               .then([done](capnp::Response<wire::ObjectStore::LeaseResults> answer) {
                                 std::vector<StoreCore::Blank> got;
                                 for (auto blank : answer.getBlanks()) got.push_back(read_blank(blank));
                                 done(std::move(got));
                               })
                               .catch_([done](kj::Exception&&) { done({}); }));
      return;
    }
    done({});
  });
}

// ---- asking ----

void ObjectClient::ask_for_space(std::shared_ptr<ObjectSession> session, std::uint64_t ticket,
                                 std::uint64_t size, std::int64_t patience_ms,
                                 Answer<std::shared_ptr<ObjectSpace>> answer) {
  Error error(ErrorKind::unavailable, "the node's object store has shut down");
  answer = in_time(std::move(answer), patience_ms);
  KJ_IF_MAYBE (store, session->store) {
    if (!session->remote && session->table->writable(&error) == nullptr) return answer(error);
    flush(*session);
    // So that it fits the reserve when it comes back.
    if (!session->remote && size <= kLargestReserved && size <= session->table->capacity() / 16)
      size = reserve_size(size);
    auto call = store->createRequest();
    call.setTicket(ticket);
    call.setSize(size);
    call.setPatienceMs(static_cast<std::uint64_t>(std::max<std::int64_t>(patience_ms, 0)));
    outside_.loop->spawn("requesting object memory",
                         call.send()
                             .then([session, answer](capnp::Response<wire::ObjectStore::CreateResults> got) {
                               auto space = std::make_shared<ObjectSpace>();
                               space->session_ = session;
                               space->blank_ = read_blank(got.getBlank());
                               if (session->remote) {
                                 auto allocated = session->remote->allocate(space->blank_);
                                 return allocated ? answer(std::move(space)) : answer(allocated.error());
                               }
                               Error unmapped;
                               if (session->table->writable_at(space->blank_.offset, &unmapped) == nullptr)
                                 return answer(unmapped);
                               answer(std::move(space));
                             })
                             .catch_([answer](kj::Exception&& failure) { answer(error_of(failure)); }));
    return;
  }
  answer(error);
}

void ObjectClient::ask_for_bytes(std::uint64_t ticket, Ref<ObjectHandle> object, std::int64_t patience_ms,
                                 Answer<ObjectBytes> answer) {
  if (auto bytes = pin(*object)) return answer(*bytes);
  std::shared_ptr<const Error> lost;
  {
    std::lock_guard lock(object->mutex_);
    lost = object->lost_;
  }
  if (lost) return answer(*lost);
  auto session = object->session_;
  KJ_IF_MAYBE (store, session->store) {
    flush(*session);
    if (session->remote) return session->remote->download(object, patience_ms, answer);
    auto call = store->getRequest();
    call.setTicket(ticket);
    write_id(call.initId(), object->id());
    call.setPatienceMs(static_cast<std::uint64_t>(std::max<std::int64_t>(patience_ms, 0)));
    outside_.loop->spawn(
        "requesting an object",
        call.send()
            .then([this, ticket, patience_ms, session, object,
                   answer](capnp::Response<wire::ObjectStore::GetResults> got) {
              Error error;
              const std::byte* base = session->table->readable_at(got.getOffset(), &error);
              std::optional<ObjectBytes> bytes;
              // The store has set this process's pin; a reader that ended meanwhile may have
              // taken it away.
              {
                std::lock_guard lock(object->mutex_);
                std::uint32_t slot = got.getSlot();
                if (base != nullptr && !session->dead &&
                    (object->pins_ > 0 ? object->slot_ == slot
                                       : session->pins->pin(slot, object->id()).has_value())) {
                  object->slot_ = slot;
                  object->bytes_ = base;
                  object->offset_ = got.getOffset();
                  bytes = pinned(*object);
                }
              }
              if (bytes) return answer(*bytes);
              if (base == nullptr) return answer(error);
              ask_for_bytes(ticket, object, patience_ms, answer);
            })
            .catch_([answer](kj::Exception&& failure) { answer(error_of(failure)); }));
    return;
  }
  answer(Error(ErrorKind::object_lost, "the node's object store has shut down"));
}

std::uint64_t ObjectClient::prepare_task(std::string name, ObjectList arguments, std::function<void()> done) {
  std::uint64_t ticket = ++tickets_;
  auto ask = [this, ticket, name = std::move(name), arguments = std::move(arguments), done] {
    auto session = this->session();
    if (!session || session->store == nullptr) return done();
    flush(*session);
    auto call = KJ_ASSERT_NONNULL(session->store).prepareTaskRequest();
    call.setTicket(ticket);
    call.setName(name.c_str());
    auto list = call.initArguments(static_cast<unsigned>(arguments.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      write_id(list[i].initId(), arguments[i]->id());
      list[i].setSize(arguments[i]->size());
    }
    auto note_slots = [arguments](capnp::Response<wire::ObjectStore::PrepareTaskResults> reply) {
      auto slots = reply.getSlots();
      for (unsigned i = 0; i < std::min<std::size_t>(slots.size(), arguments.size()); ++i) {
        std::lock_guard lock(arguments[i]->mutex_);
        if (arguments[i]->pins_ == 0) arguments[i]->slot_ = slots[i];
      }
    };
    outside_.loop->spawn(
        "preparing a task",
        call.send().then(kj::mv(note_slots), [](kj::Exception&&) {}).then([done] { done(); }));
  };
  if (!post(std::move(ask), done)) done();
  return ticket;
}

void ObjectClient::give_up(std::uint64_t ticket) {
  post([this, ticket] {
    auto session = this->session();
    if (!session) return;
    KJ_IF_MAYBE (store, session->store) {
      auto call = store->cancelRequest();
      call.setTicket(ticket);
      outside_.loop->spawn("cancelling an object request",
                           call.send().ignoreResult().catch_([](kj::Exception&&) {}));
    }
  });
}

}  // namespace troupe
