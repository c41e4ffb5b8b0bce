#include "actors/train/rank/redistribute.h"

#include <deque>
#include <iterator>
#include <map>

namespace troupe::train {
namespace {

constexpr std::size_t kMaxTransfersInFlight = 8;

std::vector<std::vector<Slice>> gather_slices(const detail::Topology& topology,
                                              const std::vector<Slice>& own) {
  if (topology.ranks == 1) return {own};
  std::vector<std::int64_t> fields = {static_cast<std::int64_t>(own.size())};
  for (const Slice& slice : own) fields.insert(fields.end(), {slice.tensor, slice.offset, slice.count});
  Tensor total = Tensor::from(std::vector{static_cast<std::int64_t>(fields.size())});
  topology.control.all_reduce(total).get();
  Tensor gathered = Tensor::empty(DType::i64, {total.span<std::int64_t>()[0]});
  topology.control.all_gather(Tensor::from(std::move(fields)), gathered).get();
  std::vector<std::vector<Slice>> all(topology.ranks);
  const std::int64_t* next = gathered.span<std::int64_t>().data();
  for (std::vector<Slice>& slices : all) {
    slices.resize(static_cast<std::size_t>(*next++));
    for (Slice& slice : slices) {
      slice = {static_cast<std::uint32_t>(next[0]), next[1], next[2]};
      next += 3;
    }
  }
  return all;
}

class Exchange {
 public:
  Exchange(detail::Engine& engine, const detail::Topology& topology) : engine_(engine), topology_(topology) {}

  // Later reads use these copies instead of the engine.
  void copy_to_host(const std::vector<Slice>& slices) {
    for (const Slice& slice : slices) {
      if (slice.count == 0) continue;
      Tensor copy = allocate(slice);
      engine_.read(slice, copy.data());
      copies_[{slice.tensor, slice.offset}] = copy;
    }
  }

  // All ranks start their transfers in the same global order, so waiting for the oldest cannot deadlock.
  void start(const Transfer& transfer) {
    bool sends = transfer.from == topology_.rank;
    bool receives = transfer.to == topology_.rank;
    if (sends && receives) {
      if (!copies_.empty()) engine_.write(transfer.slice, read(transfer.slice).data());
    } else if (sends) {
      in_flight_.push_back(
          {topology_.control.send(read(transfer.slice), static_cast<int>(transfer.to)), {}, {}});
    } else if (receives) {
      Tensor elements = allocate(transfer.slice);
      in_flight_.push_back(
          {topology_.control.recv(elements, static_cast<int>(transfer.from)), transfer.slice, elements});
    }
    wait_until_at_most(kMaxTransfersInFlight);
  }

  void wait_until_at_most(std::size_t count) {
    for (; in_flight_.size() > count; in_flight_.pop_front()) {
      Pending& oldest = in_flight_.front();
      oldest.done.get();
      if (oldest.received.defined()) engine_.write(oldest.slice, oldest.received.data());
    }
  }

 private:
  struct Pending {
    Future<void> done;
    Slice slice;
    Tensor received;
  };

  Tensor allocate(const Slice& slice) const {
    return Tensor::empty(engine_.tensors()[slice.tensor].dtype, {slice.count});
  }

  Tensor read(const Slice& slice) {
    if (copies_.empty()) {
      Tensor elements = allocate(slice);
      engine_.read(slice, elements.data());
      return elements;
    }
    const auto& [start, copy] = *std::prev(copies_.upper_bound({slice.tensor, slice.offset}));
    return copy.slice(0, slice.offset - start.second, slice.offset - start.second + slice.count);
  }

  detail::Engine& engine_;
  const detail::Topology& topology_;
  std::map<std::pair<std::uint32_t, std::int64_t>, Tensor> copies_;  // By tensor and offset.
  std::deque<Pending> in_flight_;
};

}  // namespace

void redistribute(detail::Engine& engine, const detail::Topology& topology, const std::vector<Slice>& held,
                  bool changes_shard) {
  Exchange exchange(engine, topology);
  auto all_held = detail::communicate([&] { return gather_slices(topology, held); });
  if (changes_shard) exchange.copy_to_host(held);
  engine.allocate();
  detail::communicate([&] {
    for (const Transfer& transfer : plan_transfers(all_held, gather_slices(topology, engine.slices())))
      exchange.start(transfer);
    exchange.wait_until_at_most(0);
  });
  engine.finish_writing();
}

}  // namespace troupe::train
