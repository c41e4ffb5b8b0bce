// Sends and receives one message with file descriptors over a Unix socket. Any thread may call these.
#pragma once

#include <span>
#include <vector>

#include "core/os/fd.h"

namespace troupe {

// Both return what sendmsg() and recvmsg() do, and take their flags. The sender keeps its descriptors.
ssize_t send_with_descriptors(int socket, std::span<const std::byte> bytes, std::span<const int> descriptors,
                              int flags);
// The descriptors are close-on-exec. If the message has more than `max`, all of them are closed.
ssize_t receive_with_descriptors(int socket, std::span<std::byte> bytes, std::vector<UniqueFd>& descriptors,
                                 std::size_t max, int flags);

}  // namespace troupe
