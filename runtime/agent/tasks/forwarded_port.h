// Relays one connection of `troupe job forward` to a port of this node.
//
// Owner: the peer that holds the capability. Dropping it closes the connection. Thread: the control thread.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "core/control/readiness.h"
#include "core/os/account.h"
#include "core/protocol/jobs.capnp.h"

namespace troupe::node_tasks {

struct ForwardedPort {
  std::uint16_t port = 0;
  std::string node_host;           // It is tried after the loopback addresses.
  std::optional<Account> account;  // The socket belongs to this account.
  std::function<bool()> is_job_running;
};

// The calls of the result fail with not_found if nothing accepts the connection, or once the job has ended.
// `io` must outlive the result.
wire::AttachedProcess::Client forward_port(asio::io_context& io, ForwardedPort target);

}  // namespace troupe::node_tasks
