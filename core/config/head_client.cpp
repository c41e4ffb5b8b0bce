#include "core/config/head_client.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/version.h"
#include "core/protocol/users.capnp.h"

namespace troupe {
namespace {

ClusterLocation locate_head(const std::optional<std::string>& head) {
  auto found = find_cluster(head);
  if (!found) throw HeadFailed(found.error());
  return std::move(*found);
}

std::shared_ptr<ControlLoop> loop_of_this_thread() {
  thread_local std::weak_ptr<ControlLoop> current;
  std::shared_ptr<ControlLoop> loop = current.lock();
  if (!loop) current = loop = std::make_shared<ControlLoop>();
  return loop;
}

Error error_of_call(const kj::Exception& failure) {
  if (failure.getType() != kj::Exception::Type::UNIMPLEMENTED) return error_of(failure);
  return {
      ErrorKind::mismatch,
      fmt::format("this command uses Troupe {0}, and the head or a node runs an older release that does not "
                  "support it; restart them with Troupe {0}",
                  version())};
}

}  // namespace

HeadFailed::HeadFailed(const kj::Exception& failure) : HeadFailed(error_of_call(failure)) {}

HeadClient::HeadClient(const std::optional<std::string>& head, Deadline deadline)
    : HeadClient(locate_head(head), deadline) {}

HeadClient::HeadClient(const ClusterLocation& cluster, Deadline deadline)
    : deadline_(deadline), loop_(loop_of_this_thread()), token_(cluster.token) {
  try {
    connection_ = wait(connect_to_head(*loop_, cluster));
  } catch (const HeadFailed& failure) {
    Error error = failure.error();
    if (error.kind == ErrorKind::unavailable) {
      error.message = fmt::format(
          "cannot connect to the head at {} (from {}): {}; if none is running, start one with `troupe head`",
          cluster.text(), cluster.source, error.message);
    }
    throw HeadFailed(error);
  }
  admin_ = connection_->bootstrap().castAs<wire::Head>().adminRequest().send().getAdmin();
  own_admin_ = admin_;
}

kj::Promise<void> HeadClient::fail_when_late(kj::Duration timeout) {
  using namespace std::chrono_literals;
  auto left = std::chrono::ceil<std::chrono::seconds>(deadline_ - Deadline::clock::now());
  std::int64_t seconds = std::clamp(left, 0s, std::chrono::seconds(timeout / kj::SECONDS)).count();
  return loop_->timer().afterDelay(seconds * kj::SECONDS).then([seconds] {
    kj::throwFatalException(kj_exception(
        Error(ErrorKind::deadline_exceeded, fmt::format("the head did not respond within {}s", seconds))));
  });
}

void HeadClient::act_as(const std::string& claim) {
  admin_ = own_admin_;
  if (claim.empty()) return;
  auto request = own_admin_.castAs<wire::UsersAdmin>().actAsRequest();
  request.setClaim(claim);
  admin_ = request.send().getAdmin();
}

kj::Own<RpcConnection> HeadClient::connect(const Address& address) {
  return wait(rpc_connect(*loop_, address, token_));
}

bool HeadClient::wait_for_end(kj::Duration timeout) {
  return connection_->on_disconnect()
      .then([] { return true; }, [](kj::Exception&&) { return true; })
      .exclusiveJoin(loop_->timer().afterDelay(timeout).then([] { return false; }))
      .wait(loop_->scope());
}

}  // namespace troupe
