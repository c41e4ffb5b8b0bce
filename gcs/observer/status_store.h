// The notes of all processes (core/telemetry/report.h). When it is full, it evicts the least recently changed
// notes of processes that have exited. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "core/telemetry/report.h"
#include "gcs/observer/visibility.h"

namespace troupe::gcs {

class StatusStore {
 public:
  // Versions start at `first`, which must exceed the versions of an earlier head.
  explicit StatusStore(std::uint64_t first, std::size_t max_bytes = std::size_t{64} << 20)
      : version_(first), max_bytes_(max_bytes) {}

  // `source` is above 0. A note that is not JSON is dropped. Each owner has their own keys.
  void put(const telemetry::Note& note, std::uint64_t source, const Author& author = {});
  void forget(std::uint64_t source);

  // Returns the changes since a version, or all notes, as {"version": 7, "whole": false, "notes": [[key,
  // whether its process is alive, note], …]}.
  std::string read(const std::string& board, std::uint64_t since, const Visibility& visibility = {}) const;
  std::map<std::string, std::string> texts(
      const std::string& board, const Visibility& visibility = {}) const;  // Returns the string notes.
  std::uint64_t version() const { return version_; }

 private:
  using Key = std::pair<std::string, std::string>;
  struct Entry {
    std::string text;
    std::uint64_t source, version;  // The source is 0 after its process has exited.
    bool lasts;
    Author author;
  };
  struct Board {
    std::uint64_t shrunk;  // The version of its creation or of its last removal of a note.
    std::map<std::string, Entry> notes;
  };
  bool unlink(const Key& key);  // Leaves the note only on its board. Returns false if it is unknown.
  void remove(const Key& key);

  std::map<std::string, Board> boards_;
  std::map<std::uint64_t, std::set<Key>> by_source_;
  std::map<std::uint64_t, Key> orphans_;  // by version
  std::uint64_t version_;
  std::size_t bytes_ = 0, max_bytes_;
};

}  // namespace troupe::gcs
