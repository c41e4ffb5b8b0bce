#include "tools/troupe/client/head_client.h"

#include <fmt/core.h>

#include "core/protocol/users.capnp.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {

HeadClient::HeadClient(const std::optional<std::string>& head) {
  auto found = find_cluster(head);
  if (!found) throw HeadFailed(found.error());
  token_ = found->token;
  try {
    connection_ = connect_to_head(loop_, *found).wait(loop_.scope());
  } catch (const kj::Exception& failure) {
    Error error = error_of(failure);
    if (error.kind == ErrorKind::unavailable) {
      error.message =
          fmt::format("cannot connect to the head at {} (from {}): {}; start one with `troupe head`",
                      found->text(), found->source, error.message);
    }
    throw HeadFailed(error);
  }
  admin_ = connection_->bootstrap().castAs<wire::Head>().adminRequest().send().getAdmin();
  own_admin_ = admin_;
}

void HeadClient::act_as(const std::string& claim) {
  admin_ = own_admin_;
  if (claim.empty()) return;
  auto request = own_admin_.castAs<wire::UsersAdmin>().actAsRequest();
  request.setClaim(claim);
  admin_ = request.send().getAdmin();
}

kj::Own<RpcConnection> HeadClient::connect(const Address& address) {
  return wait(rpc_connect(loop_, address, *token_));
}

bool HeadClient::wait_for_end(kj::Duration patience) {
  return connection_->on_disconnect()
      .then([] { return true; }, [](kj::Exception&&) { return true; })
      .exclusiveJoin(loop_.timer().afterDelay(patience).then([] { return false; }))
      .wait(loop_.scope());
}

void add_head_option(App& app, std::optional<std::string>& head) {
  add_value(app, head,
            {"--head", "ADDRESS",
             "address of the head as HOST:PORT, or a comma-separated list that includes its standbys",
             "$TROUPE_HEAD, or the current cluster"})
      ->check([](const std::string& address) -> std::string {
        // To RuntimeOptions, an empty address would mean the current cluster.
        return address.empty() ? "expected HOST:PORT, got an empty value" : "";
      });
}

}  // namespace troupe::tools
