// Handles, blanks, pins: what any thread does. The control thread's half: object_client_control.cpp.
#include "runtime/objects/object_client.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <future>

#include "core/base/thread_sanitizer.h"
#include "runtime/objects/fingerprint.h"
#include "runtime/objects/lending.h"
#include "runtime/objects/losses.h"
#include "runtime/objects/object_session.h"
#include "runtime/objects/remote_store.h"

namespace troupe {
namespace {

constexpr auto kFlushAfter = 1 * kj::MILLISECONDS;

std::atomic<bool> is_fork{false};
std::atomic<std::uint64_t> handles_made{0};

std::uint32_t reserve_count(std::uint64_t size) {
  if (size <= 64 << 10) return 32;
  return size <= 1 << 20 ? 24 : size <= 2 << 20 ? 16 : 4;
}

Error no_session(const std::shared_ptr<const Error>& trouble) {
  if (trouble) return *trouble;
  return Error(ErrorKind::unavailable, "this process is not attached to an object store");
}

Error lender_gone(const ObjectHandle& object) {
  return Error(ErrorKind::object_lost, fmt::format("the memory of a message ({}) is lost: its sender exited",
                                                   to_string(object.id())));
}

}  // namespace

// Four to each power of two, so that those in reserve fit most objects.
std::uint64_t ObjectClient::reserve_size(std::uint64_t size) {
  size = std::max<std::uint64_t>(size, Extents::kSmallest);
  std::uint64_t step = Extents::kSmallest;
  while (step * 8 < size) step *= 2;
  return Extents::rounded((size + step - 1) / step * step);
}

ObjectClient*& ObjectClient::only() {
  static ObjectClient* client = new ObjectClient;  // references may outlive everything else
  return client;
}

ObjectClient& ObjectClient::get() { return *only(); }

// Others may have held its mutex, so the child gets another one, which is attached to nothing.
void ObjectClient::leave_to_parent() {
  is_fork = true;
  if (ObjectSession* session = only()->session_.get()) session->dead = true;
  only() = new ObjectClient;
}

std::shared_ptr<ObjectSession> ObjectClient::session() const {
  std::lock_guard lock(mutex_);
  return session_;
}

bool ObjectClient::post(std::function<void()> work, std::function<void()> otherwise) {
  std::lock_guard lock(mutex_);
  if (loop_ == nullptr) return false;
  loop_->post([this, work = std::move(work), otherwise = std::move(otherwise)] {
    if (outside_.loop != nullptr)
      work();
    else if (otherwise)
      otherwise();
  });
  return true;
}

void ObjectClient::want() {
  if (wanted_.exchange(true, std::memory_order_relaxed)) return;
  if (!post([this] { begin_attach(); })) wanted_ = false;
}

Result<void> ObjectClient::attach() {
  std::unique_lock lock(mutex_);
  if (session_) return {};
  if (loop_ == nullptr)
    return Error(ErrorKind::invalid_argument,
                 "no troupe::Runtime exists: create one at the start of main and keep it alive");
  trouble_ = nullptr;
  loop_->post([this] { begin_attach(); });
  bool told = changed_.wait_for(lock, std::chrono::milliseconds(kAttachMs),
                                [this] { return session_ || trouble_ || loop_ == nullptr; });
  if (session_) return {};
  if (!told) return Error(ErrorKind::unavailable, "the node's object store did not respond in time");
  return no_session(trouble_);
}

std::size_t ObjectClient::held() const {
  std::lock_guard lock(mutex_);
  return objects_.size();
}

// ---- handles ----

ObjectHandle::ObjectHandle(std::shared_ptr<ObjectSession> session, const ObjectId& id, std::uint32_t slot,
                           std::uint64_t size)
    : id_(id),
      size_(size),
      serial_(handles_made.fetch_add(1, std::memory_order_relaxed)),
      session_(std::move(session)),
      slot_(slot) {}

bool ObjectHandle::try_retain() {
  std::uint32_t count = count_.load(std::memory_order_relaxed);
  while (count > 0 && !count_.compare_exchange_weak(count, count + 1, std::memory_order_acq_rel)) {
  }
  return count > 0;
}

std::shared_ptr<const Error> ObjectHandle::lost() const {
  std::lock_guard lock(mutex_);
  return lost_;
}

std::uint64_t ObjectHandle::next_serial() { return handles_made.load(std::memory_order_relaxed); }

std::shared_ptr<LossListener> ObjectHandle::listener() const {
  std::lock_guard lock(mutex_);
  return listener_;
}

bool ObjectHandle::set_listener(const std::shared_ptr<LossListener>& listener) {
  {
    std::lock_guard lock(mutex_);
    if (listener_) return false;
    listener_ = listener;
  }
  if (lost()) listener->on_lost();
  return true;
}

void ObjectHandle::mark_lost(std::shared_ptr<const Error> why) {
  has_lost_objects = true;
  {
    std::lock_guard lock(mutex_);
    lost_ = std::move(why);
  }
  if (auto listening = listener()) listening->on_lost();
}

Ref<ObjectHandle> ObjectClient::find(const ObjectId& id) {
  std::lock_guard lock(mutex_);
  auto at = objects_.find(id);
  if (at == objects_.end() || !at->second.handle->try_retain()) return nullptr;
  return Ref<ObjectHandle>::adopt(at->second.handle);
}

void ObjectClient::declare_lost(ObjectHandle& object, const Error& why) {
  {
    std::lock_guard lock(mutex_);
    auto at = objects_.find(object.id_);
    if (at != objects_.end() && at->second.handle == &object)
      objects_.erase(at);  // one that comes anew is another
  }
  object.mark_lost(std::make_shared<const Error>(why));
}

ObjectClient::Capacity ObjectClient::capacity() const {
  auto session = this->session();
  if (!session) return {};
  if (session->remote) return session->remote->capacity();
  const OverflowFile* overflow = session->table->overflow();
  return {session->table->capacity(), overflow != nullptr ? overflow->size() : 0};
}

void ObjectHandle::release() {
  tsan::release(&count_);
  if (count_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  tsan::acquire(&count_);
  ObjectClient::get().retire(*this);
}

void ObjectClient::retire(ObjectHandle& object) {
  if (is_fork) return;
  std::shared_ptr<ObjectSession> session = object.session_;
  if (session && session->remote) session->remote->forget(object);
  if (object.holding_ != ObjectHandle::Holding::counted) {
    if (object.holding_ == ObjectHandle::Holding::unsealed)
      push(*session, {Op::discard, {}, {}, object.slot_});
    if (object.holding_ == ObjectHandle::Holding::borrowed) object.lender_->spent(object.slot_);
    delete &object;
    return;
  }
  {
    std::lock_guard lock(mutex_);
    auto at = objects_.find(object.id_);
    if (at != objects_.end() && at->second.handle == &object) objects_.erase(at);
  }
  if (session) push(*session, {Op::drop, object.id_});
  delete &object;
}

void ObjectClient::push(ObjectSession& session, Op op) {
  if (session.remote && !is_fork &&
      (op.what == Op::created || op.what == Op::watched || op.what == Op::discard))
    session.remote->release(op.slot);
  if (session.dead.load(std::memory_order_relaxed)) return;
  {
    std::lock_guard lock(session.mutex);
    session.ops.push_back(op);
    if (std::exchange(session.posted, true)) return;
  }
  post([this, weak = session.weak_from_this()] {
    if (auto self = weak.lock()) {
      outside_.loop->spawn("notifying the object store",
                           outside_.loop->timer().afterDelay(kFlushAfter).then([this, weak] {
                             if (auto session = weak.lock()) flush(*session);
                           }));
    }
  });
}

void ObjectClient::tell_now() {
  auto session = this->session();
  if (!session || session->hurries.exchange(true)) return;
  post([this, session] {
    session->hurries = false;
    flush(*session);
  });
}

// ---- writing ----

ObjectSpace::ObjectSpace() = default;
ObjectSpace::ObjectSpace(ObjectSpace&& other) noexcept = default;

ObjectSpace& ObjectSpace::operator=(ObjectSpace&& other) noexcept {
  std::swap(session_, other.session_);
  std::swap(blank_, other.blank_);
  return *this;
}

ObjectSpace::~ObjectSpace() {
  if (session_) ObjectClient::get().push(*session_, {ObjectClient::Op::discard, {}, {}, blank_.slot});
}

std::byte* ObjectSpace::bytes() const {
  return session_->remote ? session_->remote->buffer(blank_.slot)
                          : session_->table->writable_at(blank_.offset);
}

void ObjectSpace::write(std::uint64_t at, std::span<const std::byte> from) {
  if (session_->remote || session_->table->is_overflow(blank_.offset))
    std::copy(from.begin(), from.end(), bytes() + at);
  else
    session_->copy->copy(session_->table->writable(nullptr), blank_.offset + at, from);
}

Ref<ObjectHandle> ObjectSpace::leave_unsealed(std::uint64_t size) {
  auto session = std::move(session_);
  ObjectId id{session->cluster, session->node,
              object_number(session->process, session->objects.fetch_add(1, std::memory_order_relaxed) + 1)};
  auto* made = new ObjectHandle(session, id, blank_.slot, size);
  made->holding_ = ObjectHandle::Holding::unsealed;
  made->blank_ = blank_;
  return Ref<ObjectHandle>::adopt(made);
}

Ref<ObjectHandle> ObjectSpace::seal(std::uint64_t size, std::shared_ptr<const void> keep) {
  auto made = leave_unsealed(size);
  ObjectClient::get().seal(*made, std::move(keep));
  return made;
}

void ObjectClient::seal(ObjectHandle& object, std::shared_ptr<const void> keep) {
  ObjectSession& session = *object.session_;
  object.holding_ = ObjectHandle::Holding::counted;
  object.claimed_ = true;
  if (!session.remote) {
    session.table->seal(object.slot_, object.id_, object.size_);
  } else if (auto sent = session.remote->upload(
                 object.slot_, object.size_, [this](std::function<void()> work) { post(std::move(work)); });
             !sent) {
    object.mark_lost(std::make_shared<const Error>(ErrorKind::object_lost,
                                                   fmt::format("object {} could not be sent to its node: {}",
                                                               to_string(object.id_), sent.error().message)));
    return push(session, {Op::discard, {}, {}, object.slot_});
  }
  std::uint32_t fingerprint =
      fingerprint_bytes(session.remote ? session.remote->buffer(object.slot_)
                                       : session.table->writable_at(object.blank_.offset),
                        object.size_);
  {
    std::lock_guard lock(mutex_);
    objects_[object.id_] = {&object, fingerprint};
  }
  Op op{keep ? Op::watched : Op::created, object.id_, {}, object.slot_, object.size_};
  if (keep) {
    // A session that is dead has let everything go, or will: it takes the mutex after it is marked.
    std::lock_guard lock(session.mutex);
    if (!session.dead) session.kept[object.id_] = std::move(keep);
  }
  push(session, op);
}

std::shared_ptr<const void> ObjectClient::kept(const ObjectId& id) const {
  auto session = this->session();
  if (!session || id.node != session->node || id.number >> kObjectCounterBits != session->process)
    return nullptr;
  std::lock_guard lock(session->mutex);
  auto at = session->kept.find(id);
  return at == session->kept.end() ? nullptr : at->second;
}

std::size_t ObjectClient::watched() const {
  auto session = this->session();
  if (!session) return 0;
  std::lock_guard lock(session->mutex);
  return session->kept.size();
}

ObjectSpace ObjectClient::try_reserve(std::uint64_t size) {
  ObjectSpace out;
  auto session = this->session();
  if (!session) {
    want();
    return out;
  }
  if (session->remote) return out;
  if (size > kLargestReserved || session->dead || session->table->writable(nullptr) == nullptr) return out;
  std::uint64_t extent = reserve_size(size);
  std::uint32_t wanted = reserve_count(extent);
  bool refills = false;
  {
    std::lock_guard lock(session->mutex);
    session->used = true;
    auto& blanks = session->blanks[extent];
    if (!blanks.empty()) {
      out.blank_ = blanks.back();
      blanks.pop_back();
      out.session_ = session;
    }
    refills = blanks.size() <= wanted / 2 && session->refilling.insert(extent).second;
    if (refills) wanted -= static_cast<std::uint32_t>(blanks.size());
  }
  if (refills) refill(session, extent, wanted);
  return out;
}

std::uint64_t ObjectClient::reserve(std::uint64_t size, std::int64_t patience_ms,
                                    Answer<std::shared_ptr<ObjectSpace>> answer) {
  std::uint64_t ticket = ++tickets_;
  auto ask = [this, ticket, size, patience_ms, answer] {
    when_attached([this, ticket, size, patience_ms, answer](Result<std::shared_ptr<ObjectSession>> session) {
      if (!session) return answer(session.error());
      ask_for_space(*session, ticket, size, patience_ms, answer);
    });
  };
  auto refuse = [answer] { answer(no_session(nullptr)); };
  if (!post(ask, refuse)) refuse();
  return ticket;
}

Result<ObjectSpace> ObjectClient::reserve_now(std::uint64_t size, std::int64_t patience_ms) {
  if (ObjectSpace space = try_reserve(size)) return space;
  auto answered = std::make_shared<std::promise<Result<std::shared_ptr<ObjectSpace>>>>();
  auto result = answered->get_future();
  reserve(size, patience_ms,
          [answered](Result<std::shared_ptr<ObjectSpace>> space) { answered->set_value(std::move(space)); });
  auto space = result.get();
  if (!space) return space.error();
  return std::move(**space);
}

// ---- reading ----

std::optional<ObjectBytes> ObjectClient::try_open(ObjectHandle& object) { return pin(object); }

std::optional<ObjectBytes> ObjectClient::pin(ObjectHandle& object) {
  std::lock_guard lock(object.mutex_);
  if (object.lost_ || !object.session_) return std::nullopt;
  ObjectSession& session = *object.session_;
  if (session.remote) return session.dead ? std::nullopt : session.remote->find_copy(object);
  if (object.pins_ == 0) {
    auto where = session.dead ? std::nullopt : session.pins->pin(object.slot_, object.id_);
    const std::byte* bytes = where ? session.table->readable_at(where->offset) : nullptr;
    if (bytes == nullptr || where->size < object.size_) {
      if (where) session.pins->unpin(object.slot_);
      return std::nullopt;
    }
    object.bytes_ = bytes;
    object.offset_ = where->offset;
  }
  return pinned(object);
}

// Its mutex is held.
ObjectBytes ObjectClient::pinned(ObjectHandle& object) {
  ++object.pins_;
  object.retain();
  ObjectBytes out;
  out.bytes = {object.bytes_, object.size_};
  out.owner = std::shared_ptr<const void>(object.bytes_, [this, &object](const void*) {
    unpin(object);
    object.release();
  });
  return out;
}

void ObjectClient::unpin(ObjectHandle& object) {
  if (is_fork) return;  // pins are counted in memory that all share
  std::lock_guard lock(object.mutex_);
  if (--object.pins_ > 0) return;
  object.bytes_ = nullptr;
  object.session_->pins->unpin(object.slot_);  // its page is this process's as long as that lives
}

std::uint64_t ObjectClient::open(Ref<ObjectHandle> object, std::int64_t patience_ms,
                                 Answer<ObjectBytes> answer) {
  std::uint64_t ticket = ++tickets_;
  if (object->holding_ == ObjectHandle::Holding::borrowed) {
    answer(lender_gone(*object));
    return ticket;
  }
  auto ask = [this, ticket, object, patience_ms, answer] {
    bool limits_itself = object->session_ && object->session_->remote;
    ask_for_bytes(ticket, object, patience_ms, limits_itself ? answer : in_time(answer, patience_ms));
  };
  auto refuse = [answer] { answer(no_session(nullptr)); };
  if (!post(ask, refuse)) refuse();
  return ticket;
}

Result<ObjectBytes> ObjectClient::open_now(ObjectHandle& object, std::int64_t patience_ms) {
  if (auto bytes = pin(object)) return *bytes;
  if (object.holding_ == ObjectHandle::Holding::borrowed) return lender_gone(object);
  auto answered = std::make_shared<std::promise<Result<ObjectBytes>>>();
  auto result = answered->get_future();
  open(Ref<ObjectHandle>::share(&object), patience_ms,
       [answered](Result<ObjectBytes> bytes) { answered->set_value(std::move(bytes)); });
  return result.get();
}

std::byte* ObjectClient::writable(const ObjectHandle& pinned) {
  if (pinned.session_->remote) return nullptr;
  std::lock_guard lock(pinned.mutex_);
  return pinned.session_->table->writable_at(pinned.offset_);
}

// ---- references in messages ----

std::uint32_t ObjectClient::fingerprint_of(const ObjectHandle& object) const {
  std::lock_guard lock(mutex_);
  auto found = objects_.find(object.id());
  return found == objects_.end() ? 0 : found->second.fingerprint;
}

ObjectClient::Traveller ObjectClient::send(ObjectHandle& object, std::uint64_t channel) {
  if (object.unsealed()) seal(object);
  Traveller out;
  out.id = object.id_;
  out.size = object.size_;
  out.fingerprint = fingerprint_of(object);
  std::lock_guard lock(object.mutex_);
  out.slot = object.slot_;
  if (!object.session_) return out;
  out.transit = {object.session_->node, object.session_->process, channel, ++transits_};
  push(*object.session_, {Op::sent, object.id_, out.transit});
  return out;
}

Ref<ObjectHandle> ObjectClient::receive(const Traveller& from) {
  Result<void> there = attach();
  auto session = this->session();
  ObjectHandle* found = nullptr;
  {
    std::lock_guard lock(mutex_);
    auto& [known, fingerprint] = objects_[from.id];
    if (from.fingerprint != 0) fingerprint = from.fingerprint;
    if (known != nullptr && known->try_retain())
      found = known;
    else
      found = known = new ObjectHandle(session, from.id, from.slot, from.size);
  }
  if (!session) {
    std::lock_guard lock(found->mutex_);
    if (!found->session_)
      found->lost_ = std::make_shared<const Error>(there ? no_session(nullptr) : there.error());
    return Ref<ObjectHandle>::adopt(found);
  }
  // A hold of its own for each that arrives, but one is enough for the process: the rest goes at once.
  push(*session, {Op::claim, from.id, from.transit});
  bool first = false;
  {
    std::lock_guard lock(found->mutex_);
    first = !std::exchange(found->claimed_, true);
    if (found->session_ != session) first = true;  // of a store that has ended; its reader fails anyhow
    // A slot of another node would replace the one that this process has asked its store for.
    if (found->pins_ == 0 && from.transit.node == session->node) found->slot_ = from.slot;
  }
  if (!first) push(*session, {Op::drop, from.id});
  return Ref<ObjectHandle>::adopt(found);
}

// A transit of this node's process 0 is announced by nobody, so the claim only takes a hold.
Ref<ObjectHandle> ObjectClient::receive_held(const ObjectId& id, std::uint64_t size) {
  (void)attach();
  auto session = this->session();
  return receive({id, {session ? session->node : NodeId()}, 0, size});
}

ObjectSpace ObjectClient::lend(ObjectHandle& object, Traveller& out) {
  ObjectSession& session = *object.session_;
  session.table->seal(object.slot_, object.id_, object.size_);
  object.holding_ = ObjectHandle::Holding::lent;
  out = {object.id_, {}, object.slot_, object.size_};
  ObjectSpace space;
  space.session_ = object.session_;
  space.blank_ = object.blank_;
  return space;
}

Ref<ObjectHandle> ObjectClient::borrow(const Traveller& from, std::shared_ptr<Lender> lender) {
  Result<void> there = attach();
  auto session = this->session();
  auto* made = new ObjectHandle(session, from.id, from.slot, from.size);
  made->holding_ = ObjectHandle::Holding::borrowed;
  made->lender_ = std::move(lender);
  if (!session) made->lost_ = std::make_shared<const Error>(there ? no_session(nullptr) : there.error());
  return Ref<ObjectHandle>::adopt(made);
}

void ObjectClient::put_back(ObjectSpace space) {
  auto session = space.session_;
  if (session->dead) return;
  bool watch = false;
  {
    std::lock_guard lock(session->mutex);
    auto& blanks = session->blanks[space.blank_.size];
    // Else it is given back to the store.
    bool fits = reserve_size(space.blank_.size) == space.blank_.size &&
                !session->table->is_overflow(space.blank_.offset);
    if (!fits || session->wanted || blanks.size() >= 2 * reserve_count(space.blank_.size)) return;
    blanks.push_back(space.blank_);  // the next one taken
    space.session_ = nullptr;
    session->used = true;
    watch = !std::exchange(session->watched, true);
  }
  if (!watch) return;
  post([this, session] { outside_.loop->spawn("releasing idle object memory", watch_idle(session)); });
}

void ObjectClient::expire(std::uint64_t channel) {
  if (auto session = this->session()) {
    Op op{Op::expire, {}};
    op.size = channel;
    push(*session, op);
  }
}

}  // namespace troupe
