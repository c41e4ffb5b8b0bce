#include "core/config/head_watch.h"

#include "core/base/log.h"
#include "core/control/kj_error.h"

namespace troupe {
namespace {

struct Proof {
  kj::Own<RpcConnection> connection;
  bool sure = false;
  std::uint64_t head = 0;
};

}  // namespace

void HeadWatch::ask(wire::Head::Client& head) {
  asked();
  if (asking_ || !waits_) return;
  asking_ = true;
  auto answer = [this, alive = std::weak_ptr<int>(alive_), number = head_](bool sure, std::uint64_t head) {
    if (alive.expired() || number != head_) return;
    asking_ = false;
    answered(sure, head);
  };
  auto on_reply = [this, alive = std::weak_ptr<int>(alive_),
                   answer](capnp::Response<wire::Head::AliveResults> result) {
    answer(result.getSure(), result.getHead());
    if (!alive.expired()) last_reply_.keep(kj::mv(result));
  };
  auto on_failure = [answer](kj::Exception&& failure) {
    if (error_of(failure).kind != ErrorKind::unavailable) answer(true, 0);
  };
  loop_.spawn("checking the head's health",
              last_reply_.send(head.aliveRequest()).then(kj::mv(on_reply), kj::mv(on_failure)));
}

void HeadWatch::asked() {
  if (!connect_) return;
  auto now = loop_.timer().now();
  if (!std::exchange(waits_, true)) since_ = now;
  if (searching_ || now - since_ < kSilence) return;
  searching_ = true;
  log(Level::warning,
      "the head is not responding or cannot reach its store; checking whether another head has taken over");
  search(head_);
}

void HeadWatch::answered(bool sure, std::uint64_t head) {
  if (head != 0) name_ = head;
  if (sure) waits_ = searching_ = false;
}

void HeadWatch::left() {
  ++head_;
  name_ = 0;
  asking_ = waits_ = searching_ = false;
}

void HeadWatch::search(std::uint64_t head) {
  std::weak_ptr<int> alive = alive_;
  auto again = [this, alive, head]() -> kj::Promise<void> {
    return loop_.timer().afterDelay(kRetry).then([this, alive, head] {
      if (!alive.expired() && silent(head)) search(head);
    });
  };
  auto found = connect_().then([this, alive, head, again](kj::Own<RpcConnection> other) -> kj::Promise<void> {
    if (alive.expired() || !silent(head)) return kj::READY_NOW;
    auto proof = std::make_shared<Proof>();
    proof->connection = kj::mv(other);
    loop_.spawn("checking another head's health",
                proof->connection->bootstrap().castAs<wire::Head>().aliveRequest().send().then(
                    [proof](capnp::Response<wire::Head::AliveResults> result) {
                      proof->sure = result.getSure();
                      proof->head = result.getHead();
                    }));
    return loop_.timer().afterDelay(kProof).then(
        [this, alive, head, again, proof]() mutable -> kj::Promise<void> {
          if (alive.expired() || !silent(head)) return kj::READY_NOW;
          bool same = proof->head != 0 && proof->head == name_;
          if (!proof->sure || same) return again();
          log(Level::warning, "another head has responded; disconnecting from the current head");
          left();
          move_(kj::mv(proof->connection));
          return kj::READY_NOW;
        });
  });
  loop_.spawn("looking for another head",
              found.catch_([again](kj::Exception&&) -> kj::Promise<void> { return again(); }));
}

}  // namespace troupe
