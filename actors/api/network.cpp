#include "troupe/network.h"

#include <unistd.h>

#include "core/os/port.h"
#include "runtime/process/process.h"
#include "troupe/errors.h"

namespace troupe {

std::string node_address() {
  const std::string& host = Process::get().tcp_host();
  return host.empty() ? "127.0.0.1" : host;
}

ReservedPort::ReservedPort() {
  auto claim = claim_free_port();
  if (!claim) throw_failure(claim.error());
  number_ = claim->number;
  claim_ = claim->lock.release();
}

ReservedPort::~ReservedPort() { ::close(claim_); }

bool ReservedPort::is_free() const { return is_port_free(number_); }

}  // namespace troupe
