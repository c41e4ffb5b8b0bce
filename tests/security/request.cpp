// Usage: rpc_request ADDRESS [INTERFACE.METHOD PARAMETERS]...
// Makes raw requests with TROUPE_TOKEN, so that no check of a client stands in for that of the server. Each
// request goes to the capability that the previous one returned. Prints "ok: RESULTS" for the last request,
// or "refused: ERROR" or "failed: ERROR".
#include <capnp/dynamic.h>
#include <capnp/serialize-text.h>
#include <fmt/core.h>

#include <cstdlib>
#include <span>

#include "core/control/kj_error.h"
#include "core/control/release_wire.h"
#include "core/control/rpc.h"
#include "core/protocol/backup.capnp.h"
#include "core/protocol/blobs.capnp.h"
#include "core/protocol/remote_store.capnp.h"

namespace troupe::test {
namespace {

// Accepts every call, in place of an agent, a driver or a worker.
class Passive final : public capnp::Capability::Server {
 public:
  DispatchCallResult dispatchCall(std::uint64_t, std::uint16_t,
                                  capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer>) override {
    return {kj::READY_NOW, false};
  }
};

template <class... Interfaces>
capnp::InterfaceSchema find_interface(const std::string& name) {
  for (capnp::InterfaceSchema schema : {capnp::Schema::from<Interfaces>()...}) {
    if (name == schema.getShortDisplayName().cStr()) return schema;
  }
  fmt::print(stderr, "add the interface {} to {}\n", name, __FILE__);
  std::exit(2);
}

capnp::InterfaceSchema interface_named(const std::string& name) {
  using namespace wire;
  return find_interface<Admin, Agent, AttachedProcess, BackupAdmin, BackupSource, BlobStore, DirectorySource,
                        Door, Pause, FleetAdmin, Head, JobClient, JobsAdmin, Membership, NodeDoor,
                        ObjectClient, ObjectReader, ObjectStore, Observed, ObserverAdmin, OtherStore,
                        RemoteStore, RemoteStoreDoor, Session, StateSource, TaskAgent, TaskMembership, Upload,
                        UsersAdmin, Worker, WorkersAgent>(name);
}

void complete_parameters(capnp::DynamicStruct::Builder parameters) {
  for (auto field : parameters.getSchema().getFields()) {
    if (field.getType().isInterface()) {
      capnp::Capability::Client passive(kj::heap<Passive>());
      parameters.set(field, passive.castAs<capnp::DynamicCapability>(field.getType().asInterface()));
    } else if (field.getProto().getName() == "info") {
      write_current_release(
          parameters.get(field).as<capnp::DynamicStruct>().init("release").as<wire::Release>());
    }
  }
}

std::string make_requests(ControlLoop& loop, const Address& address, const Token& token,
                          std::span<char*> steps) {
  auto stream = connect_authenticated(loop, address, token).wait(loop.scope());
  // An object store first sends a byte with the descriptors of its memory.
  if (char byte = 0; address.is_unix()) stream->read(&byte, 1).wait(loop.scope());
  auto connection = kj::heap<RpcConnection>(kj::mv(stream), kj::heap<Passive>());
  capnp::Capability::Client target = connection->bootstrap();
  kj::Vector<capnp::Capability::Client> held;
  std::string results;
  for (std::size_t i = 0; i + 1 < steps.size(); i += 2) {
    std::string name = steps[i];
    std::size_t dot = name.find('.');
    auto request = target.castAs<capnp::DynamicCapability>(interface_named(name.substr(0, dot)))
                       .newRequest(name.c_str() + dot + 1);
    capnp::TextCodec().decode(kj::StringPtr(steps[i + 1]), request);
    complete_parameters(request);
    auto response = loop.timer().timeoutAfter(60 * kj::SECONDS, request.send()).wait(loop.scope());
    results = kj::str(capnp::DynamicStruct::Reader(response)).cStr();
    held.add(target);
    for (auto field : response.getSchema().getFields()) {
      if (field.getType().isInterface()) target = response.get(field).as<capnp::DynamicCapability>();
    }
  }
  return results;
}

}  // namespace
}  // namespace troupe::test

int main(int argc, char** argv) {
  using namespace troupe;
  const char* text = std::getenv("TROUPE_TOKEN");
  auto token = Token::parse(text != nullptr ? text : "");
  auto address = parse_address(argc > 1 ? argv[1] : "");
  if (!token || !address) return 2;
  ControlLoop loop;
  try {
    fmt::print("ok: {}\n", test::make_requests(loop, *address, *token, std::span(argv + 2, argv + argc)));
  } catch (const kj::Exception& exception) {
    Error error = error_of(exception);
    bool is_refused = error.kind == ErrorKind::unauthenticated || connection_lost(exception) ||
                      exception.getType() == kj::Exception::Type::UNIMPLEMENTED;
    fmt::print("{}: {}\n", is_refused ? "refused" : "failed", error.message);
  }
}
