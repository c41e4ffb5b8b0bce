#include "gcs/observer/status_store.h"

#include <nlohmann/json.hpp>

#include "core/telemetry/text.h"

namespace troupe::gcs {
namespace {

std::size_t stored_size_of(const std::pair<std::string, std::string>& key, const std::string& text) {
  constexpr std::size_t kInMaps = 200;
  return kInMaps + key.first.size() + key.second.size() + text.size();
}

// Readers embed the text in a larger document, and copy its values recursively.
bool is_embeddable_json(const std::string& text) {
  constexpr int kMaxDepth = 256;
  int depth = 0;
  bool is_quoted = false;
  for (std::size_t i = 0; i < text.size() && depth <= kMaxDepth; ++i) {
    char c = text[i];
    if (c == '\\') ++i;
    if (c == '"') is_quoted = !is_quoted;
    if (!is_quoted) depth += (c == '[' || c == '{') - (c == ']' || c == '}');
  }
  // The parser skips a byte order mark, and stops at a null character.
  return depth <= kMaxDepth && !text.starts_with('\xEF') && text.find('\0') == std::string::npos &&
         nlohmann::json::accept(text);
}

}  // namespace

bool StatusStore::unlink(const Key& key) {
  auto board = boards_.find(key.first);
  if (board == boards_.end() || !board->second.notes.contains(key.second)) return false;
  const Entry& entry = board->second.notes.at(key.second);
  bytes_ -= stored_size_of(key, entry.text);
  if (auto own = by_source_.find(entry.source); own != by_source_.end()) own->second.erase(key);
  orphans_.erase(entry.version);
  return true;
}

void StatusStore::remove(const Key& key) {
  if (!unlink(key)) return;
  Board& board = boards_.at(key.first);
  board.notes.erase(key.second);
  board.shrunk = ++version_;
  if (board.notes.empty()) boards_.erase(key.first);
}

void StatusStore::put(const telemetry::Note& note, std::uint64_t source, const Author& author) {
  Key key(note.board, author.owner.empty() ? note.key : note.key + '\0' + author.owner);
  std::size_t stored_size = stored_size_of(key, note.text);
  while (bytes_ + stored_size > max_bytes_ && !orphans_.empty()) remove(Key(orphans_.begin()->second));
  if (bytes_ + stored_size > max_bytes_ || !is_embeddable_json(note.text)) return remove(key);
  unlink(key);
  bytes_ += stored_size;
  ++version_;
  boards_.try_emplace(note.board, Board{version_, {}}).first->second.notes[key.second] = {
      note.text, source, version_, note.lasts, author};
  by_source_[source].insert(std::move(key));
}

void StatusStore::forget(std::uint64_t source) {
  auto own = by_source_.extract(source);
  if (!own) return;
  for (const Key& key : own.mapped()) {
    if (Entry& entry = boards_.at(key.first).notes.at(key.second); entry.lasts) {
      entry.source = 0;
      orphans_[entry.version = ++version_] = key;
    } else {
      remove(key);
    }
  }
}

std::string StatusStore::read(const std::string& board, std::uint64_t since,
                              const Visibility& visibility) const {
  auto found = boards_.find(board);
  bool is_complete = found == boards_.end() || since < found->second.shrunk || since > version_;
  std::string out = "{\"version\":" + std::to_string(version_) +
                    ",\"whole\":" + (is_complete ? "true" : "false") + ",\"notes\":[";
  if (found == boards_.end()) return out + "]}";
  for (const auto& [key, entry] : found->second.notes) {
    if (!is_complete && entry.version <= since) continue;
    if (!visibility.shows(entry.author)) continue;
    const std::string& owner = entry.author.owner;
    std::string shown = owner.empty() ? key : key.substr(0, key.rfind('\0'));
    if (!owner.empty() && owner != visibility.reader) shown.insert(0, "~" + owner + "/");
    out.append(out.back() == '[' ? "[" : ",[")
        .append(telemetry::quote(shown))
        .append(entry.source != 0 ? ",true," : ",false,")
        .append(entry.text)
        .append("]");
  }
  return out + "]}";
}

std::map<std::string, std::string> StatusStore::texts(const std::string& board,
                                                      const Visibility& visibility) const {
  std::map<std::string, std::string> out;
  if (auto found = boards_.find(board); found != boards_.end())
    for (const auto& [key, entry] : found->second.notes)
      if (auto note = nlohmann::json::parse(entry.text); note.is_string() && visibility.shows(entry.author))
        out[key] = note.get<std::string>();
  return out;
}

}  // namespace troupe::gcs
