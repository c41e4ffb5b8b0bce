#include "gcs/placement/bundles.h"

#include <algorithm>
#include <utility>

namespace troupe::gcs {

void Bundles::add(GangId id, std::vector<Resources> bundles) { gangs_[id].wanted = std::move(bundles); }

void Bundles::open(GangId id, const std::vector<Part>& parts) {
  Gang& gang = gangs_.at(id);
  gang.parts = parts;
  gang.slots.clear();
  for (std::size_t i = 0; i < parts.size(); ++i) gang.slots.emplace_back(gang.wanted[i], parts[i].gpus);
  gang.is_open = true;
}

void Bundles::close(GangId id) { gangs_.at(id).is_open = false; }

void Bundles::move(GangId id, std::uint32_t bundle, NodeId node, bool opens) {
  Gang& gang = gangs_.at(id);
  gang.parts.at(bundle).node = node;
  gang.is_open = opens;
}

std::vector<Part> Bundles::leave(GangId id) {
  Gang& gang = gangs_.at(id);
  gang.slots.clear();
  gang.is_open = false;
  return std::exchange(gang.parts, {});
}

const Bundles::Gang* Bundles::find(GangId id) const {
  auto at = gangs_.find(id);
  return at == gangs_.end() ? nullptr : &at->second;
}

const std::vector<Resources>* Bundles::wanted(GangId id) const {
  const Gang* gang = find(id);
  return gang == nullptr ? nullptr : &gang->wanted;
}

std::uint32_t Bundles::live(GangId id) const {
  const Gang* gang = find(id);
  return gang == nullptr ? 0 : gang->live;
}

std::uint32_t Bundles::choose(const Seat& seat, const Resources& wanted, std::optional<NodeId> node) const {
  const Gang* gang = find(seat.gang);
  if (gang == nullptr || !gang->is_open) return kAnyBundle;
  for (std::uint32_t i = 0; i < gang->slots.size(); ++i) {
    if (node && gang->parts[i].node != *node) continue;
    if ((seat.bundle == kAnyBundle || seat.bundle == i) && gang->slots[i].fits(wanted)) return i;
  }
  return kAnyBundle;
}

bool Bundles::could_hold(const Seat& seat, const Resources& wanted) const {
  const Gang* gang = find(seat.gang);
  if (gang == nullptr) return false;
  for (std::uint32_t i = 0; i < gang->wanted.size(); ++i) {
    if ((seat.bundle == kAnyBundle || seat.bundle == i) && gang->wanted[i].covers(wanted)) return true;
  }
  return false;
}

GpuSlots Bundles::take(GangId id, std::uint32_t bundle, const Resources& wanted) {
  Gang& gang = gangs_.at(id);
  ++gang.live;
  return gang.slots[bundle].take(wanted);
}

bool Bundles::claim(GangId id, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus) {
  NodeSlots* there = slots(id, bundle);
  if (there == nullptr || !there->claim(wanted, gpus)) return false;
  ++gangs_.at(id).live;
  return true;
}

void Bundles::give_back(GangId id, std::uint32_t bundle, const Resources& wanted, const GpuSlots& gpus) {
  Gang& gang = gangs_.at(id);
  --gang.live;
  gang.slots[bundle].give_back(wanted, gpus);
}

void Bundles::lend_cpu(GangId id, std::uint32_t bundle, std::int64_t units) {
  if (NodeSlots* there = slots(id, bundle)) there->lend_cpu(units);
}

void Bundles::take_cpu_back(GangId id, std::uint32_t bundle, std::int64_t units) {
  if (NodeSlots* there = slots(id, bundle)) there->take_cpu_back(units);
}

const std::vector<Part>* Bundles::parts(GangId id) const {
  const Gang* gang = find(id);
  return gang == nullptr ? nullptr : &gang->parts;
}

const Part* Bundles::part(GangId id, std::uint32_t bundle) const {
  const Gang* gang = find(id);
  return gang == nullptr || bundle >= gang->parts.size() ? nullptr : &gang->parts[bundle];
}

const NodeSlots* Bundles::slots(GangId id, std::uint32_t bundle) const {
  const Gang* gang = find(id);
  return gang == nullptr || bundle >= gang->slots.size() ? nullptr : &gang->slots[bundle];
}

NodeSlots* Bundles::slots(GangId id, std::uint32_t bundle) {
  return const_cast<NodeSlots*>(std::as_const(*this).slots(id, bundle));
}

std::string Bundles::check() const {
  for (const auto& one : gangs_) {
    const Gang& gang = one.second;
    auto who = [&] { return "gang " + to_string(ActorId{one.first.value}) + ": "; };
    if (gang.parts.size() != gang.slots.size()) return who() + "parts and slots differ";
    if (!gang.parts.empty() && gang.parts.size() != gang.wanted.size()) return who() + "holds half";
    if (gang.parts.empty() && (gang.is_open || gang.live != 0))
      return who() + "has actors but no reservation";
    for (const NodeSlots& slots : gang.slots) {
      if (std::string bad = slots.check(); !bad.empty()) return who() + bad;
    }
  }
  return {};
}

}  // namespace troupe::gcs
