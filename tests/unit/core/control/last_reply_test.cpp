#include "core/control/last_reply.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>

#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe {
namespace {

struct Worker final : wire::Worker::Server {
  kj::Promise<void> ping(PingContext) override { return kj::READY_NOW; }
};

// The test carries the bytes between the two sides, and counts how often the callee has something to read.
class RelayedPings : public testing::Test {
 protected:
  ~RelayedPings() noexcept override {}

  kj::Own<SocketStream> stream_to(UniqueFd& relay_end) {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
    relay_end.reset(ends[0]);
    return kj::heap<SocketStream>(loop, UniqueFd(ends[1]));
  }

  bool carry(const UniqueFd& from, const UniqueFd& to) {
    while (loop.io().poll() > 0) {
    }
    std::array<char, 4096> bytes{};
    ssize_t count = ::recv(from.get(), bytes.data(), bytes.size(), 0);
    return count > 0 && ::send(to.get(), bytes.data(), static_cast<std::size_t>(count), 0) == count;
  }

  int deliveries_until_quiet() {
    int deliveries = 0;
    for (; carry(from_caller, from_callee); ++deliveries) carry(from_callee, from_caller);
    return deliveries;
  }

  ControlLoop loop;
  UniqueFd from_caller, from_callee;
  RpcConnection caller{stream_to(from_caller)};
  RpcConnection callee{stream_to(from_callee), kj::heap<Worker>(), true};
  wire::Worker::Client worker = caller.bootstrap().castAs<wire::Worker>();
};

TEST_F(RelayedPings, APeriodicCallWakesTheCalleeOnceInsteadOfTwice) {
  deliveries_until_quiet();
  loop.spawn("pinging", worker.pingRequest().send().ignoreResult());
  EXPECT_EQ(deliveries_until_quiet(), CAPNP_VERSION < 1000000 ? 2 : 1);

  LastReply<wire::Worker::PingResults> last;
  int replies = 0;
  for (int round = 1; round <= 3; ++round) {
    loop.spawn("pinging", last.send(worker.pingRequest()).then([&](auto&& reply) {
      ++replies;
      last.keep(kj::mv(reply));
    }));
    EXPECT_EQ(deliveries_until_quiet(), 1);
    EXPECT_EQ(replies, round);
  }
}

}  // namespace
}  // namespace troupe
