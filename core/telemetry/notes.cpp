#include "core/telemetry/notes.h"

#include <map>
#include <mutex>
#include <set>

#include "core/telemetry/text.h"

namespace troupe::telemetry {
namespace {

constexpr std::size_t kMaxNoteBytes = std::size_t{16} << 20, kMaxEndings = 1000;

struct Noted {
  using Key = std::pair<std::string, std::string>;
  std::mutex mutex;
  std::map<Key, Note> all;
  std::set<Key> changed;
  std::size_t bytes = 0;
  std::vector<Ending> endings;
};

Noted& noted() {
  static auto* const kept = new Noted;
  return *kept;
}

std::size_t bytes_of(const Note& note) {
  return sizeof note + note.board.size() + note.key.size() + note.text.size();
}

}  // namespace

void post(Note note) {
  Noted& now = noted();
  Noted::Key key(note.board, note.key);
  std::lock_guard hold(now.mutex);
  auto old = now.all.find(key);
  if (old == now.all.end() ? note.text.empty() : old->second.text == note.text) return;
  std::size_t bytes = now.bytes + bytes_of(note) - (old == now.all.end() ? 0 : bytes_of(old->second));
  if (bytes > kMaxNoteBytes) return;
  now.bytes = bytes;
  now.all[key] = std::move(note);
  now.changed.insert(std::move(key));
}

void post(Ending ending) {
  std::lock_guard hold(noted().mutex);
  if (noted().endings.size() < kMaxEndings) noted().endings.push_back(std::move(ending));
}

void post_alert(const std::string& cause, const std::string& of, const std::string& message) {
  post(Note{kAlertBoard, cause + ":" + of, message.empty() ? "" : quote(message)});
}

void take_notes(Report& to) {
  Noted& now = noted();
  std::lock_guard hold(now.mutex);
  for (const Noted::Key& key : std::exchange(now.changed, {})) {
    const Note& note = to.notes.emplace_back(now.all.at(key));
    if (note.text.empty()) now.bytes -= bytes_of(note) * now.all.erase(key);
  }
  to.endings = std::exchange(now.endings, {});
}

void repeat_notes() {
  std::lock_guard hold(noted().mutex);
  for (const auto& [key, note] : noted().all) noted().changed.insert(key);
}

}  // namespace troupe::telemetry
