#include "runtime/durable/key_table.h"

#include <fmt/core.h>

#include <map>
#include <mutex>
#include <set>

#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/codec/archive.h"
#include "runtime/call/actor_cell.h"

namespace troupe {
namespace {

constexpr std::uint8_t kKeyTableVersion = 1;

struct PartitionClass : ClassTable {
  const ClassTable* of = nullptr;
};

void* construct_partition(Reader& arguments) {
  const ActorCell& cell = *current().cell;
  return new KeyTable(*static_cast<const PartitionClass&>(cell.table()).of, cell.identity().partitioning,
                      {arguments.position(), arguments.remaining()});
}

}  // namespace

const ClassTable& KeyTable::partition_class(const ClassTable& of) {
  static std::mutex mutex;
  static auto* const known = new std::map<const ClassTable*, PartitionClass>;  // Threads may outlive main.
  std::lock_guard lock(mutex);
  auto [at, is_new] = known->try_emplace(&of, PartitionClass{of, &of});
  if (is_new) {
    at->second.construct = &construct_partition;
    at->second.destroy = [](void* table) { delete static_cast<KeyTable*>(table); };
  }
  return at->second;
}

KeyTable::KeyTable(const ClassTable& of, KeyPartitioning partitioning, std::span<const std::byte> arguments)
    : of_(of), partitioning_(std::move(partitioning)), arguments_(arguments.begin(), arguments.end()) {}

KeyTable::~KeyTable() {
  drop_temporary();
  for (Entries::value_type* key : active_) {
    key_ = key->first;
    of_.destroy(key->second.object);
  }
}

KeyTable::Presence KeyTable::select(std::string_view key) {
  key_ = key;
  auto found = entries_.find(key_);
  selected_ = found != entries_.end() ? &*found : nullptr;
  if (selected_ == nullptr) return Presence::absent;
  return selected_->second.object != nullptr ? Presence::active : Presence::unloaded;
}

void* KeyTable::construct(const Entry* saved, bool may_drop) const {
  Reader arguments(arguments_);
  std::unique_ptr<void, void (*)(void*)> object(of_.construct(arguments), of_.destroy);
  if (saved == nullptr) return object.release();
  Reader state(std::as_bytes(std::span(saved->state)));
  load_with_layout(
      state, saved->layout->first, [&](Reader& from) { of_.load(object.get(), from); }, may_drop);
  if (state.remaining() > 0 && !may_drop) {
    throw DecodeError(fmt::format(
        "load() left {} bytes unread; discard_unread_state() allows that in an upgrade", state.remaining()));
  }
  return object.release();
}

void* KeyTable::activate(bool writes) {
  if (selected_ == nullptr || selected_->second.object == nullptr) {
    void* object = construct(selected_ != nullptr ? &selected_->second : nullptr);
    if (selected_ == nullptr && !writes) return temporary_ = object;
    if (selected_ == nullptr) selected_ = &*entries_.try_emplace(key_).first;
    selected_->second.object = object;
    selected_->second.active_index = static_cast<std::uint32_t>(active_.size());
    active_.push_back(selected_);
  }
  Entry& entry = selected_->second;
  entry.is_changed |= writes;
  entry.is_used = true;
  return entry.object;
}

void KeyTable::drop_temporary() {
  if (temporary_ != nullptr) of_.destroy(std::exchange(temporary_, nullptr));
}

void KeyTable::erase() {
  if (selected_ == nullptr) return;
  if (selected_->second.object != nullptr) unload(selected_->second);
  selected_ = nullptr;
  entries_.erase(key_);
}

void KeyTable::unload(Entry& entry) {
  active_[entry.active_index] = active_.back();
  active_.back()->second.active_index = entry.active_index;
  active_.pop_back();
  of_.destroy(std::exchange(entry.object, nullptr));
}

void KeyTable::store(Entries::value_type& key, const void* object) {
  Entry& entry = key.second;
  key_ = key.first;
  if (!entry.is_changed) return;
  const std::string& layout = saver_.save([&](Writer& to) { of_.save(object, to); });
  if (saver_.bytes().has_attachments())
    throw DecodeError(
        "save() wrote an object reference or a GPU tensor, which would not outlive the process");
  if (last_layout_ == nullptr || last_layout_->first != layout)
    last_layout_ = &*layouts_.try_emplace(layout).first;
  entry.layout = last_layout_;
  entry.state.assign(reinterpret_cast<const char*>(saver_.bytes().bytes().data()), saver_.bytes().size());
  entry.is_changed = false;
}

bool KeyTable::unload_idle_keys() {
  constexpr int kMaxKeysPerTurn = 1000;
  for (int visited = 0; visited < kMaxKeysPerTurn && unload_cursor_ < active_.size(); ++visited) {
    Entries::value_type& key = *active_[unload_cursor_++];
    if (std::exchange(key.second.is_used, false)) continue;
    try {
      store(key, key.second.object);
    } catch (...) {
      log(Level::warning, fmt::format("the key {} of {} stays in memory, because its save() threw: {}",
                                      key.first, partitioning_.service, exception_text()));
      continue;
    }
    --unload_cursor_;  // The last key takes its place.
    unload(key.second);
  }
  if (unload_cursor_ < active_.size()) return false;
  unload_cursor_ = 0;
  return true;
}

void KeyTable::save(Writer& to) {
  constexpr std::uint32_t kUnused = UINT32_MAX;
  for (Entries::value_type* key : active_) store(*key, key->second.object);
  for (auto& [text, layout] : layouts_) layout.index = kUnused;
  for (auto& [key, entry] : entries_) entry.layout->second.index = 0;
  std::erase_if(layouts_, [](const auto& layout) { return layout.second.index == kUnused; });
  last_layout_ = nullptr;
  encode(to, std::tuple(kKeyTableVersion, partitioning_.index, partitioning_.count));
  encode(to, std::tuple(std::uint64_t{layouts_.size()}, std::uint64_t{entries_.size()}));
  std::uint32_t index = 0;
  for (auto& [text, layout] : layouts_) {
    layout.index = index++;
    encode(to, text);
  }
  for (const auto& [key, entry] : entries_) {
    encode(to, key);
    encode(to, entry.layout->second.index);
    encode(to, entry.state);
  }
}

void KeyTable::load(std::span<const std::byte> state) {
  Reader from(state);
  std::tuple<std::uint8_t, std::uint16_t, std::uint16_t> heading;
  std::pair<std::uint64_t, std::uint64_t> counts;
  decode(from, heading);
  auto [version, index, count] = heading;
  if (version != kKeyTableVersion)
    throw DecodeError(
        fmt::format("its keys have format {}, and this release reads format {}", version, kKeyTableVersion));
  if (index != partitioning_.index || count != partitioning_.count) {
    throw DecodeError(fmt::format("it holds partition {} of {}, and this is partition {} of {}", index, count,
                                  partitioning_.index, partitioning_.count));
  }
  decode(from, counts);
  std::vector<Layouts::value_type*> layouts;
  std::string text;
  for (std::uint64_t i = 0; i < counts.first; ++i) {
    decode(from, text);
    layouts.push_back(&*layouts_.try_emplace(text).first);
  }
  entries_.reserve(std::min<std::uint64_t>(counts.second, from.remaining()));
  for (std::uint64_t i = 0; i < counts.second; ++i) {
    std::uint32_t layout = 0;
    decode(from, text);
    decode(from, layout);
    if (layout >= layouts.size()) throw DecodeError("its table of keys is corrupt");
    Entry& entry = entries_[text];
    entry.layout = layouts[layout];
    decode(from, entry.state);
  }
}

void KeyTable::drop_unknown_data() {
  for (Entries::value_type& key : entries_) {
    key_ = key.first;
    std::unique_ptr<void, void (*)(void*)> object(construct(&key.second, true), of_.destroy);
    key.second.is_changed = true;
    store(key, object.get());
  }
}

void KeyTable::check_layouts() {
  std::set<const Layouts::value_type*> checked;
  for (const auto& [key, entry] : entries_) {
    if (!checked.insert(entry.layout).second) continue;
    key_ = key;
    of_.destroy(construct(&entry));
  }
}

}  // namespace troupe
