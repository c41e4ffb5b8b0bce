#include "runtime/durable/timer_table.h"

namespace troupe {

void TimerTable::insert(std::uint64_t id, DurableTimer timer) {
  by_name_[{timer.key, timer.name}] = id;
  by_due_.emplace(timer.due, id);
  by_id_[id] = std::move(timer);
}

void TimerTable::erase(std::uint64_t id) {
  auto node = by_id_.extract(id);
  by_name_.erase({node.mapped().key, node.mapped().name});
  by_due_.erase({node.mapped().due, id});
}

void TimerTable::set(DurableTimer timer) {
  cancel(timer.key, timer.name);
  insert(++last_id_, std::move(timer));
}

void TimerTable::set_initial(DurableTimer timer) {
  cancel(timer.key, timer.name);
  std::uint64_t id = kInitialId | checksum(std::as_bytes(std::span(timer.name))) >> 2U;
  insert(id, std::move(timer));
}

bool TimerTable::cancel(const std::string& key, const std::string& name) {
  auto found = by_name_.find({key, name});
  if (found == by_name_.end()) return false;
  erase(found->second);
  return true;
}

void TimerTable::cancel_all(const std::string& key) {
  for (auto at = by_name_.lower_bound({key, ""}); at != by_name_.end() && at->first.first == key;)
    erase(at++->second);
}

void TimerTable::fired(std::uint64_t id, std::int64_t now) {
  const DurableTimer* timer = find(id);
  if (timer == nullptr) return;
  if (timer->period == 0) return erase(id);
  DurableTimer next = *timer;
  next.due += (std::max<std::int64_t>(now - next.due, 0) / next.period + 1) * next.period;
  set(std::move(next));
}

const DurableTimer* TimerTable::find(std::uint64_t id) const {
  auto found = by_id_.find(id);
  return found != by_id_.end() ? &found->second : nullptr;
}

std::optional<std::uint64_t> TimerTable::earliest() const {
  return by_due_.empty() ? std::nullopt : std::optional(by_due_.begin()->second);
}

void TimerTable::save(ImageWriter& to) const {
  to.number(last_id_);
  to.number(by_id_.size());
  for (const auto& [id, timer] : by_id_) {
    to.number(id);
    to.text(timer.key);
    to.text(timer.name);
    to.number(static_cast<std::uint64_t>(timer.due));
    to.number(static_cast<std::uint64_t>(timer.period));
    to.number(timer.method);
    to.bytes(timer.args);
  }
}

bool TimerTable::load(ImageReader& from) {
  last_id_ = from.number();
  for (std::uint64_t count = from.number(); count > 0; --count) {
    std::uint64_t id = from.number();
    DurableTimer timer;
    timer.key = from.text();
    timer.name = from.text();
    timer.due = static_cast<std::int64_t>(from.number());
    timer.period = static_cast<std::int64_t>(from.number());
    timer.method = static_cast<std::uint16_t>(from.number());
    auto args = from.bytes();
    timer.args.assign(args.begin(), args.end());
    bool is_unique = !by_id_.contains(id) && !by_name_.contains({timer.key, timer.name});
    if (!from.good() || !is_unique || (id > last_id_ && id < kInitialId) || timer.period < 0 || timer.due < 0)
      return false;
    insert(id, std::move(timer));
  }
  return from.good();
}

}  // namespace troupe
