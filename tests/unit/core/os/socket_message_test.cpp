#include "core/os/socket_message.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "core/os/child_process.h"

namespace troupe {
namespace {

TEST(SocketMessage, DescriptorsArriveUnlessThereAreTooMany) {
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
  UniqueFd sender(ends[0]), receiver(ends[1]);
  auto pipe = open_pipe();
  ASSERT_TRUE(pipe);
  for (std::size_t max : {1U, 2U, 5U}) {
    for (std::size_t count = 0; count <= 6; ++count) {
      std::byte sent{7}, received{};
      ASSERT_EQ(send_with_descriptors(sender.get(), {&sent, 1}, std::vector(count, pipe->writer.get()), 0),
                1);
      std::vector<UniqueFd> descriptors;
      ASSERT_EQ(receive_with_descriptors(receiver.get(), {&received, 1}, descriptors, max, 0), 1);
      EXPECT_EQ(received, sent);
      EXPECT_EQ(descriptors.size(), count <= max ? count : 0) << count << " of at most " << max;
      for (const UniqueFd& descriptor : descriptors)
        EXPECT_EQ(::fcntl(descriptor.get(), F_GETFD), FD_CLOEXEC);
    }
  }
  pipe->writer.reset();
  ::fcntl(pipe->reader.get(), F_SETFL, O_NONBLOCK);
  char byte = 0;
  EXPECT_EQ(::read(pipe->reader.get(), &byte, 1), 0) << "a copy of the writer has leaked";
}

}  // namespace
}  // namespace troupe
