// A TCP link reads its socket no more often than it must.
#include <gtest/gtest.h>
#include <poll.h>

#include "tests/unit/core/link/endpoint.h"

namespace troupe::test {
namespace {

void await_socket(const LinkEnd& end, short events) {
  pollfd socket{end.link->descriptor(), events, 0};
  ASSERT_EQ(::poll(&socket, 1, 30'000), 1);
}

void send_and_await(LinkEnd& from, const LinkEnd& to) {
  ASSERT_TRUE(send(*from.link, 8, 0));
  from.link->flush();
  await_socket(to, POLLIN);
}

struct CallbackSink final : Link::Sink {
  void on_frame(std::span<const std::byte>) override { callback(); }
  std::function<void()> callback = [] {};
};

// A frame has arrived on a link that was drained before.
struct TcpLinkReads : ::testing::Test {
  void SetUp() override {
    ASSERT_EQ(link.receive(sink, 64), 0U);
    send_and_await(ends.first, ends.second);
  }

  Ends ends = TcpKind::make();
  Link& link = *ends.second.link;
  CallbackSink sink;
};

TEST_F(TcpLinkReads, EndWithTheFirstShortRead) {
  ASSERT_TRUE(ends.second.wait(30'000));
  EXPECT_FALSE(link.is_drained());
  sink.callback = [&] { send_and_await(ends.first, ends.second); };  // A second read would find this frame.
  EXPECT_EQ(link.receive(sink, 64), 1U);
  EXPECT_TRUE(link.is_drained());
  ASSERT_TRUE(ends.second.wait(30'000));
  EXPECT_FALSE(link.is_drained());
}

TEST_F(TcpLinkReads, FindAnEndThatWasAnnouncedWithTheLastFrame) {
  ends.first.link->close("it has finished");
  await_socket(ends.second, POLLRDHUP);
  ASSERT_TRUE(ends.second.wait(30'000));
  EXPECT_EQ(link.receive(sink, 64), 1U);
  EXPECT_TRUE(link.closed());
}

}  // namespace
}  // namespace troupe::test
