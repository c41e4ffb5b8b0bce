#include "actors/sweep/report/tensorboard.h"

#include <filesystem>
#include <fstream>
#include <map>

#include "actors/support/tensorboard/events.h"
#include "actors/sweep/state/record.h"
#include "actors/sweep/storage/directory.h"
#include "troupe/errors.h"
#include "troupe/record_file.h"

namespace troupe::sweep {

std::string write_tensorboard(const std::string& directory) {
  namespace fs = std::filesystem;
  std::string out = directory + "/tensorboard";
  fs::remove_all(out);
  // Events are buffered by trial up to this size, so that no files stay open.
  constexpr std::size_t kMax = 64 << 20;
  std::map<std::uint32_t, std::string> waiting;
  std::size_t size = 0;
  auto flush = [&] {
    for (auto& [trial, text] : waiting) {
      fs::path run = fs::path(out) / fs::path(trial_directory_of("", trial)).filename();
      fs::create_directories(run);
      std::string path = (run / "events.out.tfevents.0000000000.troupe").string();
      bool is_new = !fs::exists(path);
      std::ofstream file(path, std::ios::binary | std::ios::app);
      if (is_new) file << tensorboard::version_event();
      file << text;
      file.close();
      if (!file) throw_failure(system_error(errno, "cannot write " + path));
    }
    waiting.clear();
    size = 0;
  };
  RecordFollower(journal_of(directory), kJournalKind).poll([&](std::string_view text) {
    if (text.find("\"report\"") == text.npos) return;
    Record record = decode_record(text);
    if (record.kind != Record::Kind::report) return;
    for (const auto& [name, value] : record.metrics) {
      std::string event =
          tensorboard::scalar_event(record.time, record.step, name, static_cast<float>(value));
      size += event.size();
      waiting[record.trial] += event;
    }
    if (size > kMax) flush();
  });
  flush();
  return out;
}

}  // namespace troupe::sweep
