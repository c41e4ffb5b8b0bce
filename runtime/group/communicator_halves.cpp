// Executes messages sequentially, for Gloo. The two halves of a send_recv run together, so that a ring of
// them does not deadlock.
#include <cstring>

#include "runtime/group/communicator.h"

namespace troupe {

struct Communicator::Half {
  Item item;
  Agreement::Talk talk;
  std::string fault;
  Tensor packed;
  Outcome outcome;
  bool ended = false;

  bool sends() const { return item.operation.kind == OpKind::send; }
  std::size_t bytes() const { return packed.defined() ? packed.nbytes() : 0; }
};

void Communicator::carry_out_halves(Item first) {
  std::vector<Half> halves;
  bool joined = first.joined;
  halves.push_back({std::move(first), {}, {}, {}, {}, false});
  if (joined) {
    std::lock_guard lock(mutex_);
    halves.push_back({std::move(queue_.front()), {}, {}, {}, {}, false});
    queue_.pop_front();
  }
  try {
    if (joined) {
      Tensor& in = halves[0].item.operation.in;
      const Tensor& out = halves[1].item.operation.out;
      if (in.defined() && out.defined() && in.overlaps(out)) in = path_->pack(in);
    }
    for (Half& half : halves) half.ended = !prepare(half);
    if (!move(halves)) {
      for (Half& half : halves)
        if (!half.ended) half.outcome = path_failure(half.item);
    }
  } catch (const std::exception& error) {
    for (Half& half : halves) half.outcome = {Error(ErrorKind::internal, error.what()), true};
  }
  for (Half& half : halves) conclude(half.item, std::move(half.outcome));
}

// Prepares the header for the peer. Returns false if the half has failed with a local error.
bool Communicator::prepare(Half& half) {
  Item& item = half.item;
  const Operation& operation = item.operation;
  recorder_.start(item.record);
  if (auto why = begin(operation)) {
    half.outcome = {std::move(*why), true};
    return false;
  }
  int peer = operation.root;
  half.fault = find_fault(operation, options_.rank, options_.size, path_->device());
  if (peer < 0 || peer >= options_.size || peer == options_.rank) {
    half.outcome = {Error(ErrorKind::invalid_argument, "rank " + std::to_string(options_.rank) + " called " +
                                                           to_string(operation.kind) + ", and " + half.fault),
                    false};
    return false;
  }
  half.talk.order = item.sequence;
  half.talk.from = half.sends() ? options_.rank : peer;
  half.talk.to = half.sends() ? peer : options_.rank;
  CheckHeader& header = half.talk.mine.header = header_of(operation, item.sequence, options_.rank);
  if (!half.fault.empty()) {
    header.flags = CheckHeader::kFault;
    half.talk.mine.payload = std::as_bytes(std::span(half.fault.data(), half.fault.size()));
  } else if (half.sends()) {
    half.packed = operation.in.is_contiguous() ? operation.in : path_->pack(operation.in);
    if (path_->device().is_cpu() && half.bytes() <= agreement_->small()) {
      header.flags |= CheckHeader::kElements;
      half.talk.mine.payload = {static_cast<const std::byte*>(half.packed.data()), half.bytes()};
    }
  } else {
    half.packed = operation.out.is_contiguous() ? operation.out : path_->packed_like(operation.out);
  }
  return true;
}

// Checks the unfinished halves with their peers, and then transfers the elements in both directions at once.
bool Communicator::move(std::vector<Half>& halves) {
  std::vector<Agreement::Talk*> talks;
  for (Half& half : halves)
    if (!half.ended) talks.push_back(&half.talk);
  if (!agreement_->exchange(talks)) return false;
  auto size = static_cast<std::size_t>(options_.size);
  Operation pass;
  pass.kind = OpKind::all_to_all;
  Plan plan;
  plan.operation = &pass;
  plan.dtype = DType::u8;
  for (auto* counts : {&plan.in_counts, &plan.out_counts, &plan.send_counts, &plan.recv_counts})
    counts->assign(size, 0);
  bool any = false;
  for (Half& half : halves) {
    if (half.ended) continue;
    const auto& [order, from, to, mine, theirs] = half.talk;
    const Contribution &sender = half.sends() ? mine : theirs, &receiver = half.sends() ? theirs : mine;
    half.outcome.error = check_message(sender, from, receiver, to);
    half.ended = half.outcome.error.has_value();
    if (half.ended || half.bytes() == 0) continue;
    auto* elements = static_cast<std::byte*>(half.packed.data());
    auto peer = static_cast<std::size_t>(half.item.operation.root);
    auto bytes = static_cast<std::int64_t>(half.bytes());
    if ((sender.header.flags & CheckHeader::kElements) != 0) {
      if (!half.sends()) std::memcpy(elements, sender.payload.data(), half.bytes());
    } else if (half.sends()) {
      plan.in = elements;
      plan.tag = Agreement::message_tag(order);
      plan.send_counts[peer] = bytes;
      any = true;
    } else {
      plan.out = elements;
      plan.recv_tag = Agreement::message_tag(order);
      plan.recv_counts[peer] = bytes;
      any = true;
    }
  }
  if (any && !path_->run(plan)) return false;
  for (Half& half : halves) {
    const Tensor& out = half.item.operation.out;
    if (!half.ended && !half.sends() && half.packed.data() != out.data()) path_->unpack(out, half.packed);
  }
  return true;
}

}  // namespace troupe
