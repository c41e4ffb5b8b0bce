#include "runtime/objects/object_state.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "runtime/objects/process_servant.h"
#include "runtime/objects/user_stores.h"
#include "runtime/objects/wire_objects.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace troupe {
namespace {

std::uint32_t cluster_tag(const Token& token) {
  auto bytes = token.bytes();
  return XXH32(bytes.data(), bytes.size(), 0x0b1ec7) | 1u;
}

std::int32_t pid_of_peer(int socket) {
  ucred who{};
  socklen_t size = sizeof who;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 ? who.pid : 0;
}

// Readable when it has ended. None where its number means nothing here, as in another container.
UniqueFd watch_process(std::int32_t pid) {
  return UniqueFd(pid > 0 ? static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)) : -1);
}

constexpr std::byte kGreeting{'o'};
constexpr std::uint32_t kOwnPage = 0;

}  // namespace

ObjectState::ObjectState(ControlLoop& loop, ObjectServiceOptions options)
    : loop_(loop),
      options_(std::move(options)),
      name_(options_.name),
      disk_(loop, options_.folder),
      peers_(loop, *this) {}

ObjectState::~ObjectState() noexcept(false) {
  alive_ = nullptr;
  leaving_.clear();
  populate_ = nullptr;
  puller_ = nullptr;
}

Result<std::unique_ptr<ObjectTable>> ObjectState::create_table() {
  auto table = ObjectTable::create(options_.memory);
  if (!table) return table;
  Error error;
  if ((*table)->writable(&error) == nullptr) return error;
  if (options_.disk == 0) return table;
  if (auto overflow = OverflowFile::create(options_.folder, options_.disk))
    (*table)->set_overflow(std::move(*overflow));
  else
    log(Level::warning, "objects that do not fit into memory will be refused: " + overflow.error().message);
  return table;
}

Result<void> ObjectState::start() {
  if (auto made = disk_.start(); !made) return made.error();
  auto table = create_table();
  if (!table) return table.error();
  table_ = std::move(*table);
  reset();
  if (!options_.socket.empty()) {
    if (auto listening = listen(); !listening) return listening;
  }
  if (options_.puller) puller_ = options_.puller(*this);
  return {};
}

Result<void> ObjectState::listen() {
  std::weak_ptr<ObjectState> weak = weak_from_this();
  Address address, bound;
  address.path = options_.socket;
  auto socket = listen_on(address, bound);
  if (!socket) return socket.error();
  processes_ = std::make_unique<Acceptor>(loop_, std::move(*socket), options_.token,
                                          [weak](kj::Own<SocketStream> stream) {
                                            if (auto self = weak.lock()) self->accept(kj::mv(stream));
                                          });
  if (!options_.host.empty()) {
    Address tcp;
    tcp.host = options_.host;
    auto listening = listen_on(tcp, bound);
    if (!listening) return listening.error();
    port_ = bound.port;
    auto on_peer = [this, weak](kj::Own<SocketStream> stream) {
      if (weak.expired()) return;
      if (stream->peer().claim.empty()) return accept_peer(kj::mv(stream), StorePeer::cluster);
      if (auto users = users_.lock()) users->accept_peer(kj::mv(stream));
    };
    others_ = std::make_unique<Acceptor>(loop_, std::move(*listening), options_.token, on_peer,
                                         UserStores::admits_peer);
  }
  return {};
}

void ObjectState::accept_peer(kj::Own<SocketStream> stream, StorePeer peer) {
  auto connection = std::make_shared<RemoteStoreDoor::ConnectionSlot>();
  auto servant = kj::heap<OtherStoreServant>(weak_from_this(), peer, connection);
  *connection = kj::heap<RpcConnection>(kj::mv(stream), kj::mv(servant), true);
  auto ended = (*connection)->on_disconnect();
  loop_.spawn("serving another node", ended.attach(kj::mv(connection)).catch_([](kj::Exception&&) {}));
}

std::uint64_t ObjectState::accept_driver(kj::Own<RpcConnection> connection) {
  std::uint64_t number = ++connection_;
  auto on_end = [this, alive = std::weak_ptr<int>(alive_), number] {
    if (!alive.expired()) connection_ended(number);
  };
  loop_.spawn("watching a driver of the object store", connection->on_disconnect().then(kj::mv(on_end)));
  connections_[number].connection = kj::mv(connection);
  return number;
}

kj::Promise<Vacancy> ObjectState::vacate(bool despite_holders) {
  auto users = users_.lock();
  kj::Promise<Vacancy> of_users = users ? users->vacate(despite_holders) : kj::Promise<Vacancy>(Vacancy());
  return succession_->vacate(despite_holders).then([of_users = kj::mv(of_users)](Vacancy own) mutable {
    return of_users.then([own](Vacancy others) { return own + others; });
  });
}

void ObjectState::release_memory_if_unused() {
  look_at_left_pages(false);
  if (core_->objects() > 0 || !clients_.empty() || !leaving_.empty() || !coming_.empty() ||
      !own_pins_.empty())
    return;
  ::fallocate(table_->fds().arena.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
              static_cast<off_t>(table_->capacity()));
}

// Another node, or the first: nothing of before is left.
void ObjectState::reset() {
  succession_ = kj::heap<OwnershipTransfer>(loop_.timer(), *this, disk_);
  small_fetches_ = kj::heap<SmallFetches>(*this);
  // The other half is for the results.
  task_arguments_ = std::make_unique<TaskArguments>(loop_, *this, table_->capacity() / 2);
  NodeId node = core_ ? core_->node() : NodeId();
  StoreCore::Limits limits;
  limits.capacity = table_->capacity();
  limits.disk = options_.disk;
  limits.slots = kObjectSlots;
  limits.overflow = table_->overflow() != nullptr ? table_->overflow()->size() : 0;
  core_ = std::make_unique<StoreCore>(limits, *table_);
  core_->named(node, cluster_tag(options_.token));
  free_pages_.clear();
  for (std::uint32_t page = kObjectProcesses; page-- > 1;) free_pages_.push_back(page);
  table_->open_page(kOwnPage);
  self_ = core_->attach(kOwnPage, 0);
}

void ObjectState::named(NodeId node, const std::string& name) {
  name_ = name;
  if (core_->node() == node) return;
  bool before = bool(core_->node());
  if (before) {
    // The memory of before stays with those that still read it.
    auto table = create_table();
    if (!table) kj::throwFatalException(kj_exception(table.error()));
    log(Level::warning, fmt::format("this node rejoined as node {}; the objects of node {} are lost",
                                    to_string(node), to_string(core_->node())));
    // Its processes have ended or attach again.
    auto connections = std::move(connections_);
    connections_.clear();
    process_of_.clear();
    leaving_.clear();
    auto clients = std::move(clients_);
    clients_.clear();
    loop_.spawn("closing the object store's connections",
                kj::evalLast([a = kj::mv(connections), b = kj::mv(clients)]() mutable {
                  a.clear();
                  b.clear();
                }));
    puller_ = nullptr;  // before its memory may be another object's
    peers_.forget();
    coming_.clear();
    own_pins_.clear();
    own_gets_.clear();
    populate_ = nullptr;
    std::vector<ObjectTable::Where> written;  // by processes that have not heard yet
    for (auto [offset, size] : core_->blanks()) written.push_back({offset, size});
    table_->keep_what_is_read(std::move(written));
    table_ = std::move(*table);
    disk_.clear();
    reset();
    if (options_.puller) puller_ = options_.puller(*this);
  }
  core_->named(node, core_->cluster());
  if (populate_) return;
  std::uint64_t bytes = std::min(options_.populate, table_->capacity() / 2);
  auto after = std::chrono::milliseconds(options_.populate_after / kj::MILLISECONDS);
  populate_ = std::make_unique<Populate>(table_->fds().arena.get(), bytes, after,
                                         [this, alive = std::weak_ptr<int>(alive_)](std::uint64_t up_to) {
                                           loop_.post([this, alive, up_to] {
                                             if (!alive.expired()) core_->populated(up_to);
                                           });
                                         });
}

void ObjectState::joined(wire::Membership::Client membership) { membership_ = kj::mv(membership); }

void ObjectState::lost_node(NodeId node) {
  if (puller_) puller_->node_lost(node);
  succession_->node_gone(node);
}

StoreCore::Now ObjectState::now() const {
  return (loop_.timer().now() - kj::origin<kj::TimePoint>()) / kj::MILLISECONDS;
}

kj::Promise<void> ObjectState::tick() {
  std::weak_ptr<int> alive = alive_;
  return loop_.timer().afterDelay(kTick).then([this, alive]() -> kj::Promise<void> {
    if (alive.expired()) return kj::READY_NOW;
    look_at_left_pages(false);
    decide([](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) { core.tick(now, out); });
    if (core_->restless()) return tick();
    ticking_ = false;
    return kj::READY_NOW;
  });
}

// ---- processes ----

void ObjectState::accept(kj::Own<SocketStream> stream) {
  std::uint64_t number = ++connection_;
  const int fds[] = {table_->fds().arena.get(), table_->fds().table.get()};
  std::int32_t pid = pid_of_peer(stream->descriptor());
  UniqueFd process = watch_process(pid);
  stream->write_with_fds({&kGreeting, 1}, fds);
  SocketStream* socket = stream.get();
  auto servant = kj::heap<ProcessServant>(weak_from_this(), number);
  auto connection = kj::heap<RpcConnection>(kj::mv(stream), kj::mv(servant), true);
  std::weak_ptr<int> alive = alive_;
  loop_.spawn("watching a process of the object store",
              connection->on_disconnect().then([this, alive, number] {
                if (!alive.expired()) connection_ended(number);
              }));
  connections_[number] = {kj::mv(connection), pid, std::move(process), socket};
}

StoreCore::Process ObjectState::attach(std::uint64_t connection,
                                       wire::ObjectStore::AttachParams::Reader params,
                                       wire::ObjectStore::AttachResults::Builder results) {
  if (free_pages_.empty()) look_at_left_pages(true);
  auto at = connections_.find(connection);
  if (at == connections_.end() || free_pages_.empty() || !core_->node()) {
    Error why(ErrorKind::unavailable, "the node has not joined its cluster yet");
    if (free_pages_.empty())
      why = Error(
          ErrorKind::overloaded,
          fmt::format("the node's object store has reached its limit of {} processes", kObjectProcesses - 1));
    kj::throwFatalException(kj_exception(why));
  }
  std::uint32_t page = free_pages_.back();
  free_pages_.pop_back();
  table_->open_page(page);
  auto process = core_->attach(page, at->second.pid);
  results.setNode(node().value);
  results.setCluster(core_->cluster());
  results.setProcess(process);
  results.setPins(page);
  if (OverflowFile* overflow = table_->overflow(); overflow != nullptr) {
    if (at->second.stream != nullptr) at->second.stream->attach_to_next_write(overflow->descriptor());
    results.setOverflow(overflow->size());
  }
  process_of_[connection] = process;
  Client& client = clients_[process];
  client.page = page;
  client.pid = at->second.pid;
  client.process = std::move(at->second.process);
  client.told = params.getClient();
  client.connection = kj::mv(at->second.connection);
  connections_.erase(at);
  return process;
}

ObjectState::Client* ObjectState::client(StoreCore::Process process) {
  auto at = clients_.find(process);
  return at == clients_.end() ? nullptr : &at->second;
}

void ObjectState::connection_ended(std::uint64_t connection) {
  if (auto at = connections_.find(connection); at != connections_.end()) {
    loop_.spawn("closing a process's connection",
                kj::evalLast([old = kj::mv(at->second.connection)]() mutable { old = nullptr; }));
    connections_.erase(at);
  }
  auto at = process_of_.find(connection);
  if (at == process_of_.end()) return;
  auto process = at->second;
  process_of_.erase(at);
  end_process(process);
}

void ObjectState::end_process(StoreCore::Process process) {
  auto at = clients_.find(process);
  if (at == clients_.end()) return;
  leave_page(at->second.page, at->second.pid, std::move(at->second.process));
  loop_.spawn("detaching a process from the object store", kj::evalLast([old = kj::mv(at->second)]() mutable {
                old.told = nullptr;
                old.creating.clear();
                old.getting.clear();
                old.connection = nullptr;
              }));
  clients_.erase(at);
  task_arguments_->release_all_of(process);
  decide(
      [&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) { core.detach(process, now, out); });
}

// A program that has left the cluster may run on, and read what it has: its page is kept until it ends, or
// has dropped all of it.
void ObjectState::leave_page(std::uint32_t page, std::int32_t pid, UniqueFd process) {
  Leaving& left = leaving_[page];
  left.pid = pid;
  if (table_->is_empty(page)) return free_page(page);
  if (process) {
    left.end = std::make_unique<asio::posix::stream_descriptor>(loop_.io(), process.release());
    left.end->async_wait(asio::posix::descriptor_base::wait_read,
                         [this, page, alive = std::weak_ptr<int>(alive_)](const std::error_code& bad) {
                           if (!bad && !alive.expired()) free_page(page);
                         });
  }
}

void ObjectState::free_page(std::uint32_t page) {
  if (leaving_.erase(page) == 0) return;
  table_->close_page(page);
  free_pages_.push_back(page);
}

// Those whose end nobody tells, and, when pages are wanted, all.
void ObjectState::look_at_left_pages(bool all) {
  std::vector<std::uint32_t> over;
  for (const auto& [page, left] : leaving_) {
    if (left.end && !all) continue;
    bool ended = !left.end && left.pid > 0 && ::kill(left.pid, 0) != 0 && errno == ESRCH;
    if (ended || table_->is_empty(page)) over.push_back(page);
  }
  for (std::uint32_t page : over) free_page(page);
}

// ---- what is to be done ----

void ObjectState::perform(StoreCore::Actions actions) {
  std::map<StoreCore::Process, std::vector<ObjectId>> gone;
  for (auto& action : actions) {
    if (auto* one = std::get_if<StoreCore::Gone>(&action))
      gone[one->process].push_back(one->id);
    else
      perform_one(action);
  }
  for (auto& [process, ids] : gone) tell_gone(process, ids);
}

void ObjectState::tell_gone(StoreCore::Process process, const std::vector<ObjectId>& ids) {
  Client* to = client(process);
  if (to == nullptr) return;
  KJ_IF_MAYBE (told, to->told) {
    auto call = told->goneRequest();
    auto list = call.initIds(static_cast<unsigned>(ids.size()));
    for (unsigned i = 0; i < list.size(); ++i) write_id(list[i], ids[i]);
    loop_.spawn("reporting deleted objects", call.send().ignoreResult().catch_([](kj::Exception&&) {}));
  }
}

void ObjectState::perform_one(StoreCore::Action& action) {
  auto reject = [](auto& table, StoreCore::Ticket ticket, const Error& why) {
    auto at = table.find(ticket);
    if (at == table.end()) return;
    at->second->reject(kj_exception(why));
    table.erase(at);
  };
  if (auto* made = std::get_if<StoreCore::Made>(&action)) {
    Client* to = client(made->process);
    auto at = to == nullptr ? decltype(to->creating.begin())() : to->creating.find(made->ticket);
    if (to == nullptr || at == to->creating.end()) return;
    at->second->fulfill(kj::mv(made->blank));
    to->creating.erase(at);
  } else if (auto* found = std::get_if<StoreCore::Found>(&action)) {
    if (found->process == self_) {
      ++own_pins_[found->slot];
      if (auto at = own_gets_.find(found->ticket); at != own_gets_.end()) {
        at->second->fulfill(kj::mv(*found));
        own_gets_.erase(at);
      }
      return;
    }
    Client* to = client(found->process);
    if (to == nullptr) return;
    auto at = to->getting.find(found->ticket);
    if (at == to->getting.end()) return;
    at->second->fulfill(kj::mv(*found));
    to->getting.erase(at);
  } else if (auto* failed = std::get_if<StoreCore::Failed>(&action)) {
    if (failed->process == self_) return reject(own_gets_, failed->ticket, failed->why);
    if (Client* to = client(failed->process)) {
      reject(to->creating, failed->ticket, failed->why);
      reject(to->getting, failed->ticket, failed->why);
    }
  } else if (auto* lost = std::get_if<StoreCore::Lost>(&action)) {
    if (Client* to = client(lost->process)) {
      KJ_IF_MAYBE (told, to->told) {
        auto call = told->lostRequest();
        write_id(call.initIds(1)[0], lost->id);
        write_failure(call.initFailure(), lost->why);
        loop_.spawn("reporting a lost object", call.send().ignoreResult().catch_([](kj::Exception&&) {}));
      }
    }
  } else if (auto* back = std::get_if<StoreCore::GiveBack>(&action)) {
    if (Client* to = client(back->process)) {
      KJ_IF_MAYBE (told, to->told)
        loop_.spawn("reclaiming unused object buffers",
                    told->giveBackRequest().send().ignoreResult().catch_([](kj::Exception&&) {}));
    }
  } else if (auto* spill = std::get_if<StoreCore::Spill>(&action)) {
    disk_.write(spill->id, table_->writable(nullptr) + spill->offset, spill->size,
                [this, id = spill->id, keep = table_](Result<void> done) {
                  if (!done) log(Level::warning, "an object cannot be spilled: " + done.error().message);
                  decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
                    core.spilled(id, std::move(done), now, out);
                  });
                });
  } else if (auto* restore = std::get_if<StoreCore::Restore>(&action)) {
    disk_.read(restore->id, table_->writable_at(restore->offset), restore->size,
               [this, id = restore->id, keep = table_](Result<void> done) {
                 decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
                   core.restored(id, std::move(done), now, out);
                 });
               });
  } else if (auto* file = std::get_if<StoreCore::RemoveFile>(&action)) {
    disk_.remove(file->id);
  } else if (auto* borrow = std::get_if<StoreCore::Borrow>(&action)) {
    succession_->borrow(borrow->id, borrow->transit);
  } else if (auto* returned = std::get_if<StoreCore::Return>(&action)) {
    succession_->give_back(returned->id);
  } else if (auto* claimed = std::get_if<StoreCore::Claimed>(&action)) {
    peers_.claimed(claimed->transit);
  } else if (auto* pull = std::get_if<StoreCore::Pull>(&action)) {
    if (succession_->restore(pull->id)) return;
    if (puller_) return small_fetches_->pull(pull->id);
    loop_.post([this, alive = std::weak_ptr<int>(alive_), id = pull->id] {
      if (!alive.expired())
        aborted(id, Error(ErrorKind::unavailable,
                          fmt::format(
                              "object {} is on node {}, but this node cannot fetch objects from other nodes",
                              to_string(id), to_string(id.node))));
    });
  } else if (auto* stop = std::get_if<StoreCore::StopPull>(&action)) {
    small_fetches_->stop(stop->id);
    if (puller_) puller_->stop(stop->id);
  } else if (auto* reserved = std::get_if<StoreCore::Reserved>(&action)) {
    auto at = coming_.find(reserved->id);
    auto copy = place_at(reserved->blank.offset, reserved->blank.size);
    if (at == coming_.end()) return;
    at->second.place = copy;
    at->second.reserving->fulfill(kj::mv(copy));
  } else if (auto* refused = std::get_if<StoreCore::Refused>(&action)) {
    auto at = coming_.find(refused->id);
    if (at == coming_.end()) return;
    at->second.reserving->reject(kj_exception(refused->why));
    coming_.erase(at);
  }
}

// ---- the puller's host ----

ObjectState::Region ObjectState::place_at(std::uint64_t offset, std::uint64_t size) {
  if (table_->is_overflow(offset))
    return {nullptr, offset - table_->capacity(), size, table_->overflow()->descriptor()};
  return {table_->writable_at(offset), offset, size, table_->fds().arena.get()};
}

std::byte* ObjectState::address_of(const Region& region) const {
  return region.bytes != nullptr ? region.bytes : table_->writable_at(table_->capacity() + region.offset);
}

kj::Promise<ObjectHost::Region> ObjectState::reserve(const ObjectId& id, std::uint64_t size) {
  auto paf = kj::newPromiseAndFulfiller<Region>();
  coming_[id].reserving = kj::mv(paf.fulfiller);
  decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.reserve(id, size, now + kReserve, now, out);
  });
  return paf.promise.then([size](Region place) {
    place.size = size;
    return place;
  });
}

void ObjectState::sealed(const ObjectId& id) {
  coming_.erase(id);
  decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) { core.sealed(id, now, out); });
}

void ObjectState::aborted(const ObjectId& id, const Error& why) {
  coming_.erase(id);
  decide(
      [&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) { core.aborted(id, why, now, out); });
}

bool ObjectState::is_on_disk(const ObjectId& id) const {
  return core_->is_spilled(id) || (succession_->owners().kept(id) && !core_->copy(id));
}

kj::Promise<std::optional<ObjectHost::Region>> ObjectState::pin_copy(const ObjectId& id) {
  // An object on disk is sent from there, because restoring it would evict others.
  if (auto file = std::make_shared<UniqueFd>(is_on_disk(id) ? disk_.open(id) : UniqueFd()); *file)
    return std::optional(Region{.size = size_of(id).value_or(0), .file = file->get(), .pin = file});
  if (succession_->owners().kept(id)) return read(id);
  if (auto at = coming_.find(id); at != coming_.end())
    return kj::Promise<std::optional<Region>>(at->second.place);
  if (!core_->has(id)) return kj::Promise<std::optional<Region>>(std::optional<Region>());
  if (!core_->size_of(id) && !core_->copy(id))
    return kj::Promise<std::optional<Region>>(std::optional<Region>());
  return read(id);
}

kj::Promise<std::optional<ObjectHost::Region>> ObjectState::read(const ObjectId& id,
                                                                 StoreCore::Now patience) {
  auto paf = kj::newPromiseAndFulfiller<StoreCore::Found>();
  auto ticket = ++ticket_;
  own_gets_[ticket] = kj::mv(paf.fulfiller);
  decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
    core.get(self_, ticket, id, now + patience, now, out);
  });
  std::weak_ptr<int> alive = alive_;
  return paf.promise.then([this, alive](StoreCore::Found found) -> std::optional<Region> {
    if (alive.expired()) return std::nullopt;
    Region place = place_at(found.offset, found.size);
    place.slot = found.slot;
    place.pin = std::shared_ptr<void>(nullptr, [this, alive, slot = found.slot, table = table_](void*) {
      if (alive.expired() || table != table_ || own_pins_[slot] == 0 || --own_pins_[slot] > 0) return;
      own_pins_.erase(slot);
      table_->unpin(slot, kOwnPage);
    });
    return place;
  });
}

kj::Promise<ObjectState::Regions> ObjectState::read_all(const std::vector<ObjectId>& ids) {
  auto regions = kj::heapArrayBuilder<kj::Promise<std::optional<Region>>>(ids.size());
  for (const ObjectId& id : ids)
    regions.add(read(id).catch_([](kj::Exception&&) { return std::optional<Region>(); }));
  return kj::joinPromises(regions.finish());
}

kj::Promise<ObjectSource> ObjectState::ask_source(const ObjectId& id, const ObjectAsker& self) {
  return peers_.when_reached(succession_->owners().home_of(id))
      .then([id, self](wire::OtherStore::Client home) {
        auto call = home.sourceRequest();
        write_id(call.initId(), id);
        call.setHost(self.host.c_str());
        call.setPort(self.port);
        call.setFailed(self.failed.value);
        return call.send().then([](capnp::Response<wire::OtherStore::SourceResults> answer) {
          return ObjectSource{
              {answer.getNode()}, answer.getHost().cStr(), answer.getPort(), answer.getSize()};
        });
      });
}

kj::Promise<void> ObjectState::until_told_of(const ObjectId& id, kj::Duration limit) {
  auto paf = kj::newPromiseAndFulfiller<void>();
  auto at = expected_.emplace(id, kj::mv(paf.fulfiller));
  return paf.promise.exclusiveJoin(loop_.timer().afterDelay(limit))
      .attach(kj::defer([this, at, alive = std::weak_ptr<int>(alive_)] {
        if (!alive.expired()) expected_.erase(at);
      }));
}

void ObjectState::told_of(const ObjectId& id) {
  auto [first, last] = expected_.equal_range(id);
  for (; first != last; ++first) first->second->fulfill();
}

void ObjectState::tell_fetched(const ObjectId& id, bool whole) {
  KJ_IF_MAYBE (home, peers_.reach(succession_->owners().home_of(id))) {
    auto call = home->fetchedRequest();
    write_id(call.initId(), id);
    call.setWhole(whole);
    loop_.spawn("notifying an object's owner node",
                call.send().ignoreResult().catch_([](kj::Exception&&) {}));
  }
}

std::optional<std::uint64_t> ObjectState::size_of(const ObjectId& id) const {
  auto kept = succession_->owners().kept(id);
  return kept ? kept : core_->size_of(id);
}

kj::Promise<std::vector<StoreNode>> ObjectState::live_nodes() {
  KJ_IF_MAYBE (membership, membership_) {
    return membership->nodesRequest().send().then([](capnp::Response<wire::Membership::NodesResults> answer) {
      std::vector<StoreNode> nodes;
      for (auto view : answer.getNodes()) {
        if (view.getLost()) continue;
        nodes.push_back({{view.getNode()},
                         view.getAddress().cStr(),
                         view.getHostId().cStr(),
                         view.getObjectsPath().cStr(),
                         view.getObjectsPort()});
      }
      return nodes;
    });
  }
  return kj_exception(Error(ErrorKind::unavailable, "the head is unavailable"));
}

kj::Promise<std::optional<StoreNode>> ObjectState::find_node(NodeId node) {
  return live_nodes().then([node](std::vector<StoreNode>&& nodes) -> std::optional<StoreNode> {
    for (StoreNode& one : nodes) {
      if (one.node == node) return std::move(one);
    }
    return std::nullopt;
  });
}

void ObjectState::describe_users(wire::OtherStore::UsersResults::Builder to) {
  using Role = wire::MemoryUser::Role;
  struct User {
    Role role;
    std::int32_t pid;
    std::uint64_t bytes;
    const TaskAdmission::Task* task = nullptr;
  };
  std::vector<User> users;
  for (const StoreCore::Demand& demand : core_->demands()) {
    if (demand.pinned > 0) users.push_back({Role::PINS, demand.pid, demand.pinned});
    if (demand.awaited > 0) users.push_back({Role::AWAITS_ROOM, demand.pid, demand.awaited});
  }
  auto add = [&](Role role, const TaskAdmission::Task& task) {
    User& user = users.emplace_back(User{role, clients_.at(task.key.first).pid, 0, &task});
    for (const auto& [id, size] : task.arguments) user.bytes += size;
  };
  const TaskAdmission& admission = task_arguments_->admission();
  for (const auto& task : admission.admitted())
    add(task_arguments_->is_preparing(task.key) ? Role::AWAITS_ARGUMENTS : Role::RUNS_TASK, task);
  for (const auto& task : admission.waiting()) add(Role::AWAITS_ADMISSION, task);
  to.setTaskBudget(admission.budget());
  auto list = to.initUsers(static_cast<unsigned>(users.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setRole(users[i].role);
    list[i].setPid(users[i].pid);
    list[i].setBytes(users[i].bytes);
    if (users[i].task == nullptr) continue;
    list[i].setTask(users[i].task->name.c_str());
    list[i].setAgeMs(static_cast<std::uint64_t>(now() - users[i].task->since));
  }
}

void ObjectState::fill(wire::ObjectMemory::Builder to) const {
  auto usage = core_->usage();
  to.setNode(core_->node().value);
  to.setName(name_.c_str());
  to.setCapacity(usage.capacity);
  to.setUsed(usage.used);
  to.setPinned(usage.pinned);
  to.setBlank(usage.blank);
  to.setTouched(usage.touched);
  to.setObjects(usage.objects);
  to.setProcesses(static_cast<std::uint32_t>(clients_.size()));
  to.setWaiting(static_cast<std::uint32_t>(usage.waiting));
  to.setSpilled(usage.spilled + succession_->owners().kept_bytes());
  to.setSpilledObjects(usage.spilled_objects);
  to.setDiskLimit(usage.disk);
  to.setSpills(usage.spills);
  to.setRestores(usage.restores);
  if (auto users = users_.lock()) users->add_usage(to);
}

}  // namespace troupe
