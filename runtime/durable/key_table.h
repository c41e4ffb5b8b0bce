// The actors of one partition of a keyed service. An active key has an object, and an unloaded key has only
// the bytes that its save() wrote.
//
// Owner: the partition's cell, whose object this is. Thread: the actor's lane. The functions that run the
// class's constructor, save() or load() pass on their exceptions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/cluster/durability.h"
#include "core/codec/layout.h"
#include "runtime/call/class_table.h"

namespace troupe {

class KeyTable {
 public:
  // Returns a class with the methods of `of`, whose object is a KeyTable. It lives as long as the process.
  static const ClassTable& partition_class(const ClassTable& of);

  KeyTable(const ClassTable& of, KeyPartitioning partitioning, std::span<const std::byte> arguments);
  ~KeyTable();
  KeyTable(const KeyTable&) = delete;

  const std::string& key() const { return key_; }  // That of the object whose code runs, or ran last.

  enum class Presence : std::uint8_t { absent, unloaded, active };
  Presence select(std::string_view key);  // The following three concern this key.
  // Returns the key's object. Reading does not create a key, so an absent one gets a temporary object.
  void* activate(bool writes);
  void drop_temporary();
  void erase();

  bool has_active_keys() const { return !active_.empty(); }
  // Unloads some of the keys that have had no call since the last round began. Returns whether the round is
  // over.
  bool unload_idle_keys();

  void save(Writer& to);
  void load(std::span<const std::byte> state);  // Throws DecodeError.
  void check_layouts();                         // Loads one key of each layout.
  void drop_unknown_data();                     // Loads and saves every key.

 private:
  struct Layout {
    std::uint32_t index = 0;  // It is valid only during save().
  };
  using Layouts = std::unordered_map<std::string, Layout>;
  struct Entry {
    void* object = nullptr;
    std::string state;
    Layouts::value_type* layout = nullptr;  // It is null until the key has been saved.
    std::uint32_t active_index = 0;
    bool is_changed = false, is_used = false;
  };
  using Entries = std::unordered_map<std::string, Entry>;

  void* construct(const Entry* saved, bool may_drop = false) const;
  void store(Entries::value_type& key, const void* object);
  void unload(Entry& entry);

  const ClassTable& of_;
  KeyPartitioning partitioning_;
  std::vector<std::byte> arguments_;
  Entries entries_;
  Layouts layouts_;
  std::vector<Entries::value_type*> active_;
  std::size_t unload_cursor_ = 0;
  SnapshotSaver saver_;
  Layouts::value_type* last_layout_ = nullptr;
  std::string key_;
  Entries::value_type* selected_ = nullptr;
  void* temporary_ = nullptr;
};

}  // namespace troupe
