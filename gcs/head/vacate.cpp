#include "gcs/head/vacate.h"

#include "core/control/kj_error.h"
#include "core/control/rpc.h"
#include "core/protocol/objects.capnp.h"

namespace troupe::gcs {

kj::Promise<Vacancy> request_vacate(ControlLoop& loop, const Token& token, const NodeInfo& node,
                                    bool despite_holders) {
  constexpr auto kTimeout = 5 * kj::SECONDS;
  if (node.objects_port == 0) return Vacancy();
  Address address;
  address.host = node.address;
  address.port = node.objects_port;
  auto vacancy = rpc_connect(loop, address, token).then([despite_holders](kj::Own<RpcConnection> connection) {
    auto request = connection->bootstrap().castAs<wire::OtherStore>().vacateRequest();
    request.setDespiteHolders(despite_holders);
    return request.send()
        .then([](auto&& answer) { return Vacancy{answer.getLeft(), answer.getHeld()}; })
        .attach(kj::mv(connection));
  });
  return vacancy.exclusiveJoin(loop.timer().afterDelay(kTimeout).then([]() -> kj::Promise<Vacancy> {
    return kj_exception(Error(ErrorKind::unavailable, "the node's object store did not respond"));
  }));
}

}  // namespace troupe::gcs
