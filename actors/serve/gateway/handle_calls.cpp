// The part of Gateway that serves the handles of Python programs.
#include "actors/serve/gateway/gateway.h"
#include "actors/serve/replica/inbox.h"

namespace troupe::serve {
namespace {

class ProgramCaller final : public Caller {
 public:
  void send(FrameKind kind, std::string head, std::string body) override {
    auto bytes = std::as_bytes(std::span(body));
    unsent += body.size() + 1;
    replies.push({kind, std::move(head), {bytes.begin(), bytes.end()}});
  }
  bool is_unwanted() const override { return has_left; }
  bool is_congested() const override { return unsent >= kCreditWindow; }

  Inbox<HandleReply> replies;
  std::atomic<std::size_t> unsent{0};
  std::atomic<bool> has_left{false};
};

}  // namespace

Generator<HandleReply> Gateway::call(std::string head, std::vector<std::byte> body) {
  auto caller = std::make_shared<ProgramCaller>();
  auto leave = [](ProgramCaller* same) { same->has_left = true; };
  const std::unique_ptr<ProgramCaller, decltype(leave)> until_dropped(caller.get(), leave);
  call_deployment(
      current_table_,
      {FrameKind::call, 0, std::move(head), {reinterpret_cast<const char*>(body.data()), body.size()}},
      caller);
  for (bool has_more = true; has_more;) {
    HandleReply reply = co_await caller->replies.next();
    has_more = reply.kind == FrameKind::part;
    caller->unsent -= reply.body.size() + 1;
    co_yield std::move(reply);
  }
}

}  // namespace troupe::serve
