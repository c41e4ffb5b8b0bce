#include "runtime/process/link_setup.h"

#include <capnp/message.h>
#include <capnp/serialize.h>
#include <fmt/core.h>
#include <zlib.h>
#include <algorithm>

#include "core/auth/claim.h"
#include "core/base/log.h"
#include "core/cluster/release.h"
#include "core/control/address.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/link/ring_link.h"
#include "core/link/tcp_link.h"
#include "core/protocol/call.capnp.h"
#include "runtime/call/class_table.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/device/visible_devices.h"

namespace troupe {
namespace {

// A length in four bytes, then a flat message.
std::string framed(capnp::MessageBuilder& message) {
  auto words = capnp::messageToFlatArray(message);
  auto bytes = words.asBytes();
  std::uint32_t size = static_cast<std::uint32_t>(bytes.size());
  std::string out(reinterpret_cast<const char*>(&size), sizeof size);
  out.append(reinterpret_cast<const char*>(bytes.begin()), bytes.size());
  return out;
}

kj::Promise<kj::Array<capnp::word>> read_framed(SocketStream& stream, std::uint32_t most) {
  auto size = kj::heap<std::uint32_t>(0);
  auto promise = stream.read(size.get(), sizeof(std::uint32_t), sizeof(std::uint32_t));
  return promise.then([&stream, most, size = kj::mv(size)](size_t) -> kj::Promise<kj::Array<capnp::word>> {
    if (*size == 0 || *size > most || *size % sizeof(capnp::word) != 0) {
      return kj_exception(Error(ErrorKind::invalid_argument, "the handshake message has an invalid size"));
    }
    auto words = kj::heapArray<capnp::word>(*size / sizeof(capnp::word));
    auto bytes = words.asBytes();
    auto read = stream.read(bytes.begin(), bytes.size(), bytes.size());
    return read.then([words = kj::mv(words)](size_t) mutable { return kj::mv(words); });
  });
}

void send(SocketStream& stream, const std::string& bytes, std::initializer_list<int> fds) {
  auto span = std::as_bytes(std::span(bytes));
  stream.write_with_fds(span, {fds.begin(), fds.size()});
}

template <class L>
std::unique_ptr<Link> take(Result<std::unique_ptr<L>> link) {
  if (!link) kj::throwFatalException(kj_exception(link.error()));
  return std::move(*link);
}

std::unique_ptr<Link> finish(SocketStream& stream, bool shared, UniqueFd memory, RingSide side) {
  if (!shared) return take(TcpLink::open(stream.release_socket()));
  auto fds = stream.take_fds();
  RingParts parts;
  parts.side = side;
  std::size_t expected = side == RingSide::creator ? 1 : 2;
  if (fds.size() != expected) {
    kj::throwFatalException(
        kj_exception(Error(ErrorKind::invalid_argument, "the handshake is missing its file descriptors")));
  }
  parts.memory = side == RingSide::creator ? std::move(memory) : std::move(fds[0]);
  parts.peer_doorbell = std::move(fds.back());
  parts.liveness = stream.release();
  return take(RingLink::open(std::move(parts)));
}

Interfaces interfaces_for(bool wants_types) {
  if (dynamic_classes() != nullptr) return {{kDynamicInterface, {{"", dynamic_classes()->describe(), ""}}}};
  if (wants_types) return typed_interfaces();
  Interfaces all = shared_interfaces();
  for (ClassInterface& one : callback_interfaces()) all.push_back(std::move(one));
  return all;
}

std::string classes_for_other_build(bool wants_types) {
  Interfaces all = interfaces_for(wants_types);
  std::string classes = encode_interfaces(all);
  if (classes.size() > kMostClasses && !wants_types) {
    log(Level::warning,
        fmt::format("the description of this program's shared classes takes {} bytes and the limit is "
                    "{}, so other builds must have exactly its fields to call it",
                    classes.size(), kMostClasses));
    for (ClassInterface& one : all) {
      for (MethodSignature& method : one.methods) method.takes_schema = method.gives_schema = "";
    }
    classes = encode_interfaces(all);
  }
  return classes;
}

// Each signature has its own copy of the structs that it uses.
std::string deflated(const std::string& classes) {
  uLongf size = ::compressBound(classes.size());
  std::string packed(size, 0);
  ::compress(reinterpret_cast<Bytef*>(packed.data()), &size, reinterpret_cast<const Bytef*>(classes.data()),
             classes.size());
  packed.resize(size);
  return packed;
}

Result<Interfaces> interfaces_in(wire::LinkWelcome::Reader welcome) {
  constexpr uLongf kMaxInflatedSize = 64 << 20;
  auto classes = welcome.getClasses();
  if (welcome.getInflatedSize() == 0)
    return decode_interfaces(std::as_bytes(std::span(classes.begin(), classes.size())));
  uLongf size = std::min<uLongf>(welcome.getInflatedSize(), kMaxInflatedSize);
  std::vector<Bytef> inflated(size);
  if (::uncompress(inflated.data(), &size, classes.begin(), classes.size()) != Z_OK)
    return Error(ErrorKind::mismatch, "a method list could not be decompressed");
  return decode_interfaces(std::as_bytes(std::span(inflated)));
}

template <class T>
kj::Promise<T> within(ControlLoop& loop, int ms, kj::Promise<T> promise, const char* what) {
  auto late = loop.timer().afterDelay(ms * kj::MILLISECONDS).then([what]() -> kj::Promise<T> {
    return kj_exception(Error(ErrorKind::unavailable, what));
  });
  return promise.exclusiveJoin(kj::mv(late));
}

}  // namespace

kj::Promise<kj::Own<OpenedLink>> open_link(ControlLoop& loop, const Endpoint& place, const LinkIdentity& self,
                                           const Token& token, int doorbell) {
  // Of a machine's users each has nodes of his own, whose sockets are private; the token opens their TCP
  // ports.
  bool shared = place.host_id == self.host_id && !place.unix_path.empty() && !is_denied(place.unix_path);
  Address address;
  if (shared) {
    address.path = place.unix_path;
  } else {
    address.host = place.tcp_host;
    address.port = place.tcp_port;
    if (address.host.empty() || address.port == 0) {
      return kj_exception(
          Error(ErrorKind::unavailable,
                "the actor's process does not accept links from other hosts; start its node with --host"));
    }
  }
  Result<Token> key = place.key.empty() ? token : Token::parse(place.key);
  if (!key) return kj_exception(key.error());
  return connect_authenticated(loop, address, *key, ServerKind::worker)
      .then([&loop, place, self, shared, doorbell](kj::Own<SocketStream> stream) {
        capnp::MallocMessageBuilder message;
        auto hello = message.initRoot<wire::LinkHello>();
        hello.setProtocol(kLinkProtocol);
        hello.setFingerprint(self.fingerprint);
        hello.setJob(self.job.value);
        hello.setCaller(self.process.value);
        hello.setCallee(place.process.value);
        hello.setShared(shared);
        hello.setLane(place.lane);
        hello.setRelease(Release::current().protocol);
        hello.setWantsTypes(dynamic_classes() != nullptr);
        if (shared) hello.setGpus(visible_devices());
        UniqueFd memory;
        if (shared) {
          auto created = create_ring_memory();
          if (!created) kj::throwFatalException(kj_exception(created.error()));
          memory = std::move(*created);
          send(*stream, framed(message), {memory.get(), doorbell});
        } else {
          auto bytes = framed(message);
          // Small: it is in the stream's own buffer when this returns.
          loop.spawn("hello", stream->write(bytes.data(), bytes.size()));
        }
        auto answer = read_framed(*stream, kMaxWelcome);
        auto done = answer.then([&stream = *stream, shared, memory = kj::heap<UniqueFd>(std::move(memory))](
                                    kj::Array<capnp::word> words) mutable {
          capnp::FlatArrayMessageReader reader(words);
          auto welcome = reader.getRoot<wire::LinkWelcome>();
          if (!welcome.getAccepted()) {
            kj::throwFatalException(kj_exception(read_failure(welcome.getFailure())));
          }
          OpenedLink opened;
          if (welcome.hasClasses()) {
            auto theirs = interfaces_in(welcome);
            if (!theirs) kj::throwFatalException(kj_exception(theirs.error()));
            opened.theirs = std::make_shared<const Interfaces>(std::move(*theirs));
          }
          opened.link = finish(stream, shared, std::move(*memory), RingSide::creator);
          if (welcome.hasGpus()) opened.link->set_peer_gpus(welcome.getGpus());
          return kj::heap(kj::mv(opened));
        });
        return within(loop, kHelloMs, kj::mv(done),
                      "the actor's process did not respond to a new link in time")
            .attach(kj::mv(stream));
      });
}

kj::Promise<void> serve_link(ControlLoop& loop, kj::Own<SocketStream> stream, const LinkIdentity& self,
                             DoorbellOf doorbell_of, OnLink on_link) {
  auto hello = read_framed(*stream, kMaxHello);
  auto served = hello.then([&stream = *stream, self, doorbell_of, on_link](kj::Array<capnp::word> words) {
    capnp::FlatArrayMessageReader reader(words);
    auto hello = reader.getRoot<wire::LinkHello>();
    int doorbell = doorbell_of(hello.getLane());
    Error error;
    bool accepted = true;
    bool is_foreign = stream.peer().claim == Claim::of_link(self.process.value, true).text();
    auto refuse = [&](ErrorKind kind, const char* why) {
      error = Error(kind, why);
      accepted = false;
    };
    if (hello.getProtocol() != kLinkProtocol)
      refuse(ErrorKind::mismatch, "the link protocol versions differ");
    else if (hello.getCallee() != self.process.value)
      refuse(ErrorKind::not_found, "another process now uses this address");
    else if (doorbell < 0)
      refuse(ErrorKind::not_found, "no such lane");
    else if (is_foreign && hello.getShared())
      refuse(ErrorKind::unauthenticated, "the processes of different users cannot share memory");
    std::string classes;
    if (hello.getFingerprint() != self.fingerprint || hello.getWantsTypes())
      classes = classes_for_other_build(hello.getWantsTypes());
    auto inflated_size = static_cast<std::uint32_t>(hello.getWantsTypes() ? classes.size() : 0);
    if (inflated_size > 0) classes = deflated(classes);
    if (classes.size() > kMostClasses)
      refuse(ErrorKind::mismatch, "the actor's program has more shared classes than a link supports");
    capnp::MallocMessageBuilder message;
    auto welcome = message.initRoot<wire::LinkWelcome>();
    welcome.setAccepted(accepted);
    welcome.setInflatedSize(inflated_size);
    if (!accepted)
      write_failure(welcome.initFailure(), error);
    else if (!classes.empty())
      welcome.setClasses({reinterpret_cast<const kj::byte*>(classes.data()), classes.size()});
    bool shared = hello.getShared();
    if (shared) welcome.setGpus(visible_devices());
    std::string bytes = framed(message);
    if (accepted && shared) {
      send(stream, bytes, {doorbell});
      auto link = finish(stream, true, UniqueFd(), RingSide::joiner);
      if (hello.hasGpus()) link->set_peer_gpus(hello.getGpus());
      on_link(hello.getLane(), std::move(link), false);
      return kj::Promise<void>(kj::READY_NOW);
    }
    auto sent = stream.write(bytes.data(), bytes.size());
    if (!accepted) return kj::mv(sent);
    std::uint16_t lane = hello.getLane();
    return sent.then([&stream, lane, on_link, is_foreign] {
      on_link(lane, finish(stream, false, UniqueFd(), RingSide::joiner), is_foreign);
    });
  });
  return within(loop, kHelloMs, kj::mv(served), "a caller did not finish its handshake in time")
      .attach(kj::mv(stream));
}

}  // namespace troupe
