#include "core/os/socket_message.h"

#include <sys/socket.h>

#include <cstring>

namespace troupe {
namespace {

struct SocketMessage {
  SocketMessage(const std::byte* bytes, std::size_t size, std::size_t descriptors)
      : data{const_cast<std::byte*>(bytes), size},
        control(CMSG_SPACE(descriptors * sizeof(int))),
        header{nullptr, 0, &data, 1, control.data(), descriptors == 0 ? 0 : control.size(), 0} {}
  cmsghdr* rights() { return CMSG_FIRSTHDR(&header); }

  iovec data;
  std::vector<char> control;
  msghdr header;
};

}  // namespace

ssize_t send_with_descriptors(int socket, std::span<const std::byte> bytes, std::span<const int> descriptors,
                              int flags) {
  SocketMessage message(bytes.data(), bytes.size(), descriptors.size());
  if (cmsghdr* rights = message.rights()) {
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(descriptors.size_bytes());
    std::memcpy(CMSG_DATA(rights), descriptors.data(), descriptors.size_bytes());
  }
  return ::sendmsg(socket, &message.header, flags | MSG_NOSIGNAL);
}

ssize_t receive_with_descriptors(int socket, std::span<std::byte> bytes, std::vector<UniqueFd>& descriptors,
                                 std::size_t max, int flags) {
  SocketMessage message(bytes.data(), bytes.size(), max);
  descriptors.clear();
  ssize_t count = ::recvmsg(socket, &message.header, flags | MSG_CMSG_CLOEXEC);
  cmsghdr* rights = count < 0 ? nullptr : message.rights();
  if (rights == nullptr || rights->cmsg_type != SCM_RIGHTS) return count;
  for (std::size_t at = 0; CMSG_LEN(at + sizeof(int)) <= rights->cmsg_len; at += sizeof(int)) {
    int number = -1;
    std::memcpy(&number, CMSG_DATA(rights) + at, sizeof number);
    descriptors.emplace_back(number);
  }
  if (descriptors.size() > max || (message.header.msg_flags & MSG_CTRUNC) != 0) descriptors.clear();
  return count;
}

}  // namespace troupe
