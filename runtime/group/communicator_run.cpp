// What the communicator's thread does for each kind of operation (communicator.h): it agrees with the other
// ranks and moves the elements. How it connects: communicator_connect.cpp; what it fails with:
// communicator_failure.cpp.
#include <algorithm>
#include <cstring>
#include <utility>

#include "core/base/clock.h"
#include "runtime/group/communicator.h"
#include "runtime/group/host_path.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

bool one_memory(const Tensor& a, const Tensor& b) {
  return a.defined() && b.defined() && a.data() == b.data() && a.strides() == b.strides() &&
         a.shape() == b.shape();
}

std::span<const std::byte> bytes_of(const Tensor& packed) {
  return {static_cast<const std::byte*>(packed.data()), packed.nbytes()};
}

}  // namespace

// False: it is for the communicator's thread to go on, or the time is over.
bool Communicator::go_on(const Turn& turn) {
  std::optional<Outcome> outcome;
  Item& item = collective_->item;
  try {
    outcome = execute(*collective_, turn);
  } catch (const std::exception&) {
    outcome = outcome_of_exception(item);
  }
  if (!outcome) return false;
  Item ended = std::move(item);
  collective_.reset();
  conclude(ended, std::move(*outcome));
  return true;
}

std::optional<Communicator::Outcome> Communicator::execute(Collective& one, const Turn& turn) {
  Item& item = one.item;
  if (!std::exchange(one.begun, true)) {
    if (auto why = begin(item.operation)) return Outcome{*why, true};
    if (gpu_ != nullptr) {
      // Ranks agree only on an operation that each of them can launch at once.
      bool drains = item.operation.kind == OpKind::barrier || item.operation.kind == OpKind::split;
      if (!(drains ? wait_for_gpu(item) : wait_for_turn(item))) return mesh_failure(item);
    }
    recorder_.start(item.record);
    if (item.operation.kind == OpKind::connect) return connect_all(item);
    if (!path_)
      return Outcome{
          Error(ErrorKind::invalid_argument, "the communicator is not connected: call connect() first, once"),
          true};
    if (item.operation.kind == OpKind::split) return split(item);
    begin_collective(one);
  }
  while (!agreement_->ended()) {
    if (turn.may_block || !agreement_->waits()) {
      if (!agreement_->next()) return mesh_failure(item);
    } else if (steady_ns() >= turn.until || !mesh_->advance(turn.until)) {
      return std::nullopt;
    }
  }
  if (!turn.may_block && !elements_ride()) return std::nullopt;
  return finish_collective(one);
}

void Communicator::begin_collective(Collective& one) {
  auto& [item, begun, header, in, plan] = one;
  Operation& operation = item.operation;
  header = header_of(operation, item.sequence, options_.rank);
  std::string fault = find_fault(operation, options_.rank, options_.size, path_->device());
  if (fault.empty()) fault = path_->fault(operation);
  std::span<const std::byte> payload;
  plan.operation = &operation;
  if (gpu_ != nullptr && fault.empty() && operation.kind != OpKind::barrier)
    item.wait_for_inputs(gpu_->stream());
  if (!fault.empty()) {
    header.flags = CheckHeader::kFault;
    payload = std::as_bytes(std::span(fault.data(), fault.size()));
  } else if (operation.gives(options_.rank)) {
    in = operation.in.is_contiguous() ? operation.in : path_->pack(operation.in);
    plan.in = static_cast<const std::byte*>(in.data());
    std::size_t counts = operation.send_counts.size() * 8;
    bool small = path_->device().is_cpu() && counts + in.nbytes() <= agreement_->small();
    if (small) {
      header.flags |= CheckHeader::kElements;
      payload = bytes_of(in);
    }
    if (counts != 0) {
      header.flags |= CheckHeader::kCounts;
      payload_.resize(counts + payload.size());
      std::memcpy(payload_.data(), operation.send_counts.data(), counts);
      if (!payload.empty()) std::memcpy(payload_.data() + counts, payload.data(), payload.size());
      payload = payload_;
    }
  }
  agreement_->begin(header, payload, contributions_);
}

// Whether the elements of all came with the check.
bool Communicator::elements_ride() const {
  return std::all_of(contributions_.begin(), contributions_.end(), [](const Contribution& c) {
    return c.header.in_count < 0 || (c.header.flags & CheckHeader::kElements) != 0;
  });
}

Communicator::Outcome Communicator::finish_collective(Collective& one) {
  if (auto wrong = check(contributions_)) return {*wrong, false};
  auto& [item, begun, header, in, plan] = one;
  Operation& operation = item.operation;
  plan.dtype = header.dtype;
  plan.tag = Agreement::tag(item.sequence);
  if (gpu_ != nullptr && operation.kind == OpKind::barrier) return {};
  bool small = gpu_ == nullptr && elements_ride();
  int r = 0;
  for (const Contribution& c : contributions_) {
    plan.in_counts.push_back(std::max<std::int64_t>(c.header.in_count, 0));
    plan.out_counts.push_back(std::max<std::int64_t>(c.header.out_count, 0));
    if (operation.kind == OpKind::all_to_all) {
      plan.send_counts.push_back(count_between(contributions_, options_.rank, r));
      plan.recv_counts.push_back(count_between(contributions_, r, options_.rank));
    }
    ++r;
  }
  Tensor out;
  if (operation.takes(options_.rank)) {
    bool packed = operation.out.is_contiguous();
    bool in_place = in.defined() && one_memory(operation.in, operation.out);
    out = packed ? operation.out : in_place ? in : path_->packed_like(operation.out);
    plan.out = static_cast<std::byte*>(out.data());
  }
  // Elements arrive while others have yet to leave.
  if (!small && in.defined() && out.defined() && in.overlaps(out) && !path_->allows_overlap(plan)) {
    in = path_->pack(in);
    plan.in = static_cast<const std::byte*>(in.data());
  }
  if (gpu_ != nullptr) {
    auto queue = [this, &one] { return gpu_->run(one.plan); };
    return launch(item, queue, out);
  }
  if (small)
    finish_small(plan, options_.rank, contributions_);
  else if (!path_->run(plan))
    return path_failure(item);
  if (out.defined() && out.data() != operation.out.data()) path_->unpack(operation.out, out);
  return {};
}

}  // namespace troupe
